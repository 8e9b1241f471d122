/** The agent: wires what may call for a pass to the loop, and what a pass found to log, metrics, readiness and the own Node. */
import type { Change } from "../kube/index.ts";
import { lastSeenOf, type NodeObject, type Plan, versionWithoutTunnel } from "../mesh/index.ts";
import { createWarnOnce, type WarnOnce } from "../telemetry/index.ts";
import type { PublicKey } from "../wireguard/index.ts";
import { DeviceWatch } from "./device-watch.ts";
import { Fitness } from "./fitness.ts";
import { Health } from "./health.ts";
import { createLoop, type Loop } from "./loop.ts";
import { nameProblems } from "./named-problems.ts";
import { NodeWatch } from "./node-watch.ts";
import type { AgentOptions } from "./options.ts";
import type { AgentParts } from "./parts.ts";
import { ProblemTeller } from "./problem-teller.ts";
import { Publisher } from "./publisher.ts";
import { type PassResult, Reconciler } from "./reconciler.ts";
import { summary } from "./summary.ts";

/** A pass in which operations failed; the loop tries it again. What failed was told already. */
class IncompletePass extends Error {
  readonly code = "incomplete";
}

export class Agent {
  readonly health = new Health();
  readonly #options: AgentOptions;
  readonly #parts: AgentParts;
  readonly #loop: Loop;
  readonly #reconciler: Reconciler;
  readonly #publisher: Publisher;
  readonly #deviceWatch: DeviceWatch;
  readonly #nodeWatch: NodeWatch;
  readonly #fitness = new Fitness();
  readonly #problems: ProblemTeller;
  readonly #failures: WarnOnce;
  readonly #abort = new AbortController();
  #resync: NodeJS.Timeout | undefined;
  #farewell: NodeJS.Timeout | undefined;
  #unwatch: () => void = () => {};
  #published = false;
  /** The picture was complete in a pass. */
  #hasBegun = false;
  /** Kernel calls that are in the metric already. */
  #countedCalls = 0;
  #leads: boolean | undefined;

  constructor(options: AgentOptions, parts: AgentParts) {
    this.#options = options;
    this.#parts = parts;
    this.#reconciler = new Reconciler(options, parts);
    this.#publisher = new Publisher({
      parts,
      onDue: () => this.#loop.trigger("check-in"),
      onPublished: () => this.#wrote(),
    });
    this.#problems = new ProblemTeller({ log: parts.log.component("mesh"), metrics: parts.metrics });
    this.#failures = createWarnOnce(parts.log.component("host"));
    this.#loop = createLoop({
      pass: (reasons, signal) => this.#pass(reasons, signal),
      onFailure: (error, retryInMs) => this.#passFailed(error, retryInMs),
    });
    this.#nodeWatch = new NodeWatch({
      nodes: parts.nodes,
      hostname: options.hostname,
      onChange: () => this.#loop.trigger("node"),
    });
    this.#deviceWatch = new DeviceWatch({ parts, onLearned: () => this.#loop.trigger("endpoint learned") });
  }

  /** Begins: passes run as soon as nodes and peers are complete. */
  start(): void {
    this.#unwatch = this.#parts.host.watch(({ kind }) => this.#loop.trigger(`drift of ${kind}`));
    this.#awaitResync();
    this.#nodeWatch.start();
    this.#loop.start();
    this.#loop.trigger("start");
  }

  /** Ends passes and timers. The data plane and the annotations stay as they are, so that the next agent takes over without a loss. */
  async stop(): Promise<void> {
    this.#abort.abort();
    this.#nodeWatch.stop();
    this.#unwatch();
    await this.#loop.stop();
    clearInterval(this.#resync);
    clearTimeout(this.#farewell);
    await this.#deviceWatch.stop();
    await this.#publisher.stop();
    await this.#parts.events.stop();
  }

  /** A Node came, changed or went. */
  nodeChanged(change: Change<NodeObject>): void {
    this.#nodeWatch.handle(change);
  }

  /** Something else outside changed: a Peer, the list, a name. */
  changed(reason: string): void {
    this.#loop.trigger(reason, !this.#hasBegun && this.#isComplete);
  }

  /** The API server is heard again: a watch of it lives. */
  contacted(): void {
    this.#publisher.heard();
  }

  /** A list or watch failed: before the first complete list, that is why this agent is not ready. */
  contactFailed(): void {
    const { nodes, peers } = this.#parts;
    if (nodes.synced && peers.synced) return;
    const error = nodes.synced ? peers.lastError : nodes.lastError;
    if (error !== undefined) this.health.fail("sync", error instanceof Error ? error.message : String(error));
  }

  /** The next resync is a whole period away: whatever called for a pass, it looked at everything. With 5,000 nodes a pass takes a second or more. */
  #awaitResync(): void {
    clearInterval(this.#resync);
    this.#resync = setInterval(() => this.#loop.trigger("resync"), this.#options.resyncPeriod * 1000);
  }

  async #pass(_reasons: readonly string[], signal: AbortSignal): Promise<void> {
    const { nodes, metrics } = this.#parts;
    // Nothing is changed, and above all nothing removed, before the first complete list (promise 3).
    if (!this.#isComplete) return;
    // Ready is who has the mesh on his host: a roll-out goes on to the next nodes by it.
    if (!this.#hasBegun) this.health.fail("sync", "the first pass has not ended");
    this.#hasBegun = true;
    metrics.reconciles.add(1);
    const seen = nodes.items().get(this.#options.hostname);
    if (seen === undefined) return this.#noOwnNode();
    this.health.ok("node");
    this.#publisher.resume(lastSeenOf(seen));
    const heardAt = nodes.heardAt ?? Date.now();
    const isFit = this.#fitness.isFit(Date.now());
    const version = isFit ? this.#parts.version : versionWithoutTunnel(this.#parts.version);
    const result = await this.#reconciler.pass(
      {
        version,
        ownNode: this.#publisher.overlay(seen, heardAt),
        heardAt: Math.floor(heardAt / 1000),
        liveness: (host) => this.#nodeWatch.liveness(host),
      },
      signal,
    );
    this.#awaitResync();
    clearTimeout(this.#farewell);
    if (result.restMs !== undefined) {
      this.#farewell = setTimeout(() => this.#loop.trigger("another cluster's Peer has gone"), result.restMs);
    }
    this.#tell(result);
    if (result.changes?.mesh?.create) this.#deviceWatch.callAgain();
    if (result.moved) this.#deviceWatch.moved();
    this.#deviceWatch.peersMoved(movedPeers(result));
    if (result.lost.length > 0) this.#parts.abandon(result.lost);
    const { plan, hasTunnel } = result;
    this.#parts.forwards(plan.forwarded);
    if (this.#fitness.saw({ wasFit: isFit, hasTunnel, plan, own: seen, now: Date.now() }))
      this.#publisher.offer(result.patch, version);
    if (isFit !== this.#fitness.isFit(Date.now())) this.#loop.trigger("another node shall lead");
    this.#deviceWatch.planned(plan.state.mesh?.device, plan.callers, roamingPeers(plan));
    if (result.failures.length > 0) throw new IncompletePass(result.failures.join("; "));
  }

  get #isComplete(): boolean {
    const { nodes, peers, acceptance } = this.#parts;
    return nodes.synced && peers.synced && acceptance.known;
  }

  #noOwnNode(): void {
    this.health.ok("sync");
    const { hostname } = this.#options;
    const reason = `there is no Node object "${hostname}"; is --hostname the name of this host's Node?`;
    this.health.fail("node", reason);
    this.#problems.noOwnNode(reason);
  }

  #tell({ plan, failures, changes }: PassResult): void {
    this.health.ok("sync");
    const { metrics, log, host } = this.#parts;
    metrics.kernelCalls.add(host.mutations - this.#countedCalls);
    this.#countedCalls = host.mutations;
    metrics.leader.set(plan.leader ? 1 : 0);
    metrics.nodes.set(plan.counts.nodes);
    metrics.peers.set(plan.counts.peers);
    if (plan.leader !== this.#leads) log.info(plan.leader ? "leads its segment" : "leads no segment");
    this.#leads = plan.leader;
    if (changes !== undefined) {
      metrics.applies.add(1);
      log.info("changed the host", summary(changes));
    }
    metrics.errors.add(failures.length, { event: "apply" });
    this.#tellProblems(plan);
    this.#failures.replace(
      failures.map((message) => ({ key: message, message: "cannot apply", context: { message } })),
    );
    if (failures.length === 0) this.health.ok("apply");
    else this.health.fail("apply", failures.join("; "));
    if (plan.ready) this.health.ok("device");
    else
      this.health.fail(
        "device",
        `this node takes no part in the mesh: ${ownReasons(plan, this.#options.hostname)}`,
      );
  }

  #tellProblems({ problems, topology }: Plan): void {
    const { events, nodes, peers } = this.#parts;
    const named = nameProblems(problems);
    this.#problems.tell(named);
    events.offer({ problems: named, topology, nodes: nodes.items(), peers: peers.items() });
  }

  /** Others know us only from now on, so that calls made before were in vain. */
  #wrote(): void {
    if (!this.#published) this.#deviceWatch.callAgain();
    this.#published = true;
  }

  #passFailed(error: unknown, retryInMs: number): void {
    if (error instanceof IncompletePass) return;
    this.health.ok("sync");
    this.#parts.metrics.errors.add(1, { event: "run" });
    this.health.fail("apply", error instanceof Error ? error.message : String(error));
    this.#parts.log.error("pass failed", { error, retryInMs });
  }
}

/** Peers to which a way has to be kept open, by a keepalive, and that have another endpoint now. */
function movedPeers({ plan, changes }: PassResult): PublicKey[] {
  const kept = new Set(
    (plan.state.mesh?.device.peers ?? [])
      .filter(({ persistentKeepalive }) => persistentKeepalive > 0)
      .map(({ publicKey }) => publicKey),
  );
  return (changes?.device?.peers ?? [])
    .filter((change) => change.kind === "update" && change.endpoint !== undefined)
    .map(({ publicKey }) => publicKey)
    .filter((key) => kept.has(key));
}

/** Peers whose objects name no endpoint. */
function roamingPeers({ topology }: Plan): ReadonlySet<PublicKey> {
  const roaming = topology.peers.filter(({ facts }) => facts.endpoint === undefined);
  return new Set(roaming.map(({ facts }) => facts.publicKey));
}

function ownReasons(plan: Plan, hostname: string): string {
  const own = plan.problems.filter(({ object }) => object.name === hostname || object.kind === "Host");
  return own.map(({ message }) => message).join("; ") || "no reason is known";
}
