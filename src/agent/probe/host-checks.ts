/** Checks for `kgctl doctor` what the kernel really does with the mesh's packets on this host. */
import { type Address, containsAddress, containsPrefix, isLocal } from "../../ip/index.ts";
import type { HostInspector, HostRouting, LinkNames, RouteQuery } from "../../linux/index.ts";
import { groupBy, type Plan } from "../../mesh/index.ts";
import { type HostFault, type HostReport, listOf } from "../../status/index.ts";
import { type RouteCause, routeCause } from "./route-causes.ts";
import { type Place, podBridge, type SamplePacket, samplePackets } from "./route-samples.ts";

const MAX_FAULTS = 16;

/** The name that the CNI plugins give to the host's end of a pod's link. */
const POD_LINK = /^veth[0-9a-f]{8}$/;

export interface KernelFindings {
  readonly lookups: number;
  readonly faults: readonly HostFault[];
  /** The number of pods on the bridge. 0 if the CNI uses none. */
  readonly attachedPods: number;
  readonly unfilteredFamilies: HostReport["unfilteredFamilies"];
}

/**
 * @param unchangedForMs earlier drops are ignored, because the agent may have repaired their cause, such as a lost link
 * @throws NetlinkError, FirewallError
 */
export async function checkHost(
  plan: Plan,
  names: LinkNames,
  host: HostInspector,
  unchangedForMs = Number.POSITIVE_INFINITY,
): Promise<KernelFindings> {
  const routing = host.routing();
  const lookups = queriesFor(samplePackets(plan, names, routing), routing);
  const answers = host.route(lookups.map(({ query }) => query));
  const context = { ...routing, plan, forwardsFrom: host.forwardsFrom };
  const differences = lookups.flatMap(({ packet }, index) => {
    const cause = routeCause(packet, answers[index] ?? {}, context);
    return cause === undefined ? [] : [{ packet, ...cause }];
  });
  const named = differences.filter(({ isGuess }) => !isGuess);
  // Differences without a named cause are likely to share one.
  const causes = named.length > 0 ? [...groupBy(named, ({ cause }) => cause).values()] : [differences];
  const bridge = podBridge(plan, routing.links);
  const faults = [
    ...causes.flatMap((group) => routeFault(group, plan.topology.hostname)),
    ...podLinkFaults(plan, routing),
    ...barrierFaults(plan, await host.barrierDrops(unchangedForMs)),
  ];
  return {
    lookups: lookups.length,
    faults: faults.slice(0, MAX_FAULTS),
    attachedPods: routing.links.filter(({ master }) => bridge && master === bridge.index).length,
    unfilteredFamilies: (plan.topology.ownNode?.podCIDRs ?? []).flatMap(({ family }) =>
      bridge && !host.filtersBridge(bridge.name, family) ? family : [],
    ),
  };
}

function queriesFor(packets: readonly SamplePacket[], { links, rules }: HostRouting) {
  const selectsProtocols = rules.some(({ otherSelector }) => otherSelector === "ipproto");
  const protocols = selectsProtocols ? (["tcp", "udp", "icmp"] as const) : [undefined];
  return packets.flatMap((packet) => {
    const { from, to } = packet;
    const input = links.find(({ name, up }) => up && name === from?.link)?.index;
    // Nothing arrives on such a link, and the packets in the other direction report it.
    if (from !== undefined && input === undefined) return [];
    return protocols.map((protocol) => {
      const query: RouteQuery = { target: to.address, source: from?.address, input, protocol };
      return { packet, query };
    });
  });
}

function routeFault(
  group: readonly (RouteCause & { packet: SamplePacket })[],
  hostname: string,
): HostFault[] {
  const [first] = group;
  if (first === undefined) return [];
  // A foreign route or rule that covers only part of a pod CIDR matters only if a pod has an address in it.
  const partsOf = ({ packet: { from, to }, selectors = [] }: typeof first) =>
    selectors.flatMap((selector) =>
      selector &&
      [from, to].some(
        (end) => end && end.prefix.length < selector.length && containsPrefix(end.prefix, selector),
      )
        ? selector.text
        : [],
    );
  const ends = group.flatMap(({ packet: { from, to } }) => (from ? [from, to] : to));
  const targets = listOf(group.map(({ packet }) => describe(packet.to, hostname)));
  return [
    {
      kind: first.kind,
      cause: `packets to ${targets} do not take their planned route: ${first.cause}`,
      fix: first.fix,
      nodes: [...new Set(ends.flatMap(({ kind, owner }) => (kind === "peer" ? [] : owner)))],
      breaksTraffic: group.some((each) => each.packet.to.kind !== "tunnel" && partsOf(each).length === 0),
      ranges: [...new Set(group.flatMap(partsOf))],
    },
  ];
}

function describe({ kind, owner, address }: Place, hostname: string): string {
  if (kind === "pods") return owner === hostname ? "this node's pods" : `the pods of ${owner}`;
  if (kind === "tunnel") return `the tunnel address of ${owner}`;
  return `${kind === "peer" ? "Peer " : ""}${owner} (${address.text})`;
}

function podLinkFaults({ state, topology }: Plan, { links, routes }: HostRouting): HostFault[] {
  if (state.cni === undefined) return [];
  const broken = links.filter(
    ({ name, index, up, master, addresses }) =>
      POD_LINK.test(name) &&
      (!up || master === undefined) &&
      // The ptp plugin uses no bridge.
      addresses.every(({ address }) => isLocal(address)) &&
      !routes.some(({ link, destination }) => link === index && !isLocal(destination.base)),
  );
  if (broken.length === 0) return [];
  return [
    {
      kind: "pod-link",
      cause: `the link of a pod is down, or is not attached to the pod bridge: ${listOf(broken.map(({ name }) => name))}`,
      fix: "Stop the network manager from managing veth links, and recreate those pods.",
      nodes: [topology.hostname],
      breaksTraffic: true,
      ranges: [],
    },
  ];
}

/** Route lookups cannot show what marks, NAT rules or another CNI do to a packet. */
function barrierFaults({ topology }: Plan, dropped: readonly Address[]): HostFault[] {
  if (dropped.length === 0) return [];
  const owners = topology.segments
    .flatMap(({ members }) => members)
    .filter(({ podCIDRs, hosts }) =>
      [...podCIDRs, ...hosts].some((prefix) => dropped.some((address) => containsAddress(prefix, address))),
    );
  return [
    {
      kind: "barrier",
      cause: `the agent's firewall is dropping packets to ${listOf(dropped.map(({ text }) => text))}, because they were about to leave the mesh unencrypted`,
      fix: "Find what diverts them with `ip rule` and `nft list ruleset` on the node, such as a rule for a firewall mark. If those addresses are not the mesh's, remove them from the Peer or location that claims them.",
      nodes: owners.map(({ name }) => name),
      breaksTraffic: false,
      ranges: [],
    },
  ];
}
