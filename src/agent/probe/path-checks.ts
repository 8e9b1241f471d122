/** Decides what the continuous checks probe in each round, and which paths are broken. Pure. */
import { NEVER, PathTracker, ROUND_MS, type TunnelRecords } from "../../health/index.ts";
import { type Family, isPublic } from "../../ip/index.ts";
import { isRelayAddress } from "../../mesh/index.ts";
import {
  areBothBehindNat,
  type BrokenPath,
  explainForwarding,
  explainHop,
  explainTunnel,
} from "../../status/index.ts";
import { formatEndpoint, type PublicKey } from "../../wireguard/index.ts";
import type { PlanSummary } from "../status/plan-summary.ts";
import { type Probe, type ProbeTarget, tunnelProbe } from "./addressing.ts";
import type { HopTargets } from "./local-targets.ts";
import { tunnelAddress } from "./targets.ts";

/** Silent tunnels outside the fixed samples that are probed in one round. */
const MAX_SUSPECTS = 16;

/** Reading a device takes about 50 microseconds per peer, so these pauses cost 0.2% and 2.5% of a core. */
const IDLE_PAUSE_PER_PEER_MS = 25;
const SUSPECT_PAUSE_PER_PEER_MS = 2;
const MAX_PAUSE_MS = 60_000;

export type CheckedPlan = Pick<
  PlanSummary,
  "port" | "nodes" | "peers" | "inboundOnly" | "probes" | "topology"
>;

export interface Check {
  /** A tunnel's public key, or a description of a path that starts in the location's network. */
  readonly key: string;
  readonly probe: Probe;
  /** A Peer runs no agent. */
  readonly isPeer?: boolean | undefined;
}

export interface CheckResult {
  /**
   * - `blocked`: this host's firewall refused the probe.
   * - `no-route`: the probe was not sent, because it would have left the mesh.
   * - `unreachable`: the address or its gateway does not answer ARP or neighbour discovery.
   */
  readonly outcome: "answered" | "lost" | "blocked" | "no-route" | "unreachable";
  /** For a `direct` probe, the gateway of the host's own route. */
  readonly router?: string | undefined;
}

/** `since` is on the monotonic clock. */
export interface KeyedPath extends BrokenPath {
  readonly key: string;
}

/** A round is `setPlan`, `recordTunnels` if the device is due, `due`, and `record` for each check. */
export class PathChecks {
  readonly #tracker = new PathTracker();
  readonly #results = new Map<string, CheckResult>();
  #plan: CheckedPlan;
  /** The probes that start in the location's network, by key. */
  #local: ReadonlyMap<string, ProbeTarget> = new Map();
  #records: TunnelRecords = new Map();
  /** The start of the last round that read the device. */
  #readAt = NEVER;
  /** The time of the last reading whose evidence has been counted. */
  #countedAt = NEVER;
  #isDeviceUnreadable = false;

  constructor(plan: CheckedPlan) {
    this.#plan = plan;
  }

  /** Without probes, only the counters of tunnels can be checked. */
  setPlan(plan: CheckedPlan, canProbe: boolean): void {
    this.#plan = plan;
    const { hops, forwarded } = plan.probes;
    const local = canProbe
      ? [...hops.flatMap(({ direct, carrier = direct }) => [direct, carrier]), ...forwarded]
      : [];
    this.#local = new Map(local.map((target) => [keyOf(target), target]));
    this.#tracker.retain((key) => this.#isPlanned(key));
    for (const key of this.#results.keys()) if (!canProbe || !this.#isPlanned(key)) this.#results.delete(key);
  }

  isDeviceDue(now: number): boolean {
    const interval = this.#readInterval(this.#tracker.hasSuspects);
    return now - this.#readAt >= interval - ROUND_MS / 2;
  }

  /**
   * Paths are declared broken only here, because the counters can prove that a tunnel works although its
   * probes are dropped.
   * @param records undefined if the device cannot be read
   */
  recordTunnels(records: TunnelRecords | undefined, now: number): void {
    const since = this.#countedAt;
    const hasBaseline = this.#records.size > 0;
    for (const [key, { answeredAt, missedAt, readAt }] of records ?? []) {
      this.#countedAt = readAt;
      if (!hasBaseline || !this.#isTunnel(key)) continue;
      // Packets that arrive say nothing about a route that diverts those that leave.
      const isRouted = this.#results.get(key)?.outcome !== "no-route";
      if (answeredAt > since && isRouted) this.#tracker.answered(key, this.#readAt);
      else if (missedAt > since) this.#tracker.missed(key, now - ROUND_MS);
    }
    this.#isDeviceUnreadable = records === undefined;
    this.#records = records ?? new Map();
    this.#readAt = now;
    this.#tracker.decide(now);
  }

  /** The fixed samples, and the silent tunnels whose turn it is. Other tunnels stay idle. */
  due(now: number): Check[] {
    const { probes } = this.#plan;
    // Many Peers answer only with WireGuard's keepalives, which would keep a large device under close watch.
    const samplesPeers = this.#readInterval(false) === ROUND_MS;
    const sample = new Set<string>([...probes.sampledTunnels, ...(samplesPeers ? probes.sampledPeers : [])]);
    const suspects = this.#tracker.takeTurns(
      MAX_SUSPECTS,
      now,
      (key) => this.#isTunnel(key) && !sample.has(key),
    );
    return [
      ...[...this.#local].map(([key, probe]) => ({ key, probe })),
      ...[...sample, ...suspects].flatMap((key) => this.#tunnelCheck(key as PublicKey)),
    ];
  }

  /** @param sentAt the start of the round */
  record({ key, isPeer }: Check, result: CheckResult, sentAt: number): void {
    const { outcome } = result;
    // A tunnel that this host may not ping is left to the counters, and so is a Peer without a route.
    const isTunnel = this.#isTunnel(key as PublicKey);
    if ((isTunnel && outcome === "blocked") || (isPeer && outcome === "no-route")) return;
    if (isTunnel && outcome !== "no-route") this.#results.delete(key);
    else this.#results.set(key, result);
    if (outcome === "answered") this.#tracker.answered(key, sentAt);
    else this.#tracker.missed(key, sentAt);
  }

  /** Whether a path is still checked, and answers. */
  works(key: string): boolean {
    return this.#isPlanned(key) && !this.#tracker.isSilent(key);
  }

  /** The paths in the location, which are few, and the keys of the tunnels, which `tunnel` describes. */
  broken(): { local: KeyedPath[]; tunnels: PublicKey[] } {
    const hops = this.#plan.probes.hops.flatMap((hop) => this.#brokenHop(hop));
    const forwarded = ([4, 6] as const).flatMap((family) => this.#brokenForwarding(family, hops));
    const tunnels = this.#tracker.silent.filter(
      (key): key is PublicKey => this.#isTunnel(key) && this.#tracker.brokenSince(key) !== undefined,
    );
    return { local: [...hops, ...forwarded], tunnels };
  }

  tunnel(key: PublicKey): KeyedPath {
    const { nodes, peers, port, inboundOnly, topology } = this.#plan;
    const node = nodes.get(key);
    const to = { kind: node === undefined ? "Peer" : "Node", name: node ?? peers.get(key) ?? "" } as const;
    const record = this.#records.get(key);
    const remote = topology.segments.find(({ leader }) => leader.name === node);
    // No firewall rule is wanted for a relay address.
    const isRelayed =
      record?.endpoint !== undefined && isRelayAddress(topology.relays, record.endpoint.address);
    const direct = isRelayed ? remote?.candidates[0]?.endpoint : record?.endpoint;
    const endpoint = direct && formatEndpoint(direct);
    const members = [topology.own, remote].flatMap(
      (segment) => segment?.members.filter((each) => each !== segment.leader) ?? [],
    );
    const history = {
      isTranslated: remote?.candidates.some(
        ({ source, endpoint }) => source === "discovered" && isPublic(endpoint.address),
      ),
      hasWorkedPrivately: remote?.internalEndpoint === "confirmed" || remote?.internalEndpoint === "lost",
    };
    const explanation = explainTunnel({
      to,
      endpoint,
      candidates: remote?.candidates.map((each) => formatEndpoint(each.endpoint)) ?? [],
      betterLeader: members.find(({ externalEndpoints }) => externalEndpoints.length > 0)?.name,
      port,
      isDeviceUnreadable: this.#isDeviceUnreadable,
      hasNoRoute: this.#results.get(key)?.outcome === "no-route",
      isOneWay: record?.state === "one-way",
      areBothBehindNat: areBothBehindNat(topology.ownNode, remote?.leader, history),
      isInboundOnly: inboundOnly.has(key),
    });
    const since = this.#tracker.brokenSince(key) ?? this.#readAt;
    return { key, kind: "tunnel", to, address: endpoint, since, ...explanation };
  }

  /** A firewall may drop plain probes and still pass the mesh's traffic, so `direct` alone proves little. */
  #brokenHop({ family, gateway, direct, carrier }: HopTargets): KeyedPath[] {
    const { node } = direct;
    const key = keyOf(carrier ?? direct);
    const since = this.#tracker.brokenSince(key);
    const forwarded = this.#forwarded(family).filter(({ via }) => via === node);
    if (since === undefined || forwarded.some((each) => this.#outcome(each) === "answered")) return [];
    const outcome = this.#outcome(direct);
    if (carrier === undefined && forwarded.length === 0 && outcome !== "unreachable") return [];
    const address = (outcome === "answered" ? gateway : direct.address).text;
    const explanation = explainHop(node, address, {
      isReachable: outcome === "answered",
      isEncapsulated: carrier?.path === "ipip",
      router: this.#results.get(keyOf(direct))?.router,
    });
    return [
      { key, kind: "next-hop", to: { kind: "Node", name: node }, family, address, since, ...explanation },
    ];
  }

  /** If any remote leader answers, the local one forwards, and reports its broken tunnels itself. */
  #brokenForwarding(family: Family, hops: readonly KeyedPath[]): KeyedPath[] {
    const forwarded = this.#forwarded(family);
    const paths = forwarded.flatMap((target): KeyedPath[] => {
      const { node, via = "" } = target;
      const key = keyOf(target);
      const since = this.#tracker.brokenSince(key);
      if (since === undefined || hops.some(({ to }) => to.name === via)) return [];
      const address = this.#plan.topology.own?.leader.internalIPs[0]?.address.text ?? "";
      const explanation = explainForwarding(via, address, node, family);
      return [
        {
          key,
          kind: "forwarded",
          to: { kind: "Node", name: node },
          via,
          family,
          address,
          since,
          ...explanation,
        },
      ];
    });
    return paths.length === forwarded.length ? paths : [];
  }

  #readInterval(hasSuspects: boolean): number {
    const pause = this.#records.size * (hasSuspects ? SUSPECT_PAUSE_PER_PEER_MS : IDLE_PAUSE_PER_PEER_MS);
    return Math.min(MAX_PAUSE_MS, Math.max(ROUND_MS, pause));
  }

  #forwarded(family: Family): ProbeTarget[] {
    return this.#plan.probes.forwarded.filter(({ address }) => address.family === family);
  }

  #outcome(target: ProbeTarget): CheckResult["outcome"] | undefined {
    return this.#results.get(keyOf(target))?.outcome;
  }

  #tunnelCheck(key: PublicKey): Check[] {
    const { nodes, topology } = this.#plan;
    const isPeer = !nodes.has(key);
    const address = tunnelAddress(this.#plan, key);
    return address === undefined ? [] : [{ key, probe: tunnelProbe(topology, address), isPeer }];
  }

  /** A Peer without an endpoint, such as a laptop, may be offline. */
  #isTunnel(key: string): boolean {
    const { nodes, probes } = this.#plan;
    return nodes.has(key as PublicKey) || probes.peers.has(key as PublicKey);
  }

  #isPlanned(key: string): boolean {
    return this.#isTunnel(key) || this.#local.has(key);
  }
}

function keyOf({ path, node, via = "", address }: ProbeTarget): string {
  return `${path} ${node} ${via} ${address.text}`;
}
