/**
 * Watches this host's TCP connections for attempts that the mesh leaves unanswered, in both directions: those of
 * stale nodes to this host, and those of this host to the API server. It reads nothing while all is well.
 */
import { type Detour, DetourSearch } from "../../health/index.ts";
import type { Address } from "../../ip/index.ts";
import type { TcpConnection } from "../../linux/index.ts";
import { type HostState, hostRoutesTo, type Plan, type StaleNode } from "../../mesh/index.ts";
import { WorkQueue } from "../../runtime/index.ts";
import { SESSION_SECONDS } from "../../wireguard/index.ts";
import type { AgentDependencies } from "../dependencies.ts";
import { echoRequest, type Probe, throughOf } from "../probe/addressing.ts";

/** A connection attempt that gets no answer stays in the socket table for longer than this. */
const POLL_MS = 5_000;

/** One lost packet is no reason to take another way. The second timeout expires 3 s after the first SYN. */
const MIN_TIMEOUTS = 2;

const ECHO_TIMEOUT_MS = 1_500;

/** A working watch delivers this node's check-in every 30 s. */
const SILENT_MS = 45_000;

/** Far more than a cluster has. */
const MAX_SERVERS = 16;

type Dependencies = Pick<
  AgentDependencies,
  "nodes" | "tunnels" | "connections" | "apiServerPorts" | "prober" | "clock" | "log"
>;

interface Search {
  readonly node: StaleNode;
  readonly search: DetourSearch;
  /** The first reading of its own tunnel since it went stale. Earlier packets are no sign of life. */
  firstReadAt?: number | undefined;
}

export class DetourWatch {
  readonly #deps: Dependencies;
  readonly #onChange: () => void;
  readonly #queue: WorkQueue;
  #searches = new Map<string, Search>();
  #servers: readonly Address[] = [];
  /** The planned routes into the mesh for the stale nodes' addresses. */
  #through = new Map<string, Probe["through"]>();
  #wasPolling = false;
  #hasReconciled = false;

  /** @param onChange requests a reconcile */
  constructor(deps: Dependencies, onChange: () => void) {
    this.#deps = deps;
    this.#onChange = onChange;
    this.#queue = new WorkQueue({
      clock: deps.clock,
      reconcile: async () => {
        await Promise.all([this.#pollStaleNodes(), this.#pollServers()]);
        this.#queue.addAfter(POLL_MS);
      },
      retryPolicy: () => ({ failed: () => POLL_MS, succeeded() {} }),
      onFailure: (error) => deps.log.debug("cannot look for unanswered connections", { error }),
    });
  }

  start(): void {
    this.#queue.start();
    this.#queue.addAfter(POLL_MS);
  }

  stop(): Promise<void> {
    return this.#queue.stop();
  }

  /** By node name. Omits the stale nodes that are reached like live ones. */
  get detours(): ReadonlyMap<string, Detour> {
    const detours = new Map<string, Detour>();
    for (const [name, { search }] of this.#searches) {
      const { bypassesMesh, usesOwnTunnel } = search;
      if (bypassesMesh || usesOwnTunnel) detours.set(name, { bypassesMesh, usesOwnTunnel });
    }
    return detours;
  }

  /**
   * Where this host connects to an API server's port. If the kubeconfig names a proxy on loopback or a cluster IP,
   * nothing else reveals which mesh route the agent's requests depend on.
   */
  get proxiedServers(): readonly Address[] {
    return this.#servers;
  }

  /** Call it before each plan. A server is forgotten once it is reached through the mesh. */
  async prepare(host: HostState): Promise<void> {
    if (!this.#isSilent)
      this.#servers = this.#servers.filter((each) => hostRoutesTo(host, [each]).length === 0);
    // The first plan may have to keep a working connection outside the mesh, until this node's key is published.
    if (!this.#hasReconciled) await this.#findServers(({ state }) => state === "established");
    this.#hasReconciled = true;
  }

  /** Call it after each plan. A node that has checked in loses its detour. */
  track({ staleNodes: nodes, state }: Plan): void {
    const addresses = nodes.flatMap((node) => node.addresses);
    const routes = addresses.length === 0 ? [] : hostRoutesTo(state, addresses);
    this.#through = new Map(routes.map((route) => [route.destination.base.text, throughOf(route)]));
    const known = this.#searches;
    this.#searches = new Map(
      nodes.map((node) => {
        const previous = known.get(node.name) ?? { search: new DetourSearch() };
        return [node.name, { ...previous, node }];
      }),
    );
  }

  get #isSilent(): boolean {
    const { nodes, clock } = this.#deps;
    return !nodes.synced || clock.now() - (nodes.lastContactAt ?? clock.now()) >= SILENT_MS;
  }

  async #pollServers(): Promise<void> {
    const isUnanswered = ({ state, timeouts }: TcpConnection) =>
      state === "connecting" && timeouts >= MIN_TIMEOUTS;
    if (this.#isSilent && (await this.#findServers(isUnanswered))) this.#onChange();
  }

  /** Returns whether it found a new one. */
  async #findServers(matches: (connection: TcpConnection) => boolean): Promise<boolean> {
    const { connections, apiServerPorts } = this.#deps;
    // Connections to port 443 say nothing about the API server.
    const ports = apiServerPorts.filter((port) => port !== 443);
    const found = await connections.read((each) => ports.includes(each.remotePort) && matches(each));
    const known = this.#servers;
    const all = new Map([...known, ...found.map(({ remote }) => remote)].map((each) => [each.text, each]));
    this.#servers = [...all.values()].slice(0, MAX_SERVERS);
    return this.#servers.length > known.length;
  }

  async #pollStaleNodes(): Promise<void> {
    const { connections, clock, log } = this.#deps;
    const searches = [...this.#searches.values()].filter(({ node }) => node.addresses.length > 0);
    const wasPolling = this.#wasPolling;
    this.#wasPolling = searches.length > 0;
    if (searches.length === 0) return;
    const byAddress = new Map(
      searches.flatMap(({ node }) => node.addresses.map(({ text }) => [text, [] as TcpConnection[]])),
    );
    for (const each of await connections.read(({ remote }) => byAddress.has(remote.text)))
      byAddress.get(each.remote.text)?.push(each);
    // After a pause, the result covers the time in which no node was stale.
    const mayBeFiltered = (await connections.hasFilteredPackets()) && wasPolling;
    // The way around the mesh must be found even if the device responds too late.
    if (searches.some(({ node }) => node.isReplacedLeader)) await this.#deps.tunnels.read().catch(() => {});

    const observe = async ({ node, search }: Search) => {
      const own = node.addresses.flatMap(({ text }) => byAddress.get(text) ?? []);
      const hasSession = node.isReplacedLeader && this.#isHeard(node);
      const targets = (hasSession || mayBeFiltered) && !search.bypassesMesh ? node.addresses : [];
      const echoes = await Promise.all(targets.map((target) => this.#answers(target)));
      const signs = {
        unansweredPorts: own
          .filter(({ state, timeouts }) => state === "accepting" && timeouts >= MIN_TIMEOUTS)
          .map(({ remotePort }) => remotePort),
        connectedPorts: own
          .filter(({ state, timeouts }) => state === "established" && timeouts < MIN_TIMEOUTS)
          .map(({ remotePort }) => remotePort),
        mayBeFiltered,
        hasSession,
        answers: echoes.includes(true),
      };
      if (!search.observe(signs, clock.elapsed())) return;
      log.info("trying another way to a stale node", { node: node.name, way: describe(search) });
      this.#onChange();
    };
    await Promise.all(searches.map(observe));
  }

  /** Outside the mesh an echo would be unencrypted, and would prove nothing about the mesh. */
  async #answers(address: Address): Promise<boolean> {
    const through = this.#through.get(address.text);
    if (through === undefined) return false;
    const request = echoRequest({ path: "tunnel", address, through }, ECHO_TIMEOUT_MS);
    return (await this.#deps.prober.echo(request)).kind === "reply";
  }

  /** Any packet counts: a WireGuard session survives a short outage, so the next handshake may be minutes away. */
  #isHeard(node: StaleNode): boolean {
    const record = this.#deps.tunnels.records.get(node.publicKey);
    const search = this.#searches.get(node.name);
    if (record === undefined || search === undefined) return false;
    search.firstReadAt ??= record.readAt;
    return record.heardAt > Math.max(search.firstReadAt, record.readAt - SESSION_SECONDS * 1_000);
  }
}

function describe({ bypassesMesh, usesOwnTunnel }: Detour): string {
  if (bypassesMesh) return "outside the mesh";
  return usesOwnTunnel ? "its own tunnel" : "through the mesh";
}
