/** All paths of a scenario, probed until they are as expected or patience is over. */
import type { Lab } from "../lab.ts";
import {
  allPairs,
  type CheckedPath,
  checkPaths,
  crossPairs,
  type Path,
  type PathEnd,
  waitForPaths,
} from "../probes/paths.ts";
import type { Ends } from "../scenario/file/index.ts";
import type { PathLook } from "./report-schema.ts";

export interface AllEnds {
  readonly pods: readonly PathEnd[];
  readonly nodes: readonly PathEnd[];
  readonly peers: readonly PathEnd[];
}

/** Every end to every other, as the demo has it; peers do not talk to each other through nodes. */
export function pathsBetween({ pods, nodes, peers }: AllEnds): Path[] {
  return [
    ...allPairs(pods),
    ...crossPairs(pods, [...nodes, ...peers]),
    ...crossPairs(nodes, [...pods, ...nodes, ...peers]),
    ...crossPairs(peers, [...pods, ...nodes]),
  ];
}

export interface LookOptions {
  /** Tells which paths have to be ok: these are waited for. */
  readonly isWanted: (path: Ends) => boolean;
  /** Milliseconds. */
  readonly patience: number;
  readonly progress?: ((ok: number, all: number) => void) | undefined;
  readonly signal: AbortSignal;
}

/** Waits until each path that has to be ok was ok once, or patience is over. Resolves to the milliseconds that it took. */
export async function waitForWanted(paths: readonly Path[], options: LookOptions): Promise<number> {
  const { patience, progress, signal } = options;
  const started = Date.now();
  await waitForPaths(wantedOf(paths, options), { deadline: patience, progress, signal });
  return Date.now() - started;
}

/**
 * How every path is now. One that has to be ok has failed only when it still does with patience over: on a busy machine a single probe may run
 * out of time. Of all others one probe tells.
 */
export async function lookAtPaths(
  paths: readonly Path[],
  options: LookOptions,
): Promise<Pick<PathLook, "ok" | "paths">> {
  const { patience, signal } = options;
  const wanted = wantedOf(paths, options);
  const others = paths.filter((path) => !options.isWanted({ from: path.from.name, to: path.to.name }));
  const checked = [
    ...(await waitForPaths(wanted, { timeout: PROBE_TIMEOUT, deadline: patience, signal })),
    ...(await checkPaths(others, { timeout: PROBE_TIMEOUT })),
  ];
  signal.throwIfAborted();
  const reports = new Map(checked.map((path) => [endsText(path), pathReport(path)]));
  return {
    ok: checked.filter(({ result }) => result.ok).length,
    paths: paths.flatMap((path) => reports.get(endsText(path)) ?? []),
  };
}

/** Milliseconds for each part of a probe: a path at rest answers within one, and one that is not ok costs all of them. */
const PROBE_TIMEOUT = 2000;

function wantedOf(paths: readonly Path[], { isWanted }: LookOptions): Path[] {
  return paths.filter(({ from, to }) => isWanted({ from: from.name, to: to.name }));
}

function endsText({ from, to }: Path): string {
  return `${from.name} -> ${to.name}`;
}

function pathReport({ from, to, result }: CheckedPath): PathLook["paths"][number] {
  const { ok, rtt, lost, reason } = result;
  return {
    from: from.name,
    to: to.name,
    ok,
    ...(rtt !== undefined && { rtt }),
    lost,
    ...(reason !== undefined && !ok && { reason }),
  };
}

/** The ends of a lab as they are now: pods have other addresses after a reboot. */
export async function endsOf(
  lab: Lab,
  kinds: ReadonlySet<"pods" | "nodes" | "peers">,
  peers: readonly PathEnd[],
): Promise<AllEnds> {
  const alive = lab.nodes.filter((node) => node.alive);
  return {
    pods: kinds.has("pods") ? alive.flatMap((node) => node.pods) : [],
    nodes: kinds.has("nodes") ? await Promise.all(alive.map((node) => lab.hostEnd(node))) : [],
    peers: kinds.has("peers") ? await Promise.all(peers.map((peer) => withProber(lab, peer))) : [],
  };
}

/** The prober of a host ends with it, and is started anew. */
async function withProber(lab: Lab, end: PathEnd): Promise<PathEnd> {
  return { ...end, prober: await lab.host(end.name).prober() };
}
