/** Derives from the topology what the failover logic sees, and the addresses behind its names. Pure. */
import type { FailoverView, Member, SegmentView, Witness } from "../../health/index.ts";
import type { Address } from "../../ip/index.ts";
import {
  eligibleNodes,
  hasTunnels,
  memoizeByIdentity,
  relayedLeaders,
  remoteSegments,
  type Segment,
  servingGateway,
  type Topology,
  witnessPeers,
} from "../../mesh/index.ts";
import type { PublicKey } from "../../wireguard/index.ts";

type Node = Segment["leader"];

/** A node that this one exchanges messages with. */
export interface Contact {
  readonly name: string;
  readonly publicKey: PublicKey;
  /** A local node's internal IP, or a remote gateway's control address, which is inside the tunnels. */
  readonly address: Address;
  readonly isLocal: boolean;
}

export interface WitnessAddresses {
  readonly tunnelAddress: Address;
  /** The remote leader, whose addresses of the other family serve a host that has none of the subnet's. */
  readonly leader?: Node | undefined;
}

export interface MeshView {
  readonly view: FailoverView;
  readonly own: Segment;
  readonly ownNode: Node;
  /** The source of packets over this node's own tunnels. Undefined on a plain follower. */
  readonly controlAddress: Address | undefined;
  /** By name. Empty if no location that this node talks to has a standby. */
  readonly contacts: ReadonlyMap<string, Contact>;
  /** By the witness's ID. */
  readonly witnesses: ReadonlyMap<string, WitnessAddresses>;
}

/**
 * Undefined if the mesh has no failover, or this node is not in it.
 * @param newEpochs claims that have appeared on Nodes since the topology was built
 */
export function buildMeshView(
  topology: Topology,
  newEpochs: ReadonlyMap<string, number> = new Map(),
): MeshView | undefined {
  const { own, ownNode } = topology;
  if (!topology.hasFailover || own === undefined || ownNode === undefined) return undefined;
  const hasStandby = ({ gateways }: Segment) => gateways.length > 0;
  const reachable = hasTunnels(topology) ? remoteSegments(topology) : [];
  // A leader without a standby needs only the locations whose leader can change.
  const remote = hasStandby(own) ? reachable : reachable.filter(hasStandby);
  const withNewEpochs = (segment: SegmentView): SegmentView =>
    segment.members.some(({ name }) => newEpochs.has(name))
      ? { ...segment, members: segment.members.map((each) => withEpoch(each, newEpochs.get(each.name))) }
      : segment;

  const contacts = new Map<string, Contact>();
  for (const segment of remote) for (const each of remoteContacts(segment)) contacts.set(each.name, each);
  for (const { name, publicKey, internalIPs } of hasStandby(own) ? own.members : []) {
    const address = internalIPs[0]?.address;
    if (address && name !== ownNode.name) contacts.set(name, { name, publicKey, address, isLocal: true });
  }
  const witnesses = hasStandby(own) ? [...remote.map(segmentWitness), ...peerWitnesses(topology, own)] : [];
  const gateway = own.gateways.find(({ node }) => node === ownNode);
  return {
    view: {
      self: ownNode.name,
      local: { ...withNewEpochs(segmentView(own, own.members)), canGrow: own.name.startsWith("location:") },
      remote: remote.map((segment) => withNewEpochs(remoteView(segment))),
      witnesses,
      ...(relayedLeaders(topology) > (own.leader.relayedLeaders ?? 0) && { hasLongerPaths: true }),
    },
    own,
    ownNode,
    controlAddress: gateway?.probeAddress ?? (topology.leader ? own.tunnelAddress : undefined),
    contacts,
    witnesses: new Map(witnesses.map((witness) => [witness.id, witness])),
  };
}

function withEpoch(member: Member, epoch = 0): Member {
  return { ...member, recordedEpoch: Math.max(member.recordedEpoch, epoch) };
}

function segmentView(segment: Segment, members: readonly Node[]): SegmentView {
  const { name, gateways, elected, leader } = segment;
  // The planner has passed over a higher claim if its node may not lead, for example because its key is a duplicate.
  const wasPassedOver = (node: Node) =>
    node.claimEpoch > leader.claimEpoch && !gateways.some((gateway) => gateway.node === node);
  const eligible = new Set(eligibleNodes(segment.members).filter((node) => !wasPassedOver(node)));
  return {
    id: name,
    members: members.map((node) => ({
      name: node.name,
      key: node.publicKey,
      isEligible: eligible.has(node),
      isCordoned: node.isCordoned,
      recordedEpoch: node.claimEpoch,
    })),
    gateways: gateways.map(({ node }) => node.name),
    elected: elected.name,
  };
}

function gatewaysOf({ gateways, leader, tunnelAddress }: Segment) {
  return gateways.length > 0 ? gateways : [{ node: leader, probeAddress: tunnelAddress }];
}

// The planner reuses unchanged segments, so a new topology costs little more than a lookup for each.
const remoteView = memoizeByIdentity((segment: Segment) =>
  segmentView(
    segment,
    gatewaysOf(segment).map(({ node }) => node),
  ),
);

const remoteContacts = memoizeByIdentity((segment: Segment) =>
  gatewaysOf(segment).map(
    ({ node: { name, publicKey }, probeAddress }): Contact => ({
      name,
      publicKey,
      address: probeAddress,
      isLocal: false,
    }),
  ),
);

const segmentWitness = memoizeByIdentity(
  ({ name, tunnelAddress, leader }: Segment): Witness & WitnessAddresses => ({
    id: name,
    revision: `${tunnelAddress.text} ${leader.publicKey}`,
    tunnelAddress,
    leader,
  }),
);

/**
 * A joined cluster says something about the leader only while the leader serves its Peer. The two clusters
 * follow a claim at different moments, so each new leader starts a new revision.
 */
function peerWitnesses({ peers }: Topology, own: Segment): (Witness & WitnessAddresses)[] {
  return witnessPeers(peers.map(({ facts }) => facts))
    .filter((peer) => servingGateway(own, peer) === own.leader)
    .map(({ segment, publicKey }) => ({
      id: `peer:${segment.text}`,
      revision: `${publicKey} ${own.leader.name}`,
      tunnelAddress: segment,
    }));
}
