/** Compares the path through the leader with a standby's own tunnel, for a bounded sample of remote addresses. */
import { type Context, offsetOf, sample } from "./context.ts";
import { NEVER, ProbeHistory, type Prober } from "./probes.ts";
import type { SegmentView } from "./types.ts";

const SAMPLE_SIZE = 3;

/** At most one witness is replaced in this time. */
const REPLACE_MS = 10_000;

/**
 * WireGuard starts a new handshake after 15 s without an answer, and repeats it after 5 s. After a remote
 * restart, one tunnel can therefore recover this long before another.
 */
const RECOVERY_MS = 21_000;

/** How long all nodes may take to apply a remote change. An earlier answer may have used the old state. */
const SPREAD_MS = 1_000;

/**
 * A witness is verified only by a probe sent at least this long after its first answer. An agent that retries a
 * first handshake can discard the session that has just begun, and its next retry takes a second.
 */
const SETTLE_MS = 300;

/** A new leader gets this long to start forwarding. It doubles while changing the leader does not help. */
const NEW_LEADER_MS = 2_000;
const MAX_NEW_LEADER_MS = 120_000;
const ROUTE_SWITCH_MS = 100;

/** A remote agent that has not answered for this long is not running. When it is back, it first repairs its host. */
const AGENT_SILENCE_MS = 1_500;

/** How long a remote agent gets to repair its host. */
const AGENT_REPAIR_MS = 3_000;

/** An agent that reports a repair for longer may be stuck, and must not keep a failed leader in place. */
const MAX_REPAIR_MS = 10_000;

/** This many misses in a row are an outage, not packet loss. */
export const OUTAGE_MISSES = 12;

/** Both paths to one remote address. */
export class Comparison {
  readonly through = new ProbeHistory();
  readonly own = new ProbeHistory();
  readonly kind: "witness" | "node";
  readonly target: string;
  revision = "";
  /** Undefined for a joined cluster. */
  segment: SegmentView | undefined;
  /** Whether probes through the leader have worked. Otherwise a firewall may explain the silence. */
  hasPassed = false;
  /** Other evidence says that probes pass. It justifies one takeover, so a firewall cannot cause flapping. */
  isPresumed = false;
  /** A failure does not count before `until`, unless a probe sent after `from` has worked. */
  #excuse = { from: NEVER, until: NEVER };
  #leaderChanges = 0;
  #agentHeardAt = NEVER;
  #echoAnsweredAt = NEVER;
  #usesTcp = false;
  /** The last answers over the own tunnel. */
  #ownAnswers: { readonly at: number; readonly delayMs: number }[] = [];

  constructor(kind: "witness" | "node", target: string) {
    this.kind = kind;
    this.target = target;
  }

  /** @param isAlternative use TCP instead of the echo, or the reverse, in case the leader filters one of them */
  probeThrough(prober: Prober, now: number, isAlternative = false): void {
    const isTcp = this.#usesTcp !== isAlternative;
    const path = isTcp ? "leader-tcp" : "leader";
    // The alternative may be filtered too, so only its answer counts.
    const history = isAlternative ? new ProbeHistory() : this.through;
    prober.send({ path, kind: this.kind, target: this.target }, history, now, (sentAt, answeredAt) => {
      // A backup's second answer may be seconds away, so the detector waits for a verified witness instead.
      if (this.kind === "witness" && !this.through.hasWorked)
        this.#excuseUntil(answeredAt + SETTLE_MS, NEVER);
      if (isAlternative) this.through.answered(sentAt, answeredAt);
      if (!isTcp) this.#echoAnsweredAt = answeredAt;
      this.#usesTcp = answeredAt - this.#echoAnsweredAt > 2 * SPREAD_MS;
      if (sentAt < this.#excuse.from) return;
      this.hasPassed = true;
      this.#leaderChanges = 0;
      this.#excuse = { from: NEVER, until: NEVER };
    });
  }

  probeOwn(prober: Prober, now: number): void {
    prober.send(
      { path: "tunnel", kind: this.kind, target: this.target },
      this.own,
      now,
      (sentAt, answeredAt) => {
        this.#ownAnswers = [...this.#ownAnswers.slice(-3), { at: answeredAt, delayMs: answeredAt - sentAt }];
        const bothFailed = this.own.missed(this.through.silentSince, sentAt) > OUTAGE_MISSES;
        if (bothFailed) this.#excuseUntil(sentAt, answeredAt + RECOVERY_MS);
      },
    );
  }

  /** Whether silence counts against the leader. */
  get isVerified(): boolean {
    return this.hasPassed || this.isPresumed;
  }

  get usesTcp(): boolean {
    return this.#usesTcp;
  }

  get excusedUntil(): number {
    return this.#excuse.until;
  }

  /**
   * How long an answer through the leader may take. Congestion that has just begun shows on the own tunnel
   * first, and the path through the leader crosses more links. Answers from before the silence may have
   * waited out an outage.
   */
  get timeoutMs(): number {
    const { silentSince, timeoutMs, roundTripMs } = this.through;
    const delays = this.#ownAnswers.filter(({ at }) => at >= silentSince).map(({ delayMs }) => delayMs);
    return Math.max(timeoutMs, 3 * (Math.max(0, ...delays) - roundTripMs));
  }

  /** Whether the own tunnel has answered since the leader fell silent, and still does. */
  onlyOwnWorks(now: number): boolean {
    const { own, through } = this;
    return through.isOverdue(now) && own.provenAt >= through.silentSince && now - own.answeredAt < SPREAD_MS;
  }

  /** Call it for each message from the agent behind this address. */
  agentHeard(isRepairing: boolean, now: number): void {
    const silence = now - Math.max(this.#agentHeardAt, this.through.silentSince);
    const isExcused = isRepairing && now - this.through.silentSince < MAX_REPAIR_MS;
    if (isExcused || silence > AGENT_SILENCE_MS) this.#excuseUntil(now, now + AGENT_REPAIR_MS);
    this.#agentHeardAt = now;
  }

  /**
   * Without its agent, the remote gateway would not follow a claim. It may also be at fault itself: a host that has
   * lost its routes still answers probe addresses, which are on the subnet of its link.
   */
  canFollow(now: number): boolean {
    const since = Math.max(this.through.silentSince, now - AGENT_SILENCE_MS);
    return this.segment === undefined || this.#agentHeardAt >= since;
  }

  remoteChanged(now: number): void {
    this.#excuseUntil(now + SPREAD_MS, now + RECOVERY_MS);
  }

  /** The whole location may be starting, and then the leader's tunnels can come up later than this node's. */
  restore(now: number): void {
    this.isPresumed = true;
    this.#excuseUntil(now, now + RECOVERY_MS);
  }

  /** @param isPlanned the previous leader worked, so earlier changes did help */
  leaderChanged(isPlanned: boolean, now: number): void {
    if (isPlanned) {
      this.#leaderChanges = 0;
      this.#excuse = { from: NEVER, until: NEVER };
    }
    this.through.unanswered = [];
    this.own.unanswered = [];
    const delay = Math.min(MAX_NEW_LEADER_MS, NEW_LEADER_MS * 2 ** this.#leaderChanges++);
    this.#excuseUntil(now + ROUTE_SWITCH_MS, now + delay);
    // A joined cluster follows through its API server, which may take any time.
    if (this.segment === undefined) this.hasPassed = this.isPresumed = false;
  }

  #excuseUntil(from: number, until: number): void {
    this.#excuse = { from: Math.max(from, this.#excuse.from), until: Math.max(until, this.#excuse.until) };
  }
}

export function works(history: ProbeHistory, now: number): boolean {
  return history.hasWorked && history.missed(NEVER, now - history.timeoutMs) < OUTAGE_MISSES;
}

export class Witnesses {
  /** Tunnel addresses, which remote leaders hold. */
  sampled: Comparison[] = [];
  /** The standbys of one sampled segment. They still answer if its leader fails together with ours. */
  backups: Comparison[] = [];
  readonly #context: Context;
  #cursor: number;
  #replacedAt: number;

  constructor(context: Context, now: number) {
    this.#context = context;
    // All gateways of a segment start with the same sample, so that they agree on which of them is better.
    this.#cursor = offsetOf(context.view.local.id);
    this.#replacedAt = now;
  }

  get all(): Comparison[] {
    return [...this.sampled, ...this.backups];
  }

  /** Call it when the view or a claim has changed. */
  update(now: number): void {
    const { view, claims } = this.#context;
    this.sampled = this.sampled.filter(({ target }) => view.witnesses.some(({ id }) => id === target));
    for (const { id } of sample(view.witnesses, this.#cursor, 2 * SAMPLE_SIZE)) {
      if (this.sampled.length === SAMPLE_SIZE) break;
      this.#cursor += 1;
      if (this.sampled.some(({ target }) => target === id)) continue;
      const witness = new Comparison("witness", id);
      if (this.#context.restored.has(id)) witness.restore(now);
      this.sampled.push(witness);
    }
    for (const witness of this.sampled) {
      witness.segment = view.remote.find(({ id }) => id === witness.target);
      const leader = witness.segment && claims.winner(witness.segment).leader;
      const revision = `${view.witnesses.find(({ id }) => id === witness.target)?.revision} ${leader}`;
      if (witness.revision !== "" && witness.revision !== revision) witness.remoteChanged(now);
      witness.revision = revision;
    }
    this.#updateBackups(now);
  }

  /** Replaces a witness that cannot show a failure of the leader. */
  replaceUseless(now: number): void {
    if (now - this.#replacedAt < REPLACE_MS) return;
    this.#replacedAt = now;
    // One that only the leader reaches stays if possible, because it speaks against a takeover.
    const hasOwn = this.sampled.some(({ own }) => works(own, now));
    const useless = this.sampled.findLast(
      ({ isVerified, own, through }) => !isVerified || (!works(own, now) && !(hasOwn && works(through, now))),
    );
    if (this.#context.view.witnesses.length > SAMPLE_SIZE) {
      this.sampled = this.sampled.filter((witness) => witness !== useless);
    }
    this.update(now);
  }

  #updateBackups(now: number): void {
    const { claims } = this.#context;
    const witness = this.sampled.find(({ segment }) => segment !== undefined && segment.gateways.length > 0);
    const segment = witness?.segment;
    const known = new Map(this.backups.map((backup) => [backup.target, backup]));
    this.backups = [];
    if (witness === undefined || segment === undefined) return;
    for (const name of segment.gateways) {
      // A standby that has just taken over remains a backup until its tunnel address answers.
      const isKept = known.has(name) && witness.through.isOverdue(now);
      if (name === claims.winner(segment).leader && !isKept) continue;
      const backup = known.get(name) ?? new Comparison("node", name);
      backup.segment = segment;
      if (this.backups.length < SAMPLE_SIZE) this.backups.push(backup);
    }
  }
}
