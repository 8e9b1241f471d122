import { Announcer } from "./announcer.ts";
import { Claims } from "./claims.ts";
import { type Context, isLocal } from "./context.ts";
import { Detector } from "./detector.ts";
import { Disputes, Inquiries } from "./disputes.ts";
import { Handover } from "./handover.ts";
import { NEVER, Prober } from "./probes.ts";
import type {
  ClaimReason,
  FailoverOptions,
  FailoverOutput,
  FailoverStatus,
  FailoverView,
  HostCondition,
  Message,
  Obstacle,
  OwnClaim,
  StoredClaim,
} from "./types.ts";

/** A leader claims after this time, so that a newcomer cannot displace it. Agents that start together settle first. */
const CONFIRM_MS = 10_000;

/** How often a leader that is due to claim asks its standbys for a sign of life, and how long one counts. */
const CONFIRM_HELLO_MS = 2_000;
const HEARD_MS = 100;

/** The least time between two claims of one node. */
const CLAIM_INTERVAL_MS = 1_000;

/** A timer that is this late means that the process was stalled. */
const STALL_MS = 100;

/** How long the leader expects its standbys to lag behind a change of a witness. */
const CHANGING_MS = 5_000;

/** Longer than a tunnel takes to recover by itself. */
const OBSTACLE_MS = 25_000;

/** A claim that follows its node's `prepare` within this time is a planned handover. */
const PLANNED_MS = 15_000;

/** The state that exists while the mesh has failover. */
interface Parts {
  readonly context: Context;
  readonly announcer: Announcer;
  readonly detector: Detector;
  readonly disputes: Disputes;
  readonly handover: Handover;
  readonly inquiries: Inquiries;
}

/** One node's part in gateway failover. Call `poll` after each input, and at the time that it returns. */
export class Failover {
  readonly #options: FailoverOptions;
  readonly #claims: Claims;
  readonly #prober = new Prober();
  #parts: Parts | undefined;
  #host: HostCondition = { hasCarrier: true, canForward: true };
  #isRepairing = false;
  #role: FailoverStatus["role"] = "off";
  readonly #outbox: { readonly to: string; readonly type: Message["type"] }[] = [];
  readonly #toPrepare = new Set<string>();
  #wakeAt = Number.POSITIVE_INFINITY;
  #leaderSince = NEVER;
  #needsConfirmation = false;
  #confirmAt = NEVER;
  #gatewayHeardAt = NEVER;
  #claimedAt = NEVER;
  #witnessChangedAt = NEVER;
  #obstructedSince: number | undefined;
  #wereProbesBlocked = false;
  #preparing = { node: "", at: NEVER };
  readonly #restored: Set<string>;

  /** `stored` and `verified` are those of the previous agent. */
  constructor(
    options: FailoverOptions,
    stored: readonly StoredClaim[] = [],
    verified: readonly string[] = [],
  ) {
    this.#options = options;
    this.#restored = new Set(verified);
    this.#claims = new Claims(stored);
  }

  /** @param view undefined while the mesh has no failover, which drops all claims */
  setView(view: FailoverView | undefined, now: number): void {
    this.#claims.setView(view);
    const previous = this.#parts?.context.view;
    if (view === undefined || previous?.local.id !== view.local.id) {
      this.#parts = undefined;
      this.#role = "off";
    }
    if (view === undefined || (previous && this.#parts === undefined)) this.#restored.clear();
    if (view === undefined) return;
    this.#parts ??= this.#start(view, now);
    this.#parts.context.view = view;
    if (this.#role === "leader" && previous && hasLostWitness(previous, view)) this.#witnessChangedAt = now;
    this.#update(this.#parts, true, now);
  }

  setHost(host: HostCondition): void {
    this.#host = host;
    if (this.#parts) this.#parts.context.host = host;
  }

  /** Reports whether another program has changed this host's routes, and they have not been restored yet. */
  setRepairing(isRepairing: boolean): void {
    this.#isRepairing = isRepairing;
  }

  /** Answers may wait until just before the next poll, so that they cause no wakeup of their own. */
  probeAnswered(id: number, arrivedAt: number): void {
    this.#prober.answered(id, arrivedAt);
  }

  /** Reports a probe that did not leave this host, so that it does not count as lost. */
  probeNotSent(id: number): void {
    this.#prober.notSent(id);
  }

  /** @param from the authenticated sender */
  receive(from: string, message: Message, now: number): void {
    const parts = this.#parts;
    const sender = this.#claims.find(from);
    if (parts === undefined || sender === undefined || from === parts.context.view.self) return;
    const { context, announcer, detector, disputes, handover, inquiries } = parts;
    const { type, epoch } = message;
    if (epoch > this.#claims.epochOf(from)) {
      this.#claims.raise(from, epoch, now);
      this.#update(parts, isLocal(context, from), now);
    }
    announcer.receive(from, message, now);
    detector.receive(from, message, now);
    disputes.receive(from, message, now);
    inquiries.receive(from, type, now);
    if (context.view.local.gateways.includes(from)) this.#gatewayHeardAt = now;
    if (from === context.leader) handover.leaderHeard(now);
    if (type === "prepared") handover.acknowledged(from);
    if (type === "prepare" && sender.member.isEligible) {
      this.#toPrepare.add(from);
      if (isLocal(context, from)) this.#preparing = { node: from, at: now };
      handover.otherIsPreparing(from, now);
    }
    if (type === "hello") {
      const isChanging = now - this.#witnessChangedAt < CHANGING_MS;
      context.send(from, !this.#host.hasCarrier ? "no-carrier" : isChanging ? "changing" : "ack");
    }
  }

  /** Reports that the switch to `node` has been precomputed. Call it for every request, also a repeated one. */
  prepared(node: string): void {
    if (node === this.#parts?.context.view.self) this.#parts.handover.acknowledged(node);
    else this.#parts?.context.send(node, "prepared");
  }

  poll(now: number): FailoverOutput {
    if (now - this.#wakeAt > STALL_MS) this.#prober.resumedAt = now;

    const parts = this.#parts;
    let claimed: OwnClaim | undefined;
    this.#wakeAt = Number.POSITIVE_INFINITY;
    if (parts !== undefined) {
      const reason = this.#decide(parts, now);
      if (reason !== undefined) claimed = this.#claim(parts, reason, now);
      const isStandby = this.#role === "standby";
      if (isStandby) parts.detector.poll(now);
      parts.announcer.poll(isStandby, now);
      if (this.#needsConfirmation && now >= this.#confirmAt) {
        const { self, local } = parts.context.view;
        for (const name of local.gateways) if (name !== self) parts.context.send(name, "hello");
        this.#confirmAt = now + CONFIRM_HELLO_MS;
      }
      this.#wakeAt = Math.min(
        parts.announcer.wakeAt,
        parts.disputes.poll(now),
        isStandby ? Math.min(parts.detector.wakeAt, parts.handover.wakeAt) : Number.POSITIVE_INFINITY,
        this.#needsConfirmation ? this.#confirmAt : Number.POSITIVE_INFINITY,
      );
    }
    const prepare = [...this.#toPrepare];
    this.#toPrepare.clear();
    const claimsChanged = this.#claims.takeChange();
    return {
      probes: this.#prober.take(now),
      messages: this.#takeMessages(),
      prepare,
      claimsChanged,
      claimed,
      wakeAt: this.#wakeAt,
    };
  }

  /** The epoch of each node's claim, by name. It is the same object until a claim changes. */
  get epochs(): ReadonlyMap<string, number> {
    return this.#claims.epochs;
  }

  get stored(): readonly StoredClaim[] {
    return this.#claims.stored;
  }

  /**
   * The witnesses to keep on disk. With them, a standby that restarts while its leader is broken can tell that
   * from a firewall.
   */
  get verified(): readonly string[] {
    const parts = this.#parts;
    return this.#role === "standby" && parts?.announcer.hasLocalReply ? parts.detector.verified : [];
  }

  /** Whether this node is a standby whose probes through the leader are answered. */
  leaderForwards(now: number): boolean {
    return this.#role === "standby" && this.#parts?.detector.leaderForwards(now) === true;
  }

  status(now: number): FailoverStatus {
    const parts = this.#parts;
    const isStandby = parts !== undefined && this.#role === "standby";
    const obstacle = isStandby ? this.#obstacle(parts, now) : undefined;
    return {
      role: this.#role,
      leader: parts?.context.leader,
      epoch: parts ? this.#claims.epochOf(parts.context.view.self) : 0,
      isReady: isStandby && obstacle === undefined,
      obstacle: now - (this.#obstructedSince ?? now) >= OBSTACLE_MS ? obstacle : undefined,
      unacknowledged: parts?.announcer.unacknowledged ?? 0,
      handover: parts?.handover.status,
    };
  }

  #start(view: FailoverView, now: number): Parts {
    const context: Context = {
      options: this.#options,
      claims: this.#claims,
      prober: this.#prober,
      restored: this.#restored,
      view,
      host: this.#host,
      leader: "",
      send: (to, type) => this.#outbox.push({ to, type }),
    };
    return {
      context,
      announcer: new Announcer(context, now),
      detector: new Detector(context, now),
      disputes: new Disputes(context),
      handover: new Handover(context, () => this.#toPrepare.add(view.self)),
      inquiries: new Inquiries(context),
    };
  }

  /** @param isLocalChange false if only a remote claim has changed, which needs less work */
  #update(parts: Parts, isLocalChange: boolean, now: number): void {
    const { context, announcer, detector, handover } = parts;
    const { self, local } = context.view;
    const previous = { leader: context.leader, role: this.#role };
    context.leader = this.#claims.winner(local).leader;
    if (context.leader === self) this.#role = local.gateways.length > 0 ? "leader" : "single";
    else
      this.#role =
        local.gateways.includes(self) && this.#claims.find(self)?.member.isEligible ? "standby" : "follower";
    if (this.#role === "standby") detector.update(now);
    if (!isLocalChange) return;

    handover.update();
    if (previous.role === "leader" && this.#role === "standby" && this.#claims.epochOf(context.leader) > 0) {
      handover.lostLead(now - this.#leaderSince);
    }
    if (context.leader !== previous.leader || this.#role !== previous.role) {
      this.#leaderSince = now;
      this.#confirmAt = now + CONFIRM_MS;
      this.#obstructedSince = undefined;
      handover.reset();
      if (previous.role !== "off") this.#resetDetector(parts, previous.leader, now);
    }
    const wasGateway = previous.role === "leader" || previous.role === "standby";
    if (!wasGateway && this.#role !== previous.role) announcer.greet(now);
    const isContestable = this.#role === "leader" || (this.#role === "single" && local.canGrow === true);
    this.#needsConfirmation =
      isContestable && this.#claims.epochOf(self) <= this.#claims.highest(local, self);
    announcer.update(now);
  }

  #resetDetector({ context: { leader, view }, detector }: Parts, previous: string, now: number): void {
    const isPlanned = this.#preparing.node === leader && now - this.#preparing.at < PLANNED_MS;
    detector.leaderChanged(isPlanned, now);
    if (isPlanned && previous === view.self && !this.#wereProbesBlocked) detector.presumeVerified();
    if (leader === view.self) this.#restored.clear();
  }

  #decide(parts: Parts, now: number): ClaimReason | undefined {
    const { context, announcer, detector, disputes, handover } = parts;
    const { hasCarrier, canForward } = this.#host;
    const isAble = hasCarrier && canForward && now - this.#claimedAt >= CLAIM_INTERVAL_MS;
    if (this.#role === "standby") {
      const { self, local } = context.view;
      const rank = local.gateways.filter((name) => name !== context.leader).indexOf(self);
      const hasFailed = detector.hasLeaderFailed(rank, now);
      const obstacle = this.#obstacle(parts, now);
      this.#obstructedSince = obstacle === undefined ? undefined : (this.#obstructedSince ?? now);
      if (now - (this.#obstructedSince ?? now) >= OBSTACLE_MS || obstacle === undefined)
        this.#wereProbesBlocked = obstacle === "probes";
      const mayClaim = isAble && announcer.messagesPass(now) && !disputes.expectsClaim(now);
      if (hasFailed && mayClaim) return "failure";
      const planned = handover.poll(
        mayClaim && obstacle === undefined && detector.matchesLeader(now),
        rank,
        now,
      );
      if (planned !== undefined) return planned;
    }
    if (!isAble) return undefined;
    const isSettled = now - this.#leaderSince >= CONFIRM_MS && disputes.reportedEpoch(now) === 0;
    // Do not claim while failover messages are blocked: the claim overrides the election, and no standby could replace it.
    const { local } = context.view;
    const messagesPass = announcer.messagesPass(now) || this.#claims.highest(local) > 0;
    // A leader that is cut off would choose the same epoch as its successor, and could win the tie when it returns.
    const isCutOff = announcer.hasLocalReply && now - this.#gatewayHeardAt >= HEARD_MS;
    const isSafe = this.#role === "single" || (messagesPass && !isCutOff);
    return (this.#needsConfirmation && isSettled && isSafe) || disputes.mustClaim(now)
      ? "confirm"
      : undefined;
  }

  #obstacle({ announcer, detector }: Parts, now: number): Obstacle | undefined {
    if (!this.#host.hasCarrier) return "lan";
    if (!this.#host.canForward) return "forwarding";
    return detector.obstacle(now) ?? (announcer.messagesPass(now) ? undefined : "messages");
  }

  #claim(parts: Parts, reason: ClaimReason, now: number): OwnClaim | undefined {
    const { view, leader: previous } = parts.context;
    const before = this.#claims.epochOf(view.self);
    const top = Math.max(this.#claims.highest(view.local), parts.disputes.reportedEpoch(now));
    this.#claimedAt = now;
    this.#claims.raise(view.self, top + 1, now);
    this.#update(parts, true, now);
    const epoch = this.#claims.epochOf(view.self);
    return epoch > before ? { epoch, reason, previous } : undefined;
  }

  /** Fills in the claims last, so that every message carries the latest ones. */
  #takeMessages(): FailoverOutput["messages"] {
    const epoch = this.#claims.epochOf(this.#parts?.context.view.self ?? "");
    return this.#outbox.splice(0).flatMap(({ to, type }) => {
      const segment = this.#claims.find(to)?.segment;
      if (segment === undefined) return [];
      const top = this.#claims.winner(segment);
      const youLead = top.leader === to;
      return [{ to, message: { type, epoch, topEpoch: top.epoch, youLead, isRepairing: this.#isRepairing } }];
    });
  }
}

/** Whether a witness was removed or changed. */
function hasLostWitness(before: FailoverView, after: FailoverView): boolean {
  if (before.witnesses === after.witnesses) return false;
  const revisions = new Map(after.witnesses.map(({ id, revision }) => [id, revision]));
  return before.witnesses.some(({ id, revision }) => revisions.get(id) !== revision);
}
