/**
 * Connectivity checks. A path works if a ping, a full-size ping with DF set and a 1 MB TCP transfer all
 * succeed.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Semaphore } from "../../runtime/index.ts";
import { familyOf } from "../scenario/scenario.ts";
import { scaledTimeout } from "../wait.ts";
import type { Prober } from "./prober/index.ts";

/** A pod, node or peer that sends and receives probes. */
export interface PathEnd {
  readonly name: string;
  readonly address: string;
  /** At most one for each family. @default only `address` */
  readonly addresses?: readonly string[] | undefined;
  readonly prober: Prober;
  /** The MTU of its link into the mesh: a pod's interface, or a peer's tunnel. */
  readonly mtu: number;
  /** Whether a fault has shrunk a path, so that a full-size ping may be answered with a smaller MTU. */
  readonly expectsSmallerMtu?: boolean | undefined;
}

export interface Path {
  readonly from: PathEnd;
  readonly to: PathEnd;
}

export interface CheckedPath extends Path {
  readonly result: PathResult;
}

export interface PathResult {
  readonly ok: boolean;
  /** Milliseconds, measured before any transfer starts. */
  readonly rtt?: number | undefined;
  /** Pings lost before the first reply, or before the timeout. */
  readonly lost: number;
  /** Duration of the transfer in milliseconds. */
  readonly transfer?: number | undefined;
  /** The source address that the receiver of the transfer saw. */
  readonly source?: string | undefined;
  /** The first failure, e.g. `ping of 1420 bytes: no answer`. */
  readonly reason?: string | undefined;
}

export interface CheckOptions {
  /** Milliseconds for each of the two pings and the transfer, scaled on slow machines. @default 2000 */
  readonly timeout?: number | undefined;
}

const TIMEOUT = 2000;

/**
 * Each ping starts a process. On a slow machine that takes 250 ms of CPU, and more than two at a time would
 * starve the agents.
 */
const PARALLEL_PINGS = Math.max(2, 6 / scaledTimeout(1));

/** Pings that are expected to go unanswered mostly wait, so more can run at once. */
const PARALLEL_SILENT_PINGS = 16;

/**
 * With two cores, more transfers overflow the receive buffers of userspace WireGuard and cause false loss.
 */
const PARALLEL_TRANSFERS = 2;

export function allPairs(ends: readonly PathEnd[]): Path[] {
  return crossPairs(ends, ends);
}

/** The paths from each source to each destination other than itself. */
export function crossPairs(froms: readonly PathEnd[], tos: readonly PathEnd[]): Path[] {
  return froms.flatMap((from) => tos.filter((to) => to !== from).map((to) => ({ from, to })));
}

export interface PathEnds {
  readonly pods: readonly PathEnd[];
  readonly nodes: readonly PathEnd[];
  readonly peers: readonly PathEnd[];
}

/** All paths except those between two peers, which the mesh does not route. */
export function pathsBetween({ pods, nodes, peers }: PathEnds): Path[] {
  return [
    ...allPairs(pods),
    ...crossPairs(pods, [...nodes, ...peers]),
    ...crossPairs(nodes, [...pods, ...nodes, ...peers]),
    ...crossPairs(peers, [...pods, ...nodes]),
  ];
}

/** Repeats each path for every family that both its ends have, IPv4 first. */
export function inEachFamily(paths: readonly Path[]): Path[] {
  return ["IPv4", "IPv6"].flatMap((family) => {
    const select = (end: PathEnd): PathEnd | undefined => {
      const address = (end.addresses ?? [end.address]).find((text) => familyOf(text) === family);
      return address === undefined
        ? undefined
        : { name: end.name, address, prober: end.prober, mtu: end.mtu };
    };
    return paths.flatMap((path) => {
      const [from, to] = [select(path.from), select(path.to)];
      return from === undefined || to === undefined ? [] : { from, to };
    });
  });
}

/** Probes each path once: all pings first, then all transfers. Results are in input order. */
export async function checkPaths(paths: readonly Path[], options: CheckOptions = {}): Promise<CheckedPath[]> {
  return checkTransfers(await checkPings(paths, options.timeout), options);
}

function checkPings(
  paths: readonly Path[],
  timeout = TIMEOUT,
  parallel = PARALLEL_PINGS,
): Promise<CheckedPath[]> {
  return inParallel(paths, parallel, async ({ from, to }) => ({
    from,
    to,
    result: await from.prober.pings(to.address, Math.min(from.mtu, to.mtu), timeout, from.expectsSmallerMtu),
  }));
}

/** Runs the transfer on each path whose pings succeeded. */
export function checkTransfers(
  pinged: readonly CheckedPath[],
  { timeout = TIMEOUT }: CheckOptions = {},
): Promise<CheckedPath[]> {
  return inParallel(pinged, PARALLEL_TRANSFERS, async ({ from, to, result }) => {
    if (!result.ok) return { from, to, result };
    const { ok, duration, source, reason } = await from.prober.transfer(to.address, timeout);
    return {
      from,
      to,
      result: { ok, rtt: result.rtt, lost: result.lost, transfer: duration, source, reason },
    };
  });
}

/**
 * Probes each path, and retries the failed ones once the others are done, so that a brief CPU spike is not
 * reported as an outage.
 */
export async function checkPathsTwice(paths: readonly Path[]): Promise<CheckedPath[]> {
  return recheck(await checkPaths(paths), isDown, (some) => checkPaths(some));
}

function inParallel<T, R>(items: readonly T[], limit: number, work: (item: T) => Promise<R>): Promise<R[]> {
  const semaphore = new Semaphore(limit);
  return Promise.all(items.map((item) => semaphore.run(() => work(item))));
}

export interface WaitForPathsOptions extends CheckOptions {
  /** Timeout in milliseconds. */
  readonly deadline: number;
  /** Called with the number of paths that work so far. */
  readonly progress?: ((ok: number, all: number) => void) | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Milliseconds between attempts. Kept short, because benchmarks time how long paths take to come up. */
const RETRY_INTERVAL = 50;

/**
 * The initial probe timeout in milliseconds. It is short, so that one dead path does not delay the others.
 */
const FIRST_TIMEOUT = 500;

/**
 * Most paths come up together and early, so for the first 2 s they are only pinged, with a 200 ms timeout.
 */
const PING_ONLY_PERIOD = 2000;
const FIRST_PING_TIMEOUT = 200;

/** Milliseconds after which probes get the normal timeout, so that a slow path on a busy machine can pass. */
const SHORT_TIMEOUT_PERIOD = 5000;

/**
 * Retries failed paths until all have worked once or the deadline passes. Returns the last result of each.
 */
export async function waitForPaths(
  paths: readonly Path[],
  options: WaitForPathsOptions,
): Promise<CheckedPath[]> {
  const start = Date.now();
  const end = start + scaledTimeout(options.deadline);
  const { progress, signal } = options;
  // Ping first, so that a path that comes up just after its ping does not wait for all other transfers.
  let checked = await waitForAnswers(paths, { deadline: Math.min(end - start, PING_ONLY_PERIOD), signal });
  for (;;) {
    const timeout =
      options.timeout ?? (Date.now() - start < SHORT_TIMEOUT_PERIOD ? FIRST_TIMEOUT : undefined);
    checked = await recheck(checked, needsTransfer, (some) => checkTransfers(some, { timeout }));
    const open = checked.filter(isDown).length;
    progress?.(paths.length - open, paths.length);
    if (open === 0 || Date.now() > end) return checked;
    await sleep(RETRY_INTERVAL, undefined, { signal });
    checked = await recheck(checked, isDown, (some) => checkPings(some, timeout));
  }
}

/**
 * Pings until all paths have answered or the deadline passes. Unlike transfers, this puts almost no load on
 * the machine. Pass the result to `checkTransfers` to complete the check.
 */
export async function waitForAnswers(
  paths: readonly Path[],
  { deadline, signal }: Pick<WaitForPathsOptions, "deadline" | "signal">,
): Promise<CheckedPath[]> {
  const end = Date.now() + deadline;
  let checked = await checkPings(paths, FIRST_PING_TIMEOUT);
  while (checked.some(isDown) && Date.now() < end) {
    await sleep(RETRY_INTERVAL, undefined, { signal });
    checked = await recheck(checked, isDown, (some) => checkPings(some, FIRST_PING_TIMEOUT));
  }
  return checked;
}

function isDown({ result }: CheckedPath): boolean {
  return !result.ok;
}

function needsTransfer({ result }: CheckedPath): boolean {
  return result.ok && result.transfer === undefined;
}

/** Checks the selected paths again, and returns all paths in their original order. */
async function recheck(
  paths: readonly CheckedPath[],
  isSelected: (path: CheckedPath) => boolean,
  check: (some: readonly CheckedPath[]) => Promise<CheckedPath[]>,
): Promise<CheckedPath[]> {
  const results = (await check(paths.filter(isSelected))).values();
  return paths.map((path) => (isSelected(path) ? (results.next().value ?? path) : path));
}

/**
 * Waits until no path answers in two consecutive rounds, since one lost ping proves nothing. Returns the
 * paths that still answer at the deadline.
 */
export async function waitUntilClosed(
  paths: readonly Path[],
  { deadline, signal }: Pick<WaitForPathsOptions, "deadline" | "signal">,
): Promise<Path[]> {
  const end = Date.now() + scaledTimeout(deadline);
  for (let quiet = 0; ; ) {
    const open = (await checkPings(paths, 300, PARALLEL_SILENT_PINGS)).filter(({ result }) => result.ok);
    signal?.throwIfAborted();
    quiet = open.length === 0 ? quiet + 1 : 0;
    if (quiet === 2) return [];
    if (Date.now() > end) return open;
  }
}

/** One line for each failed path, with the reason. */
export function describeFailures(checked: readonly CheckedPath[]): string {
  return checked
    .filter((path) => !path.result.ok)
    .map(
      (path) =>
        `${path.from.name} -> ${path.to.name}${familyOf(path.to.address) === "IPv6" ? " over IPv6" : ""}: ${path.result.reason}`,
    )
    .join("\n");
}
