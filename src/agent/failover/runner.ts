/**
 * Drives the failover logic: feeds it the topology, probe answers and messages, and carries out what it asks for.
 * It runs beside the reconcile loop, and needs no API server once the agent has its first topology.
 */
import { Failover, type FailoverOutput, MAX_LATE_MINUTES, type Message } from "../../health/index.ts";
import type { Change } from "../../kube/index.ts";
import type { RouteChecker } from "../../linux/index.ts";
import { agentLevel, FAILOVER_LEVEL, type NodeObject, type Topology } from "../../mesh/index.ts";
import type { Clock } from "../../runtime/index.ts";
import type { FailoverStatus, ForwardingStatus } from "../../status/index.ts";
import type { Logger } from "../../telemetry/index.ts";
import type { Agent } from "../agent.ts";
import type { ObjectCache } from "../dependencies.ts";
import type { AgentOptions } from "../options.ts";
import { type ClaimStore, EMPTY_STATE } from "./claim-store.ts";
import { NodeClaims } from "./node-claims.ts";
import type { ProbeSender } from "./probe-sender.ts";
import type { FailoverReporter } from "./reporter.ts";
import { failoverStatus } from "./status.ts";
import type { Transport } from "./transport.ts";
import { buildMeshView, type MeshView } from "./view.ts";

/** A timer that is this late follows a stall, during which messages may have arrived. */
const STALL_MS = 50;

/** How often the host's condition is read and the status is reported, while no probe is missing. */
const REFRESH_MS = 1_000;

/** Messages wait for the host to follow a claim, but a hung device must not silence the agent. */
const MAX_APPLY_WAIT_MS = 200;

const ERROR_RETRY_MS = 1_000;

export interface RunnerDependencies {
  readonly agent: Pick<
    Agent,
    | "plan"
    | "planSummary"
    | "wireguardWorks"
    | "isRepairing"
    | "onTopology"
    | "setClaims"
    | "prepareSwitch"
    | "requestReconcile"
  >;
  readonly nodes: Pick<ObjectCache<NodeObject>, "items">;
  readonly transport: Pick<Transport, "update" | "send" | "listenError">;
  readonly probes: Pick<ProbeSender, "send" | "collect" | "divertsRepliesTo" | "close">;
  readonly store: Pick<ClaimStore, "load" | "save">;
  readonly reporter: FailoverReporter;
  readonly links: Pick<RouteChecker, "hasCarrier">;
  readonly forwarding: () => ForwardingStatus;
  readonly clock: Clock;
  readonly log: Logger;
}

export class FailoverRunner {
  readonly #options: AgentOptions;
  readonly #deps: RunnerDependencies;
  readonly #nodeClaims: NodeClaims;
  /** Created with the first topology. Until then, `#loaded` holds the claims. */
  #logic: Failover | undefined;
  #loaded = EMPTY_STATE;
  #savedVerified = "";
  #topology: Topology | undefined;
  #mesh: MeshView | undefined;
  #isViewOutdated = false;
  #refreshAt = 0;
  #outbox: FailoverOutput["messages"] = [];
  /** Set while the host is switching to new claims. */
  #applying: { readonly cancelTimer: () => void } | undefined;
  #cancelTimer = () => {};
  #immediate: NodeJS.Immediate | undefined;
  #isStopped = false;

  constructor(options: AgentOptions, deps: RunnerDependencies) {
    this.#options = options;
    this.#deps = deps;
    this.#nodeClaims = new NodeClaims(deps.nodes, options.mesh.topologyLabel);
  }

  /** Must finish before the Nodes are listed, so that the first reconcile has the stored claims. */
  async start(): Promise<void> {
    this.#loaded = await this.#deps.store.load();
    this.#deps.agent.onTopology((topology) => {
      this.#topology = topology;
      this.#refreshView();
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer();
    this.#applying?.cancelTimer();
    this.#applying = undefined;
    clearImmediate(this.#immediate);
  }

  get status(): FailoverStatus | undefined {
    const { transport, reporter, clock } = this.#deps;
    const [topology, logic] = [this.#topology, this.#logic];
    if (topology === undefined || logic === undefined) return undefined;
    const { listenError } = transport;
    const { lastChange } = reporter;
    const input = {
      topology,
      logic: logic.status(clock.elapsed()),
      epochs: logic.epochs,
      listenError,
      lastChange,
    };
    return failoverStatus(input, this.#options);
  }

  /** Whether this node is a standby whose probes through the leader are answered. */
  get leaderForwards(): boolean {
    return this.#logic?.leaderForwards(this.#deps.clock.elapsed()) ?? false;
  }

  handleMessage(from: string, message: Message): void {
    this.#logic?.receive(from, message, this.#deps.clock.elapsed());
    this.#stepSoon();
  }

  handleNodeEvent(change: Change<NodeObject>): void {
    if (this.#logic === undefined) this.#checkLoaded(change);
    // A moved node's claim would otherwise count in its new location, in the reconcile that this event causes.
    else if (this.#nodeClaims.changesIdentity(change) && this.#logic.epochs.has(change.name))
      void this.#setClaims();

    const name = this.#nodeClaims.record(change);
    const topology = this.#topology;
    if (name === undefined || topology === undefined) return;
    const segment = topology.segments.find((each) => each.name === name);
    if (segment !== topology.own && segment?.leader.name === change.name) return;
    const isInView = this.#mesh?.contacts.has(change.name) || change.name === topology.hostname;
    if (isInView) this.#refreshView();
    else this.#deps.agent.requestReconcile("gateway claim");
  }

  #checkLoaded(change: Change<NodeObject>): void {
    if (this.#loaded === EMPTY_STATE) return;
    // While an agent without failover ran here, the mesh dropped all claims, but nothing updated the file.
    const isOwn = change.kind === "added" && change.name === this.#options.hostname;
    if (isOwn && agentLevel(change.object) < FAILOVER_LEVEL) this.#loaded = EMPTY_STATE;
    else if (!this.#loaded.claims.some(({ node }) => node === change.name)) return;
    void this.#setClaims();
  }

  #setClaims(): Promise<void> {
    const claims = (this.#logic?.stored ?? this.#loaded.claims).filter((claim) =>
      this.#nodeClaims.isValid(claim),
    );
    return this.#deps.agent.setClaims(new Map(claims.map(({ node, epoch }) => [node, epoch])));
  }

  #refreshView(): void {
    this.#isViewOutdated = true;
    this.#stepSoon();
  }

  /** Runs after the event loop has read its sockets, so one step serves a batch of messages. */
  #stepSoon(): void {
    if (this.#isStopped) return;
    this.#immediate ??= setImmediate(() => {
      this.#immediate = undefined;
      this.#run();
    });
  }

  #run(): void {
    const { clock, log } = this.#deps;
    this.#cancelTimer();
    let wakeAt: number;
    try {
      wakeAt = this.#step(clock.elapsed());
    } catch (error) {
      log.error("internal error in gateway failover", { error });
      wakeAt = clock.elapsed() + ERROR_RETRY_MS;
    }
    if (wakeAt === Number.POSITIVE_INFINITY) return;
    this.#cancelTimer = clock.after(Math.max(1, Math.ceil(wakeAt - clock.elapsed())), () =>
      clock.elapsed() > wakeAt + STALL_MS ? this.#stepSoon() : this.#run(),
    );
  }

  /** Returns when the next step is due. */
  #step(now: number): number {
    const { agent, probes, reporter, nodes } = this.#deps;
    const logic = this.#isViewOutdated ? this.#updateView(now) : this.#logic;
    const host = agent.planSummary?.host;
    if (logic === undefined || host === undefined) return Number.POSITIVE_INFINITY;
    const isMissingAnswer = probes.collect(now, (id, arrivedAt) => logic.probeAnswered(id, arrivedAt));
    const isRefreshDue = now >= this.#refreshAt;
    if (isMissingAnswer || isRefreshDue) this.#readHost(logic, host.privateLink);
    logic.setRepairing(agent.isRepairing);

    const output = logic.poll(now);
    if (output.claimsChanged) this.#applyClaims(logic);
    for (const probe of output.probes) {
      if (!this.#mesh || !probes.send(probe, this.#mesh, host)) logic.probeNotSent(probe.id);
    }
    this.#outbox = this.#outbox.concat(output.messages);
    this.#flush();
    for (const node of output.prepare) {
      agent.prepareSwitch(node, () => {
        logic.prepared(node);
        this.#stepSoon();
      });
    }

    const { hostname: name } = this.#options;
    if (output.claimed) reporter.claimed(output.claimed, nodes.items().get(name)?.metadata ?? { name });
    if (isRefreshDue) {
      this.#refreshAt = now + REFRESH_MS;
      reporter.update(this.status);
      if (logic.verified.join() !== this.#savedVerified) this.#save(logic);
    }
    return output.wakeAt;
  }

  #updateView(now: number): Failover | undefined {
    const { transport, probes, reporter } = this.#deps;
    const { failoverTimeoutMs: timeoutMs, failoverHoldMs: holdMs, hostname } = this.#options;
    const topology = this.#topology;
    if (topology === undefined) return undefined;
    const isFirst = this.#logic === undefined;
    const maxSilenceMs = this.#options.checkIns ? undefined : MAX_LATE_MINUTES * 60_000;
    this.#logic ??= new Failover(
      { timeoutMs, holdMs, maxSilenceMs },
      this.#loaded.claims,
      this.#loaded.verified,
    );
    this.#loaded = EMPTY_STATE;
    const logic = this.#logic;
    this.#isViewOutdated = false;
    this.#refreshAt = now;
    if (!topology.hasFailover) this.#nodeClaims.newEpochs.clear();

    const mesh = buildMeshView(topology, this.#nodeClaims.newEpochs);
    // A node that is merely out of the mesh, such as a stale one, keeps its claim.
    const absent = new Set(
      logic.stored.filter((claim) => this.#nodeClaims.isValid(claim)).map(({ node }) => node),
    );
    logic.setView(mesh && { ...mesh.view, absent }, now);
    if (mesh?.controlAddress?.text !== this.#mesh?.controlAddress?.text) probes.close();
    this.#mesh = mesh;
    transport.update(mesh);
    if (isFirst) this.#save(logic);
    const { own } = topology;
    if (own) reporter.observeLeader(own, hostname, logic.epochs.has(own.leader.name));
    return logic;
  }

  #readHost(logic: Failover, privateLink: string | undefined): void {
    const { agent, links, forwarding } = this.#deps;
    const mesh = this.#mesh;
    if (mesh?.controlAddress === undefined || mesh.own.gateways.length === 0) return;
    const { enabled, foreignDrops } = forwarding();
    const needsIPv4 = mesh.ownNode.podCIDRs.some(({ family }) => family === 4);
    logic.setHost({
      hasCarrier: privateLink !== undefined && links.hasCarrier(privateLink),
      canForward: agent.wireguardWorks && foreignDrops.length === 0 && !(needsIPv4 && enabled === false),
    });
  }

  /**
   * The host switches before the claim is announced or acknowledged. Otherwise the old leader and the new one
   * would briefly route to each other.
   */
  #applyClaims(logic: Failover): void {
    const { clock } = this.#deps;
    const finish = () => {
      if (this.#applying !== applying) return;
      applying.cancelTimer();
      this.#applying = undefined;
      this.#flush();
    };
    const applying = this.#applying ?? { cancelTimer: clock.after(MAX_APPLY_WAIT_MS, () => finish()) };
    this.#applying = applying;
    void this.#setClaims().then(() => {
      finish();
      this.#save(logic);
    });
  }

  #save({ stored: claims, verified }: Failover): void {
    this.#savedVerified = verified.join();
    this.#deps.store.save({ claims, verified });
  }

  #flush(): void {
    if (this.#applying !== undefined || this.#outbox.length === 0) return;
    const { transport, probes, agent } = this.#deps;
    transport.send(
      this.#outbox.map(({ to, message }) =>
        message.type === "ack" && agent.plan && probes.divertsRepliesTo(to, agent.plan)
          ? { to, message: { ...message, isDiverted: true } }
          : { to, message },
      ),
    );
    this.#outbox = [];
  }
}
