/** Reads what changes between reconciles, when `/status` or `/metrics` asks for it. Nothing runs otherwise. */
import { type Address, containsAddress, isPublic } from "../../ip/index.ts";
import type { countAccessPackets, DeviceDriver } from "../../linux/index.ts";
import { remoteEndsByKey, type Topology } from "../../mesh/index.ts";
import { type Clock, errorMessage } from "../../runtime/index.ts";
import {
  type ApiStatus,
  explainRelay,
  type FailoverStatus,
  type ForwardingStatus,
  type LiveStatus,
  type PathStatus,
  type RelayStatus,
  type TunnelOwner,
  type TunnelStatus,
} from "../../status/index.ts";
import { formatEndpoint, type PeerStatus, type PublicKey } from "../../wireguard/index.ts";
import type { AgentOptions } from "../options.ts";
import type { TunnelMonitor } from "../wireguard/tunnel-monitor.ts";
import { type AgentMetrics, setTunnelMetrics, TUNNEL_METRIC_PREFIX } from "./metrics.ts";
import { isNodeOrPod, type PlanSummary } from "./plan-summary.ts";

export interface LiveDependencies {
  readonly tunnels: Pick<TunnelMonitor, "read" | "unresponsive" | "candidatesOf" | "progress">;
  readonly wireguard: DeviceDriver["kind"];
  readonly plan: () => PlanSummary | undefined;
  readonly api: () => ApiStatus;
  readonly forwarding: () => ForwardingStatus;
  readonly paths?: () => PathStatus;
  readonly failover?: () => FailoverStatus | undefined;
  readonly countAccessPackets?: typeof countAccessPackets;
  readonly metrics: AgentMetrics;
  readonly clock: Clock;
}

/**
 * Any pod may scrape. The tunnel metrics are therefore reused for a second, or for this multiple of the CPU
 * time that they took, so that scrapes spend about 2% of a core on reading the device.
 */
const REUSE_MS = 1_000;
const REUSE_PER_CPU_TIME = 50;
const MAX_REUSE_MS = 15_000;

type Tunnels = Pick<LiveStatus, "tunnels" | "standbyTunnels" | "tunnelsError">;

export class LiveReader {
  readonly #options: AgentOptions;
  readonly #deps: LiveDependencies;
  readonly #startedAt: number;
  #refreshing: Promise<void> = Promise.resolve();
  #refreshDueAt = Number.NEGATIVE_INFINITY;

  constructor(options: AgentOptions, deps: LiveDependencies) {
    this.#options = options;
    this.#deps = deps;
    this.#startedAt = deps.clock.now();
  }

  async status(): Promise<LiveStatus> {
    const tunnels = await this.#tunnels();
    const { wireguard, api, forwarding, clock } = this.#deps;
    const { granularity, subnet, encapsulate, compatibility, topologyLabel, port } = this.#options.mesh;
    const plan = this.#deps.plan();
    return {
      startedAt: this.#startedAt,
      settings: {
        granularity,
        subnet: subnet.text,
        encapsulate,
        ...(this.#options.vxlan && { vxlan: true }),
        compatibility,
        topologyLabel,
        interface: this.#options.interface,
        port: plan?.port ?? port,
        mtu: plan?.mtu,
        wireguard,
        resyncPeriodSeconds: this.#options.resyncPeriod,
      },
      api: api(),
      forwarding: forwarding(),
      paths: this.#deps.paths?.(),
      failover: this.#deps.failover?.(),
      ...tunnels,
      now: clock.now(),
    };
  }

  /**
   * The agent's metrics, in the Prometheus text format. The tunnel metrics show when each Peer is connected,
   * so clients on the Internet do not get them.
   * @param client the address of the scraper
   */
  async metrics(client: Address | undefined): Promise<string> {
    const { registry } = this.#deps.metrics;
    if (client === undefined || (isPublic(client) && !isNodeOrPod(client, this.#deps.plan())))
      return registry.render((name) => !name.startsWith(TUNNEL_METRIC_PREFIX));
    if (this.#deps.clock.elapsed() >= this.#refreshDueAt) this.#refreshing = this.#refreshTunnelMetrics();
    await this.#refreshing;
    return registry.render();
  }

  async #refreshTunnelMetrics(): Promise<void> {
    const { metrics, clock } = this.#deps;
    this.#refreshDueAt = Number.POSITIVE_INFINITY;
    const start = clock.elapsed();
    const cpuBefore = process.cpuUsage();
    const { tunnels, standbyTunnels } = await this.#tunnels();
    setTunnelMetrics(metrics, this.#options.interface, tunnels, standbyTunnels);
    await this.#refreshAccessMetrics();
    const { user, system } = process.cpuUsage(cpuBefore);
    // The process's CPU time includes any reconcile that ran meanwhile, so the pause needs an upper bound.
    const pause = Math.min(MAX_REUSE_MS, ((user + system) / 1_000) * REUSE_PER_CPU_TIME);
    this.#refreshDueAt = start + Math.max(REUSE_MS, pause);
  }

  /** Each count starts an nft process, so only gateways that have Peers read them. */
  async #refreshAccessMetrics(): Promise<void> {
    const { metrics, plan, countAccessPackets } = this.#deps;
    const hasPeers = Boolean(plan()?.peers.size);
    const counts = [];
    for (const verdict of hasPeers ? (["allowed", "denied"] as const) : [])
      counts.push({ verdict, packets: await countAccessPackets?.(verdict).catch(() => undefined) });
    metrics.accessPackets.clear();
    for (const { verdict, packets } of counts)
      if (packets !== undefined) metrics.accessPackets.add(packets, { verdict });
  }

  /** Never rejects, because a hung device must not fail the whole scrape or status. */
  async #tunnels(): Promise<Tunnels> {
    try {
      const device = await this.#deps.tunnels.read();
      const plan = this.#deps.plan();
      if (device !== undefined) {
        const select = (isStandby: boolean) =>
          device.peers
            .filter(({ publicKey }) => !plan?.stale?.has(publicKey))
            .filter(({ publicKey }) => (plan?.standby?.has(publicKey) === true) === isStandby)
            .map((peer) => tunnelStatus(peer, plan, this.#deps.tunnels));
        const standbyTunnels = select(true);
        return { tunnels: select(false), ...(standbyTunnels.length > 0 && { standbyTunnels }) };
      }
      const isPlanned = plan?.mtu !== undefined;
      return {
        tunnels: [],
        tunnelsError: isPlanned ? `the link ${this.#options.interface} does not exist` : undefined,
      };
    } catch (error) {
      return { tunnels: [], tunnelsError: errorMessage(error) };
    }
  }
}

/** Copies field by field, because the device's peer also has the preshared key. */
function tunnelStatus(
  peer: PeerStatus,
  plan: PlanSummary | undefined,
  tunnels: LiveDependencies["tunnels"],
): TunnelStatus {
  const { publicKey, endpoint, latestHandshake, receivedBytes, sentBytes, persistentKeepalive } = peer;
  const candidates = tunnels.candidatesOf(publicKey).map((each) => formatEndpoint(each.endpoint));
  const relay =
    plan && endpoint && relayStatus(publicKey, endpoint.address, plan.topology, candidates, tunnels);
  return {
    publicKey,
    owner: plan && ownerOf(publicKey, plan),
    endpoint: endpoint && formatEndpoint(endpoint),
    candidates: candidates.length > (relay ? 0 : 1) ? candidates : undefined,
    ...(relay && { relay }),
    latestHandshake,
    receivedBytes,
    sentBytes,
    persistentKeepalive,
    inboundOnly: plan?.inboundOnly.has(publicKey) ?? false,
    unresponsive: tunnels.unresponsive.has(publicKey),
  };
}

function relayStatus(
  publicKey: PublicKey,
  address: Address,
  topology: Topology,
  candidates: readonly string[],
  { progress }: LiveDependencies["tunnels"],
): RelayStatus | undefined {
  const via = topology.relays?.usable.find(({ block }) => containsAddress(block, address))?.name;
  const end = via === undefined ? undefined : remoteEndsByKey(topology).get(publicKey);
  if (via === undefined || end === undefined) return undefined;
  const answered = progress.get(publicKey)?.answered;
  return explainRelay(via, [topology.ownNode, end.node], candidates, {
    isTranslated: end.candidates.some(
      ({ source, endpoint }) => source === "discovered" && isPublic(endpoint.address),
    ),
    hasWorkedPrivately: answered !== undefined && !isPublic(answered.address),
  });
}

function ownerOf(publicKey: PublicKey, { nodes, peers, standby }: PlanSummary): TunnelOwner | undefined {
  const node = nodes.get(publicKey);
  if (node !== undefined) return { kind: "Node", name: node };
  const peer = peers.get(publicKey);
  return peer === undefined ? standby?.get(publicKey) : { kind: "Peer", name: peer };
}
