/**
 * Moves tunnels to relays and back. It watches only the tunnels that are silent or relayed, and is otherwise idle.
 *
 * A tunnel moves to a relay when the other end answers through that relay, and still not through the tunnel. So a node that
 * is simply down moves nothing. Only one end needs to act, because WireGuard answers to where it last received from.
 */
import { setMaxListeners } from "node:events";
import type { TunnelRecord } from "../../health/index.ts";
import type { Address } from "../../ip/index.ts";
import type { PathProber } from "../../linux/index.ts";
import { ownGateway, type RemoteEnd, relayPaths, remoteEndsByKey, type Topology } from "../../mesh/index.ts";
import { type Clock, Semaphore, sleep, WorkQueue } from "../../runtime/index.ts";
import type { Logger } from "../../telemetry/index.ts";
import { formatEndpoint, type PublicKey, type SocketEndpoint } from "../../wireguard/index.ts";
import { echoRequest } from "../probe/addressing.ts";
import type { AgentMetrics } from "../status/metrics.ts";
import type { TunnelMonitor } from "../wireguard/tunnel-monitor.ts";
import type { DirectProber } from "./direct-prober.ts";
import { CHECK_MS, PathHistory } from "./history.ts";

const PROBE_TIMEOUT_MS = 1_000;

/** Hosts that filter ICMP are common, so an echo request that takes this long gets a TCP connection attempt beside it. */
const CONNECT_AFTER_MS = 250;

/** A new tunnel first tries its best two candidates. */
const FIRST_CANDIDATES_MS = 8_000;

/** Handshakes that cross can cancel each other, so one end waits this much longer. */
const SECOND_END_MS = 1_500;

/** A standby that found another relay before its leader would take the broken one for the leader's fault. */
const STANDBY_DELAY_MS = 3_000;

/** Bounds the probes of a host with many relayed tunnels, and the sockets of one with many dead ones. */
const PAUSE_PER_RELAYED_MS = 50;
const MAX_SEARCHES = 32;

export interface RelayMonitorDependencies {
  readonly topology: () => Topology | undefined;
  readonly tunnels: Pick<TunnelMonitor, "progress" | "records" | "read" | "move">;
  readonly prober: Pick<PathProber, "echo" | "connect">;
  readonly direct: Pick<DirectProber, "update" | "probe">;
  /** The agents' HTTP port. */
  readonly port: number;
  readonly metrics: Pick<AgentMetrics, "relayedTunnels">;
  readonly clock: Clock;
  readonly log: Logger;
}

interface Path {
  readonly endpoint: SocketEndpoint;
  /** The relay's name. Undefined for a direct path. */
  readonly via?: string;
}

export class RelayMonitor {
  readonly #deps: RelayMonitorDependencies;
  readonly #queue: WorkQueue<PublicKey>;
  readonly #histories = new Map<PublicKey, PathHistory>();
  /** The tunnels that are in the queue. */
  readonly #watched = new Set<PublicKey>();
  readonly #searches = new Semaphore(MAX_SEARCHES);
  /** The relay of each relayed tunnel. */
  #relayed = new Map<PublicKey, string>();

  constructor(deps: RelayMonitorDependencies) {
    this.#deps = deps;
    this.#queue = new WorkQueue({
      clock: deps.clock,
      reconcile: (publicKey, signal) => this.#run(publicKey, signal),
      retryPolicy: () => ({ failed: () => CHECK_MS, succeeded() {} }),
      onFailure: (error) => deps.log.debug("cannot check a tunnel for a relay", { error }),
    });
    this.#queue.start();
  }

  async stop(): Promise<void> {
    await this.#queue.stop();
    this.#deps.direct.update([], []);
  }

  /** Checks a tunnel whose probe is overdue. One that has never worked first tries its candidates. */
  suspect(publicKey: PublicKey): void {
    const { answered, relay } = this.#deps.tunnels.progress.get(publicKey) ?? {};
    if (answered ?? relay) this.#watch(publicKey, 0);
  }

  /** Call it after each poll of the device. Starts to watch the tunnels that are relayed or have no working endpoint. */
  update(): void {
    const { tunnels, clock } = this.#deps;
    const topology = this.#deps.topology();
    const relayed = new Map<PublicKey, string>();
    for (const [publicKey, { relay, answered, isSearching }] of topology?.relays ? tunnels.progress : []) {
      if (topology === undefined || (relay === undefined && !isSearching)) continue;
      const via = relay && remoteEndsByKey(topology).get(publicKey)?.relay?.via;
      if (via !== undefined) relayed.set(publicKey, via);
      const delayMs = relay
        ? 0
        : searchDelayMs(tunnels.records.get(publicKey), answered !== undefined, topology);
      if (delayMs !== undefined && !this.#watched.has(publicKey)) this.#watch(publicKey, delayMs);
    }
    for (const [publicKey, history] of this.#histories)
      if (!this.#watched.has(publicKey) && !history.isRecent(clock.elapsed()))
        this.#histories.delete(publicKey);
    if (relayed.size + this.#relayed.size > 0) this.#publish(relayed, topology);
  }

  #watch(publicKey: PublicKey, delayMs: number): void {
    this.#watched.add(publicKey);
    this.#queue.addAfter(delayMs, publicKey);
  }

  #publish(relayed: Map<PublicKey, string>, topology: Topology | undefined): void {
    const { direct, metrics, log } = this.#deps;
    for (const publicKey of new Set([...this.#relayed.keys(), ...relayed.keys()])) {
      const [node, relay] = [
        topology && remoteEndsByKey(topology).get(publicKey)?.node.name,
        relayed.get(publicKey),
      ];
      if (node !== undefined && relay !== this.#relayed.get(publicKey))
        log.info(relay ? "a tunnel uses a relay" : "a tunnel has left its relay", { node, relay });
    }
    this.#relayed = relayed;
    metrics.relayedTunnels.clear();
    for (const relay of new Set(relayed.values()))
      metrics.relayedTunnels.set([...relayed.values()].filter((each) => each === relay).length, { relay });
    const { endpoints = [], externalEndpoints = [], internalIPs = [] } = topology?.ownNode ?? {};
    const addresses = [...endpoints, ...externalEndpoints, ...internalIPs];
    direct.update(
      [...relayed.keys()],
      addresses.flatMap((each) => ("address" in each ? each.address : [])),
    );
  }

  async #run(publicKey: PublicKey, signal: AbortSignal): Promise<void> {
    const { tunnels, clock } = this.#deps;
    // Every probe listens to this signal.
    setMaxListeners(0, signal);
    const history = this.#histories.get(publicKey) ?? new PathHistory();
    this.#histories.set(publicKey, history);
    const { relay, isSearching } = tunnels.progress.get(publicKey) ?? {};
    const check = () => this.#check(publicKey, history, signal);
    const isRelayable = await (isSearching && !relay ? this.#searches.run(check) : check());
    const pauseMs = isRelayable ? history.nextCheckInMs(clock.elapsed()) : undefined;
    if (pauseMs !== undefined)
      return this.#queue.addAfter(Math.max(pauseMs, this.#relayed.size * PAUSE_PER_RELAYED_MS), publicKey);
    this.#watched.delete(publicKey);
    void this.#queue.remove(publicKey);
  }

  /** Resolves to false if the tunnel is gone or can have no relay. */
  async #check(publicKey: PublicKey, history: PathHistory, signal: AbortSignal): Promise<boolean> {
    const { tunnels, clock } = this.#deps;
    const topology = this.#deps.topology();
    const end = topology && remoteEndsByKey(topology).get(publicKey);
    const progress = tunnels.progress.get(publicKey);
    if (topology === undefined || end === undefined || progress === undefined) return false;
    const relays = relayPaths(topology.relays, end.node, topology);
    if (relays.length === 0) return false;
    const rank = relays.findIndex(({ endpoint }) => endpoint.address.text === progress.relay?.address.text);

    // The candidates have their own handshakes. Pinging a dead tunnel would only keep it from going idle.
    const works = (rank >= 0 || !progress.isSearching) && (await this.#tunnelAnswers(end, topology, signal));
    history.observe(rank, works, clock.elapsed());
    const candidates = rank < 0 ? [] : end.candidates.map(({ endpoint }) => ({ endpoint }));
    let path: Path | undefined;
    if (!works) {
      if (!(topology.leader && end.isLeader) && !progress.isSearching)
        await sleep(clock, STANDBY_DELAY_MS, signal);
      const untried = [...candidates, ...relays].filter((each) =>
        history.mayTry(textOf(each), clock.elapsed()),
      );
      path = await this.#firstThatAnswers(untried, publicKey, signal);
      if (path === undefined || !(await this.#staysSilent(end, topology, signal))) return true;
      history.recordTry(textOf(path), clock.elapsed());
    } else if (rank >= 0 && history.looksForBetter(clock.elapsed())) {
      path = await this.#firstThatAnswers([...candidates, ...relays.slice(0, rank)], publicKey, signal);
      if (!history.recordBetter(path && textOf(path), clock.elapsed())) return true;
      // If the tunnel is back on its relay at the next check, that must count as a flap too.
      const newRank = relays.findIndex(({ via }) => via === path?.via);
      history.observe(newRank, true, clock.elapsed());
    }
    if (path === undefined) return true;
    await tunnels.move(publicKey, { endpoint: path.endpoint, isRelay: path.via !== undefined }, signal);
    return true;
  }

  /** Probes all at once, and waits only for those that rank higher than one that has answered. */
  async #firstThatAnswers(paths: readonly Path[], publicKey: PublicKey, signal: AbortSignal) {
    const answers = paths.map(({ endpoint, via }) =>
      via === undefined
        ? this.#deps.direct.probe(publicKey, endpoint, PROBE_TIMEOUT_MS)
        : this.#answers(endpoint.address, undefined, signal),
    );
    for (const [at, answer] of answers.entries()) if (await answer) return paths[at];
    return undefined;
  }

  /** Any packet from the other end counts, because a busy or filtered path can lose every probe. */
  async #staysSilent(end: RemoteEnd, topology: Topology, signal: AbortSignal): Promise<boolean> {
    const { tunnels } = this.#deps;
    const answeredAt = () => tunnels.read().then(() => tunnels.records.get(end.node.publicKey)?.answeredAt);
    const before = await answeredAt();
    return !(await this.#tunnelAnswers(end, topology, signal)) && (await answeredAt()) === before;
  }

  /** A probe address selects the tunnel of its node, whether that leads or not. */
  #tunnelAnswers(
    { probeAddress, segment }: RemoteEnd,
    topology: Topology,
    signal: AbortSignal,
  ): Promise<boolean> {
    const source = ownGateway(topology)?.probeAddress ?? topology.own?.tunnelAddress;
    return this.#answers(probeAddress ?? segment.tunnelAddress, source, signal);
  }

  async #answers(address: Address, source: Address | undefined, signal: AbortSignal): Promise<boolean> {
    const { prober, clock, port } = this.#deps;
    const request = echoRequest({ path: "tunnel", address, source, through: "mesh" }, PROBE_TIMEOUT_MS);
    let cancel = () => {};
    const connects = new Promise<boolean>((resolve) => {
      const timeoutMs = PROBE_TIMEOUT_MS - CONNECT_AFTER_MS;
      cancel = clock.after(CONNECT_AFTER_MS, () =>
        resolve(prober.connect({ ...request, port, timeoutMs }, signal)),
      );
    });
    const replies = prober.echo(request, signal).then(({ kind }) => kind === "reply");
    const answers = await Promise.race([
      replies.then((is) => is || connects),
      connects.then((is) => is || replies),
    ]);
    cancel();
    return answers;
  }
}

/** When to look for a relay for a tunnel that tries its candidates. Undefined if it is merely idle. */
function searchDelayMs(
  record: TunnelRecord | undefined,
  hasWorked: boolean,
  { ownNode }: Topology,
): number | undefined {
  if (record === undefined || (record.endpoint && ["answered", "idle"].includes(record.state)))
    return undefined;
  if (hasWorked) return 0;
  return FIRST_CANDIDATES_MS + (record.publicKey < (ownNode?.publicKey ?? "") ? SECOND_END_MS : 0);
}

function textOf({ endpoint }: Path): string {
  return formatEndpoint(endpoint);
}
