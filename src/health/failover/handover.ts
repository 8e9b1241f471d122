/**
 * Plans the takeover from a leader that still works: at once if it is cordoned, after the hold time if this node is
 * preferred, and after minutes if its agent is gone.
 */
import { audienceOf, type Context, isLocal } from "./context.ts";
import { NEVER, ProbeHistory } from "./probes.ts";
import { Repeater } from "./repeater.ts";
import type { ClaimReason, FailoverStatus } from "./types.ts";

/** Each loss of the lead after the first doubles the hold time, up to 64 times. */
const MAX_FLAPS = 7;

/** Leading for this many hold times forgives one loss. */
const HOLDS_PER_FLAP = 20;

/** Each standby gives the better ones this long to start a handover from a cordoned leader. */
const TURN_MS = 2_000;

/** A handover attempt restarts after this time, because an agent may have stopped since it acknowledged. */
const ATTEMPT_MS = 4_000;
const ATTEMPT_MS_PER_NODE = 5;

/** The pause after a failed attempt. It is long enough for the next standby to take its turn. */
const RETRY_MS = 10_000;

/** A cordoned leader is about to go away, so agents that do not answer delay the handover only this long. */
const CORDON_WAIT_MS = 10_000;

/** A standby sends a hello to a leader from which it has heard nothing for this long. */
const ASK_LEADER_MS = 30_000;

/** Probes start with the second repeat. A node that has answered nothing by this one is dead. */
const FIRST_PROBED_ATTEMPT = 2;
const DEAD_ATTEMPTS = 5;
const PROBES_PER_ATTEMPT = 3;

interface Attempt {
  readonly endsAt: number;
  readonly repeater: Repeater;
  /** The nodes whose acknowledgement is needed, and the echoes that show whether they are alive. */
  readonly awaited: Map<
    string,
    { readonly direct: ProbeHistory; readonly through: ProbeHistory } | undefined
  >;
  isSelfPrepared: boolean;
}

export class Handover {
  readonly #context: Context;
  readonly #prepareSelf: () => void;
  #attempt: Attempt | undefined;
  #healthySince: number | undefined;
  #cordonedSince: number | undefined;
  #firstAttemptAt: number | undefined;
  #notBefore = NEVER;
  #flaps = 0;
  #leaderHeardAt: number | undefined;
  #leaderAskedAt = NEVER;
  /**
   * The cordoned node that took over from this one. This node either had failed or has not yet seen the
   * uncordon. In both cases, taking straight back over would make the leader flap.
   */
  #cordonedSuccessor: string | undefined;

  constructor(context: Context, prepareSelf: () => void) {
    this.#context = context;
    this.#prepareSelf = prepareSelf;
  }

  /** A standby polls on every tick anyway, so only the repeats need a timer. */
  get wakeAt(): number {
    return this.#attempt?.repeater.wakeAt ?? Number.POSITIVE_INFINITY;
  }

  get status(): FailoverStatus["handover"] {
    if (this.#attempt !== undefined) return "preparing";
    return this.#healthySince !== undefined && this.#isPreferred ? "holding" : undefined;
  }

  reset(): void {
    this.#attempt = undefined;
    this.#healthySince = undefined;
    this.#cordonedSince = undefined;
    this.#firstAttemptAt = undefined;
    this.#leaderHeardAt = undefined;
  }

  leaderHeard(now: number): void {
    this.#leaderHeardAt = now;
  }

  /** Call it when the view has changed. */
  update(): void {
    // Once the successor is uncordoned, its next cordon starts a handover without the hold time.
    const successor = this.#cordonedSuccessor;
    if (successor !== undefined && !this.#isCordoned(successor)) this.#cordonedSuccessor = undefined;
  }

  lostLead(ledMs: number): void {
    // The handover that this node yielded to is over.
    this.#notBefore = NEVER;
    const forgiven = Math.floor(ledMs / Math.max(1, HOLDS_PER_FLAP * this.#context.options.holdMs));
    const { leader, view } = this.#context;
    this.#cordonedSuccessor = this.#isCordoned(leader) ? leader : undefined;
    const isPlanned = this.#isCordoned(view.self) || !(this.#isPreferred || this.#isCordoned(leader));
    this.#flaps = Math.min(MAX_FLAPS, Math.max(0, this.#flaps - forgiven) + (isPlanned ? 0 : 1));
  }

  /** Yields to a better standby that is preparing a handover. */
  otherIsPreparing(node: string, now: number): void {
    const { self, local } = this.#context.view;
    const position = local.gateways.indexOf(node);
    // The cordon that makes this node a standby may not have arrived yet.
    const own = local.gateways.includes(self) ? local.gateways.indexOf(self) : local.gateways.length;
    if (position < 0 || position > own) return;
    this.#attempt = undefined;
    this.#notBefore = Math.max(this.#notBefore, now + ATTEMPT_MS + own * TURN_MS);
  }

  acknowledged(node: string): void {
    if (this.#attempt === undefined) return;
    if (node === this.#context.view.self) this.#attempt.isSelfPrepared = true;
    this.#attempt.awaited.delete(node);
    this.#attempt.repeater.delete(node);
  }

  /** @returns the reason to claim now, if there is one */
  poll(isHealthy: boolean, rank: number, now: number): ClaimReason | undefined {
    const reason = this.#reason(isHealthy, rank, now);
    if (reason === undefined) {
      this.#attempt = undefined;
      this.#firstAttemptAt = undefined;
      return undefined;
    }
    if (now < this.#notBefore) return undefined;
    this.#firstAttemptAt ??= now;
    this.#attempt ??= this.#start(now);
    const attempt = this.#attempt;
    attempt.repeater.poll(now, (node, attempts) => this.#repeat(attempt, node, attempts, now));
    if (attempt.isSelfPrepared && attempt.awaited.size === 0) return reason;
    if (now < attempt.endsAt) return undefined;

    this.#attempt = undefined;
    const losesPath = [...attempt.awaited.values()].some(
      (echoes) => echoes?.through.hasWorked && !echoes.direct.hasWorked,
    );
    if (reason === "preferred" || losesPath) this.#notBefore = now + RETRY_MS;
    else if (now - this.#firstAttemptAt >= CORDON_WAIT_MS) return reason;
    return undefined;
  }

  get #isPreferred(): boolean {
    const { self, local } = this.#context.view;
    return local.gateways[0] === self;
  }

  #isCordoned(node: string): boolean {
    return this.#context.claims.find(node)?.member.isCordoned ?? false;
  }

  #reason(isHealthy: boolean, rank: number, now: number): ClaimReason | undefined {
    const { leader, view, options } = this.#context;
    this.#healthySince = isHealthy && !this.#isCordoned(view.self) ? (this.#healthySince ?? now) : undefined;
    this.#cordonedSince = this.#isCordoned(leader) ? (this.#cordonedSince ?? now) : undefined;
    if (this.#healthySince === undefined) return undefined;
    const holdMs = options.holdMs * 2 ** Math.max(0, this.#flaps - 1);
    const hasHeld = now - this.#healthySince >= holdMs;
    const isTurn = this.#cordonedSince !== undefined && now - this.#cordonedSince >= rank * TURN_MS;
    if (isTurn && (hasHeld || this.#cordonedSuccessor === undefined)) return "cordon";
    if (this.#isLeaderSilent(rank, now)) return "silence";
    return this.#isPreferred && hasHeld && !view.hasLongerPaths ? "preferred" : undefined;
  }

  /** A leader without an agent keeps forwarding, but follows no change of the mesh. */
  #isLeaderSilent(rank: number, now: number): boolean {
    const { leader, options, send } = this.#context;
    if (options.maxSilenceMs === undefined) return false;
    // Only the time in which this standby has been healthy, and so has been asking, counts.
    const silentSince = Math.max(this.#leaderHeardAt ?? NEVER, this.#healthySince ?? now);
    if (now - Math.max(silentSince, this.#leaderAskedAt) >= ASK_LEADER_MS) {
      this.#leaderAskedAt = now;
      send(leader, "hello");
    }
    return now - silentSince >= options.maxSilenceMs + rank * TURN_MS;
  }

  #start(now: number): Attempt {
    const { forwarding, standbys } = audienceOf(this.#context);
    const repeater = new Repeater();
    for (const node of [...forwarding, ...standbys]) repeater.add(node, now);
    this.#prepareSelf();
    const endsAt = now + ATTEMPT_MS + repeater.size * ATTEMPT_MS_PER_NODE;
    return {
      endsAt,
      repeater,
      awaited: new Map(forwarding.map((node) => [node, undefined])),
      isSelfPrepared: false,
    };
  }

  /** A node whose kernel answers would keep using the old leader and lose traffic, so it must acknowledge. */
  #repeat({ awaited, repeater }: Attempt, node: string, attempts: number, now: number): void {
    const { prober, send, leader } = this.#context;
    send(node, "prepare");
    if (!awaited.has(node) || attempts < FIRST_PROBED_ATTEMPT) return;
    const echoes = awaited.get(node) ?? { direct: new ProbeHistory(), through: new ProbeHistory() };
    awaited.set(node, echoes);
    const { direct, through } = echoes;
    if (direct.hasWorked) return;
    // The leader is forwarding, so it is alive even if it filters echoes.
    if (attempts >= DEAD_ATTEMPTS && !through.hasWorked && node !== leader) {
      awaited.delete(node);
      repeater.delete(node);
      return;
    }
    const isOnLan = isLocal(this.#context, node);
    for (let count = 0; count < PROBES_PER_ATTEMPT; count++) {
      prober.send({ path: isOnLan ? "lan" : "tunnel", kind: "node", target: node }, direct, now);
      if (!isOnLan) prober.send({ path: "leader", kind: "node", target: node }, through, now);
    }
  }
}
