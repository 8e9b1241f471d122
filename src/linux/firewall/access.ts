/**
 * Enforces access lists where the tunnel ends.
 *
 * A Peer's packets are checked before destination NAT, and the replies after it has been undone, so both checks see the
 * Service address that the Peer used. Each packet is judged by its own headers, not by the start of its connection. So a
 * narrower list ends open connections, and a new gateway can carry on those that began on another.
 *
 * The only exemption is for connections that were opened towards the Peer. The rules use connection tracking, which
 * reassembles fragments before they run.
 */
import { FAMILIES, type Family, NON_PUBLIC_RANGES, type Prefix, parsePrefix } from "../../ip/index.ts";
import {
  type AccessEntry,
  type AccessList,
  type Firewall,
  namesMetadata,
  readAccessList,
  WHOLE_MESH,
} from "../../mesh/index.ts";
import {
  type FixedChain,
  type FixedRule,
  filterHook,
  IP_KEYWORD,
  kernelSetName,
  MANGLE_PRIORITY,
  rule,
} from "./chain.ts";

/** The chains that count packets from Peers, by their verdict. */
export const VERDICT_CHAINS = { allowed: "access_allowed", denied: "access_denied" } as const;
const { allowed: ALLOWED, denied: DENIED } = VERDICT_CHAINS;

/** Follows a matching entry. It still denies metadata addresses, and packets that a node would unwrap and forward. */
const ALLOWED_UNLESS_SENSITIVE = "access_sensitive";

/**
 * A bit of the conntrack mark. A gateway that first sees a TCP connection in mid-stream, as after a failover, takes the
 * sender of that packet for its originator. Such a connection may really be the Peer's, so it gets no exemption.
 */
const MID_STREAM = "0x1000";

/** After the standard `srcnat` priority. */
const AFTER_SOURCE_NAT = 110;

/** Needs Linux 5.4. */
const TIME_MATCH = "meta time";

export function rejectsTime(stderr: string): boolean {
  return stderr.includes(TIME_MATCH);
}

/** The same rules serve both directions, with source and destination swapped. */
const FROM = { name: "from", peer: "saddr", target: "daddr", port: "dport" } as const;
const TO = { name: "to", peer: "daddr", target: "saddr", port: "sport" } as const;
type Direction = typeof FROM | typeof TO;

export function accessChains(firewall: Firewall, meshLink: string): FixedChain[] {
  if (firewall.sets.metadata === undefined) return [];
  const { access } = firewall;
  const dispatch = (link: string, { name, peer }: Direction) =>
    perFamily((family, ip) =>
      rule(
        `${link} "${meshLink}" ${ip} ${peer} @${kernelSetName("limited_sources", family)} goto ${name}_peers`,
        "Peers with an access list",
      ),
    );
  const input: FixedChain = {
    name: "access_input",
    hook: filterHook("prerouting", MANGLE_PRIORITY),
    rules: [
      rule(`iifname != "${meshLink}" accept`, "not from the mesh"),
      ...(access ? dispatch("iifname", FROM) : []),
      ...metadataRules(),
    ],
  };
  const denied = { name: DENIED, rules: [rule("counter drop", "denied")] };
  if (access === undefined) return [denied, input];

  const tunnels = perFamily((family, ip) =>
    rule(
      `${ip} daddr @${kernelSetName("location_nodes", family)} meta l4proto { 4, 41 } goto ${DENIED}`,
      "IP in IP",
    ),
  );
  const overlay = firewall.overlayPorts?.length
    ? [rule(`udp dport { ${firewall.overlayPorts.join(", ")} } goto ${DENIED}`, "the CNI's overlay")]
    : [];
  return [
    denied,
    { name: ALLOWED, rules: [rule("counter accept", "allowed")] },
    {
      name: ALLOWED_UNLESS_SENSITIVE,
      rules: [...metadataRules(), ...tunnels, ...overlay, rule(`goto ${ALLOWED}`, "others")],
    },
    { name: "access_errors", rules: icmpErrorRules() },
    ...[FROM, TO].flatMap((direction) => listChains(access, direction, firewall)),
    input,
    {
      name: "access_output",
      hook: filterHook("postrouting", AFTER_SOURCE_NAT),
      rules: dispatch("oifname", TO),
    },
  ];
}

function metadataRules(): FixedRule[] {
  return perFamily((family, ip) =>
    rule(
      `${ip} daddr @${kernelSetName("metadata", family)} fib daddr type != local goto ${DENIED}`,
      "link-local and metadata addresses",
    ),
  );
}

/** An ICMP error names its connection in the payload, so a Peer could otherwise disturb those of pods and nodes. */
function icmpErrorRules(): FixedRule[] {
  return ["original", "reply"].flatMap((side) =>
    perFamily((family, ip) =>
      rule(
        `ct ${side} ${ip} saddr @${kernelSetName("limited_sources", family)} goto ${ALLOWED}`,
        "errors of a Peer's connection",
      ),
    ),
  );
}

function listChains(lists: readonly AccessList[], direction: Direction, firewall: Firewall): FixedChain[] {
  const { name, peer } = direction;
  const maps = FAMILIES.map((family) => ({
    name: `${name}_lists${family}`,
    family,
    elements: lists.flatMap(({ sources }, at) =>
      sources.flatMap((source) => (source.family === family ? [[source, `${name}_list${at}`] as const] : [])),
    ),
  })).filter(({ elements }) => elements.length > 0);
  const selectors = maps.map((map) =>
    rule(`${IP_KEYWORD[map.family]} ${peer} vmap @${map.name}`, "their lists"),
  );
  const rulesOf = (list: Omit<AccessList, "sources">) => listRules(list, direction, firewall);
  return [
    ...lists.map((list, at) => ({ name: `${name}_list${at}`, rules: rulesOf(list) })),
    { name: `${name}_peers`, rules: [...selectors, ...rulesOf({ allow: [WHOLE_MESH] })], maps },
  ];
}

function listRules(
  { allow, expiresAt }: Omit<AccessList, "sources">,
  direction: Direction,
  { lacksTime }: Firewall,
): FixedRule[] {
  const deny = direction === FROM ? `goto ${DENIED}` : "drop";
  // A kernel that cannot end the access on time does not grant it.
  if (expiresAt !== undefined && lacksTime) return [rule(deny, "this kernel cannot tell the time")];
  const sawStart = `ct mark & ${MID_STREAM} == 0`;
  const exemptions =
    direction === FROM
      ? [
          rule(
            `ct direction reply ct state established ${sawStart} goto ${ALLOWED}`,
            "connections to the Peer",
          ),
          rule("ct state related meta l4proto { icmp, ipv6-icmp } jump access_errors", "ICMP errors"),
        ]
      : [
          rule(
            `ct state new tcp flags & (syn | ack) != syn ct mark set ct mark | ${MID_STREAM}`,
            "seen in mid-stream",
          ),
          rule(`ct direction original ${sawStart} accept`, "connections to the Peer"),
          rule("ct state related accept", "ICMP errors"),
        ];
  return [
    ...(expiresAt === undefined ? [] : [rule(`${TIME_MATCH} >= ${expiresAt} ${deny}`, "expired")]),
    ...exemptions,
    // A wide entry would deny a metadata address before its own entry is reached.
    ...allow
      .toSorted((a, b) => Number(isExplicit(b)) - Number(isExplicit(a)))
      .flatMap((entry) => entryRules(entry, direction)),
    rule(deny, "not listed"),
  ];
}

function isExplicit({ to }: AccessEntry): boolean {
  return typeof to === "object" && namesMetadata(to);
}

function entryRules(entry: AccessEntry, direction: Direction): FixedRule[] {
  const { to, protocol, ports, text } = entry;
  const verdict =
    direction === TO ? "accept" : `goto ${isExplicit(entry) ? ALLOWED : ALLOWED_UNLESS_SENSITIVE}`;
  return perFamily((family) => {
    if (typeof to === "object" && to.family !== family) return [];
    const matches = [
      addressMatch(to, family, direction),
      protocol && `meta l4proto ${protocol === "icmp" && family === 6 ? "ipv6-icmp" : protocol}`,
      ports && `th ${direction.port} ${ports}`,
    ];
    return rule([...matches.filter(Boolean), verdict].join(" "), text);
  });
}

function addressMatch(to: AccessEntry["to"], family: Family, { target }: Direction): string {
  const address = `${IP_KEYWORD[family]} ${target}`;
  const mesh = `@${kernelSetName("mesh_ranges", family)}`;
  if (to !== "internet") return `${address} ${to === "mesh" ? mesh : to.text}`;
  // Pods and the gateway itself may have public addresses too.
  const others = NON_PUBLIC_RANGES.flatMap((range) => (range.family === family ? range.text : []));
  return `${address} != { ${others.join(", ")} } ${address} != ${mesh} fib ${target} type != local`;
}

/** Both families always, because a rule that is missing for one would leave it open. */
function perFamily(make: (family: Family, ip: string) => FixedRule | FixedRule[]): FixedRule[] {
  return FAMILIES.flatMap((family) => make(family, IP_KEYWORD[family]));
}

/** The lists as lines for the settings chain. Each fits into a comment. */
export function describeLists(lists: readonly AccessList[]): string[] {
  return lists.flatMap(({ sources, allow, expiresAt }) => [
    expiresAt === undefined ? "list" : `list ${expiresAt}`,
    ...sources.map(({ text }) => `from ${text}`),
    ...allow.map(({ text }) => `allow ${text}`),
  ]);
}

/**
 * Parses the lines that `describeLists` wrote, and skips all others. It need not validate them, because the caller
 * compares the installed rules with those that the parsed lists produce.
 */
export function readLists(lines: readonly string[]): AccessList[] {
  const lists: { sources: Prefix[]; allow: AccessEntry[]; expiresAt: number | undefined }[] = [];
  for (const [word, value] of lines.map((line) => line.split(" "))) {
    if (word === "list")
      lists.push({ sources: [], allow: [], expiresAt: value === undefined ? value : +value });
    if (word === "from") lists.at(-1)?.sources.push(...[parsePrefix(value ?? "") ?? []].flat());
    if (word === "allow") lists.at(-1)?.allow.push(...readAccessList([value ?? ""]).allow);
  }
  return lists;
}
