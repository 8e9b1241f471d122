/** Reads policy routing rules, and adds and removes kg's. All fields identify a rule, so there is no update. */
import {
  addressToBytes,
  FAMILIES,
  type Family,
  familyBits,
  makePrefix,
  type Prefix,
} from "../../ip/index.ts";
import { type ForeignRule, ROUTE_PROTOCOL, type Rule, type UnmarkedRule } from "../../mesh/index.ts";
import type { ApplyFailure, LinkNames } from "../drivers.ts";
import { createFailure, failureOf } from "../failures.ts";
import {
  ByteWriter,
  isNetlinkError,
  type NetlinkMessage,
  type NetlinkRequest,
  type NetlinkSocket,
  NLM_F_CREATE,
  NLM_F_EXCL,
  readAttributes,
  readText,
  readU32,
} from "../netlink/index.ts";
import {
  familyNumber,
  familyOfNumber,
  RTM_DELRULE,
  RTM_GETRULE,
  RTM_NEWRULE,
  readAddress,
} from "../netlink/rtnetlink.ts";

const FRA_DST = 1;
const FRA_SRC = 2;
const FRA_IIFNAME = 3;
const FRA_PRIORITY = 6;
const FRA_FWMARK = 10;
const FRA_SUPPRESS_PREFIXLEN = 14;
const FRA_TABLE = 15;
const FRA_PROTOCOL = 21;
const FRA_IP_PROTO = 22;
const FRA_SPORT_RANGE = 23;
const FRA_DPORT_RANGE = 24;
const IPPROTO_UDP = 17;
const FR_ACT_TO_TBL = 1;
const DROP_ACTIONS: Readonly<Record<number, string>> = { 6: "blackhole", 7: "unreachable", 8: "prohibit" };
const FIB_RULE_INVERT = 0x2;
const RULE_HEADER = 12;

/** The kernel reports this for a rule without `suppress_prefixlength`. */
const NOT_SUPPRESSED = 0xffffffff;

/** The attributes that select packets by more than their addresses and input link (linux/fib_rules.h). */
const OTHER_SELECTORS = new Map([
  [17, "oif"],
  [19, "l3mdev"],
  [FRA_FWMARK, "fwmark"],
  [12, "tun_id"],
  [20, "uidrange"],
  [FRA_IP_PROTO, "ipproto"],
  [FRA_SPORT_RANGE, "sport"],
  [FRA_DPORT_RANGE, "dport"],
  [25, "dscp"],
  [26, "flowlabel"],
]);

/** As the input link of a rule, it selects the packets that this host sends. */
const LOOPBACK = "lo";

export interface KernelRule extends Omit<ForeignRule, "inputLink">, Pick<Rule, "udpPort" | "sourcePort"> {
  /** 0 if the kernel reports none. */
  readonly protocol: number;
  /** Set on a rule that drops packets instead of looking up a table. */
  readonly action?: string | undefined;
}

/** Throws NetlinkError. */
export function readOwnRules(socket: NetlinkSocket, names: LinkNames): Rule[] {
  return listRules(socket)
    .filter(({ protocol }) => protocol === ROUTE_PROTOCOL)
    .map((rule) => {
      const { udpPort, sourcePort } = rule;
      const inputName = needsLoopback(rule) ? undefined : rule.inputName;
      return {
        ...fromKernel({ ...rule, inputName }, names),
        ...(udpPort && { udpPort }),
        ...(sourcePort && { sourcePort }),
      };
    });
}

/** Throws NetlinkError. */
export function readForeignRules(socket: NetlinkSocket, names: LinkNames): ForeignRule[] {
  return listRules(socket, ({ payload }) => payload[7] === FR_ACT_TO_TBL)
    .filter(({ protocol }) => protocol !== ROUTE_PROTOCOL)
    .map((rule) => ({ ...fromKernel(rule, names), family: rule.family, otherSelector: rule.otherSelector }));
}

function fromKernel(
  { priority, from, to, inputName, table, suppressLength }: KernelRule,
  names: LinkNames,
): Rule {
  const isMesh = inputName === names.nameOf("mesh");
  return {
    priority,
    from,
    to,
    inputLink: isMesh ? "mesh" : undefined,
    ...(inputName !== undefined && !isMesh && { inputName }),
    table,
    ...(suppressLength !== undefined && { suppressLength }),
  };
}

/** An identical foreign rule is reported as a failure. Throws NetlinkError only if the socket fails. */
export function addRules(socket: NetlinkSocket, names: LinkNames, rules: readonly Rule[]): ApplyFailure[] {
  return sendRules(socket, names, rules, "add");
}

/** Removes kg's rules, ignoring those that are already gone. Throws NetlinkError only if the socket fails. */
export function removeRules(socket: NetlinkSocket, names: LinkNames, rules: readonly Rule[]): ApplyFailure[] {
  return sendRules(socket, names, rules, "remove");
}

/** Formats a rule like `ip rule`. */
export function formatRule(rule: Rule, linkName: (role: "mesh") => string | undefined): string {
  const parts = [`${rule.priority}:`, "from", rule.from?.text ?? "all"];
  const link = inputNameOf(rule, linkName);
  if (rule.to !== undefined) parts.push("to", rule.to.text);
  if (link !== undefined) parts.push("iif", link);
  if (rule.udpPort !== undefined) parts.push("ipproto udp dport", String(rule.udpPort));
  if (rule.sourcePort !== undefined) parts.push("ipproto udp sport", String(rule.sourcePort));
  parts.push("lookup", String(rule.table));
  if (rule.suppressLength !== undefined) parts.push("suppress_prefixlength", String(rule.suppressLength));
  return parts.join(" ");
}

/** Returns undefined for a malformed message or another address family. */
export function parseRule(message: NetlinkMessage): KernelRule | undefined {
  const { payload } = message;
  const family = familyOfNumber(payload[0]);
  if (family === undefined || payload.length < RULE_HEADER) return undefined;
  const attributes = readAttributes(payload.subarray(RULE_HEADER));
  // The range is two 16-bit ports, which are equal in kg's rules.
  const ports = readU32(attributes.get(FRA_DPORT_RANGE));
  const sourcePorts = readU32(attributes.get(FRA_SPORT_RANGE));
  const suppressLength = readU32(attributes.get(FRA_SUPPRESS_PREFIXLEN)) ?? NOT_SUPPRESSED;
  const otherSelector = findOtherSelector(payload, attributes);
  const action = DROP_ACTIONS[payload[7] ?? 0];
  return {
    family,
    priority: readU32(attributes.get(FRA_PRIORITY)) ?? 0,
    from: readPrefix(attributes.get(FRA_SRC), payload[2], family),
    to: readPrefix(attributes.get(FRA_DST), payload[1], family),
    inputName: readText(attributes.get(FRA_IIFNAME)),
    ...(ports && { udpPort: ports & 0xffff }),
    ...(sourcePorts && { sourcePort: sourcePorts & 0xffff }),
    table: readU32(attributes.get(FRA_TABLE)) ?? payload[4] ?? 0,
    ...(suppressLength !== NOT_SUPPRESSED && { suppressLength }),
    ...(otherSelector && { otherSelector }),
    ...(action && { action }),
    protocol: attributes.get(FRA_PROTOCOL)?.[0] ?? 0,
  };
}

function findOtherSelector(
  payload: Uint8Array,
  attributes: ReadonlyMap<number, Uint8Array>,
): string | undefined {
  const found = [...OTHER_SELECTORS].flatMap(([type, name]) => (attributes.has(type) ? name : []));
  if (payload[3] !== 0) found.push("tos");
  if (!isInverted(payload)) return found[0];
  // VPN clients use `not fwmark` to select everything but their own packets, which is like having no selector.
  const hasOnlyMark =
    found.join() === "fwmark" && ![FRA_SRC, FRA_DST, FRA_IIFNAME].some((type) => attributes.has(type));
  return hasOnlyMark ? undefined : "not";
}

function isInverted(payload: Uint8Array): boolean {
  return ((readU32(payload, 8) ?? 0) & FIB_RULE_INVERT) !== 0;
}

/** Lists the rules that have no protocol, and only the selectors that Kilo uses. Throws NetlinkError. */
export function listUnmarkedRules(socket: NetlinkSocket): UnmarkedRule[] {
  return listRules(socket, isPlain)
    .filter(({ protocol }) => protocol === 0)
    .map(({ priority, from, to, inputName, table }) => ({ priority, from, to, inputLink: inputName, table }));
}

const PLAIN_ATTRIBUTES = [FRA_DST, FRA_SRC, FRA_IIFNAME, FRA_PRIORITY, FRA_TABLE, FRA_PROTOCOL];

function isPlain({ payload }: NetlinkMessage): boolean {
  const [, , , tos, , , , action] = payload;
  const hasOnlyKnown = [...readAttributes(payload.subarray(RULE_HEADER))].every(([type, value]) =>
    type === FRA_SUPPRESS_PREFIXLEN ? readU32(value) === NOT_SUPPRESSED : PLAIN_ATTRIBUTES.includes(type),
  );
  return tos === 0 && action === FR_ACT_TO_TBL && !isInverted(payload) && hasOnlyKnown;
}

/** Throws NetlinkError. */
export function listRules(socket: NetlinkSocket, selects = (_message: NetlinkMessage) => true): KernelRule[] {
  return FAMILIES.flatMap((family) => {
    const payload = ruleHeader(familyNumber(family), 0, 0, 0).finish();
    try {
      return socket
        .dumpAs({ type: RTM_GETRULE, payload, what: `list IPv${family} rules` }, (message) =>
          selects(message) ? parseRule(message) : undefined,
        )
        .filter((rule) => rule.family === family);
    } catch (error) {
      // A kernel without this address family, or without policy routing, has no rules to list.
      if (isNetlinkError(error, "EAFNOSUPPORT", "EOPNOTSUPP")) return [];
      throw error;
    }
  });
}

function sendRules(
  socket: NetlinkSocket,
  names: LinkNames,
  rules: readonly Rule[],
  verb: "add" | "remove",
): ApplyFailure[] {
  const operation =
    verb === "add" ? { type: RTM_NEWRULE, flags: NLM_F_CREATE | NLM_F_EXCL } : { type: RTM_DELRULE };
  const failures: ApplyFailure[] = [];
  const sent: string[] = [];
  const requests: NetlinkRequest[] = [];
  for (const rule of rules) {
    const text = formatRule(rule, (role) => names.nameOf(role));
    const payload = rulePayload(rule, names);
    if (typeof payload === "string") {
      failures.push(createFailure("rule", text, "RULE", `cannot ${verb} rule ${text}: ${payload}`));
      continue;
    }
    sent.push(text);
    requests.push({ ...operation, payload, what: `${verb} rule ${text}` });
  }
  for (const [index, result] of socket.batch(requests).entries()) {
    if (result.error === undefined) continue;
    if (verb === "remove" && isNetlinkError(result.error, "ENOENT", "ESRCH")) continue;
    failures.push(failureOf("rule", sent[index] ?? "", result.error));
  }
  return failures;
}

function inputNameOf(rule: Rule, linkName: (role: "mesh") => string | undefined): string | undefined {
  if (rule.inputLink !== undefined) return linkName(rule.inputLink) ?? rule.inputLink;
  return needsLoopback(rule) ? LOOPBACK : rule.inputName;
}

/** A source port must not match forwarded packets. A source prefix, which is this host's, excludes them too. */
function needsLoopback({ sourcePort, from }: Rule): boolean {
  return sourcePort !== undefined && from === undefined;
}

/** Returns the encoded rule, or the reason why it is invalid. */
function rulePayload(rule: Rule, names: LinkNames): Uint8Array | string {
  const family = rule.from?.family ?? rule.to?.family ?? (rule.udpPort === undefined ? undefined : 4);
  if (family === undefined) return "it has no prefix";
  if (rule.to !== undefined && rule.to.family !== family)
    return "its prefixes have different address families";
  const inputName = inputNameOf(rule, (role) => names.nameOf(role));
  return encodeRule({ ...rule, family, inputName, protocol: ROUTE_PROTOCOL });
}

/**
 * The two requests that make an unmarked rule kg's, since a rule cannot be changed: add a marked copy, and
 * remove the original. The kernel removes the first match, which is the older rule.
 */
export function adoptRuleRequests({ inputLink, ...fields }: UnmarkedRule): NetlinkRequest[] {
  const rule = { ...fields, family: fields.to?.family ?? 4, inputName: inputLink };
  const what = `adopt rule ${formatRule(rule, () => undefined)}`;
  const copy = encodeRule({ ...rule, protocol: ROUTE_PROTOCOL });
  return [
    { type: RTM_NEWRULE, flags: NLM_F_CREATE | NLM_F_EXCL, payload: copy, what },
    { type: RTM_DELRULE, payload: encodeRule({ ...rule, protocol: 0 }), what },
  ];
}

function encodeRule(rule: KernelRule): Uint8Array {
  const { family, inputName: link } = rule;
  const payload = ruleHeader(
    familyNumber(family),
    rule.to?.length ?? 0,
    rule.from?.length ?? 0,
    FR_ACT_TO_TBL,
  );
  if (rule.to !== undefined) payload.attribute(FRA_DST, addressToBytes(rule.to.base));
  if (rule.from !== undefined) payload.attribute(FRA_SRC, addressToBytes(rule.from.base));
  if (link !== undefined) payload.attributeText(FRA_IIFNAME, link);
  if ((rule.udpPort ?? rule.sourcePort) !== undefined) payload.attributeU8(FRA_IP_PROTO, IPPROTO_UDP);
  if (rule.udpPort !== undefined) payload.attributeU32(FRA_DPORT_RANGE, rule.udpPort * 0x10001);
  if (rule.sourcePort !== undefined) payload.attributeU32(FRA_SPORT_RANGE, rule.sourcePort * 0x10001);
  if (rule.suppressLength !== undefined) payload.attributeU32(FRA_SUPPRESS_PREFIXLEN, rule.suppressLength);
  payload.attributeU32(FRA_PRIORITY, rule.priority);
  payload.attributeU32(FRA_TABLE, rule.table);
  return payload.attributeU8(FRA_PROTOCOL, rule.protocol).finish();
}

function ruleHeader(family: number, toLength: number, fromLength: number, action: number): ByteWriter {
  const writer = new ByteWriter().u8(family).u8(toLength).u8(fromLength).u8(0);
  // The table is sent as an attribute, because the header field has only 8 bits.
  return writer.u8(0).u8(0).u8(0).u8(action).u32(0);
}

function readPrefix(
  bytes: Uint8Array | undefined,
  length: number | undefined,
  family: Family,
): Prefix | undefined {
  const base = readAddress(bytes, family);
  if (base === undefined || length === undefined || length > familyBits(family)) return undefined;
  return makePrefix(base, length);
}
