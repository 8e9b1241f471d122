/** Renders the address table as the sets of the firewall's barrier. See `BARRIER_SET_NAMES` for what they do. */

import { type Family, hostPrefix, mergePrefixes, type Prefix } from "../../ip/index.ts";
import type { NodeFacts } from "../facts/node.ts";
import type { BARRIER_SET_NAMES, Firewall, LinkRole } from "../host-state.ts";
import type { OwnHost } from "../options.ts";
import { overlayOf } from "../overlay/index.ts";
import type { NextHops } from "../overlay/next-hops.ts";
import type { Steps } from "../steps.ts";
import { hasTunnels } from "../topology/topology.ts";
import { type AddressTable, isRemote, type RoutedHost } from "./address-table.ts";
import { isException } from "./exceptions.ts";

/**
 * The usual ports of etcd, the API server, RKE2's supervisor, and MicroK8s's API server and dqlite. The agent knows neither etcd's members nor the
 * servers behind a proxy on its host, and if it lost them it could never remove the barrier.
 */
const CONTROL_PLANE_PORTS = [2379, 2380, 6443, 9345, 16443, 19001];

type BarrierSetName = (typeof BARRIER_SET_NAMES)[number] | "remote_internal" | "absent_internal";

export interface Barrier extends Omit<Firewall, "sets"> {
  readonly sets: Readonly<Record<BarrierSetName, readonly Prefix[]>>;
}

interface BarrierInput extends RoutedHost {
  readonly addresses: AddressTable;
  readonly nextHops: NextHops;
}

export function* planBarrier(input: BarrierInput): Steps<Barrier> {
  const { addresses, topology, vicinity, nextHops, options, own } = input;
  const others = (nodes: readonly NodeFacts[]) => nodes.filter((node) => node !== topology.ownNode);
  const hopsTo = (nodes: readonly NodeFacts[], family: Family) =>
    nodes.flatMap((node) => nextHops.possible(node, family)).map(hostPrefix);
  // The routes through a lost gateway stay, so the host still reaches the API server if the finding is wrong.
  const allHopsTo = (nodes: readonly NodeFacts[]) => {
    const usable = nodes.filter(({ name }) => !own.lostGateways?.includes(name));
    return mergePrefixes([...hopsTo(usable, 4), ...hopsTo(usable, 6)]);
  };

  const segment = topology.own;
  const standbys = segment?.gateways.map(({ node }) => node) ?? [];
  const gateways = others(standbys.length > 0 || segment === undefined ? standbys : [segment.leader]);
  const neighbourPods = yield* addresses.select(({ forwarded }) => forwarded === "neighbour");
  const neighbours = neighbourPods.length === 0 ? [] : others(nextHops.nodes);

  const linkFor = (family: Family): LinkRole | undefined =>
    hasTunnels(topology) ? "mesh" : gateways[0] && nextHops.to(gateways[0], family)?.link;
  const link = segment && (linkFor(4) ?? linkFor(6) ?? "private");
  const link6 =
    neighbourPods.concat(vicinity.own?.podCIDRs ?? []).some(({ family }) => family === 6) && linkFor(6);
  // `kg plan` prints the neighbours' pods in `remote_internal` too, on every host that may be a follower.
  const isSoleGateway = topology.leader && standbys.length === 0;
  const hasIPv6Hops = hopsTo([...gateways, ...neighbours], 4).some(({ family }) => family === 6);
  // Cilium routes its proxies' packets to itself. It then forwards or encapsulates them, and they are checked again.
  const cilium = overlayOf(options).announcedAddress(own.links ?? []);
  const gatewayHops = [
    // An excluded host keeps the routes that it had, and no longer knows its gateways.
    ...(segment === undefined ? vicinity.nearIPs : allHopsTo(gateways)),
    ...(cilium ? [hostPrefix(cilium.address)] : []),
  ];
  return {
    sets: {
      remote_internal: mergePrefixes([
        ...(yield* addresses.select(isRemote)),
        ...(isSoleGateway ? [] : neighbourPods),
      ]),
      absent_internal: yield* addresses.select(({ forwarded }) => forwarded === "blocked"),
      gateway_hops: mergePrefixes(gatewayHops),
      neighbour_pods: neighbourPods,
      neighbour_hops: allHopsTo(neighbours),
      own_pods: yield* addresses.select(({ forwarded }) => forwarded === "own-pods"),
      remote_nodes: yield* addresses.select(({ kind }) => kind === "node"),
      host_direct: yield* addresses.select(
        (entry) => isRemote(entry) && isException(entry.host) && entry.host !== "established",
      ),
      trial_new: yield* addresses.select(({ host }) => host === "established"),
    },
    remoteInternalLink: link,
    ...(link6 && link6 !== link && { remoteInternalLink6: link6 }),
    controlPlanePorts: controlPlanePorts(own.apiServerPorts),
    ...((hasIPv6Hops || isBridge(own)) && { allowsNoNextHop: true }),
  };
}

export function controlPlanePorts(apiServerPorts: readonly number[] = []): number[] {
  return [...new Set([...CONTROL_PLANE_PORTS, ...apiServerPorts])].sort((a, b) => a - b);
}

/** Whether the private link is a bridge. With br_netfilter, the barrier then sees other machines' packets too. */
function isBridge({ links = [], location }: OwnHost): boolean {
  return links.some(
    ({ kind, addresses }) =>
      kind === "bridge" && addresses.some(({ address }) => address.text === location?.address.text),
  );
}
