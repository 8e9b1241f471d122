/**
 * Keeps the two ends of a tunnel on the same gateway. When a segment of cluster A changes its leader, its
 * prefixes move to another Peer in cluster B, and B's Peers in A must name that node in an annotation.
 *
 * The annotation follows the Peers that exist in B, and not the plan. While B cannot be written, A therefore
 * keeps serving it through the previous gateway.
 */
import { MAX_PEER_GATEWAYS, PEER_ANNOTATIONS } from "../../../mesh/index.ts";
import type { DesiredPeer, ObservedPeer, PairPlan, SegmentGateways } from "../model.ts";
import { withAnnotations } from "./manifest.ts";

type Peers = PairPlan["peers"];

/** The Peers in the target cluster. */
interface Observed {
  get(name: string): ObservedPeer | undefined;
}

/** The node whose Peer has the segment's prefixes. While they are being moved, that is the leader. */
function carrierOf({ leader, peers }: SegmentGateways, observed: Observed): string {
  const carriers = peers.filter(({ peer }) => {
    const existing = observed.get(peer);
    return existing !== undefined && existing.isStandby !== true;
  });
  return carriers.some(({ node }) => node === leader) ? leader : (carriers[0]?.node ?? leader);
}

/** The value of the gateways annotation: the source's gateways that the target uses and that need naming. */
export function usedGateways(segments: readonly SegmentGateways[], observed: Observed): string {
  const names = segments.flatMap((segment) => {
    const carrier = carrierOf(segment, observed);
    return carrier === segment.implied ? [] : carrier;
  });
  return names.slice(0, MAX_PEER_GATEWAYS).join();
}

/** The result is not cached, because a Peer with this annotation cannot be shared between targets. */
export function withGateways(peers: Peers, gateways: string): Peers {
  if (gateways === "") return peers;
  return mapPeers(peers, (peer) => ({
    ...peer,
    text: withAnnotations(peer.text, (others) => ({ ...others, [PEER_ANNOTATIONS.gateways]: gateways })),
  }));
}

/** The Peers for a target that rejects the annotations. */
export function withoutFailover(peers: Peers): Peers {
  return mapPeers(peers, (peer) => (peer.isStandby ? [] : withoutAnnotations(peer)));
}

export function withoutAnnotations(peer: DesiredPeer): DesiredPeer {
  return { ...peer, text: withAnnotations(peer.text, () => ({})) };
}

/**
 * Leaves the Peers of segments that have a new leader as they are. Moving them while the source cannot be told
 * would cut a path that may still work. Returns `peers` itself if no segment has to move.
 */
export function withoutMoves(peers: Peers, segments: readonly SegmentGateways[], observed: Observed): Peers {
  const moving = segments.filter((segment) => carrierOf(segment, observed) !== segment.leader);
  if (moving.length === 0 || peers.size === 0) return peers;
  const kept = new Map(peers);
  for (const { peer: name } of moving.flatMap((segment) => segment.peers)) {
    const existing = observed.get(name);
    if (existing?.publicKey === undefined) kept.delete(name);
    else kept.set(name, { ...existing, publicKey: existing.publicKey });
  }
  return kept;
}

function mapPeers(peers: Peers, change: (peer: DesiredPeer) => DesiredPeer | []): Peers {
  return new Map([...peers.values()].flatMap(change).map((peer) => [peer.name, peer]));
}
