/** Probes the WireGuard ports of this location's gateways, to find those that have lost their state. */
import { createSocket, type Socket } from "node:dgram";
import { GatewayPort, PAUSED } from "../../health/index.ts";
import type { Address } from "../../ip/index.ts";
import type { PathProber } from "../../linux/index.ts";
import { lastSeenOf, type NodeObject, type Topology } from "../../mesh/index.ts";
import { type Clock, every } from "../../runtime/index.ts";
import type { ObjectCache } from "../dependencies.ts";
import { directProbe, echoRequest } from "../probe/addressing.ts";

/** A kernel would not answer more often. */
const PROBE_MS = 1_000;

/** For each of the two probes that show whether a host is alive. */
const ALIVE_TIMEOUT_MS = 400;

export interface GatewayWatchOptions {
  readonly topology: () => Topology | undefined;
  readonly privateLink: () => string | undefined;
  readonly nodes: Pick<ObjectCache<NodeObject>, "items" | "lastContactAt">;
  readonly prober: Pick<PathProber, "echo" | "connect">;
  /** A TCP port that answers with a reset, for hosts that filter ICMP. */
  readonly closedPort: number;
  readonly clock: Clock;
  readonly onChange: () => void;
}

interface Watched {
  readonly name: string;
  readonly address: Address;
  readonly listenPort: number;
  readonly port: GatewayPort;
  /** Kept open, because each new source port would cost the gateway a conntrack entry. */
  socket?: Socket | undefined;
  /** Whether the last probe was sent, and has not been refused. */
  isSilent?: boolean;
  lastSeen?: number;
}

export class GatewayWatch {
  /** The names of the gateways that have lost their state. */
  lost: readonly string[] = [];
  readonly #options: GatewayWatchOptions;
  #watched: Watched[] = [];

  constructor(options: GatewayWatchOptions) {
    this.#options = options;
  }

  /** @returns a function that stops it */
  start(): () => void {
    const stopTimer = every(this.#options.clock, PROBE_MS, () => this.#tick());
    return () => {
      stopTimer();
      this.#watch([]);
    };
  }

  /** Call it for each failover message. */
  heardFrom(node: string): void {
    if (!this.lost.includes(node)) return;
    this.#watched.find(({ name }) => name === node)?.port.agentHeard(this.#options.clock.now() / 1000);
    this.#report();
  }

  #tick(): void {
    const { topology, nodes } = this.#options;
    const { own, ownNode } = topology() ?? {};
    const gateways = own ? new Set([own.leader, ...own.gateways.map(({ node }) => node)]) : [];
    this.#watch(
      [...gateways].flatMap(({ name, internalIPs: [internalIP], endpoints: [endpoint] }) =>
        name !== ownNode?.name && internalIP && endpoint
          ? { name, address: internalIP.address, listenPort: endpoint.port, port: new GatewayPort() }
          : [],
      ),
    );
    for (const gateway of this.#watched) {
      const node = nodes.items().get(gateway.name);
      const lastSeen = node ? lastSeenOf(node) : 0;
      // The gateway's clock may be ahead, so an old check-in can look like a new one.
      if (lastSeen !== gateway.lastSeen) gateway.port.agentHeard(lastSeen);
      if (lastSeen === PAUSED) gateway.port.pauseHeld((nodes.lastContactAt ?? 0) / 1000);
      gateway.lastSeen = lastSeen;
      if (gateway.isSilent) void this.#recordSilence(gateway);
      this.#probe(gateway);
    }
    this.#report();
  }

  /** Keeps what is known about the gateways that are unchanged. */
  #watch(gateways: readonly Watched[]): void {
    const keyOf = ({ name, address, listenPort }: Watched) => `${name} ${address.text} ${listenPort}`;
    const known = this.#watched;
    this.#watched = gateways.map((gateway) => known.find((old) => keyOf(old) === keyOf(gateway)) ?? gateway);
    for (const gateway of known) if (!this.#watched.includes(gateway)) close(gateway);
  }

  #probe(gateway: Watched): void {
    const handleError = (error: NodeJS.ErrnoException | null) => {
      if (error === null) return;
      gateway.isSilent = false;
      // The socket may be bound to an address that the host has lost.
      if (error.code !== "ECONNREFUSED") return close(gateway);
      gateway.port.refused(this.#options.clock.now() / 1000);
      this.#report();
    };
    const send = () => gateway.socket?.send("\0", handleError);
    gateway.isSilent = true;
    if (gateway.socket === undefined) {
      gateway.socket = createSocket(`udp${gateway.address.family}`).on("error", handleError);
      gateway.socket.on("connect", send).connect(gateway.listenPort, gateway.address.text);
    } else send();
  }

  async #recordSilence({ address, port }: Watched): Promise<void> {
    const { topology, privateLink, prober, closedPort } = this.#options;
    const { own, ownNode } = topology() ?? {};
    if (port.state === "open" || own === undefined || ownNode === undefined) return;
    const request = echoRequest(directProbe(ownNode, privateLink(), address), ALIVE_TIMEOUT_MS);
    const isAlive =
      (await prober.echo(request)).kind === "reply" ||
      (await prober.connect({ ...request, port: closedPort }));
    port.notRefused(isAlive, own.members.length);
    this.#report();
  }

  #report(): void {
    const lost = this.#watched.filter(({ port }) => port.state === "lost").map(({ name }) => name);
    if (lost.sort().join() === this.lost.join()) return;
    this.lost = lost;
    this.#options.onChange();
  }
}

function close(gateway: Watched): void {
  gateway.socket?.close();
  gateway.socket = undefined;
}
