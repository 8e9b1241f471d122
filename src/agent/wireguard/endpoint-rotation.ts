/**
 * Finds out which endpoint of each remote gateway works. The planner orders the candidates and configures the
 * first that is not skipped. This state machine watches the device's counters, and skips a candidate that does
 * not answer in time. It has no I/O. Times are monotonic milliseconds.
 */
import { keepaliveBytes } from "../../health/index.ts";
import { isPublic } from "../../ip/index.ts";
import type { EndpointCandidate, EndpointChoice, EndpointProgress } from "../../mesh/index.ts";
import {
  type DeviceStatus,
  formatEndpoint,
  isSessionAlive,
  type PeerStatus,
  type PublicKey,
  SESSION_SECONDS,
  type SocketEndpoint,
  sameEndpoint,
} from "../../wireguard/index.ts";

/** WireGuard initiates a handshake at most every 5 s plus jitter, so each candidate gets at least one. */
const TRIAL_MS = 6_000;

/** An announced public endpoint is rarely wrong. More often, the other end does not know this host's key yet. */
const ANNOUNCED_TRIAL_MS = 12_000;

/**
 * A peer answers data within 10 s, and WireGuard starts a new handshake after 15 s without an answer (white
 * paper, section 6.5). That handshake repairs a lost session, so it must still go to the current endpoint.
 */
const UNANSWERED_MS = 17_000;

/** Every change of endpoint costs a reconcile, so the pause between rounds doubles up to this. */
const MAX_PAUSE_MS = 120_000;

const NOTHING: ReadonlySet<string> = new Set();

type Counters = Pick<PeerStatus, "latestHandshake" | "receivedBytes" | "sentBytes">;

const NEW_PEER: Counters = { latestHandshake: 0, receivedBytes: 0, sentBytes: 0 };

class Tunnel implements EndpointProgress {
  announced: SocketEndpoint | undefined;
  answered: SocketEndpoint | undefined;
  isRecent = false;
  isSearching = true;
  skipped = NOTHING;
  candidates: readonly EndpointCandidate[] = [];
  #planned: SocketEndpoint | undefined;
  #counters = NEW_PEER;
  #observedAt = 0;
  #answeredAt = Number.NEGATIVE_INFINITY;
  /** When the planned endpoint is given up. Undefined while no answer is expected. */
  #deadline: number | undefined;
  /** Completed rounds over all candidates since the last answer. */
  #rounds = 0;
  /** The candidates that did not answer in this round. Undefined during the pause between two rounds. */
  #failed: ReadonlySet<string> | undefined = NOTHING;
  #hasSession = false;
  #needsCheck = false;

  /** Takes over a peer that an earlier agent configured. */
  adopt(peer: PeerStatus, isAlive: boolean, now: number): void {
    this.#hasSession = isAlive;
    this.#remember(peer, now);
    if (peer.latestHandshake === 0 || peer.endpoint === undefined) return;
    this.#recordAnswer(peer.endpoint, isAlive ? now : Number.NEGATIVE_INFINITY);
    this.isRecent = isAlive;
    // The tunnel may be idle, or that agent may have been trying this endpoint.
    this.#needsCheck = !isAlive;
  }

  /** Returns whether the plan may change. */
  observe(peer: PeerStatus, isAlive: boolean, now: number): boolean {
    this.#hasSession = isAlive;
    const { answered, isSearching, skipped } = this;
    const before = this.#counters;
    const hasNewHandshake = peer.latestHandshake > 0 && peer.latestHandshake !== before.latestHandshake;
    const hasReceived = growth(before.receivedBytes, peer.receivedBytes) > 0 || hasNewHandshake;
    // WireGuard sets the endpoint to the source of every authenticated packet.
    if (hasReceived && peer.endpoint !== undefined) this.#recordAnswer(peer.endpoint, now);
    else if (this.#expectsAnswer(peer, now)) this.#deadline ??= now + UNANSWERED_MS;
    this.#remember(peer, now);
    this.isRecent = now - this.#answeredAt < SESSION_SECONDS * 1000;
    if (this.#deadline !== undefined && now >= this.#deadline) this.#advance(now);

    const hasMoved = answered !== this.answered && !sameEndpoint(this.answered, this.#planned);
    const hasInternal = this.candidates.some(({ source }) => source !== "annotation");
    return hasMoved || skipped !== this.skipped || (isSearching !== this.isSearching && hasInternal);
  }

  /** Returns whether a packet must be sent, because an idle tunnel would not try the endpoint. */
  plan(choice: EndpointChoice, now: number): boolean {
    const { endpoint, candidates } = choice;
    const isFirst = this.#planned === undefined;
    const hasMoved = !sameEndpoint(endpoint, this.#planned);
    const needsCheck = this.#needsCheck && candidates.length > 1;
    this.#needsCheck = false;
    this.#recordChoice(choice, now);
    if (endpoint === undefined) return false;
    if (!this.isSearching && sameEndpoint(endpoint, this.answered)) {
      if (needsCheck) this.#deadline = now + UNANSWERED_MS;
      return needsCheck;
    }
    if (!hasMoved) return false;
    this.isSearching = true;
    // With a session, the packet is a keepalive and gets no answer. Only real traffic tests the endpoint then.
    const isIdle = this.#hasSession && this.#deadline === undefined;
    if (!isIdle) this.#deadline = this.#endOfTrial(now);
    // An announced endpoint needs no confirmation. Traffic and the handshake retries will use it.
    return this.#plannedSource !== "annotation" || !(isFirst || isIdle);
  }

  #recordChoice({ endpoint, candidates, announced }: EndpointChoice, now: number): void {
    const isNew = (candidate: EndpointCandidate) =>
      !this.candidates.some((known) => sameEndpoint(known.endpoint, candidate.endpoint));
    if (!sameEndpoint(this.announced ?? announced, announced) && !sameEndpoint(announced, this.answered)) {
      this.answered = undefined;
      this.isSearching = true;
      this.#restart();
    } else if (this.#failed === undefined && candidates.some(isNew)) {
      this.#failed = new Set(this.candidates.map((known) => formatEndpoint(known.endpoint)));
      this.#deadline = now;
    }
    this.announced = announced;
    this.candidates = candidates;
    this.#planned = endpoint;
  }

  get #plannedSource(): EndpointCandidate["source"] | undefined {
    return this.candidates.find(({ endpoint }) => sameEndpoint(endpoint, this.#planned))?.source;
  }

  get isWaiting(): boolean {
    return this.#deadline !== undefined;
  }

  /** Whether every candidate has failed at least once since the last answer. */
  get isDead(): boolean {
    return this.#rounds > 0;
  }

  #recordAnswer(endpoint: SocketEndpoint, at: number): void {
    if (!sameEndpoint(endpoint, this.answered)) this.answered = endpoint;
    this.#answeredAt = at;
    this.isSearching = false;
    this.#restart();
  }

  #restart(): void {
    this.#deadline = undefined;
    this.#rounds = 0;
    this.#failed = NOTHING;
    this.skipped = NOTHING;
  }

  /** Whether more than keepalives was sent. An idle tunnel is not a dead one. */
  #expectsAnswer({ sentBytes, persistentKeepalive }: PeerStatus, now: number): boolean {
    const allowance = keepaliveBytes(persistentKeepalive, now - this.#observedAt);
    return growth(this.#counters.sentBytes, sentBytes) > allowance;
  }

  #remember({ latestHandshake, receivedBytes, sentBytes }: PeerStatus, now: number): void {
    this.#counters = { latestHandshake, receivedBytes, sentBytes };
    this.#observedAt = now;
  }

  /** Gives up the planned endpoint. After the last one, the tunnel pauses. */
  #advance(now: number): void {
    this.isSearching = true;
    this.#deadline = undefined;
    if (this.#planned === undefined || this.candidates.length < 2) {
      // Nothing else can be tried until another candidate appears.
      this.#failed = undefined;
      return;
    }
    const texts = this.candidates.map(({ endpoint }) => formatEndpoint(endpoint));
    const failed = new Set(this.#failed).add(formatEndpoint(this.#planned));
    if (texts.some((text) => !failed.has(text))) {
      this.#failed = failed;
      this.skipped = failed;
    } else {
      const resting = restingIndex(this.candidates, this.answered);
      this.#rounds += 1;
      this.#failed = undefined;
      this.skipped = new Set(texts.filter((_, i) => i !== resting));
    }
    // The next plan sets the deadline again. This one applies if reconciles fail.
    this.#deadline = this.#endOfTrial(now);
  }

  #endOfTrial(now: number): number {
    if (this.#failed === undefined) {
      const pause = TRIAL_MS * 2 ** this.#rounds;
      // All dead tunnels end their longest pause together, so they share the reconciles of one round.
      return pause < MAX_PAUSE_MS ? now + pause : Math.ceil((now + TRIAL_MS) / MAX_PAUSE_MS) * MAX_PAUSE_MS;
    }
    const isAnnounced = this.#plannedSource === "annotation";
    return now + (isAnnounced && this.#failed.size === 0 ? ANNOUNCED_TRIAL_MS : TRIAL_MS);
  }
}

/**
 * The candidate to pause on. A node's own address that has worked is the likeliest to work again after an outage.
 * Otherwise it is a discovered one, or else a public one. The other end does the same, so two nodes behind NAT
 * send to each other at the same time, however their rounds are offset.
 */
function restingIndex(
  candidates: readonly EndpointCandidate[],
  answered: SocketEndpoint | undefined,
): number {
  // An IPv4 ExternalIP may be a router's, whose mapping changes.
  const isOwn = ({ endpoint, source }: EndpointCandidate) =>
    source === "node-address" ? endpoint.address.family === 6 : source !== "discovered";
  const proven = candidates.findIndex((each) => isOwn(each) && sameEndpoint(each.endpoint, answered));
  if (proven >= 0) return proven;
  const discovered = candidates.findIndex(({ source }) => source === "discovered");
  return discovered >= 0
    ? discovered
    : Math.max(
        0,
        candidates.findIndex(({ endpoint }) => isPublic(endpoint.address)),
      );
}

/** A peer that was added again counts from 0. */
function growth(before: number, after: number): number {
  return after < before ? after : after - before;
}

export class EndpointRotation {
  #tunnels = new Map<PublicKey, Tunnel>();
  #hasPlan = false;

  get progress(): ReadonlyMap<PublicKey, EndpointProgress> {
    return this.#tunnels;
  }

  /**
   * How closely the device must be watched. Only tunnels with another candidate to move to count.
   * - `waiting`: one of them is waiting for an answer.
   * - `idle`: one of them carries traffic, and could stop working.
   * - `standby`: all of them are standby tunnels that work or have been dead for a round.
   */
  urgency(standby: ReadonlySet<PublicKey>): "waiting" | "idle" | "standby" | undefined {
    let urgency: "idle" | "standby" | undefined;
    for (const [publicKey, { candidates, isWaiting, isDead }] of this.#tunnels) {
      if (candidates.length < 2) continue;
      const isStandby = standby.has(publicKey);
      if (isWaiting && !(isStandby && isDead)) return "waiting";
      urgency = isStandby ? (urgency ?? "standby") : "idle";
    }
    return urgency;
  }

  /**
   * Returns the tunnels whose plan may change.
   * @param unixSeconds for the handshake times
   */
  observe(device: DeviceStatus | undefined, now: number, unixSeconds: number): PublicKey[] {
    const changed: PublicKey[] = [];
    for (const peer of device?.peers ?? []) {
      const tunnel = this.#tunnels.get(peer.publicKey);
      const isAlive = isSessionAlive(peer.latestHandshake, unixSeconds);
      if (tunnel?.observe(peer, isAlive, now)) changed.push(peer.publicKey);
      if (tunnel === undefined && !this.#hasPlan) {
        const adopted = new Tunnel();
        adopted.adopt(peer, isAlive, now);
        this.#tunnels.set(peer.publicKey, adopted);
      }
    }
    return changed;
  }

  /** Records the applied plan, and returns the peers that must be sent a packet. */
  plan(choices: Iterable<readonly [PublicKey, EndpointChoice]>, now: number): PublicKey[] {
    const previous = this.#tunnels;
    const toContact: PublicKey[] = [];
    this.#tunnels = new Map();
    this.#hasPlan = true;
    for (const [publicKey, choice] of choices) {
      const tunnel = previous.get(publicKey) ?? new Tunnel();
      this.#tunnels.set(publicKey, tunnel);
      if (tunnel.plan(choice, now)) toContact.push(publicKey);
    }
    return toContact;
  }

  /** Records a new choice for one tunnel of the applied plan. */
  planOne(publicKey: PublicKey, choice: EndpointChoice, now: number) {
    const tunnel = this.#tunnels.get(publicKey);
    const needsContact = tunnel?.plan(choice, now) === true;
    return { needsContact, isWaiting: tunnel?.isWaiting === true };
  }
}
