/**
 * Compares the tunnels' records with what the plan expects of them. It decides which peers get another handshake,
 * which are unresponsive, when to plan again, and how closely the device must be watched. Pure.
 */
import type { TunnelRecord, TunnelRecords } from "../../health/index.ts";
import { type EndpointChoice, remoteEnds, type Topology } from "../../mesh/index.ts";
import {
  type AppliedPeer,
  type PublicKey,
  type SocketEndpoint,
  sameEndpoint,
} from "../../wireguard/index.ts";
import { EndpointRotation } from "./endpoint-rotation.ts";
import { standbyPeers } from "./standby-peers.ts";

/**
 * A joining node's first handshake often arrives before the others know its key, they cannot reach it if it is
 * behind NAT, and WireGuard itself retries only after 5 s. The node is known everywhere within about a second.
 */
const MAX_RETRIES = 4;

/**
 * A retry removes the peer, for which the kernel waits for an RCU grace period while it holds the machine-wide RTNL
 * lock (`wg_peer_remove` in drivers/net/wireguard/peer.c). The other peers wait for WireGuard's own retry.
 */
const MAX_RETRIES_PER_POLL = 8;

/** A standby may stay unreachable for good, for example if a firewall admits only the leader. */
const STANDBY_HANDSHAKE_POLLS = 15;

/**
 * - `waiting`: a tunnel is waiting for an answer.
 * - `idle`: a tunnel carries traffic, and could move to another endpoint if it stopped working.
 * - `standby`: only standby tunnels could, and they work or have been dead for a round.
 * - `none`: no reading would change anything before the next resync.
 */
export type Urgency = "waiting" | "idle" | "standby" | "none";

/**
 * - `active`: carries traffic.
 * - `roaming`: a Peer without a configured endpoint, such as a laptop, which may be offline.
 * - `standby`: carries no traffic until a failover.
 * - `unknowing`: a standby tunnel to a Peer that may not have this host's key.
 */
type Role = "active" | "roaming" | "standby" | "unknowing";

class Tunnel {
  role: Role = "active";
  endpoint: SocketEndpoint | undefined;
  hasKeepalive = false;
  /**
   * The peer cannot be reached first, and so gets no handshake retries. A retry recreates the peer; if that
   * discards a handshake that the peer has just initiated, the peer takes 15 s to notice.
   */
  isInboundOnly = false;
  /** Both count from when a handshake became outstanding. */
  polls = 0;
  retries = 0;
  /** The endpoint of the current session and the planned one, at the last poll. */
  #polledActual: SocketEndpoint | undefined;
  #polledPlanned: SocketEndpoint | undefined;

  get isStandby(): boolean {
    return this.role === "standby" || this.role === "unknowing";
  }

  configure({ endpoint, persistentKeepalive }: AppliedPeer, isInboundOnly: boolean): void {
    this.endpoint = endpoint;
    this.hasKeepalive = persistentKeepalive > 0;
    this.isInboundOnly = isInboundOnly;
  }

  /** Whether it lacks a session that it should have: it has a keepalive, or an endpoint and never responded. */
  awaitsHandshake(record: TunnelRecord | undefined): boolean {
    const session = record?.session ?? "none";
    if (session === "current" || this.role === "unknowing") return false;
    return this.hasKeepalive || (session === "none" && this.endpoint !== undefined);
  }

  /** Whether it should raise an alert. An idle tunnel without a session is healthy. */
  isUnresponsive({ session, state }: TunnelRecord): boolean {
    if (session === "current" || this.role !== "active") return false;
    return state !== "idle" || (session === "none" && this.endpoint !== undefined);
  }

  /** Returns whether an endpoint was learned, moved or lost. A move that the agent itself made does not count. */
  pollEndpoint(record: TunnelRecord | undefined): boolean {
    const [before, plannedBefore] = [this.#polledActual, this.#polledPlanned];
    // An endpoint without a session is only what was configured, and proves nothing.
    const actual = record?.session === "current" ? record.endpoint : undefined;
    this.#polledActual = actual;
    this.#polledPlanned = this.endpoint;
    if (sameEndpoint(actual, before)) return false;
    const isReplanned = before !== undefined && !sameEndpoint(this.endpoint, plannedBefore);
    return !(isReplanned && sameEndpoint(actual, this.endpoint));
  }
}

export class PlannedTunnels {
  #tunnels = new Map<PublicKey, Tunnel>();
  /** Only tunnels to nodes have candidates. */
  #rotations = new Map<PublicKey, EndpointRotation>();
  #unresponsive = new Set<PublicKey>();
  #retried: PublicKey[] = [];
  #hasPlan = false;

  get isEmpty(): boolean {
    return this.#tunnels.size === 0;
  }

  /** The peers that should have answered, as of the last poll. */
  get unresponsive(): ReadonlySet<PublicKey> {
    return this.#unresponsive;
  }

  get rotations(): ReadonlyMap<PublicKey, EndpointRotation> {
    return this.#rotations;
  }

  /** The peers that have this host's key. */
  get knowing(): PublicKey[] {
    return [...this.#tunnels].flatMap(([publicKey, { role }]) => (role === "unknowing" ? [] : publicKey));
  }

  /** How closely the endpoint rotation needs the device watched. Only tunnels with another candidate count. */
  get rotationUrgency(): Urgency {
    let urgency: Urgency = "none";
    for (const [publicKey, { candidates, isWaiting, isDead }] of this.#rotations) {
      if (candidates.length < 2) continue;
      const isStandby = this.isStandby(publicKey);
      if (isWaiting && !(isStandby && isDead)) return "waiting";
      if (urgency !== "idle") urgency = isStandby ? "standby" : "idle";
    }
    return urgency;
  }

  isStandby(publicKey: PublicKey): boolean {
    return this.#tunnels.get(publicKey)?.isStandby === true;
  }

  hasKeepalive(publicKey: PublicKey): boolean {
    return this.#tunnels.get(publicKey)?.hasKeepalive === true;
  }

  /**
   * Records an applied plan. Returns the peers that must be sent a packet, to try their endpoint.
   * @param stale the keys of stale nodes. One that is relayed keeps its relay, because its agent cannot find another way.
   */
  track(
    peers: readonly AppliedPeer[],
    inboundOnly: ReadonlySet<PublicKey>,
    topology: Topology,
    now: number,
    stale: ReadonlyMap<PublicKey, unknown> = new Map(),
  ) {
    const [tunnels, rotations] = [this.#tunnels, this.#rotations];
    this.#tunnels = new Map();
    this.#rotations = new Map([...rotations].filter(([key, { relay }]) => relay && stale.has(key)));
    this.#hasPlan = true;
    for (const peer of peers) {
      const tunnel = tunnels.get(peer.publicKey) ?? new Tunnel();
      tunnel.configure(peer, inboundOnly.has(peer.publicKey));
      this.#tunnels.set(peer.publicKey, tunnel);
    }
    this.trackLeaders(topology);
    return remoteEnds(topology).flatMap((end) => {
      const { publicKey } = end.node;
      const rotation = rotations.get(publicKey) ?? new EndpointRotation();
      this.#rotations.set(publicKey, rotation);
      return rotation.plan(end, now) ? publicKey : [];
    });
  }

  /** Records which tunnels carry traffic. Enough after a change of leaders, which moves no endpoint. */
  trackLeaders(topology: Topology): void {
    const { all, unknowing } = standbyPeers(topology);
    const roaming = new Set(topology.peers.flatMap(({ facts }) => (facts.endpoint ? [] : facts.publicKey)));
    for (const [publicKey, tunnel] of this.#tunnels) {
      if (all.has(publicKey)) tunnel.role = unknowing.has(publicKey) ? "unknowing" : "standby";
      else tunnel.role = roaming.has(publicKey) ? "roaming" : "active";
    }
    for (const publicKey of all) this.#unresponsive.delete(publicKey);
  }

  /**
   * Records one peer that was planned again without the rest of the device.
   * @param choice undefined for a Peer
   */
  patch(peer: AppliedPeer, isInboundOnly: boolean, choice: EndpointChoice | undefined, now: number) {
    const tunnel = this.#tunnels.get(peer.publicKey);
    const rotation = this.#rotations.get(peer.publicKey);
    if (tunnel === undefined) return { needsContact: false, needsPoll: false };
    tunnel.configure(peer, isInboundOnly);
    const needsContact = choice !== undefined && rotation?.plan(choice, now) === true;
    return { needsContact, needsPoll: choice === undefined || rotation?.isWaiting === true };
  }

  /** Gives every peer a new set of handshake retries. */
  restartHandshakes(): void {
    for (const tunnel of this.#tunnels.values()) tunnel.polls = tunnel.retries = 0;
  }

  /** Advances the endpoint rotation. Returns the tunnels whose plan may change. */
  rotate(records: TunnelRecords): PublicKey[] {
    const changed: PublicKey[] = [];
    for (const [publicKey, record] of records) {
      const rotation = this.#rotations.get(publicKey);
      if (rotation?.observe(record)) changed.push(publicKey);
      if (rotation === undefined && !this.#hasPlan)
        this.#rotations.set(publicKey, EndpointRotation.adopt(record));
    }
    return changed;
  }

  /** Call it once for each poll, because it counts the retries. */
  poll(records: TunnelRecords) {
    const retry: PublicKey[] = [];
    let [hasEndpointChanged, isWaiting] = [false, false];
    this.#unresponsive = new Set();
    for (const [publicKey, tunnel] of this.#tunnels) {
      const record = records.get(publicKey);
      if (tunnel.pollEndpoint(record)) hasEndpointChanged = true;
      if (record !== undefined && tunnel.isUnresponsive(record)) this.#unresponsive.add(publicKey);
      if (!tunnel.awaitsHandshake(record)) {
        tunnel.polls = tunnel.retries = 0;
        continue;
      }
      tunnel.polls += 1;
      if (!tunnel.isStandby || tunnel.polls < STANDBY_HANDSHAKE_POLLS) isWaiting = true;
      if (!tunnel.isInboundOnly && ++tunnel.retries <= MAX_RETRIES) retry.push(publicKey);
    }
    return {
      retry: this.#takeTurn(retry),
      hasEndpointChanged,
      isWaiting: isWaiting || this.#unresponsive.size > 0,
    };
  }

  /** Tunnels that carry traffic come first. Those that had the last turn come last, because they may be dead. */
  #takeTurn(due: readonly PublicKey[]): PublicKey[] {
    const rank = (key: PublicKey) => Number(this.isStandby(key)) + 2 * Number(this.#retried.includes(key));
    this.#retried =
      due.length <= MAX_RETRIES_PER_POLL
        ? [...due]
        : due.toSorted((a, b) => rank(a) - rank(b)).slice(0, MAX_RETRIES_PER_POLL);
    return this.#retried;
  }
}
