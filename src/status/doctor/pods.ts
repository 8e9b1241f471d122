/** Judges the pings to real pods, which reveal the faults on their way that no other check has a name for. */
import { parseAddress } from "../../ip/index.ts";
import type { Topology } from "../../mesh/index.ts";
import type { PodProbeResult } from "../probe-report.ts";
import type { MeshEvidence } from "./evidence.ts";
import { type Finding, groupBy, listOf, nodeObjects, uniqueSorted } from "./findings.ts";
import { hostReport } from "./hosts.ts";
import { attribute } from "./paths.ts";

/** One node's lost pings to the pods of another. */
export interface PodLoss {
  readonly from: string;
  readonly to: string;
  readonly addresses: readonly string[];
  /** Whether no pod answered. One silent pod among others may have a firewall or VPN of its own. */
  readonly isTotal: boolean;
  /** The nodes that may be at fault, the likeliest first. */
  readonly suspects: readonly string[];
  /** All nodes on the way. */
  readonly path: readonly string[];
}

const CONFIRM = "`kgctl connectivity test` shows which traffic is affected.";

/** The pods that did not answer this agent, however often it asked. */
export function silentPods(results: readonly PodProbeResult[]): PodProbeResult[] {
  return groupBy(results, ({ address, isFromPods }) => `${address} ${isFromPods}`).flatMap((tries) =>
    tries.some(({ answered, isGateway }) => answered || isGateway) ? [] : [tries[0]],
  );
}

export function podLosses(agents: MeshEvidence["agents"], { segments }: Topology): PodLoss[] {
  const leaders = new Map(
    segments.flatMap(({ members, leader }) => members.map(({ name }) => [name, leader.name] as const)),
  );
  // The pod may have been deleted since its node reported it.
  const exists = ({ node, address }: PodProbeResult) =>
    agents.get(node)?.podProbes?.some((each) => each.address === address && each.answered);
  const keyOf = ({ node, address, isFromPods }: PodProbeResult) =>
    `${node} ${parseAddress(address)?.family} ${isFromPods}`;
  return [...agents].flatMap(([from, { podProbes = [] }]) =>
    groupBy(podProbes, keyOf).flatMap((results): PodLoss[] => {
      const [{ node: to }] = results;
      const addresses = silentPods(results).flatMap((pod) => (exists(pod) ? pod.address : []));
      if (to === from || addresses.length === 0) return [];
      const [near = from, far = to] = [leaders.get(from), leaders.get(to)];
      const path = [...new Set(near === far ? [to, from] : [to, from, far, near])];
      const answered = results.filter((result) => result.answered);
      const isTotal = answered.every(({ isGateway }) => isGateway);
      return [{ from, to, addresses, isTotal, suspects: answered.length > 0 ? [to] : path, path }];
    }),
  );
}

/** Whether the loss proves a fault. NetworkPolicies let only a pod's own node through. */
export function isConclusive({ isTotal }: PodLoss, { hasNoPolicies }: MeshEvidence): boolean {
  return isTotal && hasNoPolicies === true;
}

export function podFindings(losses: readonly PodLoss[], mesh: MeshEvidence): Finding[] {
  const relevant = losses.filter(({ isTotal }) => isTotal || mesh.hasNoPolicies);
  const suspects = (loss: PodLoss) => loss.suspects.map((node) => ({ node, role: "" }));
  return attribute(relevant, suspects).map(({ node, failures }) => {
    const isCertain = failures.some((loss) => isConclusive(loss, mesh));
    const senders = listOf(failures.map(({ from }) => from));
    const pods = `the pods of ${listOf(failures.map(({ to }) => to))} (${listOf(failures.flatMap(({ addresses }) => addresses))})`;
    const excuse = mesh.hasNoPolicies
      ? "Nothing, if those pods have a firewall or VPN of their own. Otherwise check"
      : "Nothing, if a NetworkPolicy isolates those pods. Otherwise check";
    return {
      code: "pods-unreachable",
      severity: isCertain ? "error" : "warning",
      objects: nodeObjects(node),
      cause: `${pods} answer pings from their own node, but not from ${senders}`,
      fix: `${isCertain ? "Check" : excuse} what drops or rewrites forwarded packets on ${node}, with \`nft list ruleset\`, \`iptables-save\` and \`ip rule\`. ${CONFIRM}`,
      details: {
        nodes: uniqueSorted(failures.flatMap(({ from, to }) => [from, to])).filter((name) => name !== node),
      },
    };
  });
}

/** Reports nodes that cannot ping their own pods. It only warns, because those pods may have been deleted. */
export function silentNodeFindings(
  agents: MeshEvidence["agents"],
  explained: ReadonlySet<string>,
): Finding[] {
  return [...agents].flatMap(([node, agent]): Finding[] => {
    if (explained.has(node) || !hostReport(agent)?.arePodsSilent) return [];
    const cause = "the node has pods, but none of the addresses that it knows answers its pings";
    const fix = `Check the pod bridge, and the firewall's rules for it. ${CONFIRM}`;
    return [{ code: "pods-unreachable", severity: "warning", objects: nodeObjects(node), cause, fix }];
  });
}
