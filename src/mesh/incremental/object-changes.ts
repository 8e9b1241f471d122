/** Reads a changed Node or Peer. Undefined means that more than its endpoints changed. */
import { type Address, isPublic, isPublicForKilo } from "../../ip/index.ts";
import { type Endpoint, type PublicKey, type SocketEndpoint, sameEndpoint } from "../../wireguard/index.ts";
import { ANNOTATIONS, annotationsOf } from "../facts/annotations.ts";
import { parseNode } from "../facts/mesh.ts";
import type { NodeFacts } from "../facts/node.ts";
import { type PeerFacts, peerFacts } from "../facts/peer.ts";
import type { NodeObject, PeerObject } from "../objects.ts";
import type { HostInput } from "./excerpt.ts";
import { isSame } from "./same.ts";

export interface ObjectChange<Kind> {
  readonly previous: Kind;
  readonly object: Kind;
}

export interface FactsChange<Facts> {
  readonly publicKey: PublicKey | undefined;
  /** Undefined if the planner sees no difference. */
  readonly fields: Partial<Facts> | undefined;
}

export function readNodeChange(
  { previous, object }: ObjectChange<NodeObject>,
  { mode, level, options: { topologyLabel } }: HostInput,
): FactsChange<Omit<NodeFacts, "publicKey">> | undefined {
  if (!isSame(readDirectly(previous), readDirectly(object))) return undefined;
  const context = { mode, level, topologyLabel };
  const [before, after] = [parseNode(previous, context), parseNode(object, context)];
  const { publicKey, lastSeen, endpoints, externalEndpoints, discoveredEndpoints, isCordoned } = after.facts;
  const fields = { endpoints, externalEndpoints, discoveredEndpoints, isCordoned };
  const addresses = ({ externalEndpoints }: NodeFacts) => externalEndpoints.map(({ address }) => address);
  const isSupported =
    isSame(before.problems, after.problems) &&
    isSame({ ...before.facts, ...fields, lastSeen }, after.facts) &&
    isSame(addresses(before.facts), addresses(after.facts)) &&
    ranksTheSame(before.facts.endpoints[0], endpoints[0]);
  if (!isSupported) return undefined;
  return { publicKey, fields: isSame({ ...before.facts, lastSeen }, after.facts) ? undefined : fields };
}

export function readPeerChange(
  { previous, object }: ObjectChange<PeerObject>,
  { accepts, mode }: HostInput,
): FactsChange<Omit<PeerFacts, "publicKey">> | undefined {
  const [before, after] = [peerFacts(previous, accepts, mode), peerFacts(object, accepts, mode)];
  const { publicKey, endpoint, persistentKeepalive } = after.facts;
  const fields = { endpoint, persistentKeepalive };
  const areAddresses = before.facts.endpoint?.kind === "address" && endpoint?.kind === "address";
  const isSupported =
    isSame(before.problems, after.problems) &&
    isSame({ ...before.facts, ...fields }, after.facts) &&
    (areAddresses || sameEndpoint(before.facts.endpoint, endpoint));
  if (!isSupported) return undefined;
  return { publicKey, fields: isSame(before.facts, after.facts) ? undefined : fields };
}

/** The keys whose reported endpoint differs, each with the new one. */
export function changedReports(
  before: NodeFacts,
  after: NodeFacts,
): Map<PublicKey, SocketEndpoint | undefined> {
  const changed = new Map<PublicKey, SocketEndpoint | undefined>();
  const old = new Map(before.discoveredEndpoints.map(({ publicKey, endpoint }) => [publicKey, endpoint]));
  for (const { publicKey, endpoint } of after.discoveredEndpoints) {
    if (!sameEndpoint(old.get(publicKey), endpoint)) changed.set(publicKey, endpoint);
    old.delete(publicKey);
  }
  for (const publicKey of old.keys()) changed.set(publicKey, undefined);
  return changed;
}

/** The parts of a Node that the planner also reads from the object, and not only from its facts. */
function readDirectly(node: NodeObject) {
  const annotations = Object.entries(annotationsOf(node)).filter(
    ([name]) =>
      name === ANNOTATIONS.key ||
      name === ANNOTATIONS.location ||
      !/^(kilo\.squat\.ai|kilomesh\.io)\//.test(name),
  );
  return [Object.fromEntries(annotations), node.metadata.labels, node.status];
}

/** Elections and the sample of path MTUs look only at the kind of an endpoint's address. */
function ranksTheSame(before: Endpoint | undefined, after: Endpoint | undefined): boolean {
  if (before?.kind !== "address" || after?.kind !== "address") return isSame(before, after);
  const kindOf = (address: Address) => [address.family, isPublic(address), isPublicForKilo(address)];
  return isSame(kindOf(before.address), kindOf(after.address));
}
