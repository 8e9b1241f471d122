/**
 * Decides which access list governs each address of each Peer, and plans that part of the firewall.
 *
 * WireGuard accepts a source address only from the peer that owns it, so the firewall can tell Peers apart by
 * address. Followers get the lists too, so that one which becomes a gateway has them before it has any peer.
 */
import {
  FAMILIES,
  indexPrefixes,
  isCatchAll,
  isLocal,
  makeAddress,
  makePrefix,
  mergePrefixes,
  overlaps,
  type Prefix,
  type PrefixIndex,
  subtractPrefixes,
} from "../../ip/index.ts";
import type { DeviceConfig } from "../../wireguard/index.ts";
import type { PeerFacts } from "../facts/peer.ts";
import { groupBy } from "../group-by.ts";
import type { AccessList, Firewall } from "../host-state.ts";
import { ACCEPT_CONFIG_MAP, FAILOVER_PORT } from "../names.ts";
import type { PlanInput } from "../options.ts";
import { type Problem, peerProblem, quoted } from "../problems.ts";
import { type Claim, isSegment } from "../topology/claims.ts";
import type { Segment } from "../topology/topology.ts";
import { type AccessEntry, accessEntry, METADATA_RANGES, namesMetadata, WHOLE_MESH } from "./list.ts";

type Rules = Pick<PlanInput, "accepts" | "options">;

/** What the packets from one allowed IP may reach. */
export interface Access {
  /** Undefined means anything. */
  readonly allow: readonly AccessEntry[] | undefined;
  readonly setBy: "peer" | "cluster" | "default";
  /** Why nothing is allowed, if the reason is not in the Peer itself. */
  readonly error?: string | undefined;
}

/**
 * A cluster's list governs every address that is accepted from that cluster, whichever Peer has it. The hub writes
 * the labels and the specs of Peers, so neither can lift the list.
 */
export function accessOf(peer: PeerFacts, prefix: Prefix, { accepts, options }: Rules): Access {
  const own = peer.access?.allow;
  const [cluster, other] =
    accepts?.limits.filter(({ sources }) => sources.some((s) => overlaps(s, prefix))) ?? [];
  if (cluster === undefined && own !== undefined) return { allow: own, setBy: "peer" };
  if (cluster === undefined)
    return { allow: options.peerAccess === "mesh" ? [WHOLE_MESH] : undefined, setBy: "default" };

  const list = `the list of cluster ${quoted(cluster.name)} in ConfigMap ${ACCEPT_CONFIG_MAP}`;
  const rival = other ? `that of cluster ${quoted(other.name)}` : own && "the Peer's own";
  const error = rival
    ? `both ${list} and ${rival} apply to it; accept networks that do not overlap`
    : cluster.errors[0] && `${list} is invalid: ${cluster.errors[0]}`;
  return error ? { allow: [], setBy: "cluster", error } : { allow: cluster.allow, setBy: "cluster" };
}

export interface AccessInput extends Rules {
  /** The winning claims. */
  readonly claims: readonly Claim[];
  readonly device: DeviceConfig | undefined;
  readonly own: Segment | undefined;
  /** The networks that this host reaches outside the mesh. */
  readonly local: readonly Prefix[];
}

export interface AccessPlan {
  readonly sets: Pick<Firewall["sets"], "metadata" | "limited_sources" | "mesh_ranges">;
  readonly lists: readonly AccessList[] | undefined;
  readonly problems: readonly Problem[];
}

export function planAccess(input: AccessInput): AccessPlan {
  const { claims, options } = input;
  const metadata = metadataRanges(input);
  const limited = claims.flatMap(({ holder, prefix }) => {
    if (isSegment(holder)) return [];
    const access = accessOf(holder.facts, prefix, input);
    const expiresAt = holder.facts.access?.expiresAt;
    return access.allow || expiresAt !== undefined ? { ...access, expiresAt, prefix, peer: holder.name } : [];
  });
  if (limited.length === 0) return { sets: { metadata }, lists: undefined, problems: [] };

  const sourcesOf = sourceFinder(input);
  // A joined cluster's gateways probe ours. Without answers, they would report broken paths and fail over.
  const probes = [
    accessEntry(options.subnet, "icmp"),
    accessEntry(options.subnet, "tcp", `${FAILOVER_PORT}`),
  ];
  // The default needs no list of its own, so a joined cluster's nodes come and go without changing any rule.
  const listed = limited
    .filter(({ setBy, expiresAt }) => setBy !== "default" || expiresAt !== undefined)
    .map(({ allow = ANYTHING, setBy, expiresAt, prefix }) => {
      const entries = setBy === "cluster" ? [...allow, ...probes] : allow;
      return { allow: entries, expiresAt, prefix, key: listKey({ allow: entries, expiresAt }) };
    });
  const lists = [...groupBy(listed, ({ key }) => key)]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, members]): AccessList => {
      const sources = mergePrefixes(members.flatMap(({ prefix }) => sourcesOf(prefix)));
      return { sources, allow: members[0]?.allow ?? [], expiresAt: members[0]?.expiresAt };
    })
    .filter(({ sources }) => sources.length > 0);
  const problems = [
    ...groupBy(
      limited.filter(({ error }) => error),
      ({ peer }) => peer,
    ),
  ].map(([peer, [first]]) =>
    peerProblem(
      peer,
      "access-list-invalid",
      `${first?.prefix.text} may reach nothing, because ${first?.error}`,
    ),
  );
  const limitedSources = mergePrefixes(limited.flatMap(({ prefix }) => sourcesOf(prefix)));
  return {
    sets: { metadata, limited_sources: limitedSources, mesh_ranges: meshRanges(input) },
    lists,
    problems,
  };
}

/** Equal for lists that have the same effect on their sources. */
export function listKey({ allow, expiresAt }: Omit<AccessList, "sources">): string {
  return [expiresAt, ...allow.map(({ text }) => text)].join(" ");
}

const ANYTHING = FAMILIES.map((family) => accessEntry(makePrefix(makeAddress(family, 0), 0)));

/**
 * Returns a function that gives the source addresses which WireGuard accepts through an allowed IP. Only the prefixes of
 * other WireGuard peers are left out. This location's own pods have no peer here, so a wide Peer could send as them.
 */
function sourceFinder({ claims, device, options }: AccessInput): (prefix: Prefix) => Prefix[] {
  // A host that is excluded from the mesh keeps a device that is not in the plan, and may have any node's prefixes.
  const owned = indexPrefixes([
    ...(device?.peers.flatMap(({ allowedIPs }) => allowedIPs) ?? [options.subnet]),
    ...claims.flatMap(({ holder, prefix }) => (device && isSegment(holder) ? [] : prefix)),
  ]);
  return (prefix) => withoutNested(prefix, owned);
}

/** The prefix without the longer ones of `others` inside it. */
export function withoutNested(prefix: Prefix, others: PrefixIndex<true>): Prefix[] {
  const holes = others.within(prefix).flatMap(([inner]) => (inner.length > prefix.length ? inner : []));
  return subtractPrefixes(prefix, holes);
}

/** A wide allowed-location-ip may contain Peers, and another location's may contain this host's LAN. Neither counts. */
function meshRanges({ claims, options, local, own }: AccessInput): Prefix[] {
  const peers = claims.flatMap(({ holder, prefix }) => (isSegment(holder) ? [] : prefix));
  const [inOwn, inOthers] = [indexPrefixes(peers), indexPrefixes([...peers, ...local])];
  const served = claims.flatMap(({ kind, prefix, holder }) => {
    if (kind === "allowed-location-ip") return withoutNested(prefix, holder === own ? inOwn : inOthers);
    return kind === "allowed IP" ? [] : prefix;
  });
  return mergePrefixes([options.subnet, ...options.serviceCIDRs, ...served]);
}

/** Those that are not link-local are ordinary addresses in other clouds, where a pod, node or Service may have one. */
function metadataRanges({ claims, options }: AccessInput): Prefix[] {
  const ofKind = (...kinds: Claim["kind"][]) =>
    claims.flatMap(({ kind, prefix }) => (kinds.includes(kind) ? prefix : []));
  const listed = ofKind("allowed-location-ip").filter(namesMetadata);
  const inUse = [options.subnet, ...options.serviceCIDRs, ...ofKind("pod CIDR", "internal IP")];
  const holes = [...listed, ...inUse.filter((prefix) => !isCatchAll(prefix))];
  return mergePrefixes(
    METADATA_RANGES.flatMap((range) => subtractPrefixes(range, isLocal(range.base) ? listed : holes)),
  );
}
