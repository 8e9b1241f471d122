/** Adapts the baseline Peers of a source to one target. */
import { ACCEPT_CONFIG_MAP, quoted } from "../../../mesh/index.ts";
import { formatEndpoint, type SocketEndpoint } from "../../../wireguard/index.ts";
import { type Contest, PeerFilter, type Target } from "../conflicts/peer-filter.ts";
import { isRoaming } from "../export/endpoint.ts";
import type { DesiredPeer, MeshId, PairPlan, Problem } from "../model.ts";
import type { Member } from "../spec/parse.ts";
import {
  type Baseline,
  type ChangedDrafts,
  limitProblems,
  type PeerDraft,
  peersByName,
  peerVariant,
} from "./baseline.ts";

/**
 * Returns `baseline.plan` itself if the target accepts it unchanged, so that such targets share one object.
 * @param changed The drafts to check, if the target is known to accept all others.
 */
export function planPair(
  baseline: Baseline,
  target: Target,
  contest: Contest | undefined,
  changed: ChangedDrafts = { claims: baseline.drafts, endpoints: baseline.drafts },
): PairPlan {
  const { member: source, drafts } = baseline;
  const keepsEndpoint = (draft: PeerDraft) =>
    (draft.endpoint !== undefined || target.summary.hasEndpoint) &&
    discoveredEndpoint(draft, target) === undefined;
  const acceptErrors = acceptListErrors(source, target);
  const mayBeUnchanged = acceptErrors.length === 0 && changed.endpoints.every(keepsEndpoint);
  if (mayBeUnchanged && changed.claims.length === 0) return baseline.plan;

  const filter = new PeerFilter(source, target, contest);
  const isAccepted = ({ segment, prefixes }: PeerDraft) => filter.acceptsUnchanged(segment, prefixes);
  if (mayBeUnchanged && changed.claims.every(isAccepted)) return baseline.plan;

  const adapt = (draft: PeerDraft, by: PeerFilter) =>
    keepsEndpoint(draft) && isAccepted(draft) ? draft.peer : adaptPeer(draft, baseline, target, by);
  const leaders = new Map<string, DesiredPeer>();
  const standbys: DesiredPeer[] = [];
  // No traffic depends on a standby, so one that the target cannot have is no problem.
  const silent = new PeerFilter(source, target, contest);
  for (const draft of drafts) {
    const { node, standbyOf } = draft.segment;
    const peer = adapt(draft, standbyOf === undefined ? filter : silent);
    if (peer === undefined) continue;
    if (standbyOf === undefined) leaders.set(node, peer);
    else if (leaders.has(standbyOf.node)) standbys.push(peer);
  }
  const peers = [...leaders.values(), ...standbys];
  const hasSamePeers = peers.length === drafts.length && peers.every((peer, i) => peer === drafts[i]?.peer);
  if (hasSamePeers && filter.problems.length + acceptErrors.length === 0) return baseline.plan;

  // Rejecting every current node is not enough: an incomplete Node list may contain only unaccepted nodes.
  const isUnlisted = peers.length === 0 && target.summary.accepts?.hasList(source.name) === false;
  const unreachable = filter.problems.filter(({ reason }) => reason === "NodeNoEndpoint").length;
  return {
    peers: peersByName(peers),
    // Errors in the accept list come first, because they may be the cause of the other problems.
    problems: limitProblems([...acceptErrors, ...baseline.plan.problems, ...filter.problems]),
    ...(isUnlisted ? { removeAtOnce: true } : {}),
    ...(peers.length > 0 && unreachable === leaders.size ? { hasNoEndpoints: true } : {}),
  };
}

/**
 * Plans a pair that another mesh manages. While the source exports nothing, that mesh cannot write
 * replacements either, so the shrink guard keeps protecting the existing Peers.
 */
export function planCededPair({ member, drafts }: Baseline, target: Member, writer: MeshId): PairPlan {
  const message = `mesh "${writer}" already joins clusters "${member.name}" and "${target.name}"`;
  const plan: PairPlan = { peers: new Map(), problems: [{ reason: "Conflict", message }] };
  return drafts.length === 0 ? plan : { ...plan, removeAtOnce: true };
}

function acceptListErrors(source: Member, { summary, member }: Target): Problem[] {
  return (summary.accepts?.invalidEntries(source.name) ?? []).map((text) => ({
    reason: "AcceptInvalid",
    message: `${ACCEPT_CONFIG_MAP} of cluster "${member.name}", key "${source.name}": ignoring invalid CIDR ${quoted(text)}`,
  }));
}

/** Returns undefined if the target cannot have the Peer at all. */
function adaptPeer(
  draft: PeerDraft,
  baseline: Baseline,
  target: Target,
  filter: PeerFilter,
): DesiredPeer | undefined {
  const { segment } = draft;
  if (filter.rejectsPeer(segment)) return undefined;
  const prefixes = draft.prefixes.filter((prefix) => !filter.rejectsPrefix(segment, prefix));
  const discovered = discoveredEndpoint(draft, target);
  const endpoint = discovered !== undefined && !baseline.carries(discovered) ? discovered : draft.endpoint;
  const isUnchanged = prefixes.length === draft.prefixes.length && endpoint === draft.endpoint;
  const peer = isUnchanged ? draft.peer : peerVariant(baseline, draft, prefixes, endpoint);
  if (peer !== undefined && endpoint === undefined && !target.summary.hasEndpoint) {
    const message = `node "${segment.node}" has no endpoint, and neither has any node of "${target.member.name}"`;
    filter.problems.push({ reason: "NodeNoEndpoint", message });
  }
  return peer;
}

/** The endpoint that the target discovered for a roaming node, if it differs from the draft's. */
function discoveredEndpoint(
  { segment, endpoint }: PeerDraft,
  { summary }: Target,
): SocketEndpoint | undefined {
  const discovered = summary.discovered.get(segment.publicKey);
  if (discovered === undefined || endpoint === undefined) return discovered;
  const isNew = isRoaming(segment.endpoints) && formatEndpoint(discovered) !== formatEndpoint(endpoint);
  return isNew ? discovered : undefined;
}
