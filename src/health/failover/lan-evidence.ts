/**
 * A standby whose own LAN link is cut sees the same symptoms as one whose leader has failed. This finds the period
 * in which its link is known to have worked. Only probes that were lost in that period count against the leader.
 */
import { type Context, offsetOf, sample } from "./context.ts";
import { NEVER, ProbeHistory } from "./probes.ts";
import type { Message } from "./types.ts";

const SAMPLE_SIZE = 5;

/** Evidence with a longer gap starts a new period. */
const GAP_MS = 1_000;

/** When a link returns, neighbour discovery of the leader can lag by its retransmission time of 1 s. */
const RETURN_MS = 2_500;

/** A remote gateway answers at once, so only its later answers reflect its probes. */
const MIN_UNREACHABLE = 5;

/** Lets a standby with evidence from the LAN itself go first. */
const REMOTE_EVIDENCE_DELAY_MS = 1_000;

export interface Period {
  readonly from: number;
  readonly until: number;
}

export class LanEvidence {
  /** When the leader's agent last answered a message. */
  leaderRepliedAt = NEVER;
  readonly #context: Context;
  readonly #router = new ProbeHistory();
  #nodes = new Map<string, ProbeHistory>();
  #startedAt: number | undefined;
  #noCarrierAt = NEVER;
  #period: Period | undefined;
  #unreachable: { from: number; until: number; count: number } | undefined;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Call it when the view or the leader has changed. */
  update(): void {
    const { view, leader } = this.#context;
    const { gateways, members } = view.local;
    const spread = sample(members, offsetOf(view.self), SAMPLE_SIZE + 2).map(({ name }) => name);
    const names = [...new Set([leader, ...gateways, ...spread])].filter((name) => name !== view.self);
    const known = this.#nodes;
    this.#nodes = new Map(
      names.slice(0, SAMPLE_SIZE + 1).map((name) => [name, known.get(name) ?? new ProbeHistory()]),
    );
  }

  get leader(): ProbeHistory {
    return this.#nodes.get(this.#context.leader) ?? new ProbeHistory();
  }

  probe(node: string, now: number): void {
    const history = this.#nodes.get(node);
    if (history) this.#context.prober.send({ path: "lan", kind: "node", target: node }, history, now);
  }

  probeRouter(now: number): void {
    this.#context.prober.send({ path: "lan", kind: "router", target: "" }, this.#router, now);
  }

  /**
   * Sends one round of probes, unless the leader's answers make them unnecessary.
   * @param remote a remote gateway that this node reaches
   */
  gather(remote: string | undefined, now: number): void {
    this.#startedAt ??= now;
    this.#extendPeriod(now);
    // Waiting for the leader's timeout could make a working link look like one that has only just returned.
    if (this.leader.silentSince >= now) return;
    for (const name of this.#nodes.keys()) if (name !== this.#context.leader) this.probe(name, now);
    this.probeRouter(now);
    if (remote !== undefined && this.#period === undefined) this.#context.send(remote, "ask");
  }

  stop(): void {
    this.#startedAt = undefined;
    this.#period = undefined;
    this.#unreachable = undefined;
  }

  receive(type: Message["type"], now: number): void {
    if (type === "reachable") this.#unreachable = undefined;
    if (type !== "unreachable" || this.#startedAt === undefined) return;
    const run = this.#unreachable;
    const continues = run !== undefined && now - run.until < GAP_MS;
    this.#unreachable = {
      from: continues ? run.from : now,
      until: now,
      count: continues ? run.count + 1 : 1,
    };
  }

  /** @param remoteTimeoutMs how long an answer from a remote location may take */
  period(remoteTimeoutMs: number, now: number): Period | undefined {
    this.#extendPeriod(now);
    return this.#period ?? this.#remotePeriod(remoteTimeoutMs, now);
  }

  #extendPeriod(now: number): void {
    const startedAt = this.#startedAt;
    if (startedAt === undefined) return;
    const { hasCarrier } = this.#context.host;
    if (!hasCarrier) this.#noCarrierAt = now;
    const provenAt = this.#provenAt();
    if (provenAt < startedAt || now - provenAt > GAP_MS || !hasCarrier) {
      this.#period = undefined;
      return;
    }
    const from = this.#period?.from ?? (provenAt - startedAt > GAP_MS ? provenAt + RETURN_MS : provenAt);
    // Even a short loss of carrier can leave the leader's address unresolved.
    const resolvedAt = this.leader.provenAt < this.#noCarrierAt ? this.#noCarrierAt + RETURN_MS : NEVER;
    this.#period = { from: Math.max(from, resolvedAt), until: provenAt };
  }

  #provenAt(): number {
    const others = [...this.#nodes.values()].filter((history) => history !== this.leader);
    const times = others.map(({ provenAt }) => provenAt).sort((a, b) => b - a);
    // The leader is silent, so this node and half of the others are the larger part of the sample.
    const majority = times[Math.ceil(times.length / 2) - 1] ?? this.#router.provenAt;
    return Math.max(this.leader.provenAt, this.leaderRepliedAt - this.leader.timeoutMs, majority);
  }

  #remotePeriod(timeoutMs: number, now: number): Period | undefined {
    const run = this.#unreachable;
    if (run === undefined || run.count < MIN_UNREACHABLE || now - run.until > GAP_MS) return undefined;
    // A router that has stopped answering points to this node's link, whatever has happened to the leader.
    const hasLostRouter = this.#router.hasWorked && this.#router.provenAt < now - GAP_MS;
    const delay = 2 * timeoutMs + (this.#nodes.size > 1 ? REMOTE_EVIDENCE_DELAY_MS : 0);
    return hasLostRouter || run.until - run.from < delay ? undefined : run;
  }
}
