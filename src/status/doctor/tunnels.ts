/**
 * Explains WireGuard tunnels that do not answer. A probe shows only that the round trip fails. The direction
 * comes from both ends' byte counters, which include handshake messages: packets are lost on the way from A to
 * B if A sent some during the probes and B received none.
 */
import { isPublic } from "../../ip/index.ts";
import { ANNOTATIONS, type NodeFacts } from "../../mesh/index.ts";
import { isSessionAlive, parseEndpoint } from "../../wireguard/index.ts";
import type { LiveStatus, TunnelStatus } from "../live-status.ts";
import { relayedTunnelsOf, relayGroupKey, relayMessage, uniqueRelayed } from "../relayed-tunnels.ts";
import {
  areBothBehindNat,
  hasPrivateEndpoint,
  isBehindNat,
  type Loss,
  lossFix,
  silentPeerFix,
  type TunnelHistory,
  udpTarget,
} from "../tunnel-loss.ts";
import { liveStatus, liveStatuses, type MeshEvidence } from "./evidence.ts";
import { type Finding, groupBy, listOf, nodeObjects, uniqueSorted } from "./findings.ts";
import { type Attribution, attribute, type Paths, type Suspect, wasNotSent } from "./paths.ts";

/** WireGuard retries a handshake after its REKEY_TIMEOUT of 5 s, plus some jitter. */
const HANDSHAKE_RETRY_MS = 5_600;

/** For this long, an agent retries the first handshake by recreating the peer, which resets its counters. */
const RECREATION_MS = 5_000;

/** The size of a handshake initiation. */
const INITIATION_BYTES = 148;

/** What one end saw during the probes. */
interface End {
  readonly node: string;
  /** In a large mesh, each agent probes only a sample of its tunnels. */
  readonly probed: boolean;
  /** Whether its own host refused to send the probes. */
  readonly isRefused: boolean;
  /** Whether its agent reported its device. If not, the remaining fields are undefined. */
  readonly isKnown: boolean;
  /** Its WireGuard peer for the other end. */
  readonly tunnel: TunnelStatus | undefined;
  /** Whether its agent may still have been recreating that peer when the probes began. */
  readonly isNew: boolean;
  readonly sent: boolean | undefined;
  readonly received: boolean | undefined;
}

export type FailedTunnel = readonly [End, End];

export function failedTunnels(agents: MeshEvidence["agents"], paths: Paths): FailedTunnel[] {
  const indexes = new Map<LiveStatus, ReadonlyMap<string | undefined, TunnelStatus>>();
  const tunnelTo = (live: LiveStatus | undefined, node: string) => {
    if (live === undefined) return undefined;
    const index = indexes.get(live) ?? new Map(live.tunnels.map((each) => [nodeOf(each), each]));
    indexes.set(live, index);
    return index.get(node);
  };
  const end = (node: string, other: string): End => {
    const before = tunnelTo(liveStatus(agents.get(node)?.status), other);
    const later = liveStatus(agents.get(node)?.laterStatus);
    const after = tunnelTo(later, other);
    // The agent may have added the WireGuard peer between the two readings. If the peer has never completed a
    // handshake, its counters hold only handshake attempts, so compare them with 0.
    const start = before ?? (after?.latestHandshake === 0 ? { sentBytes: 0, receivedBytes: 0 } : undefined);
    // A counter restarts at 0 when the agent recreates the peer to retry a handshake.
    const grew = (counter: "sentBytes" | "receivedBytes") =>
      start && after && after[counter] !== start[counter] && after[counter] > 0;
    const probe = paths.find("tunnel", node, other);
    return {
      node,
      probed: probe !== undefined,
      isRefused: probe !== undefined && wasNotSent(probe),
      isKnown: later !== undefined && later.tunnelsError === undefined,
      tunnel: after ?? before,
      isNew: after?.latestHandshake === 0 && (before?.sentBytes ?? 0) < 2 * INITIATION_BYTES,
      sent: grew("sentBytes"),
      received: grew("receivedBytes"),
    };
  };
  const pairs = groupBy(paths.down("tunnel"), ({ from, node }) => uniqueSorted([from, node]).join(" "));
  return pairs.map(([{ from, node }]) => [end(node, from), end(from, node)]);
}

function nodeOf({ owner }: TunnelStatus): string | undefined {
  return owner?.kind === "Node" ? owner.name : undefined;
}

/**
 * Whether more probes could change the diagnosis. An end sends at most one handshake every 5 s, so it may not
 * have tried yet. If both ends received packets, their handshakes may have crossed and cancelled each other. If
 * neither did, a handshake may count as sent but not as received, because the ends are read at different moments.
 * @param waitedMs the time from the start of the probes to the last reading of the counters
 */
export function isUndecided(ends: FailedTunnel, waitedMs: number): boolean {
  const initiators = ends.filter(({ tunnel }) => tunnel?.inboundOnly === false);
  const isSilent = initiators.length > 0 && ends.every(({ received }) => received === false);
  const mayBeReset = isSilent && initiators.some(({ isNew }) => isNew);
  if (waitedMs >= HANDSHAKE_RETRY_MS + (mayBeReset ? RECREATION_MS : 0)) return false;
  return (
    isSilent ||
    initiators.some(({ probed, sent }) => probed && sent === false) ||
    (ends.some(({ received }) => received) && !ends.some(({ received }) => received === false))
  );
}

export function tunnelFindings(
  failed: readonly FailedTunnel[],
  nodes: ReadonlyMap<string, NodeFacts>,
): Finding[] {
  /** Whether `from` sent packets that would have arrived if nothing blocked them. */
  const tried = (from: End, to: End) => (from.probed || from.sent) && isReachable(to, from);
  const isReachable = (end: End, from: End) =>
    from.tunnel?.inboundOnly !== true && !isBehindNat(nodes.get(end.node));
  const suspects = ([a, b]: FailedTunnel): Suspect<Loss>[] => {
    const both = (role: Loss) => [a, b].map(({ node }) => ({ node, role }));
    const lost = (from: End, to: End): Suspect<Loss>[] => [
      { node: to.node, role: "inbound" },
      { node: from.node, role: "outbound" },
    ];
    const refused = [a, b].filter(({ isRefused }) => isRefused);
    if (refused.length > 0) return refused.map(({ node }) => ({ node, role: "none" }));
    if (a.received && b.received === false) return lost(a, b);
    if (b.received && a.received === false) return lost(b, a);
    const unknown = [a, b].filter(({ isKnown }) => !isKnown);

    if (unknown.length > 0) return unknown.map(({ node }) => ({ node, role: "unknown" }));
    if (a.received || b.received || a.tunnel === undefined || b.tunnel === undefined) return both("none");
    if (!isReachable(a, b) && !isReachable(b, a)) return both("nat");
    if (areBothBehindNat(nodes.get(a.node), nodes.get(b.node), historyOf([a.tunnel, b.tunnel])))
      return both("nat");
    if (tried(a, b) && tried(b, a)) return both("both");
    // Nothing is known about the direction that was not tried.
    return [...(tried(a, b) ? lost(a, b) : lost(b, a)), ...both("both")];
  };
  return attribute(failed, suspects).map(tunnelFinding);
}

function historyOf(ends: readonly TunnelStatus[]): TunnelHistory {
  return {
    isTranslated: ends.some((tunnel) => isPublicEndpoint(directEndpoint(tunnel))),
    hasWorkedPrivately: ends.some(
      ({ endpoint, latestHandshake, relay }) =>
        !relay && latestHandshake > 0 && endpoint !== undefined && !isPublicEndpoint(endpoint),
    ),
  };
}

function directEndpoint(tunnel: TunnelStatus | undefined): string | undefined {
  return tunnel?.relay ? tunnel.candidates?.[0] : tunnel?.endpoint;
}

function isPublicEndpoint(text = ""): boolean {
  const endpoint = parseEndpoint(text);
  return endpoint?.kind === "address" && isPublic(endpoint.address);
}

function tunnelFinding({ node, role, failures }: Attribution<FailedTunnel, Loss>): Finding {
  const ends = failures.map(([a, b]) => (a.node === node ? { own: a, other: b } : { own: b, other: a }));
  const names = uniqueSorted(ends.map(({ other }) => other.node));
  const others = listOf(names);
  const addressesOf = (end: "own" | "other") =>
    ends.flatMap((each) => directEndpoint(each[end].tunnel) ?? []);
  const arrives = (end: "own" | "other") =>
    ends.every((each) => each[end].received) ? ", although the other direction works" : "";
  const causes: Record<Loss, string> = {
    inbound: `no handshake can complete: WireGuard packets from ${others} do not reach ${node}${arrives("other")}`,
    outbound: `no handshake can complete: WireGuard packets from ${node} do not reach ${others}${arrives("own")}`,
    both: `no handshake can complete: WireGuard packets between ${node} and ${others} are lost in both directions`,
    unknown: `${node} does not answer ${others} through WireGuard, and its agent cannot tell in which direction packets are lost`,
    nat: `no handshake can complete between ${node} and ${others}: both ends are behind NAT`,
    none: `the tunnel between ${node} and ${others} does not answer pings, but no loss of WireGuard packets was seen`,
  };
  return {
    code: role === "none" ? "tunnel-no-reply" : "no-handshake",
    severity: "error",
    objects: nodeObjects(node),
    cause: causes[role],
    fix: lossFix(role, node, udpTarget(addressesOf("other")), udpTarget(addressesOf("own"))),
    details: role === "none" ? { nodes: names } : { direction: role === "nat" ? "both" : role, nodes: names },
  };
}

/**
 * A relay hides the fault of the direct path, and costs bandwidth. Standbys are often private nodes, for which it is normal.
 * @param failed the tunnels that do not work even so
 */
export function relayFindings(agents: MeshEvidence["agents"], failed: readonly FailedTunnel[]): Finding[] {
  const dead = new Set(failed.flatMap(([a, b]) => [`${a.node} ${b.node}`, `${b.node} ${a.node}`]));
  const relayed = uniqueRelayed(
    liveStatuses(agents).flatMap(([node, live]) => relayedTunnelsOf(node, live)),
  ).filter(
    ({ from, to, isStandby, cause }) =>
      !dead.has(`${from} ${to}`) && !(isStandby && cause === "both-behind-nat"),
  );
  return groupBy(relayed, relayGroupKey).map((group) => ({
    code: "tunnel-relayed",
    severity: "warning",
    objects: nodeObjects(...group.flatMap(({ from, to }) => [from, to])),
    cause: relayMessage(group),
    fix: group[0].fix,
    details: { relay: group[0].via },
  }));
}

/** Such a tunnel answers while it is in use, and fails once the router has forgotten the idle flow. */
export function keepaliveFindings(
  agents: MeshEvidence["agents"],
  nodes: ReadonlyMap<string, NodeFacts>,
): Finding[] {
  // An agent that finds itself behind NAT turns keepalives on, unless an annotation or its version prevents it.
  const sending = new Set(
    liveStatuses(agents).flatMap(([node, { tunnels }]) =>
      tunnels.some((tunnel) => nodeOf(tunnel) !== undefined && tunnel.persistentKeepalive > 0) ? node : [],
    ),
  );
  const hidden = [...agents.values()].flatMap(({ status, laterStatus }) =>
    (liveStatus(laterStatus ?? status)?.tunnels ?? []).flatMap((tunnel) => {
      const node = nodes.get(nodeOf(tunnel) ?? "");
      if (node === undefined || node.persistentKeepalive > 0 || tunnel.persistentKeepalive > 0) return [];
      return hasPrivateEndpoint(node) && isPublicEndpoint(tunnel.endpoint) && !sending.has(node.name)
        ? [node.name]
        : [];
    }),
  );
  if (hidden.length === 0) return [];
  const cause =
    "the node is behind NAT and sends no keepalives, so other locations cannot reach it once it is idle";
  const fix = `Run \`kubectl annotate --overwrite node NAME ${ANNOTATIONS.persistentKeepalive}=10\`.`;
  return [{ code: "keepalive-missing", severity: "warning", objects: nodeObjects(...hidden), cause, fix }];
}

/** A Peer that has an endpoint. */
export interface ReachablePeer {
  readonly endpoint: string;
  /** The cluster that it stands for, if a ClusterMesh wrote it. */
  readonly cluster: string | undefined;
}

/**
 * A round probes no Peers, so this relies on the agents' continuous checks and on the handshakes that they have
 * tried. A Peer without an endpoint, such as a laptop, may be offline.
 * @param peers by name
 */
export function peerFindings(
  agents: MeshEvidence["agents"],
  peers: ReadonlyMap<string, ReachablePeer>,
): Finding[] {
  const silent = liveStatuses(agents).flatMap(([node, { tunnels, now, paths }]) =>
    tunnels.flatMap(({ owner, unresponsive, latestHandshake, sentBytes, receivedBytes }) => {
      const peer = owner?.kind === "Peer" ? peers.get(owner.name) : undefined;
      if (owner === undefined || peer === undefined) return [];
      // The handshake time is newer than the agent's verdict.
      const hasNoSession = sentBytes > 0 && unresponsive && !isSessionAlive(latestHandshake, now / 1_000);
      const isBroken = paths?.broken.some(({ to }) => to.kind === "Peer" && to.name === owner.name);
      if (!hasNoSession && !isBroken) return [];
      return [{ ...peer, name: owner.name, node, isHeard: latestHandshake === 0 && receivedBytes > 0 }];
    }),
  );
  return groupBy(silent, ({ name }) => name).map((group) => {
    const [{ name, endpoint, cluster }] = group;
    const names = group.map(({ node }) => node);
    const cause = group.every(({ isHeard }) => isHeard)
      ? `the Peer's packets reach ${listOf(names)}, but the replies are lost or its preshared key differs`
      : `the Peer does not answer the handshakes of ${listOf(names)}`;
    const inbound = udpTarget([endpoint]);
    return {
      code: "peer-no-handshake",
      severity: cluster === undefined ? "warning" : "error",
      objects: [{ kind: "Peer", name }],
      cause,
      fix:
        cluster === undefined
          ? silentPeerFix(name, inbound)
          : `Run \`kgctl doctor\` in cluster ${cluster}, which the Peer belongs to, and allow inbound ${inbound} there.`,
      details: { nodes: uniqueSorted(names) },
    };
  });
}
