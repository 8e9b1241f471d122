/** Validates a Peer with the same code, and the same messages, as the agents. */

import { projectPeer } from "../../api/index.ts";
import { PEERS, type RawObject } from "../../kube/index.ts";
import { type PeerObject, type ProblemReason, peerFacts, whyPeerNotReady } from "../../mesh/index.ts";
import type { Finding, Reviewer, Reviewers } from "./review.ts";

/**
 * Only unparsable fields and a missing key reject a Peer. Missing or excessive allowed IPs and host bits
 * cause a warning, because Kilo accepts them and some Peers are created in two steps.
 */
const REJECTED_REASONS: ReadonlySet<ProblemReason> = new Set([
  "access-list-invalid",
  "peer-invalid",
  "peer-without-key",
]);

const PEER_KIND = `${PEERS.kind}.${PEERS.group}`;

export const PEER_REVIEWERS: Reviewers = { [PEER_KIND]: reviewPeer };

/** Adds a check of Peers to the reviewers. */
export function withPeerCheck(reviewers: Reviewers, check: Reviewer): Reviewers {
  return { ...reviewers, [PEER_KIND]: (raw) => [...(reviewers[PEER_KIND]?.(raw) ?? []), ...check(raw)] };
}

/** The cluster's accepted networks are not checked. The agents enforce them, and they can change later. */
function reviewPeer(raw: RawObject): readonly Finding[] {
  const peer = projectPeer(raw);
  const { facts, problems } = peerFacts(peer);
  const notReady = whyPeerNotReady(facts);
  const found = (notReady === undefined ? problems : [...problems, notReady]).map(
    ({ field = "spec", message, reason }) => ({ field, message, rejects: REJECTED_REASONS.has(reason) }),
  );
  return [...found, ...ambiguousEndpoint(peer)];
}

/** Kilomesh prefers the address, as Kilo's documentation specifies, but Kilo's agents prefer the name. */
function ambiguousEndpoint({ spec }: PeerObject): Finding[] {
  const { dns = "", ip = "" } = spec?.endpoint?.dnsOrIP ?? {};
  if (dns === "" || ip === "") return [];
  const message =
    "both dns and ip are set; Kilomesh uses the address and Kilo uses the name, so set only one";
  return [{ field: "spec.endpoint.dnsOrIP", message, rejects: false }];
}
