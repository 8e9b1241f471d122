/** Decides which nodes and Peers are ready to be in the mesh, and explains why the others are not. */
import { MAX_LATE_MINUTES, PAUSE_ENDED, STALE_AFTER_SECONDS } from "../../health/index.ts";
import { nodeProblem, type Problem, peerProblem } from "../problems.ts";
import { ANNOTATIONS } from "./annotations.ts";
import type { NodeFacts } from "./node.ts";
import type { PeerFacts } from "./peer.ts";

export type ReadyNode = NodeFacts & { readonly publicKey: NonNullable<NodeFacts["publicKey"]> };
export type ReadyPeer = PeerFacts & { readonly publicKey: NonNullable<PeerFacts["publicKey"]> };

/** Returns the first reason to exclude the node, or undefined if it is ready. */
export function whyNotReady(node: NodeFacts, isAlive: boolean): Problem | undefined {
  const { name } = node;
  if (node.publicKey === undefined) {
    return nodeProblem(
      name,
      "node-without-key",
      `no usable key in annotation ${ANNOTATIONS.key}; check that an agent runs on this node`,
    );
  }
  if (node.podCIDRs.length === 0) {
    return nodeProblem(name, "node-without-pod-cidr", "spec.podCIDR is missing or not a valid CIDR");
  }
  if (node.endpoints.length === 0 && !node.declaresNoEndpoint) {
    return nodeProblem(
      name,
      "node-without-endpoint",
      `no usable endpoint in annotation ${ANNOTATIONS.endpoint}`,
    );
  }
  if (!isAlive)
    return nodeProblem(name, "node-stale", `${lastCheckIn(node)}; the limit is ${STALE_AFTER_SECONDS} s`);
  return undefined;
}

/** For a stale node that a neighbour vouches for. */
export function lateProblem(node: NodeFacts): Problem {
  const message = `${lastCheckIn(node)}; the node answers probes, so it stays in the mesh for up to ${MAX_LATE_MINUTES} minutes`;
  return nodeProblem(node.name, "node-late", message);
}

/**
 * Returns the first reason to exclude the Peer, or undefined if it is ready.
 * @param now Unix seconds; without it, the expiry is not checked
 */
export function whyPeerNotReady(peer: PeerFacts, now = -1): Problem | undefined {
  if (peer.publicKey === undefined)
    return peerProblem(
      peer.name,
      "peer-without-key",
      "spec.publicKey is missing or not 32 bytes of base64",
      "spec.publicKey",
    );
  if (peer.allowedIPs.length === 0) {
    const field = peer.access ? "spec.access.allowedIPs" : "spec.allowedIPs";
    return peerProblem(peer.name, "peer-without-allowed-ips", `${field} has no usable prefix`, field);
  }
  if (peer.presharedKeyInvalid) {
    return peerProblem(
      peer.name,
      "peer-invalid",
      "spec.presharedKey is not 32 bytes of base64, so the Peer is excluded from the mesh",
      "spec.presharedKey",
    );
  }
  const expiresAt = peer.access?.expiresAt;
  if (expiresAt !== undefined && now >= expiresAt)
    return peerProblem(
      peer.name,
      "peer-expired",
      `expired at ${formatTime(expiresAt)}`,
      "spec.access.expires",
    );
  return undefined;
}

export function isReadyPeer(peer: PeerFacts, now?: number): peer is ReadyPeer {
  return whyPeerNotReady(peer, now) === undefined;
}

/** Gives a time instead of an age, so that the message stays the same while the problem lasts. */
function lastCheckIn({ lastSeen }: NodeFacts): string {
  if (lastSeen === PAUSE_ENDED)
    return "its kubelet went silent or changed its state, and its agent has not checked in since";
  return `last check-in (${ANNOTATIONS.lastSeen}): ${lastSeen === 0 ? "never" : formatTime(lastSeen)}`;
}

/** Formats Unix seconds as RFC 3339 in UTC. */
export function formatTime(seconds: number): string {
  const time = new Date(seconds * 1000);
  return Number.isNaN(time.getTime()) ? `${seconds}` : time.toISOString().replace(".000Z", "Z");
}
