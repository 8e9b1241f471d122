/** Runs one agent against an in-memory host and cluster, on mocked timers. */
import assert from "node:assert/strict";
import { mock } from "node:test";
import type { Address } from "../../ip/index.ts";
import {
  type EchoRequest,
  generateKey,
  LinkRoles,
  publicKeyOf,
  type TcpConnection,
} from "../../linux/index.ts";
import { createMemoryHost, type MemoryHost } from "../../linux/testing/index.ts";
import {
  type Acceptance,
  type HostChanges,
  type NodeObject,
  overlayOf,
  type PeerObject,
} from "../../mesh/index.ts";
import { type Clock, systemClock } from "../../runtime/index.ts";
import { createLogger } from "../../telemetry/index.ts";
import { type DeviceStatus, formatEndpoint, type PublicKey, parseEndpoint } from "../../wireguard/index.ts";
import { Agent } from "../agent.ts";
import type { AgentOptions } from "../options.ts";
import { statusLogger } from "../status/log.ts";
import { createAgentMetrics, statusMetrics } from "../status/metrics.ts";
import { TunnelMonitor } from "../wireguard/tunnel-monitor.ts";
import { FakeCluster, keyOf, nodeOf, prefixOf } from "./fake-cluster.test-kit.ts";

/** Well below the debounce period of the reconcile queue. */
const STEP_MS = 50;

/** 2026-01-01. */
const START = 1_767_225_600_000;

export interface HarnessOptions {
  /** @default the three nodes of `threeNodes` */
  readonly nodes?: readonly NodeObject[] | undefined;
  readonly peers?: readonly PeerObject[] | undefined;
  readonly resolve?: ((name: string) => readonly Address[]) | undefined;
  /** Where the API server is. @default unknown */
  readonly apiServer?: readonly Address[] | undefined;
  readonly agent?: Partial<AgentOptions> | undefined;
}

export interface LogLine {
  readonly level: string;
  readonly msg: string;
  readonly [field: string]: unknown;
}

/** Mocks timers and `Date`. Call it before creating a harness, and restore them after the test. */
export function mockTimers(): void {
  mock.timers.enable({ apis: ["setTimeout", "setInterval", "Date"], now: START });
}

export function restoreTimers(): void {
  mock.timers.reset();
}

/** `performance.now` is not mocked, so monotonic time follows the mocked `Date`. */
export const mockedClock: Clock = { ...systemClock, elapsed: () => Date.now() };

/** a1 and a2 in location A, and b1 in B. a1 is under test, has a public address and has not checked in. */
export function threeNodes(): NodeObject[] {
  return [
    nodeOf({ name: "a1", location: "A", podCIDR: "10.244.0.0/24" }),
    nodeOf({
      name: "a2",
      location: "A",
      podCIDR: "10.244.1.0/24",
      key: keyOf(2),
      endpoint: "10.0.1.2:51820",
      internalIP: "10.0.1.2/24",
    }),
    nodeOf({
      name: "b1",
      location: "B",
      podCIDR: "10.244.2.0/24",
      key: keyOf(3),
      endpoint: "203.0.113.1:51820",
      internalIP: "10.0.2.1/24",
    }),
  ];
}

export class AgentHarness {
  readonly host: MemoryHost;
  readonly cluster: FakeCluster;
  readonly lines: LogLine[] = [];
  /** The peers of each handshake retry. */
  readonly handshakeRetries: (readonly PublicKey[])[] = [];
  /** The peers of each address announcement. */
  readonly announced: (readonly PublicKey[])[] = [];
  /** Local addresses whose connections to the API server were closed. */
  readonly closedAddresses: string[] = [];
  /** The changes of each apply. */
  readonly applied: HostChanges[] = [];
  /** The prefixes that the cluster accepts from other clusters. */
  readonly acceptance: { known: boolean; current: Acceptance | undefined } = {
    known: true,
    current: undefined,
  };
  /** The state folder, by file name. */
  readonly files = new Map<string, string>();
  readonly privateKey = generateKey();
  readonly publicKey = publicKeyOf(this.privateKey);
  /** Whether peers with an endpoint answer. */
  peersAnswer = true;
  /** Peers that send nothing, although their session has not expired. */
  readonly silentPeers = new Set<PublicKey>();
  /** The host's socket table. */
  connections: TcpConnection[] = [];
  /** Whether strict reverse path filtering keeps dropping packets. */
  filtersPackets = false;
  /** How often the agent has asked that. */
  filterReads = 0;
  readonly echoes: EchoRequest[] = [];
  /** The addresses that answer pings, and those that answer TCP connection attempts. */
  readonly pingable = new Set<string>();
  readonly connectable = new Set<string>();
  /** The gateways whose WireGuard port has closed. */
  lostGateways: readonly string[] = [];
  #lastKeepalivePeriod = 0;
  agent: Agent;
  tunnels: TunnelMonitor;
  metrics = createAgentMetrics();
  readonly #options: HarnessOptions;

  constructor(options: HarnessOptions = {}) {
    this.#options = options;
    const tunnel = overlayOf(options.agent?.mesh ?? DEFAULTS.mesh).link;
    const links = new LinkRoles({ mesh: "kilo0", private: "eth0", tunnel });
    this.host = createMemoryHost({ links, addresses: ["10.0.1.1/24", "198.51.100.1/24"] });
    this.cluster = new FakeCluster("a1", options.nodes ?? threeNodes(), options.peers ?? []);
    this.#recordChanges();
    [this.agent, this.tunnels] = this.#makeAgent();
  }

  /** Starts the agent and lets it converge. */
  async converge(): Promise<void> {
    this.agent.start();
    await this.advance(3_000);
    assert.deepEqual(this.agent.status.notReady, [], "the agent converges");
  }

  /** Replaces the agent with a new one on the same host, as an upgrade does. */
  async restart(): Promise<void> {
    await this.agent.stop();
    this.metrics = createAgentMetrics();
    [this.agent, this.tunnels] = this.#makeAgent();
    this.agent.start();
  }

  /** Advances time in small steps, so that timers and simulated traffic interleave. */
  async advance(milliseconds: number, step = STEP_MS): Promise<void> {
    for (let passed = 0; passed < milliseconds; passed += step) {
      mock.timers.tick(Math.min(step, milliseconds - passed));
      this.cluster.tick();
      if (this.peersAnswer) this.#completeHandshakes();
      this.#keepAlive();
      await settle();
    }
  }

  /** Ends an API server outage: relists and restores the watch. */
  async reconnect(connection: "up" | "writes-down" = "up"): Promise<void> {
    this.cluster.connection = connection;
    this.cluster.list();
    this.agent.requestReconcile("nodes");
    this.agent.handleWatchConnected();
    await this.advance(1_000);
  }

  get device(): DeviceStatus {
    const { device } = this.host;
    assert.ok(device, "there is a device");
    return device;
  }

  peer(key: PublicKey) {
    return this.device.peers.find(({ publicKey }) => publicKey === key);
  }

  /** Simulates a handshake from the endpoint, which WireGuard learns. */
  receiveHandshake(key: PublicKey, from: string): void {
    const endpoint = parseEndpoint(from);
    assert.ok(endpoint?.kind === "address");
    const receivedBytes = (this.peer(key)?.receivedBytes ?? 0) + 148;
    this.#changePeer(key, { endpoint, receivedBytes, latestHandshake: Math.floor(Date.now() / 1000) });
  }

  endpointOf(key: PublicKey): string | undefined {
    const endpoint = this.peer(key)?.endpoint;
    return endpoint && formatEndpoint(endpoint);
  }

  /** The value of a series such as `kilomesh_api_writes_total{kind="checkin"}`; 0 if it is absent. */
  metric(series: string): number {
    const line = this.metrics.registry
      .render()
      .split("\n")
      .find((text) => text.startsWith(`${series} `));
    return Number(line?.slice(series.length + 1) ?? 0);
  }

  /** Lines of level warn or error so far. */
  warnings(): LogLine[] {
    return this.lines.filter(({ level }) => level === "warn" || level === "error");
  }

  /** The peers changed after the given number of applies, in order. */
  touchedSince(applies: number): PublicKey[] {
    return this.applied
      .slice(applies)
      .flatMap(({ device }) => (device?.peers ?? []).map((peer) => peer.publicKey));
  }

  #recordChanges(): void {
    const apply = this.host.apply.bind(this.host);
    this.host.apply = (changes, signal) => {
      this.applied.push(changes);
      return apply(changes, signal);
    };
  }

  #makeAgent(): [Agent, TunnelMonitor] {
    const { cluster } = this;
    const options = { ...DEFAULTS, ...this.#options.agent };
    const log = createLogger({ level: "all", write: (line) => this.lines.push(JSON.parse(line)) });
    const tunnels = new TunnelMonitor({
      host: this.host,
      device: {
        renew: async (keys) => this.#recordRetry(keys),
        announce: async (keys) => this.announced.push([...keys]),
        move: async () => {},
      },
      metrics: this.metrics,
      clock: mockedClock,
      log,
    });
    const agent = new Agent(options, {
      nodes: cluster.source(cluster.nodes),
      peers: cluster.source(cluster.peers),
      acceptance: this.acceptance,
      host: this.host,
      prober: {
        echo: async (request) => {
          this.echoes.push(request);
          return this.pingable.has(request.target.text) ? { kind: "reply", rttMs: 1 } : { kind: "lost" };
        },
        connect: async ({ target }) => this.connectable.has(target.text),
      },
      stateFiles: {
        read: async (name) => this.files.get(name),
        write: async (name, content) => void this.files.set(name, content),
      },
      tunnels,
      subscribers: [statusMetrics(this.metrics), statusLogger(log)],
      clock: mockedClock,
      patchLocalNode: (annotations) => cluster.patchLocalNode(annotations),
      closeConnectionsFrom: (addresses) => this.closedAddresses.push(...addresses.map(({ text }) => text)),
      resolve: this.#options.resolve ?? (() => []),
      applyForwardRules: async () => [],
      checkForwarding: () => {},
      lostGateways: () => this.lostGateways,
      apiServer: () => this.#options.apiServer ?? [],
      apiServerPorts: [6443],
      connections: {
        read: async (isWanted) => this.connections.filter(isWanted),
        hasFilteredPackets: async () => {
          this.filterReads += 1;
          return this.filtersPackets;
        },
      },
      hostnameAddresses: [],
      privateKey: this.privateKey,
      publicKey: this.publicKey,
      version: "1.0.0",
      log,
      metrics: this.metrics,
    });
    cluster.onNode = (change) => agent.handleNodeEvent(change);
    cluster.onPeer = (what) => agent.requestReconcile(what);
    return [agent, tunnels];
  }

  #recordRetry(keys: Iterable<PublicKey>): number {
    const list = [...keys];
    this.handshakeRetries.push(list);
    return list.length;
  }

  /** Peers with an endpoint rekey every two minutes, as they do with traffic or keepalives. */
  #completeHandshakes(): void {
    const now = Math.floor(Date.now() / 1000);
    for (const { publicKey, endpoint, latestHandshake } of this.host.device?.peers ?? []) {
      if (endpoint !== undefined && now - latestHandshake >= 120)
        this.#changePeer(publicKey, { latestHandshake: now });
    }
  }

  /** Peers with a session send a keepalive every 10 s. */
  #keepAlive(): void {
    const period = Math.floor(Date.now() / 10_000);
    if (period === this.#lastKeepalivePeriod) return;
    this.#lastKeepalivePeriod = period;
    for (const { publicKey, latestHandshake, receivedBytes } of this.host.device?.peers ?? []) {
      if (latestHandshake > 0 && !this.silentPeers.has(publicKey))
        this.#changePeer(publicKey, { receivedBytes: receivedBytes + 32 });
    }
  }

  #changePeer(key: PublicKey, fields: Partial<DeviceStatus["peers"][number]>): void {
    const peers = this.device.peers.map((peer) => (peer.publicKey === key ? { ...peer, ...fields } : peer));
    this.host.device = { ...this.device, peers };
  }
}

export const DEFAULTS: AgentOptions = {
  mesh: {
    subnet: prefixOf("10.4.0.0/16"),
    granularity: "location",
    encapsulate: "never",
    compatibility: "none",
    local: true,
    topologyLabel: "topology.kubernetes.io/region",
    port: 51820,
    serviceCIDRs: [],
    cni: true,
    routeInternalIP: true,
  },
  hostname: "a1",
  interface: "kilo0",
  wireguard: "auto",
  createInterface: true,
  acceptNamespace: "kube-system",
  listen: ":1107",
  mtu: "auto",
  resyncPeriod: 30,
  internalCIDRs: [],
  iptablesForwardRules: false,
  vxlan: false,
  cniBandwidth: false,
  probePaths: true,
  checkIns: true,
  relay: false,
  failover: true,
  failoverPort: 1108,
  failoverTimeoutMs: 500,
  failoverHoldMs: 30_000,
  prioritisePrivateAddresses: false,
  cniPath: "/dev/null",
  stateFolder: "/dev/null",
  logLevel: "none",
};

/** Lets pending promises run to completion. */
async function settle(): Promise<void> {
  for (let turn = 0; turn < 3; turn++) await new Promise((resolve) => setImmediate(resolve));
}
