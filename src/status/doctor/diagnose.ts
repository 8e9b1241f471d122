/** Runs all checks, causes before their effects, so that one fault gives one finding. */
import {
  CLUSTERMESH_LABELS,
  lastSeenOf,
  nodeFacts,
  type Plan,
  type PlanInput,
  planHost,
} from "../../mesh/index.ts";
import { formatEndpoint } from "../../wireguard/index.ts";
import {
  agentPermissionFindings,
  credentialFindings,
  isEssential,
  unreadableMeshFindings,
  userPermissionFindings,
} from "./access.ts";
import { agentFindings, uncheckedAgents } from "./agents.ts";
import { ciliumFindings } from "./cilium.ts";
import { clockFindings } from "./clocks.ts";
import { type Evidence, liveStatuses, type MeshEvidence } from "./evidence.ts";
import { failoverFindings } from "./failover.ts";
import { buildReport, CHECKS, type DoctorReport, type Finding, groupBy, type Unchecked } from "./findings.ts";
import {
  affects,
  hostFaults,
  hostFinding,
  hostReport,
  type NodeFault,
  unavailableNetworkFindings,
} from "./hosts.ts";
import { lossFindings, lossyPaths } from "./packet-loss.ts";
import { isDown, type Path, Paths } from "./paths.ts";
import { isConclusive, type PodLoss, podFindings, podLosses, silentNodeFindings } from "./pods.ts";
import { policyFindings } from "./policies.ts";
import { problemFindings } from "./problems.ts";
import { reportedFindings, reportedPaths } from "./reported-paths.ts";
import { serviceFindings } from "./services.ts";
import { settingFindings } from "./settings.ts";
import { failedTunnels, keepaliveFindings, peerFindings, relayFindings, tunnelFindings } from "./tunnels.ts";
import {
  failedHops,
  forwardingFindings,
  locationFindings,
  mtuFindings,
  uncheckedForwarding,
  unsentProbes,
} from "./underlay.ts";

export function diagnose(evidence: Evidence, ignoredCodes: readonly string[] = []): DoctorReport {
  const { mesh, serverOffset } = evidence;
  const now = evidence.localTime + (serverOffset ?? 0);
  if ("failure" in mesh) {
    const credentials = credentialFindings(evidence, new Map(), now);
    const isExpired = credentials.some(
      ({ code, objects }) => code === "credential-expired" && objects[0]?.kind === "User",
    );
    const findings = [...credentials, ...unreadableMeshFindings(mesh, isExpired)];
    const unchecked = [{ checks: CHECKS, nodes: [], reason: "the Nodes and Peers cannot be listed" }];
    return buildReport(
      findings,
      unchecked,
      { nodes: 0, peers: 0, agents: 0, paths: 0, sampled: false, kernels: 0, nodesWithPods: 0 },
      ignoredCodes,
    );
  }

  const { input, agents } = mesh;
  const plan = planHost(input);
  const paths = new Paths(agents);
  const access = [
    ...credentialFindings(evidence, agents, now),
    ...agentPermissionFindings(evidence, agents),
    ...userPermissionFindings(evidence, agents),
  ];
  const clocks = serverOffset === undefined ? [] : clockFindings(mesh, serverOffset);
  // A node whose clock is far behind checks in, but its timestamps look old.
  const alive = new Set([
    ...aliveNodes(input),
    ...nodesWithError(clocks).filter((node) => agents.get(node)?.status.ok),
  ]);
  const lockedOut = new Set(
    evidence.deniedToAgents.some(isEssential) ? agents.keys() : nodesWithError(access),
  );
  const ofAgents = agentFindings(mesh, { alive, lockedOut, unanswered: unansweredProbes(paths) });
  const settings = settingFindings(mesh, alive);
  const faulty = new Set([...lockedOut, ...nodesWithError([...ofAgents, ...settings, ...clocks])]);
  const faults = hostFaults(agents);
  const problems = problemFindings(plan.problems, agents, faulty, faults);
  const causes = [...access, ...clocks, ...ofAgents, ...settings, ...problems, ...ciliumFindings(mesh)];
  // An ignored finding must not hide a broken path.
  const isShown = ({ code }: Finding<string>) => !ignoredCodes.includes(code);
  const explained = nodesWithError([...causes, ...faults.map(hostFinding)].filter(isShown));
  const losses = podLosses(agents, plan.topology);
  // A network that takes a tunnel address disturbs only the probes. If pods are silent too, something else is broken.
  const isCause = (fault: NodeFault) =>
    fault.kind !== "collision" || !losses.some(({ isTotal, path }) => isTotal && affects(fault, path));
  const pathFaults = faults.filter((fault) => isShown(hostFinding(fault)) && isCause(fault));
  const network = networkFindings(mesh, plan, paths, new Set(explained), pathFaults);
  const broken = new Set([...explained, ...nodesWithError(network.findings.filter(isShown))]);
  const onHosts = hostAndPodFindings(mesh, faults, losses, broken);
  const failover = failoverFindings(mesh, new Set([...broken, ...nodesWithError(onHosts)]));

  const unchecked: Unchecked[] = [
    ...evidence.failedRequests.map(({ check, subject, message }) => ({
      checks: [check],
      nodes: [],
      reason: `${subject}: ${message}`,
    })),
    ...(serverOffset === undefined
      ? [{ checks: ["clocks" as const], nodes: [], reason: "the API server does not state its time" }]
      : []),
    ...(input.nodes.length === 0
      ? [{ checks: ["agents" as const], nodes: [], reason: "the cluster has no Nodes" }]
      : []),
    ...uncheckedAgents(mesh, alive),
    ...uncheckedOnHosts(mesh),
    ...network.unchecked,
  ];
  const counts = {
    nodes: input.nodes.length,
    peers: input.peers.length,
    agents: [...agents.values()].filter(({ status }) => status.ok).length,
    // A `pod` probe repeats a direct one from another address.
    paths: paths.all.filter(({ path }) => path !== "pod").length,
    sampled: [...agents.values()].some(({ probes: [first] }) => first?.ok && first.value.omitted > 0),
    kernels: [...agents.values()].filter((agent) => hostReport(agent)?.lookups).length,
    nodesWithPods: [...agents.values()].filter((agent) => hostReport(agent)?.pods.length).length,
  };
  const findings = [
    ...causes,
    ...network.findings,
    ...onHosts,
    ...failover,
    ...unavailableNetworkFindings(mesh),
    ...policyFindings(mesh),
    ...serviceFindings(evidence, now),
  ];
  return buildReport(findings, unchecked, counts, ignoredCodes);
}

/** A fault that might have been harmless is an error if pings to pods are lost where it applies. */
function hostAndPodFindings(
  mesh: MeshEvidence,
  faults: readonly NodeFault[],
  allLosses: readonly PodLoss[],
  explained: ReadonlySet<string>,
): Finding[] {
  const losses = allLosses.filter(({ path }) => !path.some((node) => explained.has(node)));
  const conclusive = losses.filter((loss) => isConclusive(loss, mesh));
  const confirmed = faults.filter(
    (fault) => fault.ranges.length === 0 && conclusive.some(({ suspects }) => suspects.includes(fault.node)),
  );
  return [
    ...faults.map((fault) =>
      hostFinding(confirmed.includes(fault) ? { ...fault, breaksTraffic: true } : fault),
    ),
    ...podFindings(
      losses.filter(({ path }) => !confirmed.some(({ node }) => path.includes(node))),
      mesh,
    ),
    ...silentNodeFindings(mesh.agents, explained),
  ];
}

/** @param explained nodes that already have an error, which is likely to break their paths too */
function networkFindings(
  { input, agents }: MeshEvidence,
  plan: Plan,
  paths: Paths,
  explained: ReadonlySet<string>,
  faults: readonly NodeFault[],
) {
  // Most probes go to tunnel addresses, which a local network can take without harming any other traffic.
  const isExplained = (ends: readonly string[]) =>
    ends.some((node) => explained.has(node)) ||
    faults.some((fault) => fault.ranges.length === 0 && affects(fault, ends));
  const context = { mode: plan.mode, topologyLabel: input.options.topologyLabel };
  const nodes = new Map(input.nodes.map((node) => [node.metadata.name, nodeFacts(node, context).facts]));
  const isUnexplained = ({ from, node, via = "" }: Path) => !isExplained([from, node, via]);
  const failed = failedTunnels(agents, paths);
  const tunnels = tunnelFindings(
    failed.filter((ends) => !isExplained(ends.map(({ node }) => node))),
    nodes,
  );
  // A leader that reaches no other leader reaches no Peer either.
  const cutOff = new Set([...explained, ...nodesWithError(tunnels)]);
  const clusters = new Map(
    input.peers.map(({ metadata }) => [metadata.name, metadata.labels?.[CLUSTERMESH_LABELS.source]]),
  );
  const peers = plan.topology.peers.flatMap(({ name, facts: { endpoint } }) =>
    endpoint === undefined
      ? []
      : [[name, { endpoint: formatEndpoint(endpoint), cluster: clusters.get(name) }] as const],
  );
  const location = locationFindings(agents, paths, isUnexplained);
  const named = new Set([...cutOff, ...nodesWithError(location.findings)]);
  const reported = reportedPaths(agents, paths).filter(
    ({ from, to, via = "" }) => ![from, to.name, via].some((node) => named.has(node)),
  );
  const deadHops = new Set(reported.map(({ from, to }) => `${from} ${to.name}`));
  const lossy = lossyPaths(agents).filter(isUnexplained);
  const lossyNodes = new Set(lossy.flatMap(({ from, node }) => [from, node]));
  const findings = [
    ...tunnels,
    ...relayFindings(agents, failed),
    ...keepaliveFindings(agents, nodes),
    ...peerFindings(new Map([...agents].filter(([node]) => !cutOff.has(node))), new Map(peers)),
    ...location.findings,
    ...reportedFindings(reported),
    ...forwardingFindings(
      agents,
      paths,
      (path) => isUnexplained(path) && !deadHops.has(`${path.from} ${path.via}`),
    ),
    ...lossFindings(lossy),
    // The search for the MTU takes any lost packet for one that was too large.
    ...mtuFindings(paths, ({ from, node }) => !lossyNodes.has(from) || !lossyNodes.has(node)),
  ];
  const failing = new Set(nodesWithError(findings));
  const unchecked = [
    ...location.unchecked,
    ...uncheckedForwarding(paths, isUnexplained),
    ...unsentProbes(paths, (path) => isUnexplained(path) && !failing.has(path.from)),
  ];
  return { findings, unchecked };
}

function aliveNodes({ nodes, liveness }: PlanInput): string[] {
  const checkIns = nodes.map((node) => ({ name: node.metadata.name, lastSeen: lastSeenOf(node) }));
  return checkIns.filter((checkIn) => liveness?.isAlive(checkIn, "receipt")).map(({ name }) => name);
}

function nodesWithError(findings: readonly Finding<string>[]): string[] {
  return findings
    .filter(({ severity }) => severity === "error")
    .flatMap(({ objects }) => objects.filter(({ kind }) => kind === "Node" || kind === "Host"))
    .map(({ name }) => name);
}

/** The nodes that answer no probe at all, each with the nodes that tried. */
function unansweredProbes(paths: Paths): Map<string, string[]> {
  const { unreachable, inconclusive } = failedHops(paths);
  const answering = new Set(paths.all.filter((path) => !isDown(path)).map(({ node }) => node));
  const failed = [...paths.down("tunnel"), ...unreachable, ...inconclusive].filter(
    ({ node }) => !answering.has(node),
  );
  return new Map(
    groupBy(failed, ({ node }) => node).map((group) => [group[0].node, group.map(({ from }) => from)]),
  );
}

/** What agents that did answer could not check. */
function uncheckedOnHosts({ agents }: MeshEvidence): Unchecked[] {
  return liveStatuses(agents).flatMap(([node, { forwarding, tunnelsError }]) => {
    const [probe] = agents.get(node)?.probes ?? [];
    const reasons = [
      ["paths", tunnelsError ?? (probe?.ok ? probe.value.unavailable : probe?.message)],
      ["paths", agents.get(node)?.podProbeError],
      ["forwarding", forwarding.error ?? hostReport(agents.get(node) ?? { probes: [] })?.error],
    ] as const;
    return reasons.flatMap(([check, reason]) =>
      reason === undefined ? [] : [{ checks: [check], nodes: [node], reason }],
    );
  });
}
