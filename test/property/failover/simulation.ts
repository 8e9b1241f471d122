/**
 * Runs the failover logic of every node on a virtual clock, over a model of the network. Each node has a LAN link
 * and an uplink. As in WireGuard, a gateway sends a location's traffic to the node that it takes for the leader, and
 * accepts it from no other.
 */

import { DEFAULT_FAILOVER_OPTIONS } from "../../../src/health/failover/options.test-kit.ts";
import {
  Failover,
  type FailoverOptions,
  type FailoverView,
  type Message,
  type OwnClaim,
  type Probe,
  type SegmentView,
  type StoredClaim,
} from "../../../src/health/index.ts";

/** What is wrong with one node. */
export interface Faults {
  isOff?: boolean;
  /** `carrier` also loses the carrier. */
  lan?: "silent" | "carrier";
  /** A cut uplink, or a hung wireguard-go. */
  noTunnels?: boolean;
  /** With `lan` or `noTunnels`: probes are not lost, but wait in a queue until the fault ends. */
  queues?: boolean;
  noForwarding?: boolean;
  /** The nodes or locations to which its tunnel packets are lost. */
  blackHole?: readonly string[];
  /** Nodes on different sides of a LAN cannot reach each other. */
  side?: number;
  /** It answers only probe addresses. */
  noRoutes?: boolean;
  /** Its agent has seen the loss of the routes. */
  isRepairing?: boolean;
  dropsForwardedProbes?: boolean;
  blocks?: readonly Protocol[];
  isPaused?: boolean;
  noApi?: boolean;
}

type Protocol = "icmp" | "tcp" | "udp";

export class SimulatedNode {
  readonly name: string;
  readonly location: string;
  faults: Faults = {};
  isCordoned = false;
  /** Whether its Node is in the mesh. */
  isListed = true;
  recordedEpoch = 0;
  agent: Failover | undefined;
  disk: readonly StoredClaim[] = [];
  /** Also on its disk. */
  verified: readonly string[] = [];
  /** By location, the leader that its kernel is configured for. */
  readonly leaders = new Map<string, string>();
  view: FailoverView | undefined;
  clock = { offset: 0, rate: 1 };
  wakeAt = Number.POSITIVE_INFINITY;
  answers: { id: number; at: number }[] = [];
  inbox: { from: string; message: Message }[] = [];
  /** Probes that wait for this node's LAN link or wireguard-go. */
  queue: { at: number; send: () => void }[] = [];
  packets = 0;
  wakeups = 0;

  constructor(name: string, location: string) {
    this.name = name;
    this.location = location;
  }
}

export interface SimulationOptions {
  /** The number of nodes in each location. They are named a1, a2, b1 and so on. */
  readonly sizes: readonly number[];
  readonly seed?: number;
  readonly hasRouter?: boolean;
  readonly options?: Partial<FailoverOptions>;
}

const API_INTERVAL_MS = 500;

/** Linux keeps packets this long while it resolves a neighbour. */
const QUEUE_MS = 3_000;

export class Simulation {
  now = 0;
  /** These apply to every link that a packet crosses, except `wanMs`, which applies once per tunnel. */
  network = { loss: 0, jitterMs: 0, wanMs: 5, duplication: 0 };
  isApiUp = true;
  hasFailover = true;
  readonly nodes: SimulatedNode[] = [];
  readonly claims: (OwnClaim & { readonly node: string; readonly at: number })[] = [];
  readonly #byName = new Map<string, SimulatedNode>();
  readonly #settings: SimulationOptions;
  /** Events by millisecond. */
  readonly #events = new Map<number, (() => void)[]>();
  #state: number;
  #published = { text: "", segments: [] as SegmentView[] };

  constructor(settings: SimulationOptions) {
    this.#settings = settings;
    this.#state = settings.seed ?? 1;
    for (const [index, size] of settings.sizes.entries()) {
      const location = index < 26 ? String.fromCharCode(97 + index) : `z${index}-`;
      for (let number = 1; number <= size; number++)
        this.nodes.push(new SimulatedNode(`${location}${number}`, location));
    }
    for (const node of this.nodes) {
      this.#byName.set(node.name, node);
      this.after(this.random() * 400, () => this.start(node.name));
    }
    this.#syncApi();
  }

  /** Uniform in [0, 1). */
  random(): number {
    this.#state = (Math.imul(this.#state, 1_664_525) + 1_013_904_223) >>> 0;
    return (Math.imul(this.#state ^ (this.#state >>> 15), 0x2c1b3c6d) >>> 0) / 2 ** 32;
  }

  node(name: string | undefined): SimulatedNode {
    const node = this.#byName.get(name ?? "");
    if (node === undefined) throw new Error(`no node ${name}`);
    return node;
  }

  after(delayMs: number, action: () => void): void {
    const time = this.now + Math.max(1, Math.ceil(delayMs));
    const events = this.#events.get(time);
    if (events) events.push(action);
    else this.#events.set(time, [action]);
  }

  run(durationMs: number): void {
    for (const end = this.now + durationMs; this.now < end; ) {
      this.now += 1;
      const events = this.#events.get(this.now);
      if (events === undefined) continue;
      this.#events.delete(this.now);
      for (const event of events) event();
    }
  }

  /** @returns the time until `isDone`, or infinity */
  runUntil(isDone: () => boolean, limitMs: number): number {
    for (let elapsed = 0; elapsed <= limitMs; elapsed += 10) {
      if (isDone()) return elapsed;
      this.run(10);
    }
    return Number.POSITIVE_INFINITY;
  }

  /** Replaces the node's faults. */
  set(name: string, faults: Faults): void {
    const node = this.node(name);
    const wasOff = node.faults.isOff;
    node.faults = faults;
    for (const { at, send } of node.queue.splice(0)) if (this.now - at < QUEUE_MS) send();
    if (faults.isOff) this.stop(name);
    else if (wasOff) this.start(name);
    else this.#poll(node);
  }

  stop(name: string): void {
    this.node(name).agent = undefined;
  }

  start(name: string): void {
    const node = this.node(name);
    if (node.faults.isOff) return;
    const options = { ...DEFAULT_FAILOVER_OPTIONS, ...this.#settings.options };
    node.agent = new Failover(options, node.disk, node.verified);
    node.clock = { offset: this.random() * 1e9, rate: 0.98 + this.random() * 0.04 };
    node.view = undefined;
    node.answers = [];
    node.inbox = [];
  }

  status(name: string) {
    const node = this.node(name);
    return node.agent?.status(this.#clockOf(node));
  }

  /** Whether a request and its reply pass between two nodes. */
  connects(from: string, to: string): boolean {
    const [a, b] = [this.node(from), this.node(to)];
    const passes = (source: SimulatedNode, target: SimulatedNode) => {
      const gateway = this.#leaderOf(source, source.location);
      const remote = this.#leaderOf(gateway, target.location);
      const isAccepted = this.#leaderOf(remote, source.location) === gateway;
      return (
        isAccepted &&
        this.#exits(source, gateway) &&
        this.#tunnel(gateway, remote) &&
        this.#enters(remote, target)
      );
    };
    return passes(a, b) && passes(b, a);
  }

  /** The claims that changed a leader. */
  get takeovers(): string[] {
    return this.claims
      .filter(({ node, previous }) => node !== previous)
      .map(({ node, reason }) => `${node} ${reason}`);
  }

  #clockOf({ clock }: SimulatedNode): number {
    return clock.offset + this.now * clock.rate;
  }

  #syncApi(): void {
    this.after(API_INTERVAL_MS, () => this.#syncApi());
    if (!this.isApiUp) return;
    const connected = this.nodes.filter(({ agent, faults }) => agent && !faults.isPaused && !faults.noApi);
    for (const node of connected) if (node.view) node.recordedEpoch = node.agent?.epochs.get(node.name) ?? 0;
    const text = `${this.hasFailover}${this.nodes.map((node) => [node.recordedEpoch, node.isCordoned, node.isListed])}`;
    if (text !== this.#published.text) {
      const listed = this.nodes.filter(({ isListed }) => isListed);
      const ids = [...new Set(listed.map(({ location }) => location))];
      this.#published = {
        text,
        segments: ids.map((id) =>
          segmentOf(
            id,
            listed.filter(({ location }) => location === id),
          ),
        ),
      };
    }
    const { segments } = this.#published;
    const absent = new Set(this.nodes.filter(({ isListed }) => !isListed).map(({ name }) => name));
    for (const node of connected) {
      const local = segments.find(({ id }) => id === node.location);
      if (local === undefined || local === node.view?.local) continue;
      const remote = segments.filter((segment) => segment !== local);
      const view = {
        self: node.name,
        local,
        remote,
        absent,
        witnesses: remote.map(({ id }) => ({ id, revision: "" })),
      };
      const { agent, hasFailover } = { agent: node.agent, hasFailover: this.hasFailover };
      this.after(this.random() * 100, () => {
        if (node.agent !== agent || node.faults.isPaused) return;
        node.view = view;
        agent?.setView(hasFailover ? view : undefined, this.#clockOf(node));
        this.#configure(node);
        this.#poll(node);
      });
    }
  }

  /** Selects the leaders as the planner does. */
  #configure(node: SimulatedNode): void {
    const { view, agent } = node;
    if (view === undefined || agent === undefined) return;
    node.disk = agent.stored;
    node.leaders.clear();
    for (const { id, members, elected } of [view.local, ...view.remote]) {
      const epochOf = (name: string) => agent.epochs.get(name) ?? 0;
      const best = members
        .map(({ name }) => name)
        .sort()
        .reduce((a, b) => (epochOf(b) > epochOf(a) ? b : a));
      node.leaders.set(id, epochOf(best) > 0 ? best : elected);
    }
  }

  #poll(node: SimulatedNode): void {
    const { agent, faults } = node;
    if (agent === undefined || faults.isPaused) return;
    const now = this.#clockOf(node);
    node.wakeups += 1;
    agent.setHost({ hasCarrier: faults.lan !== "carrier", canForward: true });
    agent.setRepairing(faults.isRepairing === true);
    for (const { from, message } of node.inbox.splice(0)) agent.receive(from, message, now);
    for (const { id, at } of node.answers.splice(0)) agent.probeAnswered(id, at);
    const { probes, messages, prepare, claimsChanged, claimed, wakeAt } = agent.poll(now);
    if (claimsChanged) this.#configure(node);
    node.verified = agent.verified;
    if (claimed) this.claims.push({ ...claimed, node: node.name, at: this.now });
    node.packets += probes.length + messages.length;
    for (const probe of probes) this.#probe(node, agent, probe);
    for (const { to, message } of messages) this.#send(node, this.node(to), message);
    for (const name of prepare) agent.prepared(name);

    const delay = prepare.length > 0 ? 1 : Math.max(1, Math.ceil((wakeAt - now) / node.clock.rate));
    const time = this.now + delay;
    if (time === node.wakeAt) return;
    node.wakeAt = time;
    if (Number.isFinite(delay)) this.after(delay, () => node.wakeAt === time && this.#poll(node));
  }

  #send(from: SimulatedNode, to: SimulatedNode, message: Message): void {
    const isLocal = from.location === to.location;
    if (!(isLocal ? this.#lan(from, to) : this.#tunnel(from, to)) || isBlocked("udp", from, to)) return;
    for (let copies = this.random() < this.network.duplication ? 2 : 1; copies > 0; copies--) {
      this.#cross(2, isLocal ? 0 : 1, () => {
        if (to.agent === undefined || to.inbox.length > 200) return;
        to.inbox.push({ from: from.name, message });
        this.#poll(to);
      });
    }
  }

  #probe(node: SimulatedNode, agent: Failover, probe: Probe): void {
    const { id, path, kind, target } = probe;
    const gateway = path === "tunnel" ? node : this.#leaderOf(node, node.location);
    const holder = holderOf(path, node, gateway);
    if (holder !== undefined) {
      holder.queue.push({ at: this.now, send: () => this.#probe(node, agent, probe) });
      return;
    }
    const answer = () => node.agent === agent && node.answers.push({ id, at: this.#clockOf(node) });
    if (kind === "router") {
      if (!this.#settings.hasRouter) agent.probeNotSent(id);
      else if (node.faults.lan === undefined) this.#cross(2, 0, answer);
      return;
    }
    if (path === "lan") {
      const other = this.node(target);
      if (this.#lan(node, other) && !isBlocked("icmp", node, other)) this.#cross(4, 0, answer);
      return;
    }
    if (kind === "witness" && !gateway.leaders.has(target)) return;
    const remote = kind === "node" ? this.node(target) : this.#leaderOf(gateway, target);
    if (dropsProbe(path, node, gateway, remote)) return;
    if (!this.#tunnel(gateway, remote) || !this.#tunnel(remote, gateway)) return;
    if (kind === "witness" && this.#leaderOf(remote, target) !== remote) return;
    if (path === "tunnel") this.#cross(4, 2, answer);
    else if (this.#exits(node, gateway) && this.#leaderOf(remote, node.location) === gateway)
      this.#cross(8, 2, answer);
  }

  #cross(links: number, tunnels: number, arrive: () => void): void {
    const { loss, jitterMs, wanMs } = this.network;
    let delay = tunnels * wanMs;
    for (let link = 0; link < links && (loss > 0 || jitterMs > 0); link++) {
      if (this.random() < loss) return;
      delay += this.random() * jitterMs;
    }
    this.after(delay, arrive);
  }

  #leaderOf(node: SimulatedNode, location: string): SimulatedNode {
    return this.node(node.leaders.get(location) ?? `${location}1`);
  }

  #lan({ faults: a }: SimulatedNode, { faults: b }: SimulatedNode): boolean {
    return !a.isOff && !b.isOff && !a.lan && !b.lan && a.side === b.side;
  }

  #tunnel({ faults: a }: SimulatedNode, { faults: b, name, location }: SimulatedNode): boolean {
    const isLost = a.blackHole?.some((entry) => entry === name || entry === location);
    return !a.isOff && !b.isOff && !a.noTunnels && !b.noTunnels && !isLost;
  }

  #exits(node: SimulatedNode, gateway: SimulatedNode): boolean {
    return this.#leaderOf(gateway, gateway.location) === gateway && this.#enters(gateway, node);
  }

  #enters(gateway: SimulatedNode, node: SimulatedNode): boolean {
    return node === gateway || (this.#lan(node, gateway) && !gateway.faults.noForwarding);
  }
}

function isBlocked(protocol: Protocol, ...nodes: SimulatedNode[]): boolean {
  return nodes.some(({ faults }) => faults.blocks?.includes(protocol));
}

/** The node in whose queue a probe waits. */
function holderOf(path: Probe["path"], node: SimulatedNode, gateway: SimulatedNode) {
  if (path !== "tunnel" && node.faults.lan) return node.faults.queues ? node : undefined;
  return path !== "lan" && gateway.faults.noTunnels && gateway.faults.queues ? gateway : undefined;
}

function dropsProbe(path: Probe["path"], node: SimulatedNode, gateway: SimulatedNode, remote: SimulatedNode) {
  if (path !== "tunnel" && (gateway.faults.dropsForwardedProbes || remote.faults.noRoutes)) return true;
  return isBlocked(path === "leader-tcp" ? "tcp" : "icmp", node, gateway, remote);
}

function segmentOf(id: string, nodes: readonly SimulatedNode[]): SegmentView {
  const elected = nodes[0]?.name ?? "";
  const ranked = nodes.toSorted((a, b) => Number(a.isCordoned) - Number(b.isCordoned)).slice(0, 3);
  const leader = nodes.reduce((a, b) => (b.recordedEpoch > a.recordedEpoch ? b : a));
  return {
    id,
    elected,
    canGrow: true,
    gateways: nodes.length < 2 ? [] : [...new Set([...ranked.map(({ name }) => name), elected, leader.name])],
    members: nodes.map(({ name, isCordoned, recordedEpoch }) => ({
      name,
      key: name,
      isEligible: true,
      isCordoned,
      recordedEpoch,
    })),
  };
}

/** A mesh in which the leaders have claimed and the standbys are ready. */
export function settled(options: SimulationOptions): Simulation {
  const mesh = new Simulation(options);
  mesh.run(15_000 + Math.floor(mesh.random() * 5_000));
  return mesh;
}

/** FAILOVER_SEEDS multiplies the number of seeds, and `make fuzz` draws the first. */
export function seeds(count: number): number[] {
  const { FAILOVER_SEEDS = 1, FAILOVER_FIRST_SEED = 1 } = process.env;
  return Array.from(
    { length: count * Number(FAILOVER_SEEDS) },
    (_, index) => index + Number(FAILOVER_FIRST_SEED),
  );
}
