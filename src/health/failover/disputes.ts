/**
 * Only the claimant can make a claim. If it dies or loses its disk after telling some nodes, they disagree with the
 * others for good. The leader notices that in their messages, and ends it with a higher claim, unless they still
 * reach the claimant: then it may be the leader itself that is cut off.
 */
import { type Context, isLocal } from "./context.ts";
import { NEVER, ProbeHistory } from "./probes.ts";
import type { Message } from "./types.ts";

/** A claim that another node reports gets this long to arrive from the claimant. */
const ARRIVAL_MS = 2_000;

/** A report is forgotten if nobody repeats it. */
const REPORT_MS = 15_000;

const ASK_MS = 200;
const UNREACHABLE_ANSWERS = 15;

/** How long an answer from a leader makes it reachable. */
const REACHABLE_MS = 1_000;

/** Bounds the probes that other nodes can request. */
const MAX_INQUIRIES = 8;
const MIN_ASK_MS = 10;

interface Report {
  readonly epoch: number;
  readonly namesSelf: boolean;
  readonly since: number;
  from: string;
  lastAt: number;
  unreachable: number;
}

/** Follows the highest claim in the local segment that others know and this node does not. */
export class Disputes {
  readonly #context: Context;
  #report: Report | undefined;
  #askAt = NEVER;

  constructor(context: Context) {
    this.#context = context;
  }

  receive(from: string, { type, topEpoch, youLead }: Message, now: number): void {
    const current = this.#current(now);
    if (!this.#isNews(topEpoch, youLead)) {
      if (current?.from === from) this.#report = undefined;
      return;
    }
    if (
      current === undefined ||
      topEpoch > current.epoch ||
      (topEpoch === current.epoch && youLead && !current.namesSelf)
    ) {
      // Keeping the start stops a node from delaying a takeover with ever higher reports.
      const since = current?.since ?? now;
      this.#report = { epoch: topEpoch, namesSelf: youLead, since, from, lastAt: now, unreachable: 0 };
    } else if (from === current.from) {
      current.lastAt = now;
      if (type === "unreachable") current.unreachable += 1;
      if (type !== "reachable") return;
      current.unreachable = 0;
      this.#askAt = now + ARRIVAL_MS;
    }
  }

  /** The epoch that a new claim must exceed, or 0. */
  reportedEpoch(now: number): number {
    return this.#current(now)?.epoch ?? 0;
  }

  /** Whether a claim may be on its way, so that this node may be judging the wrong leader. */
  expectsClaim(now: number): boolean {
    return now - (this.#current(now)?.since ?? NEVER) < ARRIVAL_MS;
  }

  /** Whether this node must claim to end a dispute. */
  mustClaim(now: number): boolean {
    const report = this.#current(now);
    if (report === undefined || this.expectsClaim(now)) return false;
    return report.namesSelf || (this.#leads && report.unreachable >= UNREACHABLE_ANSWERS);
  }

  /** @returns when to poll again */
  poll(now: number): number {
    const report = this.#current(now);
    if (report === undefined) return Number.POSITIVE_INFINITY;
    if (this.expectsClaim(now)) return report.since + ARRIVAL_MS;
    if (!this.#leads) return Number.POSITIVE_INFINITY;
    if (now >= this.#askAt) {
      this.#context.send(report.from, "ask");
      this.#askAt = now + ASK_MS;
    }
    return this.#askAt;
  }

  get #leads(): boolean {
    return this.#context.leader === this.#context.view.self;
  }

  #isNews(epoch: number, namesSelf: boolean): boolean {
    const { claims, view } = this.#context;
    const known = claims.winner(view.local).epoch;
    if (view.local.gateways.length === 0 || epoch === 0) return false;
    if (namesSelf) return epoch >= known && epoch > claims.epochOf(view.self);
    return epoch > known || (epoch === known && this.#leads);
  }

  #current(now: number): Report | undefined {
    const report = this.#report;
    if (report && (now - report.lastAt > REPORT_MS || !this.#isNews(report.epoch, report.namesSelf))) {
      this.#report = undefined;
    }
    return this.#report;
  }
}

interface Inquiry {
  readonly echoes: ProbeHistory;
  askedAt: number;
  repliedAt: number;
  noCarrierAt: number;
}

/** Answers `ask`: each one probes the sender's leader again, and reports what the earlier probes found. */
export class Inquiries {
  readonly #context: Context;
  readonly #byLeader = new Map<string, Inquiry>();

  constructor(context: Context) {
    this.#context = context;
  }

  receive(from: string, type: Message["type"], now: number): void {
    const inquiry = this.#byLeader.get(from);
    if (inquiry && type === "no-carrier") inquiry.noCarrierAt = now;
    else if (inquiry) inquiry.repliedAt = now;
    if (type === "ask") this.#answer(from, now);
  }

  #answer(from: string, now: number): void {
    const { claims, prober, send, view } = this.#context;
    const segment = claims.find(from)?.segment;
    if (segment === undefined) return;
    const { leader } = claims.winner(segment);
    if (leader === view.self || leader === from) {
      send(from, "reachable");
      return;
    }
    for (const [name, { askedAt }] of this.#byLeader)
      if (now - askedAt > REACHABLE_MS) this.#byLeader.delete(name);
    const inquiry = this.#byLeader.get(leader) ?? {
      echoes: new ProbeHistory(),
      askedAt: NEVER,
      repliedAt: NEVER,
      noCarrierAt: NEVER,
    };
    const isFull = !this.#byLeader.has(leader) && this.#byLeader.size >= MAX_INQUIRIES;
    if (isFull) return;
    this.#byLeader.set(leader, inquiry);
    const answeredAt = Math.max(inquiry.echoes.answeredAt, inquiry.repliedAt);
    const isReachable = now - answeredAt < REACHABLE_MS && now - inquiry.noCarrierAt > REACHABLE_MS;
    // Requests that queued up during a stall must not each count as a failed probe.
    if (now - inquiry.askedAt < MIN_ASK_MS && inquiry.echoes.unanswered.length < 8) return;
    if (now - inquiry.askedAt >= MIN_ASK_MS) {
      inquiry.askedAt = now;
      const path = isLocal(this.#context, leader) ? "lan" : "tunnel";
      prober.send({ path, kind: "node", target: leader }, inquiry.echoes, now);
      send(leader, "hello");
    }
    send(from, isReachable ? "reachable" : "unreachable");
  }
}
