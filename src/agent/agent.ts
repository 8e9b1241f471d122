/**
 * Connects the agent's inputs to the writer, which decides what runs when. A reconcile is the writer's resync: it
 * observes, plans, applies, and ends by publishing a status.
 */
import type { Address } from "../ip/index.ts";
import type { Change } from "../kube/index.ts";
import {
  AGENT_LEVEL,
  agentInfoOf,
  type ClaimEpochs,
  FAILOVER_LEVEL,
  lastSeenOf,
  meshLevel,
  NO_CHANGES,
  type NodeObject,
  type PathChange,
  type PeerObject,
  type Plan,
  type Problem,
  type Topology,
} from "../mesh/index.ts";
import { errorMessage } from "../runtime/index.ts";
import {
  type AgentStatus,
  agentStatus,
  type MeshStatus,
  meshStatus,
  type ReconcileStatus,
  summarizeChanges,
} from "../status/index.ts";
import { DetourWatch } from "./cluster/detours.ts";
import { NodeWatch } from "./cluster/node-watch.ts";
import { NodePublisher } from "./cluster/publisher.ts";
import type { AgentDependencies } from "./dependencies.ts";
import { VxlanTrialRunner } from "./host/vxlan-trial.ts";
import type { AgentOptions } from "./options.ts";
import { type ApplyResult, Reconciler } from "./reconciler.ts";
import { type HostLinks, type PlanSummary, summarizePlan, updateSummary } from "./status/plan-summary.ts";
import { LeaderEligibility } from "./wireguard/leader-eligibility.ts";
import { DEBOUNCE, MeshWriter, type Resync } from "./writer.ts";

/**
 * Reporting a failover blocks the event loop in a large mesh, so the device's change and the claim's messages go
 * first. The delay from the start of the failover applies if the device hangs.
 */
const REPORT_FAILOVER_MS = { started: 500, ended: 50 };

/**
 * A resync reads the whole host, so a larger mesh gets fewer, which bounds their share of the CPU. Changes to routes,
 * links and the firewall cause events and do not wait for it. Neither does a check-in, which brings its own resync.
 */
export const NODES_PER_RESYNC_PERIOD = 1_000;

/** Makes the queue retry a reconcile whose failures are already in the status. */
class IncompleteApply extends Error {}

export class Agent {
  readonly #options: AgentOptions;
  readonly #deps: AgentDependencies;
  readonly #reconciler: Reconciler;
  readonly #writer: MeshWriter;
  readonly #publisher: NodePublisher;
  readonly #nodeWatch: NodeWatch;
  readonly #detourWatch: DetourWatch;
  readonly #vxlanTrial: VxlanTrialRunner;
  readonly #eligibility = new LeaderEligibility();
  #status: AgentStatus;
  #planSummary: PlanSummary | undefined;
  #stopHostWatch = () => {};
  #hasReconciled = false;
  /** Until they are set, those of the previous agent stay. */
  #vouches: readonly string[] | undefined;
  #wireguardWorks = false;
  #changedAt = Number.NEGATIVE_INFINITY;
  /** Counts the times that another program changed the routes or rules, and how many of them were repaired. */
  readonly #routeDrifts = { seen: 0, repaired: 0 };
  /** What the last reconcile reported besides the plan, for reporting a switch. */
  #lastReport: { readonly host: HostLinks; readonly problems: readonly Problem[] } | undefined;
  #cancelReport = () => {};
  readonly #topologyListeners: ((topology: Topology) => void)[] = [];

  constructor(options: AgentOptions, deps: AgentDependencies) {
    const { clock, nodes } = deps;
    const enqueue = () => this.#writer.requestResync();
    this.#options = options;
    this.#deps = deps;
    this.#reconciler = new Reconciler(options, deps);
    this.#writer = new MeshWriter(
      {
        hostname: options.hostname,
        resync: (resync) => this.#run(resync),
        onResyncFailure: (error, retryInMs) => this.#handleFailure(error, retryInMs),
        onFailover: (phase) => this.#reportAfter(REPORT_FAILOVER_MS[phase]),
        onEndpoints: (changes) => this.#reportEndpoints(changes),
      },
      deps,
    );
    this.#nodeWatch = new NodeWatch({
      nodes,
      clock,
      hostname: options.hostname,
      onChange: (change) => (change ? this.#writer.handleChange({ ...change, kind: "node" }) : enqueue()),
    });
    this.#detourWatch = new DetourWatch(deps, enqueue);
    this.#vxlanTrial = new VxlanTrialRunner(options, deps, () => this.requestReconcile("VXLAN trial"));
    this.#publisher = new NodePublisher(deps, {
      onDue: enqueue,
      // Other nodes ignored our handshakes until they knew our key.
      onFirstWrite: () => deps.tunnels.restartHandshakes(),
    });
    this.#status = this.#pendingStatus("waiting for the first complete list of nodes and peers");
  }

  get status(): AgentStatus {
    return this.#status;
  }

  /** Undefined until a plan has been applied. */
  get planSummary(): PlanSummary | undefined {
    return this.#planSummary;
  }

  /** The milliseconds since a resync last changed the host. */
  get unchangedForMs(): number {
    return this.#deps.clock.elapsed() - this.#changedAt;
  }

  /** See `DetourWatch`. */
  get proxiedServers(): readonly Address[] {
    return this.#detourWatch.proxiedServers;
  }

  /** Whether the last reconcile could configure the WireGuard device. */
  get wireguardWorks(): boolean {
    return this.#wireguardWorks;
  }

  /** Whether another program may have removed routes or rules that no reconcile has restored yet. */
  get isRepairing(): boolean {
    return this.#routeDrifts.seen > this.#routeDrifts.repaired;
  }

  /** The last plan, with all switches since. Undefined until one has been applied. */
  get plan(): Plan | undefined {
    return this.#planSummary && this.#writer.plan;
  }

  get topology(): Topology | undefined {
    return this.plan?.topology;
  }

  /** The listener is called after each reconcile and soon after a switch of leader. It must not throw or block. */
  onTopology(listener: (topology: Topology) => void): void {
    this.#topologyListeners.push(listener);
  }

  /**
   * Replaces the claims that this agent made or received directly. Resolves once the host follows them, or the
   * attempt has failed and is left to the retries of the reconcile. Never rejects.
   */
  setClaims(claims: ClaimEpochs): Promise<void> {
    return this.#writer.setClaims(claims);
  }

  /**
   * Precomputes the switch to a gateway that is about to claim its segment. Changes nothing on the host.
   * @param onReady called, possibly at once, when the claim would be applied without delay
   */
  prepareSwitch(node: string, onReady = () => {}): void {
    this.#writer.prepareFailover(node, onReady);
  }

  /** Announces the late neighbours whose data plane works. */
  setVouches(tags: readonly string[]): void {
    this.#vouches = tags;
    this.requestReconcile("late neighbour");
  }

  /** Reconciles begin once the caches are synced. */
  start(): void {
    this.#stopHostWatch = this.#deps.host.watch((event) => {
      if (["routes", "rules", "overrun"].includes(event.kind)) this.#routeDrifts.seen += 1;
      this.#writer.handleDrift(event);
    });
    this.#nodeWatch.start();
    this.#detourWatch.start();
    this.#deps.tunnels.start((keys) => {
      if (keys === undefined) this.#writer.requestResync();
      for (const publicKey of keys ?? []) this.#writer.handleChange({ kind: "tunnel", publicKey });
    });
    this.#writer.start();
    this.#writer.requestResync();
  }

  /** Leaves the data plane and the annotations in place, so that the next agent takes over without loss. */
  async stop(): Promise<void> {
    this.#nodeWatch.stop();
    this.#stopHostWatch();
    await Promise.all([this.#writer.stop(), this.#detourWatch.stop()]);
    this.#cancelReport();
    await this.#writer.writeWithoutPlan(this.#reconciler.restoreApiServerRoutes());
    await Promise.all([this.#deps.tunnels.stop(), this.#vxlanTrial.stop()]);
    await this.#publisher.stop();
  }

  /** Requests a reconcile. The first one after the caches are synced is not debounced. */
  requestReconcile(reason: string): void {
    this.#deps.log.debug("reconcile requested", { reason });
    this.#writer.requestResync(!this.#hasReconciled && this.#isSynced ? 0 : undefined);
  }

  handleNodeEvent(change: Change<NodeObject>): void {
    this.#nodeWatch.handle(change);
    if (change.kind !== "removed" && meshLevel([change.object]) < FAILOVER_LEVEL) this.#writer.ignoreClaims();
  }

  handlePeerChange(change: { readonly previous: PeerObject; readonly object: PeerObject }): void {
    this.#writer.handleChange({ ...change, kind: "peer" });
  }

  handleWatchConnected(): void {
    this.#publisher.retrySoon();
  }

  /** Before the first complete list, the error is the reason why the agent is not ready. */
  handleWatchFailed(): void {
    const error = [this.#deps.nodes, this.#deps.peers].find(({ synced }) => !synced)?.lastError;
    if (error !== undefined) this.#status = this.#pendingStatus(errorMessage(error));
  }

  get #isSynced(): boolean {
    const { nodes, peers, acceptance } = this.#deps;
    return nodes.synced && peers.synced && acceptance.known;
  }

  async #run(resync: Resync): Promise<void> {
    try {
      // With incomplete caches, the plan would remove everything that has not been listed yet.
      if (this.#isSynced) await this.#reconcile(resync);
    } finally {
      // Every reconcile is a full resync, so the period starts again.
      const stretch = Math.max(1, this.#deps.nodes.items().size / NODES_PER_RESYNC_PERIOD);
      this.#reconcileAfter(this.#options.resyncPeriod * 1000 * stretch);
    }
  }

  /** The added debounce period lets one reconcile serve both a resync and a check-in that is due with it. */
  #reconcileAfter(milliseconds: number): void {
    this.#writer.requestResync(milliseconds + DEBOUNCE.quietMs);
  }

  async #reconcile(resync: Resync): Promise<void> {
    const { nodes, host, takeover, clock } = this.#deps;
    const { hostname } = this.#options;
    // Stay unready until the first reconcile ends, so that a rolling update waits for this node.
    if (!this.#hasReconciled) this.#status = this.#pendingStatus("the first reconcile has not finished");
    this.#hasReconciled = true;

    // Observe.
    const storedNode = nodes.items().get(hostname);
    if (storedNode === undefined) {
      await this.#writer.writeWithoutPlan(await this.#reconciler.bypassSilentApiServer(this.proxiedServers));
      const message = `there is no Node object "${hostname}"; is --hostname the name of this host's Node?`;
      return this.#publishStatus({ result: "node-missing", message });
    }
    await takeover?.adopt(storedNode);
    this.#publisher.resume(lastSeenOf(storedNode));
    const lastContact = nodes.lastContactAt ?? clock.now();
    const localNode = this.#publisher.withPendingWrites(storedNode, lastContact);
    const drifts = this.#routeDrifts.seen;
    const observed = await this.#reconciler.observe(localNode, resync);
    await this.#detourWatch.prepare(observed.state);

    // Plan.
    const wasEligible = this.#eligibility.isEligible(clock.elapsed());
    const agent = {
      version: this.#deps.version,
      level: this.#options.failover ? AGENT_LEVEL : FAILOVER_LEVEL - 1,
      offersPause: !this.#options.checkIns,
      // Any number announces support. The plan fills in the real one.
      relayedLeaders: this.#options.relay ? 0 : undefined,
      vouches: this.#vouches ?? agentInfoOf(localNode).vouches,
      hasWireGuardFailure: !wasEligible,
    };
    const view = {
      localNode,
      agent,
      lastContact,
      liveness: () => this.#nodeWatch.liveness(observed.state),
      vxlanTrials: this.#vxlanTrial.trials(localNode),
      claims: this.#writer.claims,
      detours: this.#detourWatch.detours,
      proxiedServers: this.proxiedServers,
    };
    const { plan, patch, ...checkIn } = await resync.compute(this.#reconciler.plan(observed, view, resync));

    // Apply.
    const result = await this.#reconciler.apply(plan, observed, resync);
    this.#routeDrifts.repaired = drifts;
    await resync.pause();
    this.#followUp(this.#writer.plan ?? plan, result);
    await resync.pause();
    // The conflicting route may be one of Kilo's.
    const refusals = result.problems.flatMap(({ reason, message }) =>
      reason === "route-refused" ? message : [],
    );
    const retryInMs = await takeover?.release(plan.ready, [...result.failures, ...refusals]);
    if (retryInMs !== undefined) this.#reconcileAfter(retryInMs);

    // Publish.
    const { changes, failures, wireguardWorks } = result;
    this.#wireguardWorks = wireguardWorks;
    if (changes !== undefined) this.#changedAt = clock.elapsed();
    this.#lastReport = {
      host: { facts: observed.facts, discovered: observed.discovered },
      problems: [...result.problems, ...this.#vxlanTrial.problems, ...(takeover?.problems ?? [])],
    };
    const now = clock.elapsed();
    const mayPublish = this.#eligibility.record({ wasEligible, wireguardWorks, plan, storedNode }, now);
    if (mayPublish) this.#publisher.publish(storedNode, patch, checkIn);
    if (wasEligible !== this.#eligibility.isEligible(now)) this.#writer.requestResync();
    this.#report({
      result: "applied",
      changes: changes && summarizeChanges(changes),
      failures,
      kernelCalls: host.mutations,
    });
    if (failures.length > 0) throw new IncompleteApply();
  }

  #reportEndpoints(changes: readonly PathChange[]): void {
    for (const { plan } of changes) this.#planSummary &&= updateSummary(this.#planSummary, plan);
    const peers = changes.flatMap(({ device }) => device?.device?.peers ?? []);
    this.#publishStatus({
      result: "applied",
      changes: peers.length === 0 ? undefined : summarizeChanges({ ...NO_CHANGES, device: { peers } }),
      failures: [],
      kernelCalls: this.#deps.host.mutations,
    });
  }

  #reportAfter(milliseconds: number): void {
    this.#cancelReport();
    this.#cancelReport = this.#deps.clock.after(milliseconds, () => this.#report());
  }

  /** Publishes the current plan. The subscribers count reconciles, so they are not told of a mere switch. */
  #report(reconcile?: ReconcileStatus): void {
    const { plan } = this.#writer;
    if (plan === undefined || this.#lastReport === undefined) return;
    this.#planSummary = summarizePlan(plan, this.#lastReport.host);
    if (reconcile === undefined) this.#deps.tunnels.trackLeaders(plan.topology);
    for (const listener of this.#topologyListeners) listener(plan.topology);
    const mesh = meshStatus(plan, this.#lastReport.problems);
    if (reconcile === undefined) this.#status = this.#buildStatus(this.#status.reconcile, mesh);
    else this.#publishStatus(reconcile, mesh);
  }

  /** Starts the background work that an apply makes necessary. */
  #followUp(plan: Plan, result: ApplyResult): void {
    if (result.replanInMs !== undefined) this.#reconcileAfter(result.replanInMs);
    if (result.lostAddresses.length > 0) this.#deps.closeConnectionsFrom(result.lostAddresses);
    this.#deps.checkForwarding(plan.forwarded);
    this.#vxlanTrial.update(plan.vxlanTrial);
    this.#deps.tunnels.track(plan, result);
    this.#detourWatch.track(plan);
  }

  #handleFailure(error: unknown, retryInMs: number): void {
    if (error instanceof IncompleteApply) return;
    this.#deps.log.error("reconcile failed", { error, retryInMs });
    this.#publishStatus({ result: "failed", message: errorMessage(error) });
  }

  #publishStatus(reconcile: ReconcileStatus, mesh = this.#status.mesh): void {
    this.#status = this.#buildStatus(reconcile, mesh);
    for (const subscriber of this.#deps.subscribers) {
      try {
        subscriber(this.#status);
      } catch (error) {
        // A reporting error must not fail a reconcile that configured the host.
        this.#deps.log.error("internal error while reporting the status", { error });
      }
    }
  }

  #pendingStatus(message: string): AgentStatus {
    return this.#buildStatus({ result: "pending", message }, undefined);
  }

  #buildStatus(reconcile: ReconcileStatus, mesh: MeshStatus | undefined): AgentStatus {
    const { version, clock } = this.#deps;
    return agentStatus({ node: this.#options.hostname, agentVersion: version, reconcile, mesh }, clock.now());
  }
}
