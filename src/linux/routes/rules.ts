/** Reads, adds and removes kg's policy routing rules. All fields identify a rule, so there is no update. */
import { addressToBytes, type Family, familyBits, makePrefix, type Prefix } from "../../ip/index.ts";
import { type LinkRole, ROUTE_PROTOCOL, type Rule } from "../../mesh/index.ts";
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
  FAMILIES,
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
const FRA_SUPPRESS_PREFIXLEN = 14;
const FRA_TABLE = 15;
const FRA_PROTOCOL = 21;
const FRA_IP_PROTO = 22;
const FRA_SPORT_RANGE = 23;
const FRA_DPORT_RANGE = 24;
const IPPROTO_UDP = 17;
const FR_ACT_TO_TBL = 1;
const FIB_RULE_INVERT = 0x2;
const RULE_HEADER = 12;

/** As the input link of a rule, it selects the packets that this host sends. */
const LOOPBACK = "lo";

export interface KernelRule {
  readonly family: Family;
  readonly priority: number;
  readonly from?: Prefix | undefined;
  readonly to?: Prefix | undefined;
  /** A link name. The link need not exist. */
  readonly inputLink?: string | undefined;
  readonly udpPort?: number | undefined;
  readonly sourcePort?: number | undefined;
  readonly table: number;
  /** 0 if the kernel reports none. */
  readonly protocol: number;
}

/** Reads kg's rules. `inputLink` is undefined if the rule's link has no role. Throws NetlinkError. */
export function readOwnRules(socket: NetlinkSocket, names: LinkNames): Rule[] {
  return listOwnRules(socket).map(({ priority, from, to, inputLink, udpPort, sourcePort, table }) => {
    const role = inputLink === undefined ? undefined : names.roleOf(inputLink);
    return {
      priority,
      from,
      to,
      inputLink: role,
      ...(udpPort && { udpPort }),
      ...(sourcePort && { sourcePort }),
      table,
    };
  });
}

/** An identical foreign rule is reported as a failure. Throws NetlinkError only if the socket fails. */
export function addRules(socket: NetlinkSocket, names: LinkNames, rules: readonly Rule[]): ApplyFailure[] {
  return sendRules(socket, names, rules, {
    type: RTM_NEWRULE,
    flags: NLM_F_CREATE | NLM_F_EXCL,
    verb: "add",
  });
}

/**
 * Removes kg's rules, ignoring those that are already gone. Throws NetlinkError only if the socket fails.
 *
 * The kernel removes the first match, and a request without a link matches a rule with any link. Each request
 * therefore includes the rule's actual link, even if that link no longer has a role.
 */
export function removeRules(socket: NetlinkSocket, names: LinkNames, rules: readonly Rule[]): ApplyFailure[] {
  const existing = rules.some(({ inputLink }) => inputLink === undefined) ? listOwnRules(socket) : [];
  const findPreviousLink = (rule: Rule) =>
    existing.find(
      (each) =>
        equalsIgnoringLink(each, rule) && (each.inputLink === undefined || !names.roleOf(each.inputLink)),
    )?.inputLink;
  return sendRules(socket, names, rules, { findPreviousLink, type: RTM_DELRULE, flags: 0, verb: "remove" });
}

/** Formats a rule like `ip rule`. */
export function formatRule(rule: Rule, linkName: (role: LinkRole) => string | undefined): string {
  const parts = [`${rule.priority}:`, "from", rule.from?.text ?? "all"];
  if (rule.to !== undefined) parts.push("to", rule.to.text);
  if (rule.inputLink !== undefined) parts.push("iif", linkName(rule.inputLink) ?? rule.inputLink);
  if (rule.udpPort !== undefined) parts.push("ipproto udp dport", String(rule.udpPort));
  if (needsLoopback(rule)) parts.push("iif", LOOPBACK);
  if (rule.sourcePort !== undefined) parts.push("ipproto udp sport", String(rule.sourcePort));
  parts.push("lookup", String(rule.table));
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
  return {
    family,
    priority: readU32(attributes.get(FRA_PRIORITY)) ?? 0,
    from: readPrefix(attributes.get(FRA_SRC), payload[2], family),
    to: readPrefix(attributes.get(FRA_DST), payload[1], family),
    inputLink: readText(attributes.get(FRA_IIFNAME)),
    ...(ports && { udpPort: ports & 0xffff }),
    ...(sourcePorts && { sourcePort: sourcePorts & 0xffff }),
    table: readU32(attributes.get(FRA_TABLE)) ?? payload[4] ?? 0,
    protocol: attributes.get(FRA_PROTOCOL)?.[0] ?? 0,
  };
}

function listOwnRules(socket: NetlinkSocket): KernelRule[] {
  return FAMILIES.flatMap((family) => listRules(socket, family)).filter(
    (rule) => rule.protocol === ROUTE_PROTOCOL,
  );
}

function equalsIgnoringLink(a: KernelRule, b: Rule): boolean {
  return (
    a.priority === b.priority &&
    a.table === b.table &&
    a.udpPort === b.udpPort &&
    a.sourcePort === b.sourcePort &&
    a.from?.text === b.from?.text &&
    a.to?.text === b.to?.text
  );
}

/** Lists the rules that have no protocol and no setting that `KernelRule` lacks. Throws NetlinkError. */
export function listUnmarkedRules(socket: NetlinkSocket): KernelRule[] {
  return FAMILIES.flatMap((family) => listRules(socket, family, isPlain)).filter(
    (rule) => rule.protocol === 0,
  );
}

const PLAIN_ATTRIBUTES = [FRA_DST, FRA_SRC, FRA_IIFNAME, FRA_PRIORITY, FRA_TABLE, FRA_PROTOCOL];

function isPlain({ payload }: NetlinkMessage): boolean {
  const [, , , tos, , , , action] = payload;
  const isInverted = ((readU32(payload, 8) ?? 0) & FIB_RULE_INVERT) !== 0;
  // The kernel reports `suppress_prefixlength` as -1 if it is not set.
  const hasOnlyKnown = [...readAttributes(payload.subarray(RULE_HEADER))].every(([type, value]) =>
    type === FRA_SUPPRESS_PREFIXLEN ? readU32(value) === 0xffffffff : PLAIN_ATTRIBUTES.includes(type),
  );
  return tos === 0 && action === FR_ACT_TO_TBL && !isInverted && hasOnlyKnown;
}

function listRules(
  socket: NetlinkSocket,
  family: Family,
  selects: (message: NetlinkMessage) => boolean = () => true,
): KernelRule[] {
  const payload = ruleHeader(familyNumber(family), 0, 0, 0).finish();
  try {
    const parts = socket.dump({ type: RTM_GETRULE, payload, what: `list IPv${family} rules` });
    return parts
      .filter(selects)
      .map(parseRule)
      .filter((rule) => rule !== undefined)
      .filter((rule) => rule.family === family);
  } catch (error) {
    // The address family or policy routing is disabled.
    if (isNetlinkError(error, "EAFNOSUPPORT", "EOPNOTSUPP")) return [];
    throw error;
  }
}

function sendRules(
  socket: NetlinkSocket,
  names: LinkNames,
  rules: readonly Rule[],
  operation: {
    type: number;
    flags: number;
    verb: "add" | "remove";
    /** Finds the link name of a rule whose link no longer has a role. */
    findPreviousLink?: (rule: Rule) => string | undefined;
  },
): ApplyFailure[] {
  const failures: ApplyFailure[] = [];
  const sent: string[] = [];
  const requests: NetlinkRequest[] = [];
  for (const rule of rules) {
    const text = formatRule(rule, (role) => names.nameOf(role));
    const payload = rulePayload(rule, names, operation.findPreviousLink?.(rule));
    if (typeof payload === "string") {
      failures.push(createFailure("rule", text, "RULE", `cannot ${operation.verb} rule ${text}: ${payload}`));
      continue;
    }
    sent.push(text);
    requests.push({
      type: operation.type,
      flags: operation.flags,
      payload,
      what: `${operation.verb} rule ${text}`,
    });
  }
  for (const [index, result] of socket.batch(requests).entries()) {
    if (result.error === undefined) continue;
    if (operation.verb === "remove" && isNetlinkError(result.error, "ENOENT", "ESRCH")) continue;
    failures.push(failureOf("rule", sent[index] ?? "", result.error));
  }
  return failures;
}

/** A source port must not match forwarded packets. A source prefix, which is this host's, excludes them too. */
function needsLoopback({ sourcePort, from }: Rule): boolean {
  return sourcePort !== undefined && from === undefined;
}

/** Returns the encoded rule, or the reason why it is invalid. */
function rulePayload(rule: Rule, names: LinkNames, findPreviousLink?: string): Uint8Array | string {
  const family = rule.from?.family ?? rule.to?.family ?? (rule.udpPort === undefined ? undefined : 4);
  if (family === undefined) return "it has no prefix";
  if (rule.to !== undefined && rule.to.family !== family)
    return "its prefixes have different address families";
  const link = rule.inputLink === undefined ? findPreviousLink : names.nameOf(rule.inputLink);
  if (rule.inputLink !== undefined && link === undefined) return `this host has no ${rule.inputLink} link`;
  const inputLink = needsLoopback(rule) ? LOOPBACK : link;
  return encodeRule({ ...rule, family, inputLink, protocol: ROUTE_PROTOCOL });
}

/**
 * The two requests that make an unmarked rule kg's, since a rule cannot be changed: add a marked copy, and
 * remove the original. The kernel removes the first match, which is the older rule.
 */
export function adoptRuleRequests(rule: Omit<KernelRule, "protocol">, what: string): NetlinkRequest[] {
  const copy = encodeRule({ ...rule, protocol: ROUTE_PROTOCOL });
  return [
    { type: RTM_NEWRULE, flags: NLM_F_CREATE | NLM_F_EXCL, payload: copy, what },
    { type: RTM_DELRULE, payload: encodeRule({ ...rule, protocol: 0 }), what },
  ];
}

function encodeRule(rule: KernelRule): Uint8Array {
  const { family, inputLink: link } = rule;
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
