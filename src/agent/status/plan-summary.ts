/**
 * Summarizes the last plan for the status pages, the probes and failover. The summary is kept between reconciles,
 * because computing it takes time in proportion to the number of nodes. This module is pure.
 */
import { type Address, containsAddress } from "../../ip/index.ts";
import {
  type Claimant,
  compareSeniority,
  hasTunnels,
  type Plan,
  remoteSegments,
  type Topology,
} from "../../mesh/index.ts";
import type { TunnelOwner } from "../../status/index.ts";
import type { PublicKey } from "../../wireguard/index.ts";
import { type ProbeTargets, probeTargets } from "../probe/targets.ts";
import type { ObservedHost } from "../reconciler.ts";
import { staleTunnels, standbyPeers } from "../wireguard/standby-peers.ts";

export interface PlanSummary {
  /** Both are undefined while the node is excluded from the mesh. */
  readonly mtu: number | undefined;
  readonly port: number | undefined;
  /** The names of the Nodes and Peers whose tunnels may carry traffic. */
  readonly nodes: ReadonlyMap<PublicKey, string>;
  readonly peers: ReadonlyMap<PublicKey, string>;
  /** The owners of the other tunnels, which wait for a failover. */
  readonly standby?: ReadonlyMap<PublicKey, TunnelOwner>;
  /** The tunnels to stale nodes. The problem `node-stale` reports those, so they are not listed as failing too. */
  readonly stale?: ReadonlyMap<PublicKey, string>;
  readonly inboundOnly: ReadonlySet<PublicKey>;
  readonly probes: ProbeTargets;
  readonly host: HostSummary;
  readonly topology: Topology;
}

/** The small part of an observed host, without its routes and peers. */
export type HostLinks = Pick<ObservedHost, "facts" | "discovered">;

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

function summarizeHost({ state }: Plan, { facts, discovered: { privateLink } }: HostLinks): HostSummary {
  const addresses = [...facts.links.flatMap((link) => link.addresses), ...(state.addresses ?? [])];
  return {
    addresses: addresses.map(({ address }) => address),
    privateLink,
    router: facts.defaultRoute?.link === privateLink ? facts.defaultRoute?.gateway : undefined,
    hasPodGateways: state.cni !== undefined,
  };
}

export function summarizePlan(plan: Plan, observed: HostLinks): PlanSummary {
  const { facts, discovered } = observed;
  const { topology } = plan;
  const ends = remoteSegments(topology).flatMap((segment) => segment.ends);
  const peers = hasTunnels(topology) ? topology.peers.map(({ facts }) => facts) : [];
  const isStandby = standbyPeers(topology).all;
  const waiting = (kind: TunnelOwner["kind"], owners: readonly KeyOwner[]) =>
    [...namesByKey(owners.filter(({ publicKey }) => isStandby.has(publicKey)))].map(
      ([publicKey, name]) => [publicKey, { kind, name }] as const,
    );
  return {
    mtu: plan.state.mesh?.mtu,
    port: plan.state.mesh?.device.listenPort,
    nodes: namesByKey(plan.leader ? topology.segments.map(({ leader }) => leader) : []),
    peers: namesByKey(peers.filter(({ publicKey }) => !isStandby.has(publicKey))),
    standby: new Map([
      ...waiting("Peer", peers),
      ...waiting(
        "Node",
        ends.map(({ node }) => node),
      ),
    ]),
    stale: staleTunnels(plan),
    inboundOnly: plan.inboundOnlyPeers,
    probes: probeTargets(plan, {
      addresses: facts.links.flatMap((link) => link.addresses.map(({ address }) => address)),
      privateLink: discovered.privateLink,
      privateMtu: facts.links.find(({ name }) => name === discovered.privateLink)?.mtu,
    }),
    host: summarizeHost(plan, observed),
    topology,
  };
}

/** Replaces the parts that depend on endpoints. */
export function updateSummary(summary: PlanSummary, { topology, inboundOnlyPeers }: Plan): PlanSummary {
  return { ...summary, topology, inboundOnly: inboundOnlyPeers };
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

type KeyOwner = Claimant & { readonly publicKey: PublicKey };

/** As in the plan, the incumbent wins a duplicate key. */
function namesByKey(owners: readonly KeyOwner[]): Map<PublicKey, string> {
  const newestFirst = owners.toSorted((a, b) => compareSeniority(b, a));
  return new Map(newestFirst.map(({ name, publicKey }) => [publicKey, name]));
}
