/** Runs the rounds of `POST /probe`. All paths are probed at once, so a round takes about two seconds. */
import type { EchoOutcome, Prober } from "../../linux/index.ts";
import { type Clock, sleep } from "../../runtime/index.ts";
import type { EchoError, EchoSummary, ProbeReport, ProbeResult } from "../../status/index.ts";
import { echoRequest, type ProbeTarget, SMALL_BYTES } from "./addressing.ts";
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

export interface ProbeRoundsDependencies {
  readonly node: string;
  readonly prober: Prober;
  readonly clock: Clock;
  /** Ends a round early, when the agent stops. */
  readonly signal: AbortSignal;
}

type RoundTargets = Pick<ProbeTargets, "targets" | "omitted">;

export class ProbeRounds {
  readonly #deps: ProbeRoundsDependencies;
  #running: Promise<ProbeReport> | undefined;

  constructor(deps: ProbeRoundsDependencies) {
    this.#deps = deps;
  }

  /** Joins the round that is running, if there is one. */
  run(targets: RoundTargets): Promise<ProbeReport> {
    this.#running ??= this.#round(targets).finally(() => {
      this.#running = undefined;
    });
    return this.#running;
  }

  async #round({ targets, omitted }: RoundTargets): Promise<ProbeReport> {
    const { node, prober, clock } = this.#deps;
    const startedAt = clock.now();
    const start = clock.elapsed();
    const unavailable = prober.whyUnavailable();
    const results = unavailable ? [] : await Promise.all(targets.map((target) => this.#probe(target)));
    return {
      node,
      startedAt,
      durationMs: Math.round(clock.elapsed() - start),
      unavailable,
      results,
      omitted,
    };
  }

  /** Attempts are counted and have no common deadline, so a busy agent is slower but reports no false loss. */
  async #probe(target: ProbeTarget): Promise<ProbeResult> {
    const { path, node, via, address, source, mtu } = target;
    if (target.yields) await sleep(this.#deps.clock, YIELD_MS);
    const small = await this.#attempt(target, SMALL_BYTES, SMALL_TIMING);
    const router = path === "direct" ? this.#deps.prober.gatewayTo(address)?.text : undefined;
    const result = { path, node, via, address: address.text, source: source?.text, router, small };
    if (small.rttMs === undefined) return result;
    const waitMs = Math.min(1_000, 200 + 2 * small.rttMs);
    const full = await this.#attempt(target, mtu, { intervalMs: waitMs / 2, waitMs: waitMs + 200 });
    if (full.received > 0) return { ...result, full };
    const pathMtu = await this.#search(target, full.error?.mtu, waitMs);
    if (pathMtu < mtu) return { ...result, full, pathMtu };
    return { ...result, full: { size: mtu, sent: full.sent + 1, received: 1 } };
  }

  /** Sends packets at intervals until one is answered. A late reply to an earlier packet still counts. */
  async #attempt(target: ProbeTarget, size: number, timing: typeof SMALL_TIMING): Promise<EchoSummary> {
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

  #echo(target: ProbeTarget, size: number, timeoutMs: number, signal?: AbortSignal) {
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
