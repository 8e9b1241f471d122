/** Sample pod packets, with which the agent checks whether another firewall on the host would drop them. */
import type { Address } from "../../ip/index.ts";
import type { LinkRole, Route } from "../host-state.ts";
import { MAIN_TABLE } from "../names.ts";
import type { Topology } from "../topology/topology.ts";

/** An undefined link is a pod's own interface. */
export interface ForwardedPacket {
  readonly from: Address;
  readonly to: Address;
  readonly input?: LinkRole | undefined;
  readonly output?: LinkRole | undefined;
}

/**
 * Returns one packet in each direction for each link that leads to remote pods. If there are no remote pods,
 * the packets are between local pods. Empty if the host is excluded from the mesh.
 */
export function forwardedPackets(
  { ownNode, segments }: Topology,
  routes: readonly Route[],
): readonly ForwardedPacket[] {
  const members = segments.flatMap((segment) => segment.members);
  const pods = new Set(members.flatMap(({ podCIDRs }) => podCIDRs).map(({ text }) => text));
  const toPods = routes.filter(
    ({ table, destination }) => table === MAIN_TABLE && pods.has(destination.text),
  );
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
