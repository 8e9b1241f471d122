/**
 * Closes a host that has just booted, before the agent can plan. Until then, its pods, the nodes that forward
 * through it and its own replies would all follow the default route, unencrypted.
 *
 * The block is the last plan's barrier without any next hop. That plan may be outdated, so packets from pod
 * addresses are refused too, wherever they go. The first plan replaces both.
 */
import {
  type Address,
  FAMILIES,
  hostPrefix,
  makeAddress,
  makePrefix,
  mergePrefixes,
  networkOf,
  type Prefix,
} from "../../ip/index.ts";
import { type BlockList, subtracter } from "../blocked/list.ts";
import type { HostChanges } from "../host-changes.ts";
import {
  ADD_ON_SET_NAMES,
  BARRIER_SET_NAMES,
  type Firewall,
  type HostState,
  SET_NAMES,
  unreachableRoute,
} from "../host-state.ts";
import { POD_BRIDGE, POLICY_TABLE, RULE_PRIORITY } from "../names.ts";
import type { HostLink, MeshOptions } from "../options.ts";
import { isAddOn, overlayOf } from "../overlay/index.ts";
import { controlPlanePorts } from "../plan/barrier.ts";
import { diffHost, isEmptyChange } from "./diff.ts";

/** What a host keeps on disk of its barrier. All lists are empty if it has never been in the mesh. */
export interface StoredBarrier {
  /** The addresses that it reaches through other nodes. */
  readonly remote: readonly Prefix[];
  readonly ownPods: readonly Prefix[];
  /** The parts of `remote` that the host itself needs outside the mesh. */
  readonly direct: readonly Prefix[];
}

export const NO_BARRIER: StoredBarrier = { remote: [], ownPods: [], direct: [] };

export function barrierToStore({ sets }: Firewall): StoredBarrier {
  const remote = [...sets.remote_internal, ...(sets.neighbour_pods ?? [])];
  return { remote, ownPods: sets.own_pods ?? [], direct: sets.host_direct ?? [] };
}

/** For the state of an older agent, which stored only the pod ranges. */
export function barrierOfList({ inUse, ranges }: BlockList): StoredBarrier {
  return { ...NO_BARRIER, remote: [...inUse, ...ranges.map(({ range }) => range)] };
}

export interface BootInput {
  readonly list: BlockList;
  readonly barrier: StoredBarrier;
  readonly options: MeshOptions;
  readonly links: readonly HostLink[];
  /** Its addresses, as far as they are known without a lookup. */
  readonly apiServer: readonly Address[];
  readonly apiServerPorts: readonly number[];
  readonly nameServers: readonly Address[];
  /** The other ends of the host's established TCP connections. */
  readonly connected: readonly Address[];
}

const EVERYTHING = FAMILIES.map((family) => makePrefix(makeAddress(family, 0n), 0));

/**
 * Undefined if the host has mesh state, which fails closed already, or if nothing shows that it was in the mesh. A
 * first installation beside another CNI must not cut off a working cluster.
 */
export function blockAfterBoot(actual: HostState, input: BootInput): HostChanges | undefined {
  const { list, barrier, options, links } = input;
  // `kg tunnel` creates a link without a key, and an agent that has exited leaves only routes in the policy table.
  const hasMesh =
    actual.mesh?.device.privateKey !== undefined || actual.routes.some(({ table }) => table !== POLICY_TABLE);
  const cniRanges = actual.cni?.ranges ?? [];
  if (hasMesh || barrier.remote.length + cniRanges.length === 0) return undefined;

  // The host may have been moved to another network while it was down.
  const withoutLocal = subtracter(localNetworks(input));
  const podCIDRs = barrier.remote.length === 0 ? [] : list.inUse;
  const sources = mergePrefixes([...[...podCIDRs, ...barrier.ownPods].flatMap(withoutLocal), ...cniRanges]);
  const ownPods = mergePrefixes([...barrier.ownPods.flatMap(withoutLocal), ...cniRanges]);
  const remote = [options.subnet, ...barrier.remote].flatMap(withoutLocal).flatMap(subtracter(ownPods));
  // etcd and the API server may have moved too, to any address that is not a pod's.
  const servers = EVERYTHING.flatMap(subtracter([options.subnet, ...sources]));
  // Without tunnels, an open connection works outside the mesh. It may lead to a proxy, or to the datastore of an
  // API server on this host. What an earlier start spared stays open, because a client may be reconnecting.
  const outsideMesh = subtracter(remote);
  const inUse = input.connected.map(hostPrefix).filter((host) => outsideMesh(host).length === 0);
  const needed = [
    ...input.nameServers.map(hostPrefix),
    ...inUse,
    ...(actual.firewall?.sets.host_direct ?? []),
  ];

  const names = [...SET_NAMES, ...BARRIER_SET_NAMES, ...(isAddOn(options) ? ADD_ON_SET_NAMES : [])];
  const firewall: Firewall = {
    sets: {
      ...(Object.fromEntries(names.map((name) => [name, []])) as Record<(typeof names)[number], never[]>),
      remote_internal: mergePrefixes(remote),
      own_pods: ownPods,
      remote_nodes: mergePrefixes([...servers, ...input.apiServer.map(hostPrefix)]),
      host_direct: mergePrefixes([...barrier.direct, ...needed]),
    },
    controlPlanePorts: controlPlanePorts(input.apiServerPorts),
    // Cilium encapsulates pod traffic without consulting the routes.
    ...(isAddOn(options) && {
      overlayPorts: [...new Set(overlayOf(options).ports(links))].sort((a, b) => a - b),
    }),
  };
  const desired: HostState = {
    routes: EVERYTHING.filter((all) => sources.some(({ family }) => family === all.family)).map((all) =>
      unreachableRoute(all, POLICY_TABLE),
    ),
    rules: sources.map((from) => ({ priority: RULE_PRIORITY, from, table: POLICY_TABLE })),
    firewall,
  };
  const changes = diffHost(desired, actual, { now: 0 });
  return isEmptyChange(changes) ? undefined : changes;
}

function localNetworks({ links, options }: BootInput): Prefix[] {
  const { isCniLink } = overlayOf(options);
  return links
    .filter(({ name }) => name !== POD_BRIDGE && !isCniLink(name))
    .flatMap(({ addresses }) => addresses.map(networkOf));
}
