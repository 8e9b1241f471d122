/** The dashboard's queries that only need the planner. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { type Cluster, namedTerminal, refusal } from "../../inspection/index.ts";
import { type PlanInput, quoted } from "../../mesh/index.ts";
import { type Terminal, type Trace, TracedMesh, tracePath } from "../../mesh/trace/index.ts";
import { InputError } from "../../runtime/index.ts";
import type { Queries } from "../api/index.ts";
import { failNode, forecastFailure } from "../forecast/index.ts";

/** @param input the latest mesh, or undefined before the first read */
export function planQueries(input: () => PlanInput | undefined): Pick<Queries, "trace" | "forecast"> {
  const read = (node: string | undefined): PlanInput => {
    const current = input();
    if (current === undefined) throw new InputError("the Nodes and Peers have not been read yet");
    if (node !== undefined && !current.nodes.some(({ metadata }) => metadata.name === node))
      throw new InputError(`no Node is named ${quoted(node)}`);
    return current;
  };
  // A TracedMesh keeps the hosts that it has planned, so later traces of the same snapshot reuse them.
  const meshes = new WeakMap<PlanInput, { failed: string | undefined; mesh: TracedMesh }>();
  const meshOf = (current: PlanInput, failed: string | undefined): TracedMesh => {
    const cached = meshes.get(current);
    if (cached !== undefined && cached.failed === failed) return cached.mesh;
    const mesh = failed === undefined ? new TracedMesh(current) : failNode(current, failed).after;
    meshes.set(current, { failed, mesh });
    return mesh;
  };
  return {
    forecast: async ({ node }) => forecastFailure(read(node), node),
    trace: async ({ from, to, without }) => {
      const current = read(without);
      return traceEnds({ input: current, mesh: meshOf(current, without) }, from, to, without);
    },
  };
}

/**
 * Plans the nodes and their leaders, and lets the server run in between. At 5,000 nodes, each takes about
 * half a second.
 */
async function planHosts(mesh: TracedMesh, ends: readonly Terminal[]): Promise<void> {
  const names = ends.flatMap(({ kind, name }) => (kind === "node" ? name : []));
  const leaders = mesh.topology.segments
    .filter(({ members }) => members.some(({ name }) => names.includes(name)))
    .map(({ leader }) => leader.name);
  // Traffic within one segment does not pass its leader.
  const isLocal = names.length === 2 && leaders.length === 1;
  for (const name of isLocal ? names : [...names, ...leaders]) {
    await nextTurn();
    mesh.node(name);
  }
}

async function traceEnds(
  { input, mesh }: Omit<Cluster, "client">,
  from: string,
  to: string,
  failed: string | undefined,
): Promise<Trace> {
  const terminal = (end: string) => {
    const [, kind, name] = /^(node|peer)\/([^/]+)$/.exec(end) ?? [];
    if (name === undefined) throw refusal(`${quoted(end)} is neither node/NAME nor peer/NAME`);
    return namedTerminal(kind, name, { input, mesh });
  };
  const [source, target] = [terminal(from), terminal(to)];
  await planHosts(mesh, [source, target]);
  const direct = tracePath(mesh, source, target);
  // The planner has no notion of a dead machine, and would deliver to one on the same LAN.
  const isDown = [source, target].some(({ kind, name }) => kind === "node" && name === failed);
  if (direct?.reachable && !isDown) return direct;

  // Internal IPs may be unrouted or in use in several locations, although the pods reach each other.
  const pods = (end: Terminal) => (end.kind === "node" && mesh.podTerminal(end.name)) || end;
  const ofPods = isDown && direct ? undefined : tracePath(mesh, pods(source), pods(target));
  const trace = ofPods?.reachable ? ofPods : (direct ?? ofPods);
  if (trace === undefined) throw refusal(`${from} and ${to} have no addresses of the same IP family`);
  if (!isDown) return trace;
  const request = { hops: [], outcome: "failed", reason: `Node ${failed} has failed` } as const;
  return { ...trace, reachable: false, symmetric: false, request, reply: null };
}
