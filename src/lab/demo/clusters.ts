/** `lab demo --clusters`: three clusters become one network by one object; who reaches whom then, and what is left when one leaves. */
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

/** Where the controller runs. */
const HUB = CLUSTER_RANGES.one.name;

/** Who leaves in the end. */
const LEAVER = CLUSTER_RANGES.three.name;

/** Milliseconds until paths that do not come up, or do not go, are given up. */
const PATIENCE = 30_000;

interface Shown extends Verdict {
  readonly joined: JoinedClusters;
}

/** Runs the demo, see `runShowing`. */
export function runClustersDemo(options: DemoOptions): Promise<boolean> {
  return runShowing<Shown>({ scenario: CLUSTERS, introduction: clustersIntroduction(), show, stay }, options);
}

async function show(lab: Lab, options: DemoOptions): Promise<Shown> {
  const { steps, signal, print } = options;
  steps.begin("kg on every node, a pod on every node, a service in every cluster");
  const kgFlags = [`--wireguard=${options.wireguard ?? "userspace"}`];
  const starts = MEMBERS.map((ranges) =>
    startSide(lab.cluster(ranges.name), { ranges, kgFlags, patience: PATIENCE, signal }),
  );
  const sides = await withAgentLogs(lab, Promise.all(starts));
  steps.begin("joining them: kg clustermesh in one of them, and one ClusterMesh object");
  const joined = await joinClusters(lab, { hub: HUB, members: MEMBERS, signal });

  steps.begin("waiting for paths");
  const paths = pathsAmong(sides);
  const progress = (ok: number, all: number): void => steps.note(`${ok}/${all}`);
  await waitForPaths(paths, { deadline: PATIENCE, progress, signal });
  steps.begin("every path once more: ping, full ping, 1 MB over TCP");
  const before = await checkPathsTwice(paths);
  signal.throwIfAborted();
  steps.end();
  print(`\n${await pictureOfAll(lab, options.width)}\n`);
  print(`round-trip times in milliseconds:\n\n${tableOf(sides, before)}\n\n${SERVICES_TEXT}`);
  printFailures(lab, joined, before, print);

  steps.begin(`cluster ${LEAVER} leaves: its entry is taken out of the object`);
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
  const closed = `${across.length - open.length}/${across.length} closed when cluster ${LEAVER} had left`;
  const summary = `${pathSummary(all)}, ${closed}`;
  print(`${summary}\n`);
  return { ok: open.length === 0 && all.every(({ result }) => result.ok), summary, joined };
}

/** Boxes of all places, whatever cluster they belong to. Peers are the same nodes once more. */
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

/** With what agents and controller last said; nothing when all paths are ok. */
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
