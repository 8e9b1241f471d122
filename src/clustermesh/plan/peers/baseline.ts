/**
 * Builds the baseline Peers of a source: those for a target that rejects nothing. Targets of the same
 * `Audience` share one baseline, and most of them use it unchanged.
 *
 * A Peer must never carry an endpoint of its own cluster, or WireGuard's packets would be routed into the
 * tunnel. Most of the rules here prevent that loop.
 */
import {
  type Address,
  containsAddress,
  createPrefixIndex,
  type Family,
  hostPrefix,
  isPublic,
  type Prefix,
  type PrefixIndex,
} from "../../../ip/index.ts";
import { compareBytes, PEER_ANNOTATIONS } from "../../../mesh/index.ts";
import { type Endpoint, formatEndpoint, type SocketEndpoint } from "../../../wireguard/index.ts";
import type { ClusterExport } from "../export/cluster-export.ts";
import { isRoaming, selectEndpoint } from "../export/endpoint.ts";
import type { ExportedSegment } from "../export/leaders.ts";
import { isEqual, reuseIfEqual } from "../memoize.ts";
import type { DesiredPeer, PairPlan, Problem } from "../model.ts";
import type { Member } from "../spec/parse.ts";
import { desiredPeerText, type PeerFields, peerName } from "./manifest.ts";

/**
 * The minimum keepalive for roaming nodes, in seconds. NAT mappings may expire after 30 s, and Kilo's agents
 * reconfigure the device every 30 s for a Peer that has neither an endpoint nor a keepalive.
 */
const ROAMING_KEEPALIVE = 25;

/** Bounds the memory for a node that roams between many addresses. */
const MAX_VARIANTS = 32;

/** A hostile cluster could otherwise cause thousands of problems for each target. */
const MAX_PROBLEMS_PER_REASON = 10;

export interface Baseline extends BaselineInput {
  readonly drafts: readonly PeerDraft[];
  readonly plan: PairPlan;
  /** Whether one of these Peers carries the endpoint's address. */
  readonly carries: (endpoint: SocketEndpoint) => boolean;
}

/** The properties of a target that a baseline depends on. */
export interface Audience {
  readonly families: readonly Family[];
  readonly takesStandbys: boolean;
  /** Whether Peers name their segment's tunnel address, for the target's standbys to probe. */
  readonly takesWitnesses: boolean;
  readonly offersPause: boolean;
  /** Whether the clusters can only connect over a private network. */
  readonly usesInternalIPs: boolean;
}

interface BaselineInput {
  readonly audience: Audience;
  readonly member: Member;
  readonly exported: ClusterExport;
  /** The addresses of the selected endpoints, by host prefix. */
  readonly endpointAddresses: ReadonlyMap<string, Address>;
}

/** A baseline Peer, with the parts that a target may have to change. */
export interface PeerDraft {
  readonly segment: ExportedSegment;
  /** The allowed IPs. This is the same array as in the previous draft if they are equal. */
  readonly prefixes: readonly Prefix[];
  /** The usable explicit or external endpoint. */
  readonly selected: Endpoint | undefined;
  /** `selected`, or else the endpoint that the node's agent announces. */
  readonly endpoint: Endpoint | undefined;
  readonly peer: DesiredPeer;
  /** Why prefixes were dropped. */
  readonly problems: readonly Problem[];
  /** Versions of the Peer with fewer prefixes or another endpoint, so that targets can share them. */
  readonly variants: Map<string, DesiredPeer>;
}

/**
 * @param previous The member's last baseline for the same audience. Unchanged drafts and Peers are reused.
 */
export function buildBaseline(
  member: Member,
  exported: ClusterExport,
  audience: Audience,
  previous?: Baseline,
): Baseline {
  const { families } = audience;
  const problems: Problem[] = [];
  const endpoints = exported.segments.map((each) =>
    usableEndpoint(each, member, exported, audience, problems),
  );
  const endpointAddresses = new Map(
    endpoints.flatMap((endpoint) =>
      endpoint?.kind === "address" ? [[hostPrefix(endpoint.address).text, endpoint.address] as const] : [],
    ),
  );
  const input = { audience, member, exported, endpointAddresses };
  const carries = lazyRouteCheck(input);
  const previousDrafts = draftsByNode(previous);
  const canReuse = previous !== undefined && haveSameSharedInputs(input, previous);
  const draftOf = (segment: ExportedSegment, selected: Endpoint | undefined) => {
    const last = previousDrafts.get(segment.node);
    const endpoint = selected ?? announcedEndpoint(segment, families, carries);
    const isUnchanged = last?.segment === segment && last.selected === selected && last.endpoint === endpoint;
    return canReuse && isUnchanged ? last : buildDraft(input, segment, selected, endpoint, last);
  };
  const standbys = (audience.takesStandbys ? exported.standbys : []).flatMap((standby) => {
    const { endpoint } = endpointFor(standby.endpoints, audience);
    // Traffic to the node's address matters more than its standby tunnel, which would be routed into the leader's.
    const isCarried =
      endpoint?.kind === "address" ? carries(endpoint) : possibleEndpoints(standby).length > 0;
    return isCarried ? [] : draftOf(standby, endpoint);
  });
  const drafts = [...exported.segments.map((segment, i) => draftOf(segment, endpoints[i])), ...standbys];
  const plan = {
    peers: peersByName(drafts.map(({ peer }) => peer)),
    problems: limitProblems([...problems, ...drafts.flatMap((draft) => draft.problems)]),
  };
  return { ...input, drafts, plan, carries };
}

/** The drafts that a target has to check again, even if it accepted the whole previous baseline. */
export interface ChangedDrafts {
  /** Drafts whose key or prefixes changed. */
  readonly claims: readonly PeerDraft[];
  /** Drafts whose endpoint may have changed. */
  readonly endpoints: readonly PeerDraft[];
}

export function changedDrafts({ drafts }: Baseline, previous: Baseline): ChangedDrafts {
  const previousDrafts = draftsByNode(previous);
  return {
    claims: drafts.filter(({ segment, prefixes }) => {
      const last = previousDrafts.get(segment.node);
      return last?.segment.publicKey !== segment.publicKey || last.prefixes !== prefixes;
    }),
    // The endpoint of a roaming node also depends on the prefixes of the other Peers.
    endpoints: drafts.filter(
      (draft) => draft.selected === undefined || previousDrafts.get(draft.segment.node) !== draft,
    ),
  };
}

/** Returns undefined if no prefix is left, because agents reject a Peer without allowed IPs. */
export function peerVariant(
  baseline: Baseline,
  { segment, variants }: PeerDraft,
  prefixes: readonly Prefix[],
  endpoint: Endpoint | undefined,
): DesiredPeer | undefined {
  if (prefixes.length === 0) return undefined;
  const key = `${endpoint === undefined ? "" : formatEndpoint(endpoint)} ${prefixes.map(({ text }) => text).join()}`;
  const cached = variants.get(key);
  if (cached !== undefined) return cached;
  const peer = buildPeer(baseline, segment, prefixes, endpoint);
  if (variants.size >= MAX_VARIANTS) variants.clear();
  variants.set(key, peer);
  return peer;
}

export function peersByName(peers: readonly DesiredPeer[]): PairPlan["peers"] {
  return new Map([...peers].sort((a, b) => compareBytes(a.name, b.name)).map((peer) => [peer.name, peer]));
}

/** Keeps the first problems of each reason, and adds one that counts the rest. */
export function limitProblems(problems: readonly Problem[]): readonly Problem[] {
  if (problems.length <= MAX_PROBLEMS_PER_REASON) return problems;
  const totals = new Map<Problem["reason"], number>();
  const kept = problems.filter(({ reason, count = 1 }) => {
    const seen = totals.get(reason) ?? 0;
    totals.set(reason, seen + count);
    return seen < MAX_PROBLEMS_PER_REASON;
  });
  const summaries = [...totals].flatMap(([reason, total]) => {
    const count = total - kept.filter((problem) => problem.reason === reason).length;
    return count > 0 ? [{ reason, message: `… and ${count} more`, count }] : [];
  });
  return [...kept, ...summaries];
}

function draftsByNode(baseline: Baseline | undefined): ReadonlyMap<string, PeerDraft> {
  return new Map(baseline?.drafts.map((draft) => [draft.segment.node, draft]));
}

/** Compares everything that a draft depends on apart from its own segment. */
function haveSameSharedInputs(a: BaselineInput, b: BaselineInput): boolean {
  return (
    a.exported.summary.anchor === b.exported.summary.anchor &&
    isEqual(a.exported.shared, b.exported.shared) &&
    isEqual(a.endpointAddresses, b.endpointAddresses)
  );
}

function buildDraft(
  input: BaselineInput,
  segment: ExportedSegment,
  selected: Endpoint | undefined,
  endpoint: Endpoint | undefined,
  previous: PeerDraft | undefined,
): PeerDraft {
  const problems: Problem[] = [];
  const prefixes = reuseIfEqual(loopFreePrefixes(input, segment, problems), previous?.prefixes);
  const peer = reuseIfEqual(buildPeer(input, segment, prefixes, endpoint), previous?.peer);
  const variants = peer === previous?.peer ? previous.variants : new Map();
  return { segment, prefixes, selected, endpoint, peer, problems, variants };
}

/** The index is built on first use, because only announced and discovered endpoints need it. */
function lazyRouteCheck({ exported, endpointAddresses }: BaselineInput): Baseline["carries"] {
  let index: PrefixIndex<undefined> | undefined;
  return ({ address }) => {
    if (index === undefined) {
      const own = exported.segments.flatMap((segment) => {
        const excluded = possibleEndpoints(segment);
        const { pods, tunnel, hosts, undeclared } = segment;
        return [...pods, tunnel, ...[...hosts, ...undeclared].filter((prefix) => !excluded.includes(prefix))];
      });
      const all = [...own, ...exported.shared.map(({ prefix }) => prefix)];
      const carried = all.filter(({ text }) => !endpointAddresses.has(text));
      index = createPrefixIndex(carried.map((prefix) => [prefix, undefined] as const));
    }
    return index.covering(hostPrefix(address)).length > 0;
  };
}

function endpointFor(endpoints: ExportedSegment["endpoints"], { families, usesInternalIPs }: Audience) {
  return selectEndpoint(usesInternalIPs ? { external: endpoints.internal ?? {} } : endpoints, families);
}

/** Drops an endpoint inside the cluster's own pod CIDRs or tunnel addresses, which a Peer has to carry. */
function usableEndpoint(
  { node, endpoints }: ExportedSegment,
  { networks }: Member,
  { segments }: ClusterExport,
  audience: Audience,
  problems: Problem[],
): Endpoint | undefined {
  const { families } = audience;
  const { endpoint, sharesFamily } = endpointFor(endpoints, audience);
  if (endpoint === undefined) return undefined;
  if (endpoint.kind === "address" && networks.some((each) => containsAddress(each, endpoint.address))) {
    const tunneled = segments.flatMap(({ pods, tunnel }) => [...pods, tunnel]);
    const enclosing = tunneled.find((prefix) => containsAddress(prefix, endpoint.address));
    if (enclosing !== undefined) {
      const message = `node "${node}": endpoint ${formatEndpoint(endpoint)} is not used because it is inside ${enclosing.text}, which is routed through the tunnel`;
      problems.push({ reason: "EndpointInTunnel", message });
      return undefined;
    }
  }
  if (!sharesFamily) {
    const message = `node "${node}": the target's nodes have only IPv${families.join(", IPv")} and may not reach endpoint ${formatEndpoint(endpoint)}`;
    problems.push({ reason: "NoSharedFamily", message });
  }
  return endpoint;
}

function announcedEndpoint(
  { endpoints: { announced } }: ExportedSegment,
  families: readonly Family[],
  carries: Baseline["carries"],
): SocketEndpoint | undefined {
  if (announced === undefined || !families.includes(announced.address.family)) return undefined;
  return carries(announced) ? undefined : announced;
}

/**
 * The public node addresses that may turn out to be the endpoint. A roaming node sends from one of them, for
 * example with IPv6 behind a firewall, and a DNS name may resolve to one.
 */
function possibleEndpoints({ endpoints, hosts, undeclared }: ExportedSegment): readonly Prefix[] {
  const isUnknown = isRoaming(endpoints) || endpoints.explicit?.kind === "name";
  return isUnknown ? [...hosts, ...undeclared].filter(({ base }) => isPublic(base)) : [];
}

/** The segment's prefixes, without those that contain an actual or possible endpoint of the same cluster. */
function loopFreePrefixes(
  { exported, endpointAddresses }: BaselineInput,
  segment: ExportedSegment,
  problems: Problem[],
): readonly Prefix[] {
  const { node, endpoints, pods, tunnel, hosts, undeclared } = segment;
  if (segment.standbyOf !== undefined) return [tunnel];
  const possible = possibleEndpoints(segment);
  const shared = node === exported.summary.anchor ? exported.shared.map(({ prefix }) => prefix) : [];
  // Host prefixes are found by lookup. Only shared networks need a scan of all endpoints.
  const scanned = shared.length > 0 ? [...endpointAddresses.values()] : [];
  const loopCause = (prefix: Prefix) => {
    if (possible.includes(prefix)) {
      return isRoaming(endpoints)
        ? "may be the source of its handshakes"
        : "may be the address of its DNS endpoint";
    }
    const address =
      endpointAddresses.get(prefix.text) ?? scanned.find((each) => containsAddress(prefix, each));
    return address && `contains the endpoint ${address.text}`;
  };
  const safe = [...hosts, ...undeclared, ...shared].filter((prefix) => {
    const cause = loopCause(prefix);
    if (cause === undefined) return true;
    const message = `node "${node}": ${prefix.text} ${cause} and is not routed through the tunnel`;
    problems.push({ reason: "EndpointInNetwork", message });
    return false;
  });
  return [...pods, tunnel, ...safe];
}

function buildPeer(
  { audience, member, exported }: BaselineInput,
  { node, publicKey, endpoints, tunnel, standbyOf }: ExportedSegment,
  prefixes: readonly Prefix[],
  endpoint: Endpoint | undefined,
): DesiredPeer {
  const { mesh } = member;
  const name = peerName(mesh.name, member.name, node);
  const allowedIPs = prefixes.map(({ text }) => text);
  const needsKeepalive = endpoint === undefined || isRoaming(endpoints);
  const text = desiredPeerText({
    name,
    mesh: mesh.name,
    source: member.name,
    owner: mesh.uid,
    annotations: {
      [PEER_ANNOTATIONS.segment]: audience.takesWitnesses
        ? (standbyOf?.tunnel ?? tunnel).base.text
        : undefined,
      [PEER_ANNOTATIONS.probeAddress]: standbyOf && tunnel.base.text,
      [PEER_ANNOTATIONS.checkIns]: audience.offersPause ? "optional" : undefined,
    },
    allowedIPs,
    endpoint: endpoint && endpointFields(endpoint),
    persistentKeepalive: needsKeepalive ? Math.max(mesh.keepalive, ROAMING_KEEPALIVE) : mesh.keepalive,
    publicKey,
  });
  if (standbyOf !== undefined) return { name, publicKey, text, isStandby: true };
  const isShared = (allowed: string) => exported.shared.some(({ prefix }) => prefix.text === allowed);
  const shared = node === exported.summary.anchor ? allowedIPs.filter(isShared) : [];
  return shared.length === 0 ? { name, publicKey, text } : { name, publicKey, text, shared };
}

function endpointFields(endpoint: Endpoint): PeerFields["endpoint"] {
  const { port } = endpoint;
  return endpoint.kind === "name" ? { dns: endpoint.name, port } : { ip: endpoint.address.text, port };
}
