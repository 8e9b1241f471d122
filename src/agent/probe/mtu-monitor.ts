/**
 * Discovers the MTU of each tunnel's path. Two signs are needed, because either can come alone. A path that
 * drops packets silently loses large probes. A path that sends ICMP errors teaches the kernel, which then
 * fragments single packets, so probes pass, but rejects the batches in which wireguard-go sends bulk traffic.
 */
import { setMaxListeners } from "node:events";
import type { Address } from "../../ip/index.ts";
import type { HostDriver, Prober } from "../../linux/index.ts";
import { configuredMtu, innerMtu, isRelayAddress, type Route, routeMtu } from "../../mesh/index.ts";
import type { Clock } from "../../runtime/index.ts";
import type { Logger } from "../../telemetry/index.ts";
import type { PeerStatus, PublicKey } from "../../wireguard/index.ts";
import type { AgentOptions } from "../options.ts";
import type { PlanSummary } from "../status/plan-summary.ts";
import type { TunnelMonitor } from "../wireguard/tunnel-monitor.ts";
import { echoRequest, singleAddress, tunnelProbe } from "./addressing.ts";
import { searchMtu } from "./mtu-search.ts";
import { tunnelAddress } from "./targets.ts";
import { type MtuCheck, TunnelMtus } from "./tunnel-mtus.ts";

export interface MtuMonitorDependencies {
  readonly plan: () => PlanSummary | undefined;
  readonly prober: Prober;
  readonly tunnels: Pick<TunnelMonitor, "records">;
  readonly host: Pick<HostDriver, "pathMtus" | "learnedMtu">;
  /** Called when the limits have changed. */
  readonly onChange: () => void;
  readonly log: Logger;
  readonly clock: Clock;
}

export class MtuMonitor {
  readonly #options: Pick<AgentOptions, "mtu" | "probePaths">;
  readonly #deps: MtuMonitorDependencies;
  readonly #stop = new AbortController();
  #mtus: TunnelMtus | undefined;

  constructor(options: Pick<AgentOptions, "mtu" | "probePaths">, deps: MtuMonitorDependencies) {
    this.#options = options;
    this.#deps = deps;
    // Every probe listens to this signal.
    setMaxListeners(0, this.#stop.signal);
  }

  /** The limits by allowed IP. The first call adopts those of the host's routes. */
  limits(routes: readonly Route[]): ReadonlyMap<string, number> {
    this.#mtus ??= new TunnelMtus(routes);
    return this.#mtus.limits;
  }

  /** Starts the checks that a new reading of the device makes due. */
  handlePeers(peers: readonly PeerStatus[]): void {
    const { tunnels, clock, log } = this.#deps;
    const [plan, mtus] = [this.#deps.plan(), this.#mtus];
    if (plan === undefined || mtus === undefined) return;
    const active = peers.filter(
      ({ publicKey }) => nodeName(plan, publicKey) !== undefined || plan.peers.has(publicKey),
    );
    const { sampledTunnels } = plan.probes;
    for (const peer of mtus.takeDue(active, tunnels.records, sampledTunnels, clock.elapsed())) {
      this.#update(mtus, plan, peer).catch((error) => {
        mtus.cancel(peer);
        log.error("cannot check the MTU of a tunnel", { error });
      });
    }
  }

  stop(): void {
    this.#stop.abort();
  }

  async #update(mtus: TunnelMtus, plan: PlanSummary, peer: PeerStatus): Promise<void> {
    const [before, limits] = [mtus.limitOf(peer), mtus.limits];
    const check = await this.#check(plan, peer, before);
    if (check === undefined || this.#stop.signal.aborted) return mtus.cancel(peer);
    mtus.record(peer, check);
    const routed = (limit = check.configured) => routeMtu(limit, plan.mtu ?? limit);
    const mtu = routed(mtus.limitOf(peer));
    if (mtu !== routed(before)) {
      const node = nodeName(plan, peer.publicKey);
      const to = node === undefined ? `Peer/${plan.peers.get(peer.publicKey)}` : `Node/${node}`;
      this.#deps.log.info("the MTU of a tunnel has changed", { to, mtu, configured: check.configured });
    }
    if (mtus.limits !== limits) this.#deps.onChange();
  }

  async #check(plan: PlanSummary, peer: PeerStatus, limit = Infinity): Promise<MtuCheck | undefined> {
    const { host, prober } = this.#deps;
    const { mtu: linkMtu, port, topology } = plan;
    const endpoint = peer.endpoint?.address;
    if (linkMtu === undefined || port === undefined || endpoint === undefined) return undefined;
    const isAuto = this.#options.mtu === "auto";
    const direct = () => (isAuto ? configuredMtu(host.pathMtus([endpoint])[0], endpoint, linkMtu) : linkMtu);
    const configured = isRelayAddress(topology.relays, endpoint)
      ? innerMtu(linkMtu, endpoint.family, linkMtu)
      : direct();
    const allowed = () => Math.min(configured, this.#learned(plan, endpoint, port, linkMtu));
    const largest = allowed();

    // A stale node or a Peer that roams has no planned probe, but is known to be online here.
    const address = tunnelAddress(plan, peer.publicKey) ?? singleAddress(peer, topology);
    const probe = this.#options.probePaths && address ? tunnelProbe(topology, address) : undefined;
    let probeBytes = 0;
    const measured =
      probe &&
      (await searchMtu(
        async (size, timeoutMs) => {
          const outcome = await prober.echo(echoRequest(probe, timeoutMs, size), this.#stop.signal);
          if (outcome.kind !== "error") probeBytes += size;
          return outcome.kind === "reply" ? outcome.rttMs : undefined;
        },
        { current: Math.min(limit, largest), largest },
        Math.random,
      ));
    if (this.#stop.signal.aborted) return undefined;
    return { configured, largest, allowed: allowed(), measured, probeBytes };
  }

  /** WireGuard answers from the address at which it was reached, which may select another routing table. */
  #learned({ topology }: PlanSummary, endpoint: Address, port: number, linkMtu: number): number {
    const own = topology.ownNode?.endpoints.flatMap((each) => (each.kind === "address" ? each.address : []));
    const sources = [undefined, ...(own ?? []).filter(({ family }) => family === endpoint.family)];
    const learned = sources.flatMap((source) => this.#deps.host.learnedMtu(endpoint, source, port) ?? []);
    return innerMtu(Math.min(...learned), endpoint.family, linkMtu);
  }
}

/** Undefined unless the tunnel leads to a node and may carry traffic. */
function nodeName({ nodes, stale, topology }: PlanSummary, key: PublicKey): string | undefined {
  return nodes.get(key) ?? (topology.leader ? stale?.get(key) : undefined);
}
