/**
 * Chooses the pings to real pods. The agent cannot send from a pod, but a pod's reply crosses the bridge, the
 * firewall and the routes of its node like any other packet of that pod. Pure.
 */
import { type Address, addressAt, containsAddress } from "../../ip/index.ts";
import type { PodProbeResult } from "../../status/index.ts";
import type { PlanSummary } from "../status/plan-summary.ts";
import { isPodAddress, type Probe } from "./addressing.ts";

const MAX_CANDIDATES = 16;

/** The first addresses that host-local allocates, for pods that have not sent anything yet. */
const GUESSED_OFFSETS = [2, 3, 4, 5];

type Summary = Pick<PlanSummary, "topology" | "host">;

export interface PodTarget extends Probe, Omit<PodProbeResult, "address" | "answered"> {}

export interface PodCandidates {
  /** In the neighbour table. */
  readonly seen: readonly Address[];
  readonly guessed: readonly Address[];
  /** Seen, but now also an address of the host, which would answer a ping in place of the pod. */
  readonly taken: readonly Address[];
}

/** The addresses at which this node may have pods. */
export function ownPodCandidates(
  { topology: { ownNode }, host }: Summary,
  neighbours: readonly Address[],
): PodCandidates {
  const isFree = (address: Address) => !host.addresses.some(({ text }) => text === address.text);
  const pods = neighbours.filter((address) => ownNode && isPodAddress(ownNode, address));
  const guessed = (ownNode?.podCIDRs ?? []).flatMap((cidr) =>
    GUESSED_OFFSETS.flatMap((offset) => addressAt(cidr, offset) ?? []),
  );
  return {
    seen: pods.filter(isFree).slice(0, MAX_CANDIDATES),
    guessed: guessed.filter(isFree),
    taken: pods.filter((address) => !isFree(address)),
  };
}

/** The barrier keeps these pings inside the mesh, and a wrong route must count as a failure. */
export function podProbe(address: Address, source?: Address): Probe {
  return { path: "pod", address, source, through: "any" };
}

/**
 * Pings each pod from this node, and from its address among its own pods. The gateway of those pods is pinged too: if
 * only that answers, the fault is on their node. Addresses outside the pod CIDRs are ignored.
 */
export function podTargets({ topology, host }: Summary, addresses: readonly Address[]): PodTarget[] {
  const { ownNode, segments } = topology;
  if (ownNode === undefined) return [];
  return segments
    .flatMap(({ members }) => members)
    .flatMap(({ name: node, podCIDRs }) =>
      podCIDRs.flatMap((cidr) => {
        const pods = addresses.filter((address) => containsAddress(cidr, address));
        if (pods.length === 0) return [];
        const hasFamily = ({ family }: Address) => family === cidr.family;
        const own = host.addresses.find((address) => hasFamily(address) && isPodAddress(ownNode, address));
        const isOwn = node === ownNode.name;
        const sources = [
          ...(isOwn || ownNode.internalIPs.some(({ address }) => hasFamily(address)) ? [undefined] : []),
          ...(own && !isOwn ? [own] : []),
        ];
        const gateway = addressAt(cidr, 1);
        return [...pods, ...(gateway && !isOwn ? [gateway] : [])].flatMap((address) =>
          sources.map((source) => ({
            ...podProbe(address, source),
            node,
            isGateway: address === gateway,
            isFromPods: source !== undefined,
          })),
        );
      }),
    );
}
