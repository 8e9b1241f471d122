/**
 * Decides which tunnels are due for a check of their MTU, and keeps the limits that the checks found. Pure.
 *
 * A limit belongs to the allowed IPs of a tunnel, not to its key. It therefore stays when another gateway of
 * the remote location takes over, and a restarted agent can read it back from the routes.
 */
import { NEVER, type TunnelRecord, type TunnelRecords } from "../../health/index.ts";
import type { Route } from "../../mesh/index.ts";
import type { PeerStatus, PublicKey } from "../../wireguard/index.ts";

/** Less than TCP's initial window of ten segments (RFC 6928), so one stalled connection triggers a check. */
const BUSY_BYTES = 8_000;

/** For the sampled tunnels, whose far end may be the only one that sends large packets. */
const QUIET_MS = 40_000;

/** Limits the probes of one round to about 100 kB while no path changes. */
const MAX_RUNNING = 64;

interface Tunnel {
  readonly record: TunnelRecord;
  /** The endpoint's address, which selects the path. */
  readonly address: string | undefined;
  /** The sent bytes that the last check covers, including its own probes. */
  checkedBytes: number;
  checkedAt: number;
}

/** Sizes of packets inside the tunnel. */
export interface MtuCheck {
  /** What the host's links and routes allow. */
  readonly configured: number;
  /** The smaller of `configured` and what the kernel had learned from ICMP errors, before the probes. */
  readonly largest: number;
  /** The same after the probes, which renew a path MTU that has expired. */
  readonly allowed: number;
  /** The largest size that passes. Undefined if the probes proved nothing. */
  readonly measured: number | undefined;
  readonly probeBytes: number;
}

export class TunnelMtus {
  #limits: ReadonlyMap<string, number>;
  /** The allowed IPs whose limit comes from lost probes, and not from the kernel or the previous agent. */
  readonly #measured = new Set<string>();
  #tunnels: Map<PublicKey, Tunnel> | undefined;
  readonly #running = new Set<PublicKey>();

  /** @param routes those that the previous agent left */
  constructor(routes: readonly Route[]) {
    this.#limits = new Map(
      routes.flatMap(({ link, destination, mtu }) =>
        link === "mesh" && mtu ? [[destination.text, mtu]] : [],
      ),
    );
  }

  /** By allowed IP. A change replaces the map. */
  get limits(): ReadonlyMap<string, number> {
    return this.#limits;
  }

  limitOf({ allowedIPs }: PeerStatus): number | undefined {
    const limits = allowedIPs.flatMap(({ text }) => this.#limits.get(text) ?? []);
    return limits.length === 0 ? undefined : Math.min(...limits);
  }

  /**
   * Returns the tunnels to check now. Call `record` or `cancel` for each of them.
   * @param peers the tunnels that may carry traffic
   * @param sampled the tunnels that are checked even while they are idle
   */
  takeDue(
    peers: readonly PeerStatus[],
    records: TunnelRecords,
    sampled: readonly PublicKey[],
    now: number,
  ): PeerStatus[] {
    const isDue = ({ record, checkedBytes, checkedAt }: Tunnel) =>
      record.totalSentBytes - checkedBytes >= BUSY_BYTES ||
      (now - checkedAt >= QUIET_MS && sampled.includes(record.publicKey));
    const due = this.#track(peers, records)
      .filter((tunnel) => tunnel.record.session === "current" && isDue(tunnel))
      .filter(({ record }) => !this.#running.has(record.publicKey))
      .sort((a, b) => (a.checkedAt === b.checkedAt ? 0 : a.checkedAt - b.checkedAt))
      .slice(0, MAX_RUNNING - this.#running.size);
    for (const tunnel of due) {
      tunnel.checkedAt = now;
      tunnel.checkedBytes = tunnel.record.totalSentBytes;
      this.#running.add(tunnel.record.publicKey);
    }
    const dueKeys = new Set(due.map(({ record }) => record.publicKey));
    return peers.filter(({ publicKey }) => dueKeys.has(publicKey));
  }

  cancel({ publicKey }: PeerStatus): void {
    this.#running.delete(publicKey);
  }

  record(peer: PeerStatus, { configured, largest, allowed, measured, probeBytes }: MtuCheck): void {
    this.cancel(peer);
    const tunnel = this.#tunnels?.get(peer.publicKey);
    if (tunnel === undefined) return;
    tunnel.checkedBytes += probeBytes;
    // A measured limit outlasts an outage. One from the kernel ends with the kernel's, even without probes.
    const kept = peer.allowedIPs.some(({ text }) => this.#measured.has(text))
      ? this.limitOf(peer)
      : undefined;
    for (const { text } of measured === undefined ? [] : peer.allowedIPs) {
      if (measured === largest) this.#measured.delete(text);
      else this.#measured.add(text);
    }
    const mtu = Math.min(allowed, measured ?? kept ?? allowed);
    const limit = mtu < configured ? mtu : undefined;
    if (peer.allowedIPs.every(({ text }) => this.#limits.get(text) === limit)) return;
    const limits = new Map(this.#limits);
    for (const { text } of peer.allowedIPs) {
      if (limit === undefined) limits.delete(text);
      else limits.set(text, limit);
    }
    this.#limits = limits;
  }

  #track(peers: readonly PeerStatus[], records: TunnelRecords): Tunnel[] {
    const known = this.#tunnels;
    const tunnels = peers.flatMap(({ publicKey }): Tunnel[] => {
      const [before, record] = [known?.get(publicKey), records.get(publicKey)];
      if (record === undefined) return [];
      const address = record.endpoint?.address.text;
      if (before?.record === record)
        return [address === before.address ? before : { ...before, address, checkedAt: NEVER }];
      // What was sent before the agent started must not wake every idle tunnel.
      return [{ record, address, checkedBytes: known ? 0 : record.totalSentBytes, checkedAt: NEVER }];
    });
    this.#tunnels = new Map(tunnels.map((tunnel) => [tunnel.record.publicKey, tunnel]));
    // A device is empty while wireguard-go restarts, and its paths are the same afterwards.
    if (this.#limits.size > 0 && peers.length > 0) {
      const held = new Set(peers.flatMap(({ allowedIPs }) => allowedIPs.map(({ text }) => text)));
      const kept = [...this.#limits].filter(([text]) => held.has(text));
      for (const text of this.#measured) if (!held.has(text)) this.#measured.delete(text);
      if (kept.length < this.#limits.size) this.#limits = new Map(kept);
    }
    return tunnels;
  }
}
