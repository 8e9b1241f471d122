/** Sends the probes that the failover logic asks for, and collects their answers. */
import type { Probe } from "../../health/index.ts";
import { addressAt, containsAddress } from "../../ip/index.ts";
import type { ConnectRequest, EchoSockets, PathProber, RouteChecker } from "../../linux/index.ts";
import { type Plan, VXLAN_LINK } from "../../mesh/index.ts";
import type { Clock } from "../../runtime/index.ts";
import type { HostSummary } from "../status/plan-summary.ts";
import type { GatewayWatch } from "./gateway-watch.ts";
import { isNextHopTo, type ProbePath, probePath } from "./probe-paths.ts";
import type { MeshView } from "./view.ts";

/** Shorter than the kernel's first retransmission, so that a probe is one packet. */
const CONNECT_TIMEOUT_MS = 900;

export interface ProbeSenderOptions {
  readonly echoes: Pick<EchoSockets, "send" | "collect" | "close">;
  readonly routes: Pick<RouteChecker, "route" | "usesLink">;
  readonly prober: Pick<PathProber, "connect">;
  readonly gateways?: Pick<GatewayWatch, "lost"> | undefined;
  readonly clock: Clock;
  readonly meshLink: string;
  /** Nothing listens on this TCP port, so the remote kernel answers with a reset. */
  readonly port: number;
}

export class ProbeSender {
  readonly #options: ProbeSenderOptions;
  readonly #connected: { readonly id: number; readonly at: number }[] = [];
  #collectedAt = 0;
  #connecting = 0;

  constructor(options: ProbeSenderOptions) {
    this.#options = options;
  }

  /** Returns whether the probe left this host. Without permission for ICMP sockets, all probes use TCP. */
  send(probe: Probe, mesh: MeshView, host: HostSummary): boolean {
    const { echoes, prober, gateways, port, clock } = this.#options;
    const path = probePath(probe, mesh, host);
    const through = path && this.#checkRoute(path, mesh, host);
    if (path === undefined || through === undefined) return false;
    // The barrier would refuse the probe, but that is the leader's fault and must count against it.
    if (path.through === "leader" && gateways?.lost.includes(mesh.own.leader.name)) return true;
    const { target, source } = path;
    if (probe.path !== "leader-tcp") {
      const result = echoes.send(probe.id, target, source);
      if (result !== "not-permitted") return result === "sent";
    }
    this.#connecting += 1;
    const isForwarded = path.through === "leader";
    void prober
      .connect({ target, source, through, port, isForwarded, timeoutMs: CONNECT_TIMEOUT_MS })
      .then((isAnswered) => {
        this.#connecting -= 1;
        if (isAnswered) this.#connected.push({ id: probe.id, at: clock.elapsed() });
      });
    return true;
  }

  /** Reports the answers since the last call. Returns whether a recent probe is still unanswered. */
  collect(now: number, onAnswer: (id: number, arrivedAt: number) => void): boolean {
    const since = this.#collectedAt;
    this.#collectedAt = now;
    for (const { id, at } of this.#connected.splice(0)) onAnswer(id, at);
    const isWaiting = this.#options.echoes.collect((id, ageMs) => onAnswer(id, Math.max(since, now - ageMs)));
    return isWaiting || this.#connecting > 0;
  }

  /** Whether this leader's replies to a remote standby, which probes from its pod CIDR, miss the planned tunnel. */
  divertsRepliesTo(standby: string, { topology, state }: Plan): boolean {
    const { routes, meshLink } = this.#options;
    const source = topology.wireguardIP?.address;
    if (source === undefined || topology.own?.members.some(({ name }) => name === standby)) return false;
    const pods = topology.segments
      .flatMap(({ gateways }) => gateways)
      .find(({ node }) => node.name === standby)
      ?.node.podCIDRs.find(({ family }) => family === source.family);
    const target = pods && addressAt(pods, 1);
    if (target === undefined || routes.usesLink(routes.route(target, source), meshLink)) return false;
    return state.routes.some(
      ({ link, destination }) => link === "mesh" && containsAddress(destination, target),
    );
  }

  close(): void {
    this.#options.echoes.close();
  }

  /**
   * Asked before every probe. With its route missing, a probe would follow the default route, unencrypted, and
   * its loss would be blamed on the leader. Returns the route if it is the required one.
   */
  #checkRoute(
    { target, source, through }: ProbePath,
    { own }: MeshView,
    { privateLink: lan = "" }: HostSummary,
  ): ConnectRequest["through"] | undefined {
    const { routes, meshLink } = this.#options;
    const route = routes.route(target, source);
    if (through === "mesh") return routes.usesLink(route, meshLink) ? through : undefined;
    if (through === "private") return routes.usesLink(route, lan) ? { lan } : undefined;
    if (route.gateway && isNextHopTo(own.leader, route.gateway)) return route.gateway;
    // The kernel does not report the outer destination of a VXLAN route as its gateway.
    return routes.usesLink(route, VXLAN_LINK) ? VXLAN_LINK : undefined;
  }
}
