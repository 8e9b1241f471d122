/** Paths: who reaches whom. A path is ok when a ping, a don't-fragment ping of the full pod MTU and a TCP transfer of 1 MB succeed. */
import { setTimeout as sleep } from "node:timers/promises";
import { patient } from "../patience.ts";
import type { Prober } from "./prober/index.ts";

/** One end of paths: something with an address and a prober behind it. */
export interface PathEnd {
  readonly name: string;
  readonly address: string;
  readonly prober: Prober;
  /** Bytes of the largest packet that it sends into the mesh: MTU of a pod's link, of a laptop's tunnel. */
  readonly mtu: number;
}

/** An ordered pair. */
export interface Path {
  readonly from: PathEnd;
  readonly to: PathEnd;
}

export interface CheckedPath extends Path {
  readonly result: PathResult;
}

export interface PathResult {
  readonly ok: boolean;
  /** Milliseconds, of a ping while no transfer of the same check runs. */
  readonly rtt?: number | undefined;
  /** Pings that were not answered before one was, or in all the time. */
  readonly lost: number;
  /** Milliseconds of the transfer of 1 MB. */
  readonly transfer?: number | undefined;
  /** What failed first, e.g. `ping of 1420 bytes: no answer`. */
  readonly reason?: string | undefined;
}

export interface CheckOptions {
  /** Milliseconds for each of ping, full ping and transfer, more on a slower machine. @default 2000 */
  readonly timeout?: number | undefined;
}

const TIMEOUT = 2000;

/**
 * Pings at a time: each is a process of some milliseconds, and there are two cores. On a slow machine it is a quarter of a second, and more than two would take
 * from the agents the time that they need to answer.
 */
const PARALLEL_PINGS = Math.max(2, 6 / patient(1));

/** Pings at a time that nobody shall answer: they only wait. */
const PARALLEL_SILENT_PINGS = 16;

/** Transfers at a time: more overrun the receive buffers of userspace WireGuard on two cores, and then pings are lost for no fault of the mesh. */
const PARALLEL_TRANSFERS = 2;

/** Every end to every other. */
export function allPairs(ends: readonly PathEnd[]): Path[] {
  return crossPairs(ends, ends);
}

/** Every one of `froms` to every one of `tos`, but not to itself. */
export function crossPairs(froms: readonly PathEnd[], tos: readonly PathEnd[]): Path[] {
  return froms.flatMap((from) => tos.filter((to) => to !== from).map((to) => ({ from, to })));
}

/** Probes all paths once, first the pings of all, then the transfers, a bounded number at a time; the result is in the order of the input. */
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
    result: await from.prober.pings(to.address, Math.min(from.mtu, to.mtu), timeout),
  }));
}

/** The second half of `checkPaths`, for paths that were pinged: those that answered have to carry 1 MB, too. */
export function checkTransfers(
  pinged: readonly CheckedPath[],
  { timeout = TIMEOUT }: CheckOptions = {},
): Promise<CheckedPath[]> {
  return inParallel(pinged, PARALLEL_TRANSFERS, async ({ from, to, result }) => {
    if (!result.ok) return { from, to, result };
    const { ok, duration, reason } = await from.prober.transfer(to.address, timeout);
    return { from, to, result: { ok, rtt: result.rtt, lost: result.lost, transfer: duration, reason } };
  });
}

/**
 * Probes all paths once, and those that were not ok once more, now that nearly nothing else runs: so a machine that is busy for a moment does not
 * count as a mesh that is down. The result is in the order of the input.
 */
export async function checkPathsTwice(paths: readonly Path[]): Promise<CheckedPath[]> {
  return forSome(await checkPaths(paths), isDown, (some) => checkPaths(some));
}

async function inParallel<T, R>(
  items: readonly T[],
  most: number,
  work: (item: T) => Promise<R>,
): Promise<R[]> {
  const results: R[] = [];
  const waiting = items.entries();
  const worker = async (): Promise<void> => {
    for (const [index, item] of waiting) results[index] = await work(item);
  };
  await Promise.all(Array.from({ length: most }, worker));
  return results;
}

export interface WaitForPathsOptions extends CheckOptions {
  /** Milliseconds until it gives up. */
  readonly deadline: number;
  /** Hears how many of the paths are ok so far. */
  readonly progress?: ((ok: number, all: number) => void) | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Milliseconds between two looks at paths that were not ok: short against the seconds that are measured with it. */
const RETRY = 50;

/** Milliseconds that a probe may take at first: short, so that one dead path does not keep the others from being looked at. */
const FIRST_TIMEOUT = 500;

/** Milliseconds for which paths are only pinged, and that such a ping may take: most of them come up together, and soon. */
const PINGS_FIRST = 2000;
const FIRST_PING_TIMEOUT = 200;

/** Milliseconds of waiting after which a probe may take its usual time: on a busy machine, a path that is only slow would never be ok. */
const HASTE = 5000;

/**
 * Probes again what is not ok until all is or the deadline passes, and gives the last result of each path.
 * A path that was ok is not probed again.
 */
export async function waitForPaths(
  paths: readonly Path[],
  options: WaitForPathsOptions,
): Promise<CheckedPath[]> {
  const start = Date.now();
  const end = start + patient(options.deadline);
  const { progress, signal } = options;
  // Else a path that comes up just after it was pinged has to wait for the transfers of all others.
  let checked = await waitForAnswers(paths, { deadline: Math.min(end - start, PINGS_FIRST), signal });
  for (;;) {
    const timeout = options.timeout ?? (Date.now() - start < HASTE ? FIRST_TIMEOUT : undefined);
    checked = await forSome(checked, isOnlyPinged, (some) => checkTransfers(some, { timeout }));
    const open = checked.filter(isDown).length;
    progress?.(paths.length - open, paths.length);
    if (open === 0 || Date.now() > end) return checked;
    await sleep(RETRY, undefined, { signal });
    checked = await forSome(checked, isDown, (some) => checkPings(some, timeout));
  }
}

/**
 * Pings, small and full, until all paths have answered or the deadline passes. Takes next to nothing of the machine, other than transfers: those are
 * for `checkTransfers`, with what this gives.
 */
export async function waitForAnswers(
  paths: readonly Path[],
  { deadline, signal }: Pick<WaitForPathsOptions, "deadline" | "signal">,
): Promise<CheckedPath[]> {
  const end = Date.now() + deadline;
  let checked = await checkPings(paths, FIRST_PING_TIMEOUT);
  while (checked.some(isDown) && Date.now() < end) {
    await sleep(RETRY, undefined, { signal });
    checked = await forSome(checked, isDown, (some) => checkPings(some, FIRST_PING_TIMEOUT));
  }
  return checked;
}

function isDown({ result }: CheckedPath): boolean {
  return !result.ok;
}

function isOnlyPinged({ result }: CheckedPath): boolean {
  return result.ok && result.transfer === undefined;
}

/** Checks some of the paths anew, and gives all, in their order. */
async function forSome(
  paths: readonly CheckedPath[],
  isMeant: (path: CheckedPath) => boolean,
  check: (some: readonly CheckedPath[]) => Promise<CheckedPath[]>,
): Promise<CheckedPath[]> {
  const anew = (await check(paths.filter(isMeant))).values();
  return paths.map((path) => (isMeant(path) ? (anew.next().value ?? path) : path));
}

/**
 * Pings along paths that shall be gone until none is answered, twice in a row: a lost ping is no end. Gives those that still are at the deadline.
 */
export async function waitUntilClosed(
  paths: readonly Path[],
  { deadline, signal }: Pick<WaitForPathsOptions, "deadline" | "signal">,
): Promise<Path[]> {
  const end = Date.now() + patient(deadline);
  for (let quiet = 0; ; ) {
    const open = (await checkPings(paths, 300, PARALLEL_SILENT_PINGS)).filter(({ result }) => result.ok);
    signal?.throwIfAborted();
    quiet = open.length === 0 ? quiet + 1 : 0;
    if (quiet === 2) return [];
    if (Date.now() > end) return open;
  }
}

/** The paths that are not ok, one a line, with their reasons. Empty when all are. */
export function describeFailures(checked: readonly CheckedPath[]): string {
  return checked
    .filter((path) => !path.result.ok)
    .map((path) => `${path.from.name} -> ${path.to.name}: ${path.result.reason}`)
    .join("\n");
}
