/** What `kgctl peer list` shows about each Peer. No I/O. */

import { projectPeer } from "../../api/index.ts";
import { fieldsOf, itemsOf, type RawObject } from "../../kube/index.ts";
import {
  type Access,
  accessOf,
  CLUSTERMESH_LABELS,
  compareBytes,
  formatTime,
  type PeerFacts,
  type PlanInput,
  peerFacts,
  planHost,
} from "../../mesh/index.ts";
import { PEER_WARNINGS } from "../../status/index.ts";
import { shellQuote } from "../../text/index.ts";
import { formatEndpoint } from "../../wireguard/index.ts";
import { reservationOf } from "./addresses.ts";

/** `kgctl peer list -o json` prints this type, so its field names are public. */
export interface PeerSummary {
  readonly name: string;
  readonly publicKey: string | null;
  readonly allowedIPs: readonly string[];
  readonly endpoint: string | null;
  readonly persistentKeepalive: number;
  readonly createdAt: string | null;
  readonly managedBy: PeerManager | null;
  readonly access: AccessSummary;
  /** Whether the agents apply the whole spec. */
  readonly accepted: boolean;
  readonly problems: readonly string[];
}

export interface AccessSummary {
  /** The destinations that the Peer may reach. Null means that only metadata addresses are blocked. */
  readonly allow: readonly string[] | null;
  /** Where that comes from: the Peer itself, the list for its cluster, or the default. */
  readonly setBy: Access["setBy"];
  readonly expires: string | null;
}

export interface PeerManager {
  readonly clusterMesh: string;
  /** The cluster that the Peer represents. */
  readonly cluster: string | null;
}

/**
 * Plans the mesh, because Kilo's agents write no `Accepted` condition and ours write it with a delay. The
 * condition adds the problems that only a node can see, such as a conflict with its local networks.
 */
export function summarizePeers(peers: readonly RawObject[], input: PlanInput): PeerSummary[] {
  const found = planHost(input).problems.filter(({ object }) => object.kind === "Peer");
  const summaries = peers.map((peer): PeerSummary => {
    const { facts } = peerFacts(projectPeer(peer));
    const problems = found.filter(({ object }) => object.name === facts.name);
    const isRejected = problems.some(({ reason }) => !PEER_WARNINGS.has(reason));
    const reported = isRejected ? [] : reportedRejections(peer);
    const isUnfinished = reservationOf(peer).length > 0 && facts.allowedIPs.length === 0;
    return {
      name: facts.name,
      publicKey: facts.publicKey ?? null,
      allowedIPs: facts.allowedIPs.map(({ text }) => text),
      endpoint: facts.endpoint === undefined ? null : formatEndpoint(facts.endpoint),
      persistentKeepalive: facts.persistentKeepalive,
      createdAt: peer.metadata.creationTimestamp ?? null,
      managedBy: managerOf(peer) ?? null,
      access: summarizeAccess(facts, input),
      accepted: !isRejected && reported.length === 0,
      problems: isUnfinished
        ? [
            `an add that is running or was killed created it; to free its address, run: kgctl peer remove ${shellQuote(facts.name)}`,
          ]
        : [...reported, ...problems.map(({ message }) => message)],
    };
  });
  return summaries.sort((a, b) => compareBytes(a.name, b.name));
}

function summarizeAccess(facts: PeerFacts, input: PlanInput): AccessSummary {
  const all = facts.allowedIPs.map((prefix) => accessOf(facts, prefix, input));
  const expiresAt = facts.access?.expiresAt;
  const isExpired = expiresAt !== undefined && input.now >= expiresAt;
  const open = isExpired ? undefined : all.find(({ allow }) => allow === undefined);
  const entries = all.flatMap(({ allow = [] }) => (isExpired ? [] : allow.map(({ text }) => text)));
  return {
    allow: open ? null : [...new Set(entries)],
    setBy: (open ?? all[0])?.setBy ?? "default",
    expires: expiresAt === undefined ? null : formatTime(expiresAt),
  };
}

export function managerOf({ metadata: { labels = {} } }: RawObject): PeerManager | undefined {
  const clusterMesh = labels[CLUSTERMESH_LABELS.mesh];
  if (clusterMesh === undefined) return undefined;
  return { clusterMesh, cluster: labels[CLUSTERMESH_LABELS.source] ?? null };
}

function reportedRejections({ status }: RawObject): string[] {
  return itemsOf(fieldsOf(status).conditions)
    .map(fieldsOf)
    .filter((condition) => condition.type === "Accepted" && condition.status === "False")
    .map(({ message }) => `the agents report: ${String(message)}`);
}
