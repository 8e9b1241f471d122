/** `lab demo --clusters`: joins three clusters with a ClusterMesh, checks all paths, then removes one. */
import { dirname, join } from "node:path";
import { findKubectl } from "../find-kubectl.ts";
import { type JoinedClusters, joinClusters } from "../join-clusters.ts";
import type { Lab } from "../lab.ts";
import { agentLogs, withAgentLogs } from "../last-words.ts";
import type { ClusterRanges } from "../mesh-of-clusters.ts";
import {
  type CheckedPath,
  checkPathsTwice,
  describeFailures,
  waitForPaths,
  waitUntilClosed,
} from "../probes/paths.ts";
import { CLUSTER_RANGES, CLUSTERS } from "./clusters-scenario.ts";
import {
  closedText,
  clustersIntroduction,
  clustersSuggestions,
  SERVICES_TEXT,
  TUNNELS_TEXT,
} from "./clusters-text.ts";
import { pathSummary, pathTable } from "./path-table.ts";
import { drawPicture } from "./picture.ts";
import { pictureOf } from "./picture-of-objects.ts";
import { type DemoOptions, runShowing, type Verdict } from "./showing.ts";
import { crossesBorder, pathsAmong, type Side, startSide } from "./sides.ts";
import { keepRunning } from "./stay-up.ts";

const MEMBERS: readonly ClusterRanges[] = Object.values(CLUSTER_RANGES);

/** The cluster that runs the controller. */
const HUB = CLUSTER_RANGES.one.name;

/** The cluster that is removed at the end. */
const LEAVER = CLUSTER_RANGES.three.name;

/** Milliseconds to wait for paths to open or close. */
const PATIENCE = 30_000;

interface Shown extends Verdict {
  readonly joined: JoinedClusters;
}

export function runClustersDemo(options: DemoOptions): Promise<boolean> {
  return runShowing<Shown>({ scenario: CLUSTERS, introduction: clustersIntroduction(), show, stay }, options);
}

async function show(lab: Lab, options: DemoOptions): Promise<Shown> {
  const { steps, signal, print } = options;
  steps.begin("starting kg and a pod on every node, and a Service in every cluster");
  const kgFlags = [`--wireguard=${options.wireguard ?? "userspace"}`];
  const starts = MEMBERS.map((ranges) =>
    startSide(lab.cluster(ranges.name), { ranges, kgFlags, patience: PATIENCE, signal }),
  );
  const sides = await withAgentLogs(lab, Promise.all(starts));
  steps.begin("starting kg clustermesh and creating the ClusterMesh");
  const joined = await joinClusters(lab, { hub: HUB, members: MEMBERS, signal });

  steps.begin("waiting for paths");
  const paths = pathsAmong(sides);
  const progress = (ok: number, all: number): void => steps.note(`${ok}/${all}`);
  await waitForPaths(paths, { deadline: PATIENCE, progress, signal });
  steps.begin("checking every path: ping, full-size ping, 1 MB over TCP");
  const before = await checkPathsTwice(paths);
  signal.throwIfAborted();
  steps.end();
  print(`\n${await pictureOfAll(lab, options.width)}\n`);
  print(`Round-trip time in ms:\n\n${tableOf(sides, before)}\n\n${SERVICES_TEXT}`);
  printFailures(lab, joined, before, print);

  steps.begin(`removing cluster ${LEAVER} from the ClusterMesh`);
  await joined.setMembers(MEMBERS.filter(({ name }) => name !== LEAVER));
  const leaver = sides.filter(({ name }) => name === LEAVER);
  const across = paths.filter((path) => leaver.some((side) => crossesBorder(side, path)));
  const open = await waitUntilClosed(across, { deadline: PATIENCE, signal });
  const after = await checkPathsTwice(paths.filter((path) => !across.includes(path)));
  signal.throwIfAborted();
  steps.end();
  print(`\n${tableOf(sides, after)}\n`);
  if (open.length === 0) print(`${closedText(LEAVER)}\n`);
  printFailures(lab, joined, after, print);
  for (const { from, to } of open) print(`${from.name} -> ${to.name}: still open`);

  const all = [...before, ...after];
  const closed = `${across.length - open.length}/${across.length} closed after removing cluster ${LEAVER}`;
  const summary = `${pathSummary(all)}, ${closed}`;
  print(`${summary}\n`);
  return { ok: open.length === 0 && all.every(({ result }) => result.ok), summary, joined };
}

/** Draws the locations of all clusters. Peers are omitted, because they represent the same nodes. */
async function pictureOfAll(lab: Lab, width: number): Promise<string> {
  const lists = await Promise.all(lab.clusters.map(({ controlPlane }) => controlPlane.objects()));
  const nodes = lists.flatMap(({ items }) => items).filter(({ kind }) => kind === "Node");
  return drawPicture({ ...pictureOf(nodes, ""), caption: TUNNELS_TEXT }, width);
}

function tableOf(sides: readonly Side[], checked: readonly CheckedPath[]): string {
  const columns = [...sides.flatMap(({ pods }) => pods), ...sides.map(({ service }) => service)];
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
  print(`${failures}\n\n${agentLogs(lab.nodes)}\n--- kg clustermesh\n${controller.tail(5)}\n`);
}

async function stay(lab: Lab, options: DemoOptions, { joined }: Shown): Promise<string | undefined> {
  const everybody = lab.state.write("everybody.json", joined.manifest(MEMBERS));
  const kubectlScript = join(dirname(options.program), "../scripts/kubectl.sh");
  const kubectl = await findKubectl(kubectlScript);
  const controller = joined.controller.pid;
  const kgctl = join(dirname(options.program), "../bin/kgctl");
  const words = { controller, everybody, leaver: LEAVER, kubectl, kubectlScript, kgctl };
  options.print(clustersSuggestions(lab, words));
  return keepRunning(lab, options, (signal) => joined.keep(options.print, signal));
}
