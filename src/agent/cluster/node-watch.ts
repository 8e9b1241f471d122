/** Feeds Node events to the liveness tracker, and decides which of them need a reconcile. */
import {
  AgentLivenessTracker,
  type CheckInTiming,
  type Liveness,
  PAUSE_ENDED,
  PAUSED,
  type WatchState,
} from "../../health/index.ts";
import { familyBits, type Prefix, parsePrefix } from "../../ip/index.ts";
import type { Change } from "../../kube/index.ts";
import {
  AGENT_ANNOTATION,
  ANNOTATIONS,
  agentInfoOf,
  annotationsOf,
  announcedVersion,
  apiServerAttempt,
  checkInTiming,
  type HostState,
  lastSeenOf,
  meshMode,
  type NodeObject,
  offersPause,
  STALE_METRIC,
  vouchedNodes,
  withoutCheckIn,
} from "../../mesh/index.ts";
import { type Clock, every } from "../../runtime/index.ts";
import type { ObjectCache } from "../dependencies.ts";

/** A missing check-in produces no event, so it is polled for. This bounds the delay in noticing it. */
const POLL_MS = 2_000;

export interface NodeWatchOptions {
  readonly nodes: ObjectCache<NodeObject>;
  readonly clock: Clock;
  readonly hostname: string;
  /** Requests a reconcile. The change is given if it is that of a live node. */
  readonly onChange: (change?: { readonly previous: NodeObject; readonly object: NodeObject }) => void;
}

export class NodeWatch {
  readonly #options: NodeWatchOptions;
  readonly #tracker = new AgentLivenessTracker();
  /** As of the last reconcile. An event that can change it triggers the next one. */
  #timing: CheckInTiming = "timestamp";
  #staleCount = 0;
  /** Only these nodes can go stale. */
  #unpaused = new Set<string>();
  #vouched = "";
  /** Which route to the API server is being tried. */
  #routeAttempt = 0;
  #hasAdopted = false;
  /** The last contact at which this node's pause still held, or 0. */
  #pausedAt = 0;
  #stopPolling: (() => void) | undefined;

  constructor(options: NodeWatchOptions) {
    this.#options = options;
  }

  start(): void {
    this.#stopPolling ??= every(this.#options.clock, POLL_MS, () => this.#poll());
  }

  stop(): void {
    this.#stopPolling?.();
  }

  /** In a large mesh nearly every event is the check-in of a live node, which must not cost a reconcile. */
  handle(change: Change<NodeObject>): void {
    const state = this.#watchState();
    this.#tracker.recordContact(state);
    const wasAlive = change.kind === "changed" && this.#isAlive(change.previous, this.#tracker.peek(state));
    if (!wasAlive || this.#affectsPause(change)) this.#options.onChange();
    else if (!differsOnlyInCheckIn(change.previous, change.object)) this.#options.onChange(change);
    if (change.kind === "removed") this.#tracker.forget(change.name);
    if (change.kind === "removed" || lastSeenOf(change.object) === PAUSED) this.#unpaused.delete(change.name);
    else this.#unpaused.add(change.name);
    if (change.kind === "changed" && lastSeenOf(change.previous) !== lastSeenOf(change.object)) {
      this.#tracker.recordCheckIn(change.name, state.now);
    }
  }

  /** Whether this agent may have to check in at once. */
  #affectsPause({ name, previous, object }: Extract<Change<NodeObject>, { kind: "changed" }>): boolean {
    const hasEnded = name === this.#options.hostname && lastSeenOf(object) === PAUSE_ENDED;
    return hasEnded || offersPause(previous) !== offersPause(object);
  }

  /** The liveness for one reconcile. The first call adopts the nodes that are configured on the host. */
  liveness(host: HostState): Liveness {
    const nodes = [...this.#options.nodes.items().values()];
    const state = this.#watchState();
    if (!this.#hasAdopted)
      this.#tracker.adopt(nodes.map(identityOf), configurationOf(host), state.lastContact);
    this.#hasAdopted = true;
    this.#timing = checkInTiming(meshMode(nodes));
    this.#unpaused = new Set(
      nodes.flatMap((node) => (lastSeenOf(node) === PAUSED ? [] : node.metadata.name)),
    );
    this.#staleCount = this.#countStale(state);
    this.#vouched = this.#listVouched(this.#staleCount, state);
    return this.#tracker.evaluate(state);
  }

  #poll(): void {
    const state = this.#watchState();
    // Without check-ins, most contacts bring no event.
    this.#tracker.recordContact(state);
    const staleCount = this.#countStale(state);
    const routeAttempt = apiServerAttempt(state.now - state.lastContact);
    const vouched = this.#listVouched(staleCount, state);
    const hasMembersChanged = staleCount > this.#staleCount || vouched !== this.#vouched;
    if (hasMembersChanged || routeAttempt !== this.#routeAttempt) this.#options.onChange();
    this.#vouched = vouched;
    this.#staleCount = staleCount;
    this.#routeAttempt = routeAttempt;
  }

  #countStale(state: WatchState): number {
    const liveness = this.#tracker.peek(state);
    const nodes = this.#options.nodes.items();
    let count = 0;
    for (const name of this.#unpaused) {
      const node = nodes.get(name);
      if (node && !this.#isAlive(node, liveness)) count += 1;
    }
    return count;
  }

  #listVouched(staleCount: number, state: WatchState): string {
    const nodes = this.#options.nodes.items();
    if (staleCount === 0) return "";
    const liveness = this.#tracker.peek(state);
    return [...vouchedNodes([...nodes.values()], (node) => !this.#isAlive(node, liveness))].join();
  }

  #isAlive(node: NodeObject, liveness: Liveness): boolean {
    return liveness.isAlive({ name: node.metadata.name, lastSeen: lastSeenOf(node) }, this.#timing);
  }

  #watchState(): WatchState {
    const { nodes, hostname, clock } = this.#options;
    const now = clock.now();
    const lastContact = Math.floor((nodes.lastContactAt ?? now) / 1000);
    const lastSeen = lastSeenOf(nodes.items().get(hostname));
    if (lastSeen === PAUSED) this.#pausedAt = lastContact;
    const localLastSeen = lastSeen === PAUSED ? 0 : lastSeen === PAUSE_ENDED ? this.#pausedAt : lastSeen;
    return { now: Math.floor(now / 1000), lastContact, localLastSeen };
  }
}

/** A new claim needs no reconcile here: the failover runner applies it, and only if it changes a leader. */
function differsOnlyInCheckIn(a: NodeObject, b: NodeObject): boolean {
  const version = announcedVersion(a);
  const isSameAgent = (version !== undefined && version === announcedVersion(b)) || announcesSame(a, b);
  return isSameAgent && jsonWithoutCheckIn(a) === jsonWithoutCheckIn(b);
}

function announcesSame(previous: NodeObject, node: NodeObject): boolean {
  const [a, b] = [agentInfoOf(previous), agentInfoOf(node)];
  return (
    a.level === b.level &&
    (b.claim !== undefined || a.claim === undefined) &&
    a.isBehindNat === b.isBehindNat &&
    JSON.stringify(a.vxlan) === JSON.stringify(b.vxlan) &&
    a.hasWireGuardFailure === b.hasWireGuardFailure
  );
}

function jsonWithoutCheckIn(node: NodeObject): string {
  const { metadata, ...rest } = withoutCheckIn(node);
  return JSON.stringify([
    rest,
    { ...metadata, annotations: { ...metadata.annotations, [AGENT_ANNOTATION]: "" } },
  ]);
}

function identityOf(node: NodeObject) {
  return {
    name: node.metadata.name,
    lastSeen: lastSeenOf(node),
    publicKey: annotationsOf(node)[ANNOTATIONS.key]?.trim() || undefined,
    podCIDR: parsePrefix(node.spec?.podCIDR ?? node.spec?.podCIDRs?.[0] ?? "")?.text,
  };
}

/** Omits what the previous agent kept for stale nodes: marked pod CIDRs, and peers that have only single addresses. */
function configurationOf({ mesh, routes, firewall }: HostState) {
  const marks = routes.filter(({ metric }) => metric === STALE_METRIC);
  const stale = new Set(marks.map(({ destination }) => destination.base.text));
  const isLive = ({ base }: Prefix) => !stale.has(base.text);
  const isLiveRange = (prefix: Prefix) => isLive(prefix) && prefix.length < familyBits(prefix.family);
  const peers = mesh?.device.peers.filter(({ allowedIPs }) => allowedIPs.some(isLiveRange));
  const routed = routes
    .flatMap(({ kind, destination }) => (kind === "unicast" ? destination : []))
    .filter(isLive);
  // In add-on mode a remote pod CIDR is routed as two halves. The lower half has the same base address.
  const wholes = firewall?.overlayPorts ? routed.map(({ base, length }) => `${base.text}/${length - 1}`) : [];
  return {
    peerKeys: new Set(peers?.map(({ publicKey }) => publicKey)),
    routedPrefixes: new Set([...routed.map(({ text }) => text), ...wholes]),
  };
}
