/** Sample packets, with which the agent checks whether another firewall on the host would drop them. */
import type { Address } from "../../ip/index.ts";
import type { LinkRole, Route } from "../host-state.ts";
import { MAIN_TABLE } from "../names.ts";
import type { PlannedRoute } from "../paths/gateway-routes.ts";
import { hasTunnels, type Topology } from "../topology/topology.ts";

/** An undefined link is unknown, such as a pod's own interface. */
export interface ForwardedPacket {
  readonly from: Address;
  readonly to: Address;
  readonly input?: LinkRole | undefined;
  readonly output?: LinkRole | undefined;
}

/** Empty if the host is excluded from the mesh. */
export function forwardedPackets(
  topology: Topology,
  routes: readonly PlannedRoute[],
): readonly ForwardedPacket[] {
  const main = routes.filter(({ table }) => table === MAIN_TABLE);
  return [...podPackets(topology, main), ...followerPackets(topology, main)];
}

/**
 * One packet in each direction for each link that leads to remote pods. If there are no remote pods, the
 * packets are between local pods.
 */
function podPackets({ ownNode, segments }: Topology, routes: readonly Route[]): ForwardedPacket[] {
  const members = segments.flatMap((segment) => segment.members);
  // Matched by the first address, because add-on mode routes a pod CIDR as its two halves.
  const pods = new Set(members.flatMap(({ podCIDRs }) => podCIDRs).map(({ base }) => base.text));
  const toPods = routes.filter(({ destination }) => pods.has(destination.base.text));
  return (ownNode?.podCIDRs ?? []).flatMap(({ base: own, family }) => {
    const others = toPods.filter(({ destination }) => destination.family === family);
    const sampleByLink = new Map(others.map(({ link, destination }) => [link, destination.base]));
    if (sampleByLink.size === 0) sampleByLink.set(undefined, own);
    return [...sampleByLink].flatMap(([link, other]) => [
      { from: own, to: other, output: link },
      { from: other, to: own, input: link },
    ]);
  });
}

/**
 * One packet in each direction between a follower and a remote node. Rules for pods do not cover these. A standby
 * samples the packets that it would forward as the leader.
 */
function followerPackets(topology: Topology, routes: readonly PlannedRoute[]): ForwardedPacket[] {
  const { own, ownNode, segments } = topology;
  const follower = hasTunnels(topology) ? own?.members.find((member) => member !== ownNode) : undefined;
  const near = follower?.hosts[0]?.base;
  if (near === undefined) return [];
  const hosts = new Set(
    segments.flatMap(({ members }) => members.flatMap(({ hosts }) => hosts.map(({ text }) => text))),
  );
  const remote = routes.find(
    ({ link, destination, towards }) =>
      (link === "mesh" || towards !== undefined) &&
      destination.family === near.family &&
      hosts.has(destination.text),
  )?.destination.base;
  if (remote === undefined) return [];
  const link = routes.find(({ destination }) => destination.text === follower?.podCIDRs[0]?.text)?.link;
  return [
    { from: near, to: remote, input: link, output: "mesh" },
    { from: remote, to: near, input: "mesh", output: link },
  ];
}
