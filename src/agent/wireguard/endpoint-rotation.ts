/**
 * Finds out which endpoint of one remote gateway works. The planner orders the candidates and configures the
 * first that is not skipped. This state machine watches the tunnel's record, and skips a candidate that does
 * not answer in time. While a relay answers, no candidate is tried. Pure. Times are monotonic milliseconds.
 */
import { NEVER, type TunnelRecord } from "../../health/index.ts";
import { isPublic } from "../../ip/index.ts";
import type { EndpointCandidate, EndpointChoice, EndpointProgress } from "../../mesh/index.ts";
import { formatEndpoint, SESSION_SECONDS, type SocketEndpoint, sameEndpoint } from "../../wireguard/index.ts";

/** WireGuard initiates a handshake at most every 5 s plus jitter, so each candidate gets at least one. */
const TRIAL_MS = 6_000;

/** An announced public endpoint is rarely wrong. More often, the other end does not know this host's key yet. */
const ANNOUNCED_TRIAL_MS = 12_000;

/**
 * A peer answers data within 10 s, and WireGuard starts a new handshake after 15 s without an answer (white
 * paper, section 6.5). That handshake repairs a lost session, so it must still go to the current endpoint.
 */
const UNANSWERED_MS = 17_000;

/** A change of endpoint can cost a reconcile, so the pause between rounds doubles up to this. */
const MAX_PAUSE_MS = 120_000;

const NOTHING: ReadonlySet<string> = new Set();

export class EndpointRotation implements EndpointProgress {
  announced: SocketEndpoint | undefined;
  answered: SocketEndpoint | undefined;
  relay: SocketEndpoint | undefined;
  isRecent = false;
  isSearching = true;
  skipped = NOTHING;
  candidates: readonly EndpointCandidate[] = [];
  #planned: SocketEndpoint | undefined;
  #observedAt = NEVER;
  #answeredAt = NEVER;
  /** When the planned endpoint is given up. Undefined while no answer is expected. */
  #deadline: number | undefined;
  /** Completed rounds over all candidates since the last answer. */
  #rounds = 0;
  #phase: "round" | "pause" = "round";
  /** The candidates that did not answer in this round. */
  #failed = NOTHING;
  #hasSession = false;
  #needsCheck = false;

  /** Takes over a peer that an earlier agent configured. */
  static adopt(record: TunnelRecord): EndpointRotation {
    const { session, heardFrom, heardAt, readAt, isRelayed } = record;
    const rotation = new EndpointRotation();
    rotation.#hasSession = session === "current";
    rotation.#observedAt = readAt;
    if (session === "none" || heardFrom === undefined) return rotation;
    rotation.#recordAnswer(heardFrom, heardAt, isRelayed);
    rotation.isRecent = session === "current";
    // The tunnel may be idle, or that agent may have been trying this endpoint.
    rotation.#needsCheck = session === "expired";
    return rotation;
  }

  /** Returns whether the plan may change. */
  observe({ session, heardFrom, heardAt, missedAt, readAt: now, isRelayed }: TunnelRecord): boolean {
    const { answered, relay, isSearching, skipped } = this;
    if (heardAt > this.#observedAt && heardFrom !== undefined)
      this.#recordAnswer(heardFrom, heardAt, isRelayed);
    if (missedAt > Math.max(heardAt, this.#observedAt)) this.#deadline ??= now + UNANSWERED_MS;
    this.#hasSession = session === "current";
    this.#observedAt = now;
    this.isRecent = now - this.#answeredAt < SESSION_SECONDS * 1000;
    if (this.#deadline !== undefined && now >= this.#deadline) this.#advance(now);

    if (relay !== this.relay) return true;
    const hasMoved = answered !== this.answered && !sameEndpoint(this.answered, this.#planned);
    const hasInternal = this.candidates.some(({ source }) => source !== "annotation");
    return hasMoved || skipped !== this.skipped || (isSearching !== this.isSearching && hasInternal);
  }

  /** The tunnel has been moved to this relay address. If it does not answer there, the candidates get their turn again. */
  useRelay(endpoint: SocketEndpoint, now: number): void {
    this.#restart();
    this.relay = endpoint;
    this.isSearching = true;
    this.#observedAt = now;
    this.#deadline = now + UNANSWERED_MS;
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
    } else if (this.#phase === "pause" && candidates.some(isNew)) {
      this.#phase = "round";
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

  #recordAnswer(endpoint: SocketEndpoint, at: number, isRelayed: boolean): void {
    if (!isRelayed && !sameEndpoint(endpoint, this.answered)) this.answered = endpoint;
    if (!isRelayed) this.relay = undefined;
    else if (!sameEndpoint(endpoint, this.relay)) this.relay = endpoint;
    this.#answeredAt = at;
    this.isSearching = false;
    this.#restart();
  }

  #restart(): void {
    this.#deadline = undefined;
    this.#rounds = 0;
    this.#phase = "round";
    this.#failed = NOTHING;
    this.skipped = NOTHING;
  }

  /** Gives up the planned endpoint. After the last one, the tunnel pauses. */
  #advance(now: number): void {
    this.isSearching = true;
    this.#deadline = undefined;
    if (this.relay !== undefined) {
      this.relay = undefined;
      this.#deadline = this.#endOfTrial(now);
      return;
    }
    if (this.#planned === undefined || this.candidates.length < 2) {
      // Nothing else can be tried until another candidate appears.
      this.#pause();
      return;
    }
    const texts = this.candidates.map(({ endpoint }) => formatEndpoint(endpoint));
    const failed = new Set(this.#failed).add(formatEndpoint(this.#planned));
    if (texts.some((text) => !failed.has(text))) {
      this.#phase = "round";
      this.#failed = failed;
      this.skipped = failed;
    } else {
      const resting = restingIndex(this.candidates, this.answered);
      this.#rounds += 1;
      this.#pause();
      this.skipped = new Set(texts.filter((_, i) => i !== resting));
    }
    // The next plan sets the deadline again. This one applies if reconciles fail.
    this.#deadline = this.#endOfTrial(now);
  }

  #pause(): void {
    this.#phase = "pause";
    this.#failed = NOTHING;
  }

  #endOfTrial(now: number): number {
    if (this.#phase === "pause") {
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
