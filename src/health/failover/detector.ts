/** Schedules a standby's probes, and decides from their answers whether the leader has failed. */
import type { Context } from "./context.ts";
import { LanEvidence } from "./lan-evidence.ts";
import { NEVER, type ProbeHistory } from "./probes.ts";
import type { Message, Obstacle } from "./types.ts";
import { type Comparison, OUTAGE_MISSES, Witnesses, works } from "./witnesses.ts";

const TICK_MS = 200;

/** After a miss, probes follow at this interval, until one is answered or `BURST_PROBES` are not. */
const BURST_MS = 25;
const BURST_PROBES = 64;

/** One path that is not probed on every tick gets its turn every second. That also keeps its tunnel warm. */
const TICKS_PER_TURN = 5;

/** Each standby waits this much longer than the one before it. */
const STAGGER_MS = 300;

/**
 * The lost probes that prove a failure. Each recent burst that ended in an answer adds two. At the maximum, a path
 * that loses a third of its probes looks dead less than once in 10^14 attempts.
 */
const MIN_LOST = 10;
const MAX_LOST = 30;
const LOSS_HALF_LIFE_MS = 20_000;

/** The probes before the LAN evidence starts, and after its last answer. */
const LOST_WITHOUT_EVIDENCE = 4;

/** After a stall, answers may still be waiting in a socket. */
const DRAIN_MS = 50;

/** How long the leader's `changing` excuses one silent witness. */
const CHANGING_MS = 1_000;

/** How long a reply from its agent shows that a leader that ignores echoes is alive. */
const REPLY_MS = 3_000;

export class Detector {
  wakeAt: number;
  readonly #context: Context;
  readonly #witnesses: Witnesses;
  readonly #lan: LanEvidence;
  #tickAt: number;
  #ticks = 0;
  #steps = 0;
  /** The paths in a burst, each with its `gaps` at the last step. */
  #bursting = new Map<ProbeHistory, number>();
  #loss = { level: 0, at: 0 };
  #changingAt = NEVER;
  #lacksEvidence = false;

  constructor(context: Context, now: number) {
    this.#context = context;
    this.#witnesses = new Witnesses(context, now);
    this.#lan = new LanEvidence(context);
    this.wakeAt = now;
    this.#tickAt = now;
  }

  /** Call it when the view or a claim has changed. */
  update(now: number): void {
    this.#witnesses.update(now);
    this.#lan.update();
  }

  /** The sampled witnesses whose silence would count against the leader. */
  get verified(): string[] {
    return this.#witnesses.sampled.filter(({ isVerified }) => isVerified).map(({ target }) => target);
  }

  /** Call it when this node has handed over. Its successor's probes through it worked, so its own should too. */
  presumeVerified(): void {
    for (const witness of this.#witnesses.sampled) witness.isPresumed = witness.segment !== undefined;
  }

  leaderChanged(isPlanned: boolean, now: number): void {
    const { leader, view } = this.#context;
    for (const witness of this.#witnesses.all) {
      witness.leaderChanged(isPlanned, now);
      if (leader === view.self) witness.isPresumed = false;
    }
    this.#lan.stop();
    this.#lan.leader.unanswered = [];
    this.#lan.leaderRepliedAt = NEVER;
    this.#bursting.clear();
    this.#changingAt = NEVER;
  }

  receive(from: string, { type, isRepairing = false, isDiverted }: Message, now: number): void {
    this.#lan.receive(type, now);
    for (const witness of this.#witnesses.all)
      if (this.#agentOf(witness) === from && !isDiverted) witness.agentHeard(isRepairing, now);
    if (from !== this.#context.leader || (type !== "ack" && type !== "changing")) return;
    this.#lan.leaderRepliedAt = now;
    if (type === "changing") this.#changingAt = now;
  }

  /** Sends the probes that are due. */
  poll(now: number): void {
    if (now < this.wakeAt) return;
    const isTick = now >= this.#tickAt;
    if (isTick) {
      this.#tickAt = now + TICK_MS;
      this.#ticks += 1;
      this.#witnesses.replaceUseless(now);
    }
    this.#steps += 1;
    const isBursting = this.#updateBursts(now);
    this.#probeWitnesses(isTick, now);
    this.#probeLan(isTick, isBursting, now);
    if (isTick && this.#ticks % TICKS_PER_TURN === 1) this.#probeInTurn(now);
    this.wakeAt = isBursting ? Math.min(now + BURST_MS, this.#tickAt) : this.#tickAt;
  }

  /** @param rank this node's position among the standbys */
  hasLeaderFailed(rank: number, now: number): boolean {
    this.#lacksEvidence = false;
    if (now - this.#context.prober.resumedAt < DRAIN_MS) return false;
    const stagger = rank * STAGGER_MS;
    return this.#stoppedForwarding(stagger, now) || this.#isDeadOnLan(stagger, now);
  }

  /** What keeps this standby from replacing a failed leader, as far as probes show. */
  obstacle(now: number): Obstacle | undefined {
    const { sampled } = this.#witnesses;
    if (this.#lacksEvidence) return "lan";
    if (sampled.length === 0) return this.#lan.leader.hasWorked ? undefined : "probes";
    if (!sampled.some(({ hasPassed }) => hasPassed)) return "probes";
    const onlyLeaderWorks = sampled.some(({ through }) => works(through, now));
    return onlyLeaderWorks && !sampled.some(({ own }) => works(own, now)) ? "tunnels" : undefined;
  }

  /** Whether some witness answers through the leader. */
  leaderForwards(now: number): boolean {
    return this.#witnesses.sampled.some(({ through }) => works(through, now));
  }

  /** Whether this node is on the LAN, and reaches every witness that the leader reaches. */
  matchesLeader(now: number): boolean {
    const { sampled } = this.#witnesses;
    const reached = sampled.filter(({ through }) => works(through, now));
    if (sampled.length === 0) return works(this.#lan.leader, now);
    return reached.length > 0 && reached.every(({ own }) => works(own, now));
  }

  /** The backups matter only while no sampled witness answers through the leader. */
  #relevant(now: number): Comparison[] {
    const { sampled, all } = this.#witnesses;
    return sampled.every(({ through }) => through.isOverdue(now)) ? all : sampled;
  }

  #updateBursts(now: number): boolean {
    const verified = this.#relevant(now).filter(({ isVerified }) => isVerified);
    const histories = verified.map(({ through }) => through);
    const { leader } = this.#lan;
    if (this.#witnesses.sampled.length === 0 && leader.hasWorked) histories.push(leader);
    const overdue = histories.filter((history) => history.isOverdue(now));
    if ([...this.#bursting].some(([history, gaps]) => history.gaps > gaps)) {
      this.#loss = { level: Math.min(MAX_LOST, this.#lossLevel(now) + 1), at: now };
    }
    const bursting = overdue.filter(({ unanswered }) => unanswered.length < BURST_PROBES);
    this.#bursting = new Map(bursting.map((history) => [history, history.gaps]));
    return this.#bursting.size > 0;
  }

  #lossLevel(now: number): number {
    const { level, at } = this.#loss;
    return level === 0 ? 0 : level / 2 ** ((now - at) / LOSS_HALF_LIFE_MS);
  }

  #probeWitnesses(isTick: boolean, now: number): void {
    const { prober } = this.#context;
    const relevant = this.#relevant(now);
    const isSuspect = relevant.some((witness) => witness.isVerified && witness.onlyOwnWorks(now));
    // One probe per tick finds a dead leader as soon as three would. After a miss, all witnesses get one.
    const punctual = relevant.filter(({ through }) => !through.isOverdue(now));
    const inTurn = punctual[this.#ticks % Math.max(1, punctual.length)];
    for (const witness of relevant) {
      const { through, own } = witness;
      const isInBurst = this.#bursting.has(through);
      if (!isTick && !isInBurst) continue;
      const isOverdue = through.isOverdue(now);
      const isUrgent = isOverdue || isSuspect || this.#bursting.size > 0 || !witness.isVerified;
      if (isUrgent || witness === inTurn) witness.probeThrough(prober, now);
      // A connect is costly, and each answer switches the witness to it, so try it only after several misses.
      const triesAlternative = isInBurst ? this.#steps % 4 === 0 : this.#ticks % TICKS_PER_TURN === 0;
      if (isOverdue && through.unanswered.length > 3 && triesAlternative)
        witness.probeThrough(prober, now, true);
      const isOwnUnknown = (!own.hasWorked || own.isOverdue(now)) && own.unanswered.length <= OUTAGE_MISSES;
      if (isOverdue || isSuspect || isOwnUnknown) witness.probeOwn(prober, now);
    }
  }

  #probeLan(isTick: boolean, isBursting: boolean, now: number): void {
    const { leader, send } = this.#context;
    const lan = this.#lan;
    const isAlone = this.#witnesses.sampled.length === 0;
    const reached = this.#relevant(now).filter((witness) => witness.onlyOwnWorks(now));
    const isSuspect = isAlone
      ? lan.leader.hasWorked && lan.leader.isOverdue(now)
      : isBursting ||
        reached.some(({ isVerified }) => isVerified) ||
        (reached.length > 0 && this.#isSilent(now));
    if (isSuspect || (isTick && (isAlone || !lan.leader.hasWorked))) lan.probe(leader, now);
    if (!isSuspect) {
      lan.stop();
      return;
    }
    if (isBursting && this.#steps % 2 === 1) return;
    // Rotating among them gets past a remote agent that is not running.
    const remotes = reached.flatMap((witness) => this.#agentOf(witness) ?? []);
    const remote = remotes[(this.#steps >> 1) % Math.max(1, remotes.length)];
    lan.gather(remote, now);
    // The answers show that messages pass, and reveal a claim or a change that this node has missed.
    if (!isAlone && reached.length === 0) return;
    send(leader, "hello");
    if (!isBursting || this.#steps % 4 === 0) for (const name of remotes) send(name, "hello");
  }

  /** Undefined for a joined cluster. */
  #agentOf({ kind, target, segment }: Comparison): string | undefined {
    return segment && (kind === "node" ? target : this.#context.claims.winner(segment).leader);
  }

  #probeInTurn(now: number): void {
    const { prober, view } = this.#context;
    const { sampled, backups } = this.#witnesses;
    const turns = [
      ...sampled.map((witness) => () => {
        witness.probeOwn(prober, now);
        if (witness.usesTcp) witness.probeThrough(prober, now, true);
      }),
      () => {
        for (const backup of backups) {
          backup.probeThrough(prober, now);
          backup.probeOwn(prober, now);
        }
      },
      () => {
        for (const gateway of view.local.gateways) this.#lan.probe(gateway, now);
        this.#lan.probeRouter(now);
      },
    ];
    const turn = Math.floor(this.#ticks / TICKS_PER_TURN);
    // The first seconds verify all paths, so that a standby is soon ready.
    for (const [index, probe] of turns.entries()) if (turn < 2 || index === turn % turns.length) probe();
  }

  #isSilent(now: number): boolean {
    return this.#witnesses.sampled.every(({ through }) => through.isOverdue(now));
  }

  #stoppedForwarding(stagger: number, now: number): boolean {
    const relevant = this.#relevant(now);
    const failed = relevant.filter((witness) => witness.isVerified && witness.onlyOwnWorks(now));
    const { sampled } = this.#witnesses;
    // Until a sampled witness is verified, the leader's tunnels to the backups may still be starting too.
    if (failed.length === 0 || !sampled.some(({ isVerified }) => isVerified)) return false;
    const since = Math.min(...failed.map(({ through }) => through.silentSince));
    const working = sampled.filter(({ through }) => !through.isOverdue(now));
    // A takeover must not trade one location for another.
    if (working.some(({ own }) => own.provenAt < Math.max(since, now - 2_000))) return false;
    // The leader may have seen the removal of a witness first.
    if (now - this.#changingAt < CHANGING_MS && sampled.length - working.length <= 1) return false;
    return failed.some((witness) => {
      const { through, own, timeoutMs } = witness;
      if (now < witness.excusedUntil + stagger || !witness.canFollow(now)) return false;
      // A probe through the leader counts as lost only once a later one over this standby's tunnel is answered.
      const until = Math.min(own.provenAt, own.answeredAt - timeoutMs);
      return this.#provesFailure(through, until, timeoutMs, stagger, now);
    });
  }

  /** Needs no verified witness, so it also covers a location that has none. */
  #isDeadOnLan(stagger: number, now: number): boolean {
    const { leader, leaderRepliedAt } = this.#lan;
    const filtersEchoes = leaderRepliedAt > leader.silentSince && now - leaderRepliedAt < REPLY_MS;
    if (!leader.hasWorked || !leader.isOverdue(now) || filtersEchoes) return false;
    const { all } = this.#witnesses;
    const isSilent = all.every(({ through }) => through.answeredAt < now - this.#context.options.timeoutMs);
    const isBetter = all.length === 0 || all.some((witness) => witness.onlyOwnWorks(now));
    if (!isSilent || !isBetter) return false;
    const timeoutMs = Math.max(leader.timeoutMs, ...all.map((witness) => witness.timeoutMs));
    return this.#provesFailure(leader, now - timeoutMs, timeoutMs, stagger, now);
  }

  /** @param until unanswered probes up to this time are lost */
  #provesFailure(
    history: ProbeHistory,
    until: number,
    timeoutMs: number,
    stagger: number,
    now: number,
  ): boolean {
    const period = this.#lan.period(timeoutMs, now);
    const needed = Math.min(MAX_LOST, MIN_LOST + 2 * Math.floor(this.#lossLevel(now)));
    const duration = now - history.silentSince;
    if (duration < this.#context.options.timeoutMs + stagger || history.missed(NEVER, until) < needed)
      return false;
    if (period === undefined) this.#lacksEvidence = true;
    const lost = period === undefined ? 0 : history.missed(period.from, Math.min(period.until, until));
    return lost >= needed - LOST_WITHOUT_EVIDENCE;
  }
}
