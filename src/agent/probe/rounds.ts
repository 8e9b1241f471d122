/** Runs the rounds of `POST /probe`. All paths are probed at once, so a round takes about two seconds. */
import type { Address } from "../../ip/index.ts";
import type { EchoOutcome, PathProber } from "../../linux/index.ts";
import { type Clock, errorMessage, Semaphore, sleep } from "../../runtime/index.ts";
import type {
  EchoError,
  EchoSummary,
  HostReport,
  PodProbeResult,
  ProbeReport,
  ProbeResult,
} from "../../status/index.ts";
import { echoRequest, type Probe, type ProbeTarget, SMALL_BYTES } from "./addressing.ts";
import type { KernelFindings } from "./host-checks.ts";
import { type PodCandidates, type PodTarget, podProbe } from "./pod-targets.ts";
import type { ProbeTargets } from "./targets.ts";

/**
 * The first packet on an idle tunnel waits for a handshake. Full packets can be lost once in each direction
 * while the ends learn to fragment WireGuard's outer packets, so three attempts are the least that works.
 */
const ATTEMPTS = 4;
const SMALL_TIMING = { intervalMs: 300, waitMs: 900 };

/**
 * All agents are usually asked at once. If both ends of an idle tunnel initiate a handshake together, each
 * may discard its own, and WireGuard retries only after 5 s.
 */
const YIELD_MS = 300;

/** Each step of the search tries this many sizes at once. Four steps find any MTU up to 4,000 exactly. */
const SIZES_PER_STEP = 8;
const SEARCH_STEPS = 4;

/** A path that answers gets this series too, which measures its loss. */
const BURST = { packets: 20, intervalMs: 15, waitMs: 1_000 };

/** A host that ignores pings gets a TCP connection attempt, which ends with the last of them. */
const CONNECT_TIMING = { delayMs: 800, waitMs: 950 };

/** Pods on the same host answer at once, and most guessed addresses never do. */
const OWN_POD_TIMING = { intervalMs: 50, waitMs: 150 };

export interface HostSources {
  readonly check: () => Promise<KernelFindings>;
  readonly podCandidates: () => PodCandidates;
}

export interface ProbeRoundsDependencies {
  readonly node: string;
  readonly prober: PathProber;
  /** The agents' HTTP port. */
  readonly port: number;
  readonly clock: Clock;
  /** Ends a round early, when the agent stops. */
  readonly signal: AbortSignal;
}

type RoundTargets = Pick<ProbeTargets, "targets" | "omitted">;

export class ProbeRounds {
  readonly #deps: ProbeRoundsDependencies;
  readonly #podTurns = new Semaphore(1);
  #running: Promise<ProbeReport> | undefined;

  constructor(deps: ProbeRoundsDependencies) {
    this.#deps = deps;
  }

  /** Joins the round that is running, if there is one. */
  run(targets: RoundTargets, host?: HostSources): Promise<ProbeReport> {
    this.#running ??= this.#round(targets, host).finally(() => {
      this.#running = undefined;
    });
    return this.#running;
  }

  /** Empty if the agent cannot probe. Requests take turns, so that they cannot crowd out the agent's own probes. */
  pingPods(targets: readonly PodTarget[]): Promise<PodProbeResult[]> {
    return this.#podTurns.run(() => this.#pingPods(targets));
  }

  async #pingPods(targets: readonly PodTarget[]): Promise<PodProbeResult[]> {
    if (this.#deps.prober.whyUnavailable()) return [];
    return Promise.all(
      targets.map(async (target) => {
        const { node, address, isGateway, isFromPods } = target;
        const { received } = await this.#attempt(target, SMALL_BYTES, SMALL_TIMING);
        return { node, address: address.text, isGateway, isFromPods, answered: received > 0 };
      }),
    );
  }

  async #round({ targets, omitted }: RoundTargets, sources: HostSources | undefined): Promise<ProbeReport> {
    const { node, prober, clock } = this.#deps;
    const startedAt = clock.now();
    const start = clock.elapsed();
    const unavailable = prober.whyUnavailable();
    const results = unavailable ? [] : await Promise.all(targets.map((target) => this.#probe(target)));
    // This comes last, so that it sees the probes that the barrier has dropped.
    const host = sources && (await this.#checkHost(sources, unavailable === undefined));
    return {
      node,
      startedAt,
      durationMs: Math.round(clock.elapsed() - start),
      unavailable,
      results,
      omitted,
      host,
    };
  }

  async #checkHost({ check, podCandidates }: HostSources, canProbe: boolean): Promise<HostReport> {
    const answering = async (addresses: readonly Address[]) => {
      const pings = addresses.map(async (address) => {
        const { received } = await this.#attempt(podProbe(address), SMALL_BYTES, OWN_POD_TIMING);
        return received > 0 ? [address.text] : [];
      });
      return (await Promise.all(pings)).flat();
    };
    try {
      const { attachedPods, ...findings } = await check();
      const { seen, guessed, taken } = canProbe ? podCandidates() : { seen: [], guessed: [], taken: [] };
      const known = await answering(seen);
      const pods = known.length > 0 || attachedPods === 0 ? known : await answering(guessed);
      const silentPods = [...seen, ...taken].flatMap(({ text }) => (known.includes(text) ? [] : text));
      return {
        ...findings,
        pods,
        silentPods,
        arePodsSilent: attachedPods > 0 && seen.length > 0 && pods.length === 0,
      };
    } catch (error) {
      return { lookups: 0, faults: [], pods: [], error: `cannot ask the kernel: ${errorMessage(error)}` };
    }
  }

  /** Attempts are counted and have no common deadline, so a busy agent is slower but reports no false loss. */
  async #probe(target: ProbeTarget): Promise<ProbeResult> {
    const { path, node, via, address, source } = target;
    if (target.yields) await sleep(this.#deps.clock, YIELD_MS);
    const answered = new AbortController();
    const connects = this.#connect(target, answered.signal);
    const small = await this.#attempt(target, SMALL_BYTES, SMALL_TIMING);
    const router = path === "direct" ? this.#deps.prober.gatewayTo(address)?.text : undefined;
    const result = { path, node, via, address: address.text, source: source?.text, router, small };
    if (small.rttMs === undefined) return (await connects) ? { ...result, connects: true } : result;
    answered.abort();
    const sizes = await this.#probeSizes(target, Math.min(1_000, 200 + 2 * small.rttMs));
    return { ...result, ...sizes, burst: await this.#burst(target) };
  }

  async #connect(target: Probe, signal: AbortSignal): Promise<boolean> {
    const { prober, port, clock } = this.#deps;
    await sleep(clock, CONNECT_TIMING.delayMs, signal).catch(() => {});
    return !signal.aborted && prober.connect({ ...echoRequest(target, CONNECT_TIMING.waitMs), port }, signal);
  }

  async #probeSizes(target: ProbeTarget, waitMs: number): Promise<Pick<ProbeResult, "full" | "pathMtu">> {
    const { mtu } = target;
    const full = await this.#attempt(target, mtu, { intervalMs: waitMs / 2, waitMs: waitMs + 200 });
    if (full.received > 0) return { full };
    const pathMtu = await this.#search(target, full.error?.mtu, waitMs);
    return pathMtu < mtu ? { full, pathMtu } : { full: { size: mtu, sent: full.sent + 1, received: 1 } };
  }

  async #burst(target: Probe): Promise<ProbeResult["burst"]> {
    const pending: Promise<EchoOutcome>[] = [];
    while (pending.length < BURST.packets && !this.#deps.signal.aborted) {
      pending.push(this.#echo(target, SMALL_BYTES, BURST.waitMs));
      await sleep(this.#deps.clock, BURST.intervalMs);
    }
    const { sent, received } = summarize(SMALL_BYTES, await Promise.all(pending));
    return { sent, received };
  }

  /** Sends packets at intervals until one is answered. A late reply to an earlier packet still counts. */
  async #attempt(target: Probe, size: number, timing: typeof SMALL_TIMING): Promise<EchoSummary> {
    const { intervalMs, waitMs } = timing;
    const answered = new AbortController();
    const pending: Promise<EchoOutcome>[] = [];
    for (
      let left = ATTEMPTS - 1;
      left >= 0 && !answered.signal.aborted && !this.#deps.signal.aborted;
      left--
    ) {
      const echo = this.#echo(target, size, left * intervalMs + waitMs, answered.signal);
      pending.push(echo);
      void echo.then(({ kind }) => kind === "reply" && answered.abort());
      if (left > 0) await sleep(this.#deps.clock, intervalMs, answered.signal).catch(() => {});
    }
    return summarize(size, await Promise.all(pending));
  }

  /**
   * Returns the largest size that is answered. The first step repeats the full size, in case its loss was
   * chance, and tests the MTU that an ICMP error reported.
   */
  async #search(target: ProbeTarget, reported: number | undefined, waitMs: number): Promise<number> {
    let passes = SMALL_BYTES;
    let fails = target.mtu + 1;
    let hints = reported === undefined ? [target.mtu] : [target.mtu, reported, reported + 1];
    for (let step = 0; step < SEARCH_STEPS && fails - passes > 1 && !this.#deps.signal.aborted; step++) {
      const spacing = (fails - passes) / (SIZES_PER_STEP + 1);
      const spread = Array.from({ length: SIZES_PER_STEP }, (_, i) => passes + Math.round((i + 1) * spacing));
      const sizes = [...new Set([...hints, ...spread])].filter((size) => size > passes && size < fails);
      const outcomes = await Promise.all(sizes.map((size) => this.#echo(target, size, waitMs)));
      passes = Math.max(passes, ...sizes.filter((_, i) => outcomes[i]?.kind === "reply"));
      fails = Math.min(fails, ...sizes.filter((size) => size > passes));
      hints = [];
    }
    return passes;
  }

  #echo(target: Probe, size: number, timeoutMs: number, signal?: AbortSignal) {
    return this.#deps.prober.echo(echoRequest(target, timeoutMs, size), signal);
  }
}

function summarize(size: number, outcomes: readonly EchoOutcome[]): EchoSummary {
  const times = outcomes.flatMap((outcome) => (outcome.kind === "reply" ? [outcome.rttMs] : []));
  const counts = { size, sent: outcomes.length, received: times.length };
  if (times.length > 0) return { ...counts, rttMs: Math.round(Math.min(...times) * 100) / 100 };
  const errors = outcomes.flatMap((outcome): EchoError[] =>
    outcome.kind === "error" ? [{ code: outcome.code, from: outcome.from?.text, mtu: outcome.mtu }] : [],
  );
  return { ...counts, error: errors.at(-1) };
}
