/**
 * Keeps the mesh working beside the policy rules of other programs.
 *
 * The mesh's routes are in the main table. A rule for source routing diverts packets before they get there, and the
 * firewall then drops them. While such a rule exists, a few *bypasses* just before it send the same packets to the
 * main table if they are for the mesh:
 *
 *     30399: from 10.2.0.11 to 10.1.0.0/16 lookup main suppress_prefixlength 31
 *     30400: from 10.2.0.11 lookup 100
 *
 * One bypass serves any number of nodes, because it ignores the routes that are shorter than ours inside its prefix.
 * An address without a route of ours, such as a tunnel endpoint, therefore still follows the foreign rule.
 */
import {
  comparePrefixes,
  containsPrefix,
  coveredBy,
  halvesOf,
  hostPrefix,
  indexPrefixes,
  isCatchAll,
  isLocal,
  makePrefix,
  networkOf,
  overlaps,
  type Prefix,
  subtractPrefixes,
  textsOf,
  uniquePrefixes,
} from "../../ip/index.ts";
import type { NodeFacts } from "../facts/node.ts";
import type { HostState, Rule } from "../host-state.ts";
import { LOCAL_TABLE, MAIN_TABLE, RULE_PRIORITY, VPN_KINDS } from "../names.ts";
import type { ForeignRouting, ForeignRule, OwnHost } from "../options.ts";
import { hostProblem, type Problem } from "../problems.ts";
import type { Steps } from "../steps.ts";
import type { Topology } from "../topology/topology.ts";
import {
  indexByDestination,
  inputOf,
  isShadowed,
  mainRoutes,
  routesOf,
  shadowsOf,
} from "./foreign-routing.ts";

/** The kernel tries rules one by one, for every packet that it routes. */
const MAX_BYPASSES = 256;

export interface BypassInput extends Pick<HostState, "routes" | "rules"> {
  readonly own: OwnHost;
  readonly nodes: readonly NodeFacts[];
  readonly topology: Topology;
}

/** Returns the planned rules together with the bypasses, and reports the foreign rules that get none. */
export function* withBypasses(input: BypassInput): Steps<{ rules: readonly Rule[]; problems: Problem[] }> {
  const { foreign = { routes: [], rules: [] } } = input.own;
  const tables = new Set(foreign.routes.map(({ table }) => table));
  // A rule with `oif` matches only sockets that were bound to a link on purpose.
  const candidates = foreign.rules.filter(
    ({ table, otherSelector }) => table !== MAIN_TABLE && tables.has(table) && otherSelector !== "oif",
  );
  if (candidates.length === 0) return { rules: input.rules, problems: [] };

  const destinations = new MeshDestinations(input, foreign);
  const bypassed: ForeignRule[] = [];
  const bypasses: Rule[] = [];
  const problems: Problem[] = [];
  for (const rule of candidates) {
    yield;
    if (isForOtherNetwork(rule, input)) continue;
    const diversion = destinations.divertedBy(rule);
    if (diversion === undefined) continue;
    const wanted = bypassesOf(rule, diversion, input);
    const refusal = whyNotBypassed(rule, foreign, input.rules, bypasses.length + wanted.length);
    if (refusal === undefined) {
      bypassed.push(rule);
      bypasses.push(...wanted);
    }
    const remark = refusal ?? diversion.remark;
    if (remark === undefined) continue;
    const subject = `the IPv${rule.family} rule with priority ${rule.priority}`;
    const message = `${subject} sends mesh traffic to table ${rule.table} and over ${diversion.link}; ${remark}`;
    problems.push(hostProblem(input.topology.hostname, "foreign-rule", message));
  }
  return { rules: [...ownRulesBefore(bypassed, input), ...bypasses], problems };
}

/**
 * Whether the rule selects only senders outside the mesh, such as a guest network. It may be meant to keep them away
 * from the cluster, so a bypass must not let them in.
 */
function isForOtherNetwork({ from, inputName }: ForeignRule, input: BypassInput): boolean {
  const { own, nodes, routes } = input;
  const isInMesh = (prefix: Prefix) =>
    nodes.some(({ podCIDRs, hosts }) => [...podCIDRs, ...hosts].some((each) => overlaps(each, prefix))) ||
    routes.some(({ table, destination }) => table === MAIN_TABLE && overlaps(destination, prefix));
  if (from && !isInMesh(from) && !hostAddresses(input).some(({ text }) => text === from.text)) return true;
  const addresses = own.links?.find(({ name }) => name === inputName && name !== "lo")?.addresses ?? [];
  const networks = addresses.filter(({ address }) => !isLocal(address)).map(networkOf);
  return networks.length > 0 && !networks.some(isInMesh);
}

/** A prefix in which all routes of ours have at least `routeLength` bits. */
interface Span {
  readonly prefix: Prefix;
  readonly routeLength: number;
}

/** The destinations that a foreign rule takes away from the main table. */
interface Diversion {
  /** A link to which the rule diverts packets, to name in the problem's message. */
  readonly link: string;
  readonly spans: readonly Span[];
  /** Node addresses that the host reaches over another VPN. Its own packets keep that path. */
  readonly overVpn: readonly Span[];
  /** What to report even if the rule is bypassed. */
  readonly remark: string | undefined;
}

class MeshDestinations {
  readonly #input: BypassInput;
  readonly #foreign: ForeignRouting;
  readonly #prefixes: readonly Prefix[];
  readonly #nodeAddresses: ReadonlySet<string>;
  readonly #vpnLinks: ReadonlySet<string>;
  /** The destinations of other programs, which a bypass must leave as they are. */
  readonly #others: readonly Prefix[];
  /** A host may have one rule for each of its addresses, all for the same table. */
  readonly #cache = new Map<string, Diversion | undefined>();

  constructor(input: BypassInput, foreign: ForeignRouting) {
    const { own, nodes, topology, routes } = input;
    this.#input = input;
    this.#foreign = foreign;
    this.#prefixes = uniquePrefixes([
      ...routes.flatMap(({ table, destination }) => (table === MAIN_TABLE ? destination : [])),
      ...(topology.ownNode?.podCIDRs ?? []),
    ]).filter(({ length }) => length > 0);
    this.#nodeAddresses = textsOf(nodes.flatMap(({ hosts }) => hosts));
    this.#vpnLinks = new Set(
      own.links?.filter(({ kind = "" }) => VPN_KINDS.includes(kind)).map(({ name }) => name),
    );
    const planned = textsOf(this.#prefixes);
    const isInPods = coveredBy([topology.subnet, ...nodes.flatMap(({ podCIDRs }) => podCIDRs)]);
    const isInOurs = coveredBy(this.#prefixes);
    this.#others = [
      ...mainRoutes(foreign).map(({ destination }) => destination),
      // A bypass could take a network of another table only by a wider route of ours.
      ...(own.routed ?? []).filter((prefix) => !planned.has(prefix.text) && isInOurs(prefix)),
    ].filter((prefix) => !planned.has(prefix.text) && !isInPods(prefix));
  }

  divertedBy(rule: ForeignRule): Diversion | undefined {
    const shadows = shadowsOf(rule, this.#foreign.rules);
    const isForHost = appliesToHost(rule, this.#input);
    const priorities = shadows.map(({ priority }) => priority);
    const key = [
      rule.family,
      rule.table,
      rule.to?.text,
      rule.suppressLength,
      isForHost,
      ...priorities,
    ].join();
    if (!this.#cache.has(key)) this.#cache.set(key, this.#find(rule, shadows, isForHost));
    return this.#cache.get(key);
  }

  #find(rule: ForeignRule, shadows: readonly ForeignRule[], isForHost: boolean): Diversion | undefined {
    const table = indexByDestination(routesOf(rule, this.#foreign));
    const others = textsOf(this.#others);
    const [diverted, overVpn, stopped]: [Prefix[], Prefix[], Prefix[]] = [[], [], []];
    let link: string | undefined;
    let remark: string | undefined;
    for (const prefix of this.#prefixes) {
      if (isShadowed(prefix, shadows)) continue;
      const [best] = table.covering(prefix);
      const inner = table.within(prefix).filter(([{ text }]) => !others.has(text));
      const route = [best, ...inner].find((entry) => entry?.[1].link !== undefined)?.[1];
      if (route?.link === undefined) {
        // A route such as `blackhole` is the administrator's decision, and leaks nothing.
        if (best !== undefined) stopped.push(prefix);
        continue;
      }
      link ??= route.link;
      const isOverVpn = isForHost && this.#vpnLinks.has(route.link) && this.#nodeAddresses.has(prefix.text);
      (isOverVpn ? overVpn : diverted).push(prefix);
      if (isOverVpn && isCatchAll(route.destination))
        remark = "this host reaches the addresses of other nodes only if that VPN leads to them";
    }
    if (link === undefined) return undefined;
    const kept = [...this.#others, ...stopped];
    return { link, spans: cover(diverted, [...kept, ...overVpn]), overVpn: cover(overVpn, kept), remark };
  }
}

/** A bypass repeats the rule's selectors, so that it takes no packet from a later rule that is meant to win. */
function bypassesOf(rule: ForeignRule, { spans, overVpn }: Diversion, input: BypassInput): Rule[] {
  const { family, from, inputLink, inputName, priority } = rule;
  const toMain = (selector: Partial<Rule>, destinations: readonly Span[]) =>
    destinations.map(({ prefix: to, routeLength }): Rule => {
      return { ...selector, to, priority: priority - 1, table: MAIN_TABLE, suppressLength: routeLength - 1 };
    });
  const rules = toMain({ from, inputLink, inputName }, spans);
  if (overVpn.length === 0 || from || inputOf(rule)) return rules;
  // The other VPN knows neither pods nor Peers, so their packets need the mesh.
  const members = input.topology.own?.members ?? [];
  const pods = members.flatMap(({ podCIDRs }) => podCIDRs).filter((prefix) => prefix.family === family);
  const forwarded = [
    ...cover(pods, hostAddresses(input)).map(({ prefix }) => ({ from: prefix })),
    { inputLink: "mesh" } as const,
  ];
  return [...rules, ...forwarded.flatMap((selector) => toMain(selector, overVpn))];
}

/** @param count the number of bypasses, including this rule's */
function whyNotBypassed(
  { family, priority, otherSelector }: ForeignRule,
  foreign: ForeignRouting,
  ownRules: readonly Rule[],
  count: number,
): string | undefined {
  // Marks in particular belong to proxies and the like, which must get their packets.
  if (otherSelector) return `packets that match its "${otherSelector}" selector are dropped`;
  if (count > MAX_BYPASSES) return "it is dropped, because a bypass would need too many rules";
  const local = foreign.rules.find((rule) => rule.family === family && rule.table === LOCAL_TABLE);
  const needed = 1 + Number(ownRules.length > 0) + Number(ownRules.some(({ sourcePort }) => sourcePort));
  const hasRoom = priority - needed >= (local?.priority ?? 0);
  return hasRoom ? undefined : "it is dropped, because no priority is free for a bypass";
}

/**
 * Our other rules are exceptions to the main table, so they must stay ahead of the bypasses. Those for WireGuard's
 * own packets would then overtake the foreign rules, so these are repeated for WireGuard at the very front.
 */
function ownRulesBefore(bypassed: readonly ForeignRule[], input: BypassInput): Rule[] {
  const priority = Math.min(RULE_PRIORITY, ...bypassed.map((rule) => rule.priority - 2));
  const overtaken = bypassed.filter((rule) => rule.priority < RULE_PRIORITY && appliesToHost(rule, input));
  const forWireGuard = input.rules.filter(({ sourcePort }) => sourcePort !== undefined);
  const repeated = overtaken.flatMap(({ family, from, to, table, suppressLength }) =>
    forWireGuard
      .filter((own) => (own.from ?? own.to)?.family === family && !(own.from && from))
      .map((own) => ({ ...own, from: own.from ?? from, to: to ?? own.to, table, suppressLength })),
  );
  return [
    ...repeated.map((rule) => ({ ...rule, priority: priority - 1 })),
    ...input.rules.map((rule) => ({ ...rule, priority })),
  ];
}

function appliesToHost(rule: ForeignRule, input: BypassInput): boolean {
  const { from } = rule;
  const isOwnSource = !from || hostAddresses(input).some((address) => containsPrefix(from, address));
  return isOwnSource && (inputOf(rule) ?? "lo") === "lo";
}

/** Without the address of the pod bridge. */
function hostAddresses({ own, topology: { ownNode } }: BypassInput): Prefix[] {
  const addresses = (own.addresses ?? []).map(hostPrefix);
  return addresses.filter((address) => !ownNode?.podCIDRs.some((pods) => containsPrefix(pods, address)));
}

/**
 * Covers the prefixes with few spans. No span overlaps an obstacle that is as long as its routes, because a bypass
 * could not tell the two apart.
 */
function cover(prefixes: readonly Prefix[], obstacles: readonly Prefix[]): Span[] {
  const index = indexPrefixes(obstacles);
  const inside = (prefix: Prefix) => index.within(prefix).map(([obstacle]) => obstacle);
  const pieces = prefixes
    .flatMap((whole) =>
      subtractPrefixes(whole, inside(whole)).map((prefix) => ({ prefix, routeLength: whole.length })),
    )
    .sort((a, b) => comparePrefixes(a.prefix, b.prefix));

  const join = (group: readonly Span[]): Span[] => {
    const [first, last] = [group[0]?.prefix, group.at(-1)?.prefix];
    if (first === undefined || last === undefined) return [];
    let prefix = first;
    while (!containsPrefix(prefix, last)) prefix = makePrefix(prefix.base, prefix.length - 1);
    const routeLength = group.reduce((least, span) => Math.min(least, span.routeLength), first.length);
    const isClear = [...index.covering(prefix), ...index.within(prefix)].every(
      ([{ length }]) => length < routeLength,
    );
    // A released agent cannot remove a rule without a prefix after a rollback.
    if (prefix === first || (isClear && prefix.length > 0)) return [{ prefix, routeLength }];
    return halvesOf(prefix).flatMap((half) =>
      join(group.filter((span) => containsPrefix(half, span.prefix))),
    );
  };
  return join(pieces);
}
