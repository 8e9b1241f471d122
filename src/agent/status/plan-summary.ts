/** What the HTTP routes need from the last plan, which is itself too large to keep. Pure. */
import { type Address, containsAddress } from "../../ip/index.ts";
import {
  type Claimant,
  compareSeniority,
  type EndpointCandidate,
  type Plan,
  type Topology,
} from "../../mesh/index.ts";
import type { TunnelOwner, TunnelStatus } from "../../status/index.ts";
import { formatEndpoint, type PeerStatus, type PublicKey } from "../../wireguard/index.ts";
import { type ProbeTargets, probeTargets } from "../probe/targets.ts";
import type { ObservedHost } from "../reconciler.ts";

export interface PlanSummary {
  /** Both are undefined while the node is excluded from the mesh. */
  readonly mtu: number | undefined;
  readonly port: number | undefined;
  /** The names of the Nodes and Peers that this host may have tunnels to. */
  readonly nodes: ReadonlyMap<PublicKey, string>;
  readonly peers: ReadonlyMap<PublicKey, string>;
  readonly inboundOnly: ReadonlySet<PublicKey>;
  /** Only the tunnels that have more than one. */
  readonly candidates?: ReadonlyMap<PublicKey, readonly EndpointCandidate[]>;
  readonly probes: ProbeTargets;
  readonly host: HostSummary;
  /** Without `publishedEndpoints`. The planner caches the segments and their nodes anyway. */
  readonly topology: Topology;
}

/** What failover probes need to know about the host. */
export interface HostSummary {
  /** The addresses on all links, including those that the plan adds. */
  readonly addresses: readonly Address[];
  /** The link with the internal IP. */
  readonly privateLink: string | undefined;
  /** The default gateway, if it is on that link. */
  readonly router: Address | undefined;
  /** Whether the agents set up pod networking, and so hold the first address of each IPv6 pod CIDR. */
  readonly hasPodGateways: boolean;
}

function summarizeHost({ state }: Plan, { facts, discovered: { privateLink } }: ObservedHost): HostSummary {
  const addresses = [...facts.links.flatMap((link) => link.addresses), ...(state.addresses ?? [])];
  return {
    addresses: addresses.map(({ address }) => address),
    privateLink,
    router: facts.defaultRoute?.link === privateLink ? facts.defaultRoute?.gateway : undefined,
    hasPodGateways: state.cni !== undefined,
  };
}

export function summarizePlan(plan: Plan, observed: ObservedHost): PlanSummary {
  const { facts, discovered } = observed;
  const { segments, peers } = plan.leader ? plan.topology : { segments: [], peers: [] };
  return {
    mtu: plan.state.mesh?.mtu,
    port: plan.state.mesh?.device.listenPort,
    nodes: namesByKey(segments.map(({ leader }) => leader)),
    peers: namesByKey(peers.map(({ facts }) => facts)),
    inboundOnly: plan.inboundOnlyPeers,
    candidates: new Map(
      segments
        .filter(({ candidates }) => candidates.length > 1)
        .map((each) => [each.leader.publicKey, each.candidates]),
    ),
    probes: probeTargets(plan, {
      addresses: facts.links.flatMap((link) => link.addresses.map(({ address }) => address)),
      privateMtu: facts.links.find(({ name }) => name === discovered.privateLink)?.mtu,
    }),
    host: summarizeHost(plan, observed),
    topology: { ...plan.topology, publishedEndpoints: new Map() },
  };
}

/** Pods that connect to a public address appear with their node's address, or with that of its NAT. */
export function isNodeOrPod(client: Address, plan: PlanSummary | undefined): boolean {
  return (plan?.topology.segments ?? []).some(
    ({ endpoint, allowedIPs, members }) =>
      endpoint?.address.text === client.text ||
      allowedIPs.some((prefix) => containsAddress(prefix, client)) ||
      members.some(({ endpoints: [own] }) => own?.kind === "address" && own.address.text === client.text),
  );
}

/** As in the plan, the incumbent wins a duplicate key. */
function namesByKey(owners: readonly (Claimant & { publicKey: PublicKey })[]): Map<PublicKey, string> {
  const newestFirst = owners.toSorted((a, b) => compareSeniority(b, a));
  return new Map(newestFirst.map(({ name, publicKey }) => [publicKey, name]));
}

/** Copies field by field, because the device's peer also has the preshared key. */
export function tunnelStatus(
  peer: PeerStatus,
  plan: PlanSummary | undefined,
  unresponsive: ReadonlySet<PublicKey> | undefined,
): TunnelStatus {
  const { publicKey, endpoint, latestHandshake, receivedBytes, sentBytes, persistentKeepalive } = peer;
  return {
    publicKey,
    owner: plan && ownerOf(publicKey, plan),
    endpoint: endpoint && formatEndpoint(endpoint),
    candidates: plan?.candidates?.get(publicKey)?.map((candidate) => formatEndpoint(candidate.endpoint)),
    latestHandshake,
    receivedBytes,
    sentBytes,
    persistentKeepalive,
    inboundOnly: plan?.inboundOnly.has(publicKey) ?? false,
    unresponsive: unresponsive?.has(publicKey),
  };
}

function ownerOf(publicKey: PublicKey, { nodes, peers }: PlanSummary): TunnelOwner | undefined {
  const node = nodes.get(publicKey);
  if (node !== undefined) return { kind: "Node", name: node };
  const peer = peers.get(publicKey);
  return peer === undefined ? undefined : { kind: "Peer", name: peer };
}
