/** Probes all paths of a scenario, and waits for those that are expected to work. */
import type { Lab } from "../../lab.ts";
import {
  type CheckedPath,
  checkPaths,
  type Path,
  type PathEnd,
  type PathEnds,
  waitForPaths,
} from "../../probes/paths.ts";
import { type Ends, pathName } from "../../scenario/file/index.ts";
import { familyOf } from "../../scenario/scenario.ts";
import type { PathCheck } from "../report-schema.ts";

export interface PathCheckOptions {
  /** Whether a path is expected to work. Only those paths are waited for. */
  readonly isExpected: (path: Ends) => boolean;
  /** Milliseconds. */
  readonly timeout: number;
  readonly progress?: ((ok: number, all: number) => void) | undefined;
  readonly signal: AbortSignal;
}

/** Waits until each expected path has worked once, or until the timeout. Returns the elapsed milliseconds. */
export async function waitForExpected(paths: readonly Path[], options: PathCheckOptions): Promise<number> {
  const { timeout, progress, signal } = options;
  const started = Date.now();
  await waitForPaths(expectedOf(paths, options), { deadline: timeout, progress, signal });
  return Date.now() - started;
}

/**
 * Probes every path for the report. An expected path is retried until the timeout and once after it, because
 * on a busy machine a single probe can time out and the first round can use up the time. Others are probed once.
 */
export async function reportPaths(
  paths: readonly Path[],
  options: PathCheckOptions,
): Promise<Pick<PathCheck, "ok" | "paths">> {
  const { timeout, signal } = options;
  const expected = expectedOf(paths, options);
  const others = paths.filter((path) => !options.isExpected(namesOf(path)));
  const waited = await waitForPaths(expected, { timeout: PROBE_TIMEOUT, deadline: timeout, signal });
  const failed = waited.filter(({ result }) => !result.ok);
  const checked = [
    ...waited.filter(({ result }) => result.ok),
    ...(await checkPaths([...failed, ...others], { timeout: PROBE_TIMEOUT })),
  ];
  signal.throwIfAborted();
  const reports = new Map(checked.map((path) => [endsText(path), pathReport(path)]));
  return {
    ok: checked.filter(({ result }) => result.ok).length,
    paths: paths.flatMap((path) => reports.get(endsText(path)) ?? []),
  };
}

/** Milliseconds for each step of a probe. A working path needs about 1 ms, and a broken one takes it all. */
const PROBE_TIMEOUT = 2000;

function expectedOf(paths: readonly Path[], { isExpected }: PathCheckOptions): Path[] {
  return paths.filter((path) => isExpected(namesOf(path)));
}

function namesOf({ from, to }: Path): { from: string; to: string; family?: string } {
  return { from: from.name, to: to.name, ...(familyOf(to.address) === "IPv6" && { family: "IPv6" }) };
}

function endsText(path: Path): string {
  return pathName(namesOf(path));
}

function pathReport({ from, to, result }: CheckedPath): PathCheck["paths"][number] {
  const { ok, rtt, lost, reason, source } = result;
  return {
    ...namesOf({ from, to }),
    ok,
    ...(rtt !== undefined && { rtt }),
    lost,
    ...(source !== undefined && source !== from.address && { seenAs: source }),
    ...(reason !== undefined && !ok && { reason }),
  };
}

/** The current path ends. Pods get new addresses when their node reboots. */
export async function endsOf(
  lab: Lab,
  kinds: ReadonlySet<"pods" | "nodes" | "peers">,
  peers: readonly PathEnd[],
): Promise<PathEnds> {
  const alive = lab.nodes.filter((node) => node.alive && node.kg !== undefined);
  return {
    pods: kinds.has("pods") ? alive.flatMap((node) => node.pods) : [],
    nodes: kinds.has("nodes") ? await Promise.all(alive.map((node) => lab.hostPathEnd(node))) : [],
    peers: kinds.has("peers") ? await Promise.all(peers.map((peer) => withProber(lab, peer))) : [],
  };
}

/** Refreshes the prober, which dies when its host reboots. */
async function withProber(lab: Lab, end: PathEnd): Promise<PathEnd> {
  return { ...end, prober: await lab.host(end.name).prober() };
}
