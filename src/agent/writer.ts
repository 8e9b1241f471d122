/**
 * The one writer of the running mesh. It owns the current plan, and orders three kinds of work:
 *
 * 1. A failover replaces a path record and is written at once, whatever else is in progress. Its routes and its
 *    change to the device have separate queues, so a hung wireguard-go cannot hold up the routes.
 * 2. A change of endpoints replaces a path record too. Such changes are batched, and precede a resync that is due.
 * 3. A resync reads the host, plans the mesh and writes the difference. It runs in slices, and stands still between
 *    two of them while a failover is announced or being written.
 *
 * The first two neither read the host nor plan the mesh. Whatever they cannot do or fail to do is left to a
 * resync. A failover cancels a resync that could undo it, and that resync starts again.
 */
import { createHash } from "node:crypto";
import { type ApplyFailure, type DriftEvent, isPortTaken } from "../linux/index.ts";
import {
  applyMeshChange,
  type ClaimEpochs,
  type CurrentPlan,
  diffHostInSteps,
  type HostChanges,
  type HostState,
  isEmptyChange,
  type MeshChange,
  type NewLeaders,
  newLeaders,
  type PathChange,
  type Plan,
  type PlanInput,
  replan,
  type Steps,
  switchLeaders,
  withoutRemovals,
} from "../mesh/index.ts";
import { errorMessage, exponentialBackoff, Slices, sleep, WorkQueue } from "../runtime/index.ts";
import type { AppliedDevice } from "../wireguard/index.ts";
import type { AgentDependencies } from "./dependencies.ts";

/** Batches the events of one cause, such as a joining node, without letting a burst delay the work. */
export const DEBOUNCE = { quietMs: 100, maxMs: 500 };

const RETRY = { initialMs: 1_000, maxMs: 30_000, random: Math.random };

/** One resync is cheaper than more changes of endpoints than this. */
const MAX_PENDING = 128;

/** The resync after a failover is spread over this time, so that agents do not all plan at once. */
const FOLLOW_UP = { minMs: 500, maxMs: 1_500 };

/** Shorter, because that resync records the claim on the Node, which Peers and joined clusters wait for. */
const OWN_CLAIM_FOLLOW_UP_MS = 200;

/** How long a claim is expected after a gateway has announced a handover. */
const HANDOVER_MS = 1_000;

/** Neither a series of failovers nor a hung device keeps other work waiting for longer. */
const MAX_WAIT_MS = 3_000;

/** How often a waiting resync checks whether it may go on. */
const WAIT_STEP_MS = 50;

const NEVER = Number.POSITIVE_INFINITY;

export interface WriterOptions {
  readonly hostname: string;
  /** Observes, plans and writes with the given steps. It throws to be retried. */
  readonly resync: (resync: Resync) => Promise<void>;
  readonly onResyncFailure: (error: unknown, retryInMs: number) => void;
  /** Called when a failover has replaced the plan, and again when the host has been changed or that has failed. */
  readonly onFailover: (phase: "started" | "ended") => void;
  /** Called after a batch of changed endpoints has been written. */
  readonly onEndpoints: (changes: readonly PathChange[]) => void;
}

/** The steps of one resync. Until it has written, they throw if it has been cancelled. */
export interface Resync {
  /** Lets other work run if the current slice is over. */
  pause(): Promise<void>;
  compute<Result>(steps: Steps<Result>): Promise<Result>;
  /** Reuses the current plan where it can, and keeps the result for `write`. */
  plan(input: PlanInput): Steps<CurrentPlan>;
  /** Writes what the observed host lacks of the result of `plan`, which becomes the current plan. */
  write(observed: { readonly state: HostState; readonly now: number }): Promise<Written>;
  /** Says what the failures of `write` mean for later changes of paths. */
  confirm(outcome: { readonly hasWholePlan: boolean; readonly hasAllRoutes: boolean }): void;
}

export interface Written {
  /** Undefined if there was nothing to do, or if every operation failed. */
  readonly changes: HostChanges | undefined;
  readonly failures: readonly ApplyFailure[];
}

/** The resync in progress, until it has written. */
interface Running {
  readonly cancel: AbortController;
  /** Defined once it compares its plan with the host. */
  writing?: Promise<Written>;
}

type Dependencies = Pick<AgentDependencies, "host" | "tunnels" | "clock" | "log">;

export class MeshWriter {
  readonly #options: WriterOptions;
  readonly #deps: Dependencies;
  readonly #queue: WorkQueue;
  readonly #stopped = new AbortController();

  #current: CurrentPlan | undefined;
  /** Whether the host has all of the current plan, so that the difference of two records is all that it lacks. */
  #isApplied = false;
  /** Lets the diff distinguish an endpoint that the plan changed from one that WireGuard learned. */
  #appliedDevice: AppliedDevice | undefined;
  /** Whether every planned route was written, and no other program has touched routes since they were read. */
  #ownsRoutes = false;
  /** Whether routes may have changed unnoticed since the last resync began. */
  #hasRouteDrift = false;

  #claims: ClaimEpochs = new Map();
  /** An agent without failover has appeared since the last resync, so claims no longer count. */
  #ignoresClaims = false;
  /** The failover that `prepareFailover` has computed. It is valid only for that plan and those leaders. */
  #prepared: { plan: Plan; leaders: NewLeaders; change: PathChange | undefined } | undefined;
  /** The queue of routes. The device driver has its own. */
  #routing: Promise<unknown> = Promise.resolve();
  #lastFailover: Promise<void> = Promise.resolve();
  /** A resync stands still until this time, so that it does not compete with a failover for the event loop. */
  #urgentUntil = 0;
  /** How much longer it may stand still. A restart inherits this, or a series of failovers would starve it. */
  #patienceMs = MAX_WAIT_MS;

  /** The changes of endpoints that are waiting, one for each object or tunnel. */
  readonly #pending = new Map<string, MeshChange>();
  /** The queue also runs for changes of endpoints, so this says when a run includes a resync. */
  #resyncAt = NEVER;
  #running: Running | undefined;
  /** Called when a resync that has not begun yet has ended. */
  readonly #afterResync: (() => void)[] = [];

  constructor(options: WriterOptions, deps: Dependencies) {
    this.#options = options;
    this.#deps = deps;
    this.#queue = new WorkQueue({
      clock: deps.clock,
      debounce: DEBOUNCE,
      reconcile: (_key, signal) => this.#work(signal),
      retryPolicy: () => exponentialBackoff(RETRY),
      onFailure: options.onResyncFailure,
    });
  }

  /** The plan that the host has or is getting. */
  get plan(): Plan | undefined {
    return this.#current?.plan;
  }

  /** The same object until a claim changes. */
  get claims(): ClaimEpochs {
    return this.#claims;
  }

  start(): void {
    this.#queue.start();
  }

  async stop(): Promise<void> {
    const queue = this.#queue.stop();
    this.#running?.cancel.abort();
    await this.#routing;
    this.#stopped.abort();
    await queue;
    for (const resolve of this.#afterResync.splice(0)) resolve();
    await this.#lastFailover;
  }

  /** For the way to the API server while there is nothing to plan. The next resync that plans undoes it. */
  async writeWithoutPlan(changes: HostChanges | undefined): Promise<void> {
    if (changes === undefined) return;
    this.#distrustRoutes();
    await this.#write(changes, new AbortController().signal);
  }

  /** @param withinMs by default, the request is debounced */
  requestResync(withinMs?: number): void {
    this.#resyncAt = Math.min(this.#resyncAt, this.#deps.clock.elapsed() + (withinMs ?? 0));
    if (withinMs === undefined) this.#queue.add();
    else this.#queue.addAfter(withinMs);
  }

  handleDrift({ kind }: DriftEvent): void {
    if (kind === "routes" || kind === "overrun") this.#distrustRoutes();
    this.requestResync();
  }

  /** Queues a change that may affect only endpoints. */
  handleChange(change: MeshChange): void {
    const id = `${change.kind} ${change.kind === "tunnel" ? change.publicKey : change.object.metadata.name}`;
    const earlier = this.#pending.get(id);
    const merged = earlier && "previous" in earlier ? { ...change, previous: earlier.previous } : change;
    if (earlier === undefined && this.#pending.size >= MAX_PENDING) this.requestResync();
    else this.#pending.set(id, merged as MeshChange);
    this.#queue.add();
  }

  /** See `Agent.setClaims`. */
  setClaims(claims: ClaimEpochs): Promise<void> {
    const previous = this.#claims;
    if (isSameMap(claims, previous)) return this.#lastFailover;
    this.#claims = new Map(claims);
    const { hostname } = this.#options;
    if (claims.get(hostname) === previous.get(hostname)) return this.#failOver(followUpMs());
    this.requestResync(OWN_CLAIM_FOLLOW_UP_MS);
    return this.#failOver(OWN_CLAIM_FOLLOW_UP_MS);
  }

  /**
   * Returns every segment to its elected leader, because an agent without failover has appeared. All agents see
   * that event at nearly the same time, whereas their resyncs can be seconds apart.
   */
  ignoreClaims(): void {
    if (this.#ignoresClaims || this.plan?.topology.hasFailover !== true) return;
    this.#ignoresClaims = true;
    void this.#failOver(OWN_CLAIM_FOLLOW_UP_MS);
    this.#running?.cancel.abort();
  }

  /**
   * Computes the failover that a claim of this node will cause. A cordon starts both a handover and a resync on every
   * agent, and a claim that cancels a write is applied slowly, so `onReady` waits for the end of that write.
   */
  prepareFailover(node: string, onReady: () => void): void {
    const { signal } = this.#stopped;
    const writing = this.#prepare(node) ? this.#running?.writing : undefined;
    const finish = () => {
      if (signal.aborted) return;
      this.#prepare(node);
      onReady();
    };
    if (writing === undefined) onReady();
    else void Promise.race([writing, sleep(this.#deps.clock, MAX_WAIT_MS, signal)]).then(finish, finish);
  }

  /** Returns whether a claim of this node would change a leader. */
  #prepare(node: string): boolean {
    const { plan } = this;
    if (plan === undefined) return false;
    const leaders = newLeaders(plan.topology, new Map(this.#claims).set(node, Number.MAX_SAFE_INTEGER));
    if (leaders.size === 0) return false;
    this.#prepared = { plan, leaders, change: this.#switchTo(plan, leaders) };
    this.#urgentUntil = this.#deps.clock.elapsed() + HANDOVER_MS;
    return true;
  }

  /** @param followUpInMs how long after the write the next resync is due */
  #failOver(followUpInMs: number): Promise<void> {
    const { plan } = this;
    const { clock, log } = this.#deps;
    if (this.#stopped.signal.aborted || plan === undefined) return this.#lastFailover;
    const startedAt = clock.elapsed();
    const leaders = newLeaders(plan.topology, this.#ignoresClaims ? undefined : this.#claims);
    if (leaders.size === 0) return this.#lastFailover;
    const change = this.#switchTo(plan, leaders);
    if (change === undefined) {
      this.#holdResyncFor(0);
      this.#lastFailover = new Promise((resolve) => this.#afterResync.push(resolve));
      return this.#lastFailover;
    }

    // A resync that is writing could restore the old leader. One that is still planning follows the new claims when
    // it writes. But if routes change, its reading of them is outdated, and it would write them all a second time.
    const isHalfWritten = this.#running?.writing !== undefined;
    if (isHalfWritten || change.routing.length > 0) this.#running?.cancel.abort();
    // A gateway that claims soon after its reboot is not a next hop in the barrier yet, and only a resync adds it.
    const isBarred = plan.problems.some(
      ({ reason, object }) =>
        reason === "gateway-lost-state" && [...leaders.values()].some(({ name }) => name === object.name),
    );
    // Problems and MTUs are still those under the old leader. Dropping the basis makes the next resync plan afresh.
    this.#current = { plan: change.plan };
    this.#prepared = undefined;
    this.#options.onFailover("started");
    this.#holdResyncFor(MAX_WAIT_MS);
    this.#lastFailover = this.#writePaths(change, this.#stopped.signal).then(([error]) => {
      if (this.#stopped.signal.aborted) return;
      const fields = {
        leaders: [...leaders.values()].slice(0, 10).map(({ name }) => name),
        milliseconds: Math.round((clock.elapsed() - startedAt) * 10) / 10,
      };
      if (error === undefined) log.info("switched to a new leader", fields);
      else log.warn("cannot switch to a new leader at once; reconciling", { ...fields, error });
      if (error !== undefined) this.#distrustRoutes();
      this.#holdResyncFor(error !== undefined || isHalfWritten || isBarred ? 0 : followUpInMs);
      this.#options.onFailover("ended");
    });
    return this.#lastFailover;
  }

  #switchTo(plan: Plan, leaders: NewLeaders): PathChange | undefined {
    const prepared = this.#prepared;
    const isPrepared = prepared?.plan === plan && isSameMap(prepared.leaders, leaders);
    return isPrepared ? prepared.change : switchLeaders(plan, leaders);
  }

  /** Requests a resync after this time, and keeps any other waiting until then. */
  #holdResyncFor(milliseconds: number): void {
    this.#urgentUntil = this.#deps.clock.elapsed() + milliseconds;
    this.requestResync(milliseconds);
  }

  #distrustRoutes(): void {
    this.#ownsRoutes = false;
    this.#hasRouteDrift = true;
  }

  async #work(signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps;
    if (!(await this.#changeEndpoints(signal))) this.#resyncAt = 0;
    // Each run of the queue cancels all of its timers, so a resync that is not due yet needs a new one.
    if (this.#resyncAt > clock.elapsed()) {
      if (this.#resyncAt !== NEVER) this.#queue.addAfter(this.#resyncAt - clock.elapsed());
      return;
    }

    signal.throwIfAborted();
    const running: Running = { cancel: new AbortController() };
    const waiting = this.#afterResync.splice(0);
    this.#running = running;
    this.#resyncAt = NEVER;
    this.#hasRouteDrift = false;
    this.#isApplied = false;
    try {
      const resync = this.#stepsOf(running);
      await resync.pause();
      await this.#options.resync(resync);
    } catch (error) {
      this.#resyncAt = 0;
      if (signal.aborted || !running.cancel.signal.aborted) throw error;
      // Cancelled by a failover, which is no failure: it starts again without backoff.
      this.#afterResync.push(...waiting.splice(0));
      this.#queue.addAfter(0);
    } finally {
      this.#running = undefined;
      if (!running.cancel.signal.aborted) this.#patienceMs = MAX_WAIT_MS;
      for (const resolve of waiting) resolve();
    }
  }

  /** Resolves to false if a change needs a resync. */
  async #changeEndpoints(signal: AbortSignal): Promise<boolean> {
    const { tunnels, clock, log } = this.#deps;
    const pending = [...this.#pending.values()];
    this.#pending.clear();
    const slices = new Slices(clock);
    const written: PathChange[] = [];
    try {
      for (const each of pending) {
        await slices.pause();
        const change =
          this.#isApplied && this.#current && applyMeshChange(this.#current, each, tunnels.progress);
        if (!change) break;
        // Before the write, so that a failover meanwhile starts from the new plan.
        this.#current = { plan: change.plan, basis: change.basis };
        if ((await this.#writePaths(change, signal)).length > 0) break;
        this.#appliedDevice = change.plan.state.mesh?.device;
        tunnels.patch(change);
        written.push(change);
      }
    } catch (error) {
      log.warn("cannot apply a change incrementally; reconciling instead", { error });
    }
    if (written.length > 0) this.#options.onEndpoints(written);
    return written.length === pending.length;
  }

  #stepsOf(running: Running): Resync {
    const { clock } = this.#deps;
    const { signal } = running.cancel;
    const slices = new Slices(clock);
    let planned: { readonly next: CurrentPlan; readonly claims: PlanInput["claims"] } | undefined;
    const giveWay = async () => {
      // What follows a write reports it, and is neither delayed nor cancelled.
      if (running.writing !== undefined) return;
      while (this.#patienceMs > 0 && clock.elapsed() < this.#urgentUntil) {
        const waitMs = Math.min(WAIT_STEP_MS, this.#urgentUntil - clock.elapsed());
        this.#patienceMs -= waitMs;
        await sleep(clock, waitMs, signal);
      }
      signal.throwIfAborted();
    };
    const last = () => this.#current;
    return {
      pause: () => slices.pause().then(giveWay),
      compute: (steps) => slices.run(steps, giveWay),
      *plan(input) {
        planned = { next: yield* replan(input, last(), digest), claims: input.claims };
        return planned.next;
      },
      write: async (observed) => {
        await giveWay();
        if (planned === undefined) throw new Error("cannot write the host: there is no plan");
        const next = planned.claims === this.#claims ? planned.next : this.#withCurrentLeaders(planned.next);
        if (next === undefined) running.cancel.abort();
        signal.throwIfAborted();
        running.writing = this.#writePlan(next ?? planned.next, observed, slices, running.cancel);
        return running.writing.finally(() => {
          this.#running = undefined;
        });
      },
      confirm: ({ hasWholePlan, hasAllRoutes }) => {
        this.#isApplied = hasWholePlan;
        this.#ownsRoutes = hasAllRoutes && !this.#hasRouteDrift && !signal.aborted;
      },
    };
  }

  /** Follows the claims that arrived while the plan was computed. Undefined if that takes another plan. */
  #withCurrentLeaders(next: CurrentPlan): CurrentPlan | undefined {
    const leaders = newLeaders(next.plan.topology, this.#claims);
    if (leaders.size === 0) return next;
    this.requestResync(followUpMs());
    const change = switchLeaders(next.plan, leaders);
    return change && { plan: change.plan };
  }

  async #writePlan(
    next: CurrentPlan,
    { state, now }: Parameters<Resync["write"]>[0],
    slices: Slices,
    cancel: AbortController,
  ): Promise<Written> {
    const { plan } = next;
    const { host } = this.#deps;
    const claims = this.#claims;
    // Until the difference is known, a failover still starts from the plan that the host has.
    const steps = diffHostInSteps(plan.state, state, { now, previous: this.#appliedDevice });
    const difference = await slices.run(steps, () => cancel.signal.throwIfAborted());
    if (claims !== this.#claims && newLeaders(plan.topology, this.#claims).size > 0) cancel.abort();
    cancel.signal.throwIfAborted();

    const changes = plan.ready ? difference : withoutRemovals(difference, state);
    this.#current = next;
    this.#prepared = undefined;
    this.#ignoresClaims = false;
    if (changes.setRoutes.length > 0) this.#ownsRoutes = false;
    const mutations = host.mutations;
    const failures = await this.#write(changes, cancel.signal);
    if (failures.filter(isDeviceFailure).every(isPortTaken)) this.#appliedDevice = plan.state.mesh?.device;
    // An operation that keeps failing, such as a route that conflicts with a foreign one, is not a change.
    const hasChanged = !isEmptyChange(changes) && (failures.length === 0 || host.mutations > mutations);
    return { changes: hasChanged ? changes : undefined, failures };
  }

  /** Resolves to a message for each failure. */
  async #writePaths({ routing, device }: PathChange, signal: AbortSignal): Promise<string[]> {
    const write = (changes: HostChanges) =>
      this.#write(this.#ownsRoutes ? changes : { ...changes, replacesOwnRoutes: false }, signal).then(
        (failures) => failures.map(({ message }) => message),
        (error: unknown) => [errorMessage(error)],
      );
    const rerouted = this.#routing.then(async () => {
      const failures: string[] = [];
      for (const changes of routing) failures.push(...(await write(changes)));
      return failures;
    });
    this.#routing = rerouted;
    return (await Promise.all([rerouted, device ? write(device) : []])).flat();
  }

  /** The only place that changes the configuration of the running mesh. */
  async #write(changes: HostChanges, signal: AbortSignal): Promise<readonly ApplyFailure[]> {
    return isEmptyChange(changes) ? [] : this.#deps.host.apply(changes, signal);
  }
}

export function isDeviceFailure({ part }: ApplyFailure): boolean {
  return part === "mesh" || part === "device";
}

function digest(text: string): string {
  return createHash("sha256").update(text).digest("base64");
}

function isSameMap<Key, Value>(a: ReadonlyMap<Key, Value>, b: ReadonlyMap<Key, Value>): boolean {
  return a.size === b.size && [...a].every(([key, value]) => b.get(key) === value);
}

function followUpMs(): number {
  return FOLLOW_UP.minMs + Math.random() * (FOLLOW_UP.maxMs - FOLLOW_UP.minMs);
}
