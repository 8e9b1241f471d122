/**
 * Applies a change of leader at once, beside the reconcile queue: it patches the last plan and writes the
 * difference without reading the host. It also keeps reconciles out of the way, because planning a large mesh
 * blocks the event loop while claims and acknowledgements are in transit.
 */
import type { DriftEvent } from "../linux/index.ts";
import {
  type ClaimEpochs,
  type HostChanges,
  type LeaderSwitch,
  type NewLeaders,
  newLeaders,
  type Plan,
  switchLeaders,
} from "../mesh/index.ts";
import { errorMessage } from "../runtime/index.ts";
import type { AgentDependencies } from "./dependencies.ts";
import type { ApplyResult } from "./reconciler.ts";

/** The pause before the reconcile that follows a switch. It is spread so that agents do not all plan at once. */
const FOLLOW_UP = { minMs: 500, maxMs: 1_500 };

/** Shorter, because that reconcile records the claim on the Node, which Peers and joined clusters wait for. */
const OWN_CLAIM_PAUSE_MS = 200;

/** How long reconciles wait for the claim of a gateway that has announced a handover. */
const PREPARE_PAUSE_MS = 1_000;

/** A series of switches cannot delay a reconcile for longer. */
const MAX_PAUSE_MS = 3_000;

export interface SwitcherOptions {
  readonly hostname: string;
  /** Requests a reconcile within the delay. */
  readonly reconcileAfter: (milliseconds: number) => void;
  /** Called when a switch has replaced `plan`, before the host is changed. It must not block. */
  readonly onSwitch: () => void;
  /** Called when the host has been changed, or the attempt has failed. */
  readonly onSwitched: () => void;
}

type Dependencies = Pick<AgentDependencies, "host" | "clock" | "log">;

class Paused extends Error {
  readonly remainingMs: number;

  constructor(remainingMs: number) {
    super("reconciles are paused");
    this.remainingMs = remainingMs;
  }
}

export class LeaderSwitcher {
  readonly #options: SwitcherOptions;
  readonly #deps: Dependencies;
  readonly #stopped = new AbortController();
  #claims: ClaimEpochs = new Map();
  #plan: Plan | undefined;
  /** An agent without failover has appeared since the last reconcile, so claims no longer count. */
  #isClosing = false;
  #prepared: { readonly leaders: NewLeaders; readonly result: LeaderSwitch | undefined } | undefined;
  /** Cancels the apply of the running reconcile. */
  #applying: AbortController | undefined;
  /** Whether every planned route was written, and no other program has touched routes since they were read. */
  #ownsRoutes = false;
  /** Whether another program has touched routes since the last reconcile began. */
  #hasRouteDrift = false;
  /** Callbacks for the end of the running reconcile. Undefined while none runs. */
  #afterReconcile: Set<() => void> | undefined;
  /** Orders the route changes of successive switches. It never waits for the device. */
  #routing: Promise<unknown> = Promise.resolve();
  #lastSwitch: Promise<void> = Promise.resolve();
  readonly #waiters: (() => void)[] = [];
  #pausedUntil = 0;
  #waitingSince: number | undefined;

  constructor(options: SwitcherOptions, deps: Dependencies) {
    this.#options = options;
    this.#deps = deps;
  }

  /** The same object until a claim changes, so callers can compare it by reference. */
  get claims(): ClaimEpochs {
    return this.#claims;
  }

  /** The plan that the host has or is getting, with all switches since. */
  get plan(): Plan | undefined {
    return this.#plan;
  }

  set plan(plan: Plan) {
    this.#plan = plan;
    this.#prepared = undefined;
  }

  /** See `Agent.setClaims`. */
  setClaims(claims: ClaimEpochs): Promise<void> {
    const previous = this.#claims;
    if (claims.size === previous.size && [...claims].every(([name, epoch]) => previous.get(name) === epoch))
      return this.#lastSwitch;
    this.#claims = new Map(claims);
    const { hostname } = this.#options;
    const isOwn = claims.get(hostname) !== previous.get(hostname);
    if (isOwn) this.#options.reconcileAfter(OWN_CLAIM_PAUSE_MS);
    return this.#follow(isOwn ? OWN_CLAIM_PAUSE_MS : followUpMs());
  }

  /**
   * Returns every segment to its elected leader, because an agent without failover has appeared. All agents see
   * that event at nearly the same time, whereas their reconciles can be seconds apart.
   */
  closeGate(): void {
    if (this.#isClosing || this.#plan?.topology.hasFailover !== true) return;
    this.#isClosing = true;
    void this.#follow(OWN_CLAIM_PAUSE_MS);
  }

  /**
   * Computes the switch that a claim of this node will cause. A cordon starts both a handover and a reconcile on
   * every agent, and a claim that arrives during that reconcile is applied late, so `onReady` waits for its end.
   */
  prepare(node: string, onReady: () => void): void {
    const callbacks = this.#precompute(node) ? this.#afterReconcile : undefined;
    const finish = () => {
      cancelTimer();
      callbacks?.delete(finish);
      if (this.#stopped.signal.aborted) return;
      this.#precompute(node);
      onReady();
    };
    if (callbacks === undefined) {
      onReady();
      return;
    }
    // A hung device must not hold up the handover.
    const cancelTimer = this.#deps.clock.after(MAX_PAUSE_MS, finish);
    callbacks.add(finish);
  }

  /** Returns whether a claim of this node would change a leader. */
  #precompute(node: string): boolean {
    const plan = this.#plan;
    if (plan === undefined) return false;
    const leaders = newLeaders(plan.topology, new Map(this.#claims).set(node, Number.MAX_SAFE_INTEGER));
    if (leaders.size === 0) return false;
    this.#prepared = { leaders, result: this.#compute(plan, leaders) };
    this.#pausedUntil = this.#deps.clock.elapsed() + PREPARE_PAUSE_MS;
    return true;
  }

  handleDrift({ kind }: DriftEvent): void {
    if (kind !== "routes" && kind !== "overrun") return;
    this.#ownsRoutes = false;
    this.#hasRouteDrift = true;
  }

  /** Runs a reconcile, or requests it again for when the current pause ends. */
  async unlessPaused(reconcile: () => Promise<void>): Promise<void> {
    const waiting = this.#waiters.length;
    const callbacks = new Set<() => void>();
    this.#afterReconcile = callbacks;
    try {
      this.throwIfPaused();
      this.#hasRouteDrift = false;
      await reconcile();
    } catch (error) {
      if (error instanceof Paused) return this.#options.reconcileAfter(error.remainingMs);
      this.#finishReconcile(waiting);
      throw error;
    } finally {
      this.#afterReconcile = undefined;
      for (const callback of callbacks) callback();
    }
    this.#finishReconcile(waiting);
  }

  /** Ends a reconcile inside `unlessPaused` if a pause has begun while it was reading the host. */
  throwIfPaused(): void {
    const now = this.#deps.clock.elapsed();
    const remainingMs = Math.min(this.#pausedUntil, (this.#waitingSince ?? now) + MAX_PAUSE_MS) - now;
    if (remainingMs <= 0) return;
    this.#waitingSince ??= now;
    throw new Paused(remainingMs);
  }

  #finishReconcile(waiting: number): void {
    this.#waitingSince = undefined;
    for (const resolve of this.#waiters.splice(0, waiting)) resolve();
  }

  /**
   * Runs the apply of a reconcile, whose plan must have been made from `claims` in the same tick. Resolves to
   * undefined if a switch cancelled it, because its remaining changes could restore the old leader.
   */
  async guard(
    plan: Plan,
    signal: AbortSignal,
    apply: (signal: AbortSignal) => Promise<ApplyResult>,
  ): Promise<ApplyResult | undefined> {
    signal.throwIfAborted();
    const applying = new AbortController();
    const abort = () => applying.abort(signal.reason);
    signal.addEventListener("abort", abort);
    this.#applying = applying;
    this.plan = plan;
    this.#isClosing = false;
    this.#ownsRoutes = false;
    try {
      const result = await apply(applying.signal);
      const isRefused = result.problems.some(({ reason }) => reason === "route-refused");
      const isComplete = result.failures.length === 0 && !isRefused && !applying.signal.aborted;
      this.#ownsRoutes = isComplete && !this.#hasRouteDrift;
      return result;
    } catch (error) {
      if (signal.aborted || !applying.signal.aborted) throw error;
      return undefined;
    } finally {
      signal.removeEventListener("abort", abort);
      this.#applying = undefined;
    }
  }

  async stop(): Promise<void> {
    await this.#routing;
    this.#stopped.abort();
    for (const resolve of this.#waiters.splice(0)) resolve();
    await this.#lastSwitch;
  }

  #follow(pauseMs: number): Promise<void> {
    const plan = this.#plan;
    if (this.#stopped.signal.aborted || plan === undefined) return this.#lastSwitch;
    const startedAt = this.#deps.clock.elapsed();
    const leaders = newLeaders(plan.topology, this.#isClosing ? undefined : this.#claims);
    if (leaders.size === 0) return this.#lastSwitch;

    const result = this.#compute(plan, leaders);
    if (result === undefined) {
      this.#reconcileAfter(0);
      this.#lastSwitch = new Promise((resolve) => this.#waiters.push(resolve));
      return this.#lastSwitch;
    }
    // A cancelled apply leaves the host half changed, so its replacement must not wait.
    const followUpInMs = this.#applying !== undefined ? 0 : pauseMs;
    this.#applying?.abort(new Error("a leader has changed"));
    this.plan = result.plan;
    this.#options.onSwitch();
    // The pause starts when the switch ends, unless the device hangs.
    this.#reconcileAfter(MAX_PAUSE_MS);
    this.#lastSwitch = this.#apply(result).then((failures) => {
      if (this.#stopped.signal.aborted) return;
      this.#report(leaders, failures, startedAt);
      if (failures.length > 0) this.#ownsRoutes = false;
      this.#reconcileAfter(failures.length > 0 ? 0 : followUpInMs);
      this.#options.onSwitched();
    });
    return this.#lastSwitch;
  }

  #compute(plan: Plan, leaders: NewLeaders): LeaderSwitch | undefined {
    const prepared = this.#prepared;
    const isPrepared =
      prepared?.leaders.size === leaders.size &&
      [...leaders].every(([segment, leader]) => prepared.leaders.get(segment) === leader);
    return isPrepared ? prepared.result : switchLeaders(plan, leaders);
  }

  /** Resolves to a message for each failure. */
  async #apply({ routing, device }: LeaderSwitch): Promise<string[]> {
    const write = async (changes: HostChanges) => {
      const checked = this.#ownsRoutes ? changes : { ...changes, replacesOwnRoutes: false };
      try {
        return (await this.#deps.host.apply(checked, this.#stopped.signal)).map(({ message }) => message);
      } catch (error) {
        return [errorMessage(error)];
      }
    };
    const rerouted = this.#routing.then(async () => {
      const failures: string[] = [];
      for (const changes of routing) failures.push(...(await write(changes)));
      return failures;
    });
    this.#routing = rerouted;
    // The device driver keeps its own order.
    return (await Promise.all([rerouted, device ? write(device) : []])).flat();
  }

  #report(leaders: NewLeaders, failures: readonly string[], startedAt: number): void {
    const { clock, log } = this.#deps;
    const fields = {
      leaders: [...leaders.values()].slice(0, 10).map(({ name }) => name),
      milliseconds: Math.round((clock.elapsed() - startedAt) * 10) / 10,
    };
    if (failures.length === 0) log.info("switched to a new leader", fields);
    else log.warn("cannot switch to a new leader at once; reconciling", { ...fields, error: failures[0] });
  }

  /** No other reconcile starts earlier. */
  #reconcileAfter(milliseconds: number): void {
    this.#pausedUntil = this.#deps.clock.elapsed() + milliseconds;
    this.#options.reconcileAfter(milliseconds);
  }
}

function followUpMs(): number {
  return FOLLOW_UP.minMs + Math.random() * (FOLLOW_UP.maxMs - FOLLOW_UP.minMs);
}
