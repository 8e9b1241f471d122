/** What is wrong with a Peer, in the words of the agents that would read it. */

import { projectPeer } from "../api/index.ts";
import { PEERS, type RawObject } from "../kube/index.ts";
import { type PeerObject, type ProblemReason, peerFacts, whyPeerNotReady } from "../mesh/index.ts";
import type { Finding, Reviewers } from "./review.ts";

/**
 * A field that cannot be read is refused. A Peer without allowed IPs, one with host bits and one with too many can be: Kilo takes them too, and some are made
 * in two steps.
 */
const REFUSED: ReadonlySet<ProblemReason> = new Set(["peer-invalid", "peer-without-key"]);

export const PEER_REVIEWERS: Reviewers = { [`${PEERS.kind}.${PEERS.group}`]: reviewPeer };

/** What a cluster accepts of others is not looked at: that is the agents' own word, and may change after the Peer. */
function reviewPeer(raw: RawObject): readonly Finding[] {
  const peer = projectPeer(raw);
  const { facts, problems } = peerFacts(peer);
  const why = whyPeerNotReady(facts);
  const found = (why === undefined ? problems : [...problems, why]).map(
    ({ field = "spec", message, reason }) => ({ field, message, refuses: REFUSED.has(reason) }),
  );
  return [...found, ...twoEndpoints(peer)];
}

/** S-06: agents of ours take the address, as Kilo's documentation says it; Kilo's take the name. */
function twoEndpoints({ spec }: PeerObject): Finding[] {
  const { dns = "", ip = "" } = spec?.endpoint?.dnsOrIP ?? {};
  if (dns === "" || ip === "") return [];
  const message = "has both dns and ip; the address is used, and by Kilo's agents the name: give one of them";
  return [{ field: "spec.endpoint.dnsOrIP", message, refuses: false }];
}
