/** `lab demo --clusters`: joins three clusters with a ClusterMesh, checks all paths, then removes one. */
import { type JoinedClusters, joinClusters } from "../control-plane/join-clusters.ts";
import type { ClusterRanges } from "../control-plane/objects.ts";
import type { Lab } from "../lab.ts";
import {
  type CheckedPath,
  checkPathsTwice,
  describeFailures,
  waitForPaths,
  waitUntilClosed,
} from "../probes/paths.ts";
import { type ClusterEnds, crossesClusterBoundary, pathsAmong, startClusterEnds } from "./cluster-ends.ts";
import { CLUSTER_RANGES, CLUSTERS } from "./clusters-scenario.ts";
import { type DemoOptions, runDemoLab, type Verdict } from "./lifecycle.ts";
import { restartFailed } from "./supervise.ts";
import { agentLogs, withAgentLogs } from "./terminal/agent-logs.ts";
import { diagramOf, drawDiagram } from "./terminal/diagram.ts";
import { pathSummary, pathTable } from "./terminal/tables.ts";
import {
  closedText,
  clustersIntroduction,
  clustersSuggestions,
  type DemoTools,
  SERVICES_TEXT,
  TUNNELS_TEXT,
} from "./text.ts";

const MEMBERS: readonly ClusterRanges[] = Object.values(CLUSTER_RANGES);

/** The cluster that runs the controller. */
const HUB = CLUSTER_RANGES.one.name;

/** The cluster that is removed at the end. */
const REMOVED = CLUSTER_RANGES.three.name;

/** Milliseconds to wait for paths to open or close. */
const PATH_TIMEOUT = 30_000;

interface Result extends Verdict {
  readonly joined: JoinedClusters;
}

export function runClustersDemo(options: DemoOptions): Promise<boolean> {
  return runDemoLab<Result>(
    { scenario: CLUSTERS, introduction: clustersIntroduction(), show, publish, suggestions, supervise },
    options,
  );
}

async function show(lab: Lab, options: DemoOptions): Promise<Result> {
  const { steps, signal, print } = options;
  steps.begin("starting kg and a pod on every node, and a Service in every cluster");
  const kgFlags = [`--wireguard=${options.wireguard ?? "userspace"}`];
  const starts = MEMBERS.map((ranges) =>
    startClusterEnds(lab.cluster(ranges.name), { ranges, kgFlags, podTimeout: PATH_TIMEOUT, signal }),
  );
  const clusters = await withAgentLogs(lab, Promise.all(starts));
  steps.begin("starting kg clustermesh and creating the ClusterMesh");
  const joined = await joinClusters(lab, { hub: HUB, members: MEMBERS, signal });

  steps.begin("waiting for paths");
  const paths = pathsAmong(clusters);
  const progress = (ok: number, all: number): void => steps.note(`${ok}/${all}`);
  await waitForPaths(paths, { deadline: PATH_TIMEOUT, progress, signal });
  steps.begin("checking every path: ping, full-size ping, 1 MB over TCP");
  const before = await checkPathsTwice(paths);
  signal.throwIfAborted();
  steps.end();
  print(`\n${await drawAllClusters(lab, options.width)}\n`);
  print(`Round-trip time in ms:\n\n${tableOf(clusters, before)}\n\n${SERVICES_TEXT}`);
  printFailures(lab, joined, before, print);

  steps.begin(`removing cluster ${REMOVED} from the ClusterMesh`);
  await joined.setMembers(MEMBERS.filter(({ name }) => name !== REMOVED));
  const removed = clusters.filter(({ name }) => name === REMOVED);
  const across = paths.filter((path) => removed.some((cluster) => crossesClusterBoundary(cluster, path)));
  const open = await waitUntilClosed(across, { deadline: PATH_TIMEOUT, signal });
  const after = await checkPathsTwice(paths.filter((path) => !across.includes(path)));
  signal.throwIfAborted();
  steps.end();
  print(`\n${tableOf(clusters, after)}\n`);
  if (open.length === 0) print(`${closedText(REMOVED)}\n`);
  printFailures(lab, joined, after, print);
  for (const { from, to } of open) print(`${from.name} -> ${to.name}: still open`);

  const all = [...before, ...after];
  const closed = `${across.length - open.length}/${across.length} closed after removing cluster ${REMOVED}`;
  const summary = `${pathSummary(all)}, ${closed}`;
  print(`${summary}\n`);
  return { ok: open.length === 0 && all.every(({ result }) => result.ok), summary, joined };
}

/** Draws the locations of all clusters. Peers are omitted, because they represent the same nodes. */
async function drawAllClusters(lab: Lab, width: number): Promise<string> {
  const lists = await Promise.all(lab.clusters.map(({ controlPlane }) => controlPlane.objects()));
  const nodes = lists.flatMap(({ items }) => items).filter(({ kind }) => kind === "Node");
  return drawDiagram({ ...diagramOf(nodes, ""), caption: TUNNELS_TEXT }, width);
}

function tableOf(clusters: readonly ClusterEnds[], checked: readonly CheckedPath[]): string {
  const columns = [...clusters.flatMap(({ pods }) => pods), ...clusters.map(({ service }) => service)];
  return pathTable(
    checked,
    columns.map(({ name }) => name),
  );
}

/** Prints failed paths with the latest log lines of the agents and the controller. */
function printFailures(
  lab: Lab,
  { controller }: JoinedClusters,
  checked: readonly CheckedPath[],
  print: DemoOptions["print"],
): void {
  const failures = describeFailures(checked);
  if (failures === "") return;
  print(`${agentLogs(lab.nodes)}\n--- kg clustermesh\n${controller.tail(5)}\n\n${failures}\n`);
}

async function publish(lab: Lab): Promise<string> {
  await lab.publishAgents();
  return lab.cluster(HUB).controlPlane.kubeconfig;
}

function suggestions(lab: Lab, tools: DemoTools, { joined }: Result): string {
  const fullManifest = lab.state.write("all-clusters.json", joined.manifest(MEMBERS));
  const controller = joined.controller.pid;
  return clustersSuggestions(lab, { ...tools, controller, fullManifest, removed: REMOVED });
}

function supervise(lab: Lab, options: DemoOptions, { joined }: Result): Promise<string | undefined> {
  return restartFailed(lab, options, (signal) => joined.supervise(options.print, signal));
}
