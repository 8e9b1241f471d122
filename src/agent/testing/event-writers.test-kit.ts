/** Several Event writers that share one API server. */
import { mock } from "node:test";
import {
  type EventObject,
  type KubeClient,
  type KubeObject,
  type LeaseObject,
  type RawObject,
  StatusError,
} from "../../kube/index.ts";
import { type NodeObject, nodeProblem, type Problem, peerProblem } from "../../mesh/index.ts";
import { groupProblems } from "../../status/index.ts";
import { createLogger } from "../../telemetry/index.ts";
import { createAgentMetrics } from "../status/metrics.ts";
import { type WatchedPeer, watchedPeer } from "../status/peer-condition.ts";
import { ProblemEvents } from "../status/problem-events.ts";
import { keyOf, nodeOf, peerOf } from "./fake-cluster.test-kit.ts";
import { type LogLine, mockedClock } from "./harness.test-kit.ts";

type Client = Pick<KubeClient, "get" | "list" | "create" | "patch" | "patchStatus">;
type Fields = Record<string, unknown>;

/** An in-memory API server for Leases, Events and Peer status, with faults per host. */
export class FakeApiServer {
  readonly #objects = new Map<string, KubeObject>();
  #version = 0;
  readonly peers = new Map<string, RawObject>();
  /** Stands in for the watch: called after each status write. */
  onStatus: (peer: RawObject) => void = () => {};
  /** If set, every status write fails with it. */
  statusError: Error | undefined;
  /** `host: verb name` of each request that was answered. */
  readonly requests: string[] = [];
  /** Hosts whose requests get 403, and hosts whose requests hang. */
  readonly forbidden = new Set<string>();
  readonly disconnected = new Set<string>();

  get events(): EventObject[] {
    return [...this.#objects.values()].filter(isEvent);
  }

  get holder(): string | undefined {
    const lease: LeaseObject | undefined = this.#objects.get("kilomesh-events");
    return lease?.spec?.holderIdentity?.split("_")[0];
  }

  client(host: string): Client {
    const admit = (request: string) => this.#admit(host, request);
    return {
      get: async <T extends KubeObject>(_resource: unknown, name: string) => {
        await admit(`get ${name}`);
        return this.#get(name) as T;
      },
      list: async <T extends KubeObject>(
        _resource: unknown,
        options?: { fieldSelector?: string | undefined },
      ) => {
        await admit("list events");
        const events = this.events.filter(
          (event) => options?.fieldSelector === `reportingComponent=${event.reportingComponent}`,
        );
        return { items: events as readonly KubeObject[] as readonly T[], resourceVersion: "1" };
      },
      create: async <T extends KubeObject>(_resource: unknown, object: T) => {
        const { name } = object.metadata;
        await admit(`create ${name}`);
        if (this.#objects.has(name))
          throw new StatusError(409, "AlreadyExists", `cannot create ${name}: 409`);
        return this.#store(name, object) as T;
      },
      patch: async <T extends KubeObject>(_resource: unknown, name: string, body: unknown) => {
        await admit(`patch ${name}`);
        const before = this.#get(name);
        const { metadata = {} } = body as { metadata?: Fields };
        const { resourceVersion = before.metadata.resourceVersion } = metadata;
        if (resourceVersion !== before.metadata.resourceVersion)
          throw new StatusError(409, "Conflict", `cannot patch ${name}: 409`);
        return this.#store(name, merged(before, body) as unknown as KubeObject) as T;
      },
      patchStatus: async <T extends KubeObject>(_resource: unknown, name: string, body: unknown) => {
        await admit(`patch status of ${name}`);
        if (this.statusError !== undefined) throw this.statusError;
        const { status } = body as RawObject;
        const peer = { metadata: { name }, ...this.peers.get(name), status };
        this.peers.set(name, peer);
        this.onStatus(peer);
        return peer as KubeObject as T;
      },
    };
  }

  async #admit(host: string, request: string): Promise<void> {
    if (this.disconnected.has(host)) await new Promise(() => {});
    if (this.forbidden.has(host)) throw new StatusError(403, "Forbidden", `cannot ${request}: 403`);
    this.requests.push(`${host}: ${request}`);
  }

  #get(name: string): KubeObject {
    const object = this.#objects.get(name);
    if (object === undefined) throw new StatusError(404, "NotFound", `cannot find ${name}: 404`);
    return object;
  }

  #store(name: string, object: KubeObject): KubeObject {
    this.#version += 1;
    const stored = { ...object, metadata: { ...object.metadata, resourceVersion: String(this.#version) } };
    this.#objects.set(name, stored);
    return stored;
  }
}

function isEvent(object: KubeObject): object is EventObject {
  return "involvedObject" in object;
}

/** JSON merge patch (RFC 7396). */
function merged(target: unknown, patch: unknown): Fields {
  const result: Fields = { ...(target as Fields) };
  for (const [field, value] of Object.entries(patch as Fields)) {
    if (value === null || value === undefined) delete result[field];
    else if (typeof value === "object") result[field] = merged(result[field] ?? {}, value);
    else result[field] = value;
  }
  return result;
}

const RECONCILE_MS = 500;

/** The agents of nodes n0, n1 and so on. */
export class EventWriters {
  readonly server = new FakeApiServer();
  readonly lines: LogLine[] = [];
  readonly nodes = new Map<string, NodeObject>();
  readonly peers = new Map<string, WatchedPeer>();
  /** Every Peer that is not in this set has a problem. */
  readonly good = new Set<string>();
  /** Nodes that are members of the mesh. */
  readonly members = new Set<string>();
  /** Nodes whose own network overlaps the mesh, which only their agent sees. */
  readonly overlapping = new Set<string>();
  /** Further problems that only one host sees. */
  readonly hostProblems = new Map<string, Problem | readonly Problem[]>();
  readonly #writers = new Map<string, ProblemEvents>();
  readonly metrics = new Map<string, ReturnType<typeof createAgentMetrics>>();

  constructor(count: number) {
    this.server.onStatus = (peer) => this.peers.set(peer.metadata.name, watchedPeer(peer));
    for (let i = 0; i < count; i++) {
      const name = `n${i}`;
      this.nodes.set(name, nodeOf({ name, location: "A", key: keyOf(i), endpoint: `192.0.2.${i}:51820` }));
      this.members.add(name);
      this.start(name);
    }
  }

  /** Adds a Peer with a problem. Its status is not tracked. */
  addBadPeer(name: string): void {
    this.peers.set(name, { ...peerOf(name, {}), metadata: { name, uid: `uid-${name}` } });
  }

  /** Adds a valid Peer with an empty status. */
  addPeer(name: string, labels?: Readonly<Record<string, string>>): void {
    const peer = { metadata: { name, uid: `uid-${name}`, labels }, spec: {} };
    this.server.peers.set(name, peer);
    this.peers.set(name, watchedPeer(peer));
    this.good.add(name);
  }

  start(host: string): void {
    const metrics = createAgentMetrics();
    this.metrics.set(host, metrics);
    this.#writers.set(
      host,
      new ProblemEvents({
        client: this.server.client(host),
        hostname: host,
        log: createLogger({ level: "info", write: (line) => this.lines.push(JSON.parse(line)) }),
        metrics,
        clock: mockedClock,
        nodes: { items: () => this.nodes },
        peers: { items: () => this.peers },
      }),
    );
  }

  /** Simulates a crash: the Lease is not released. */
  kill(host: string): void {
    this.server.disconnected.add(host);
    this.#writers.delete(host);
  }

  async stop(host: string): Promise<void> {
    const stopped = this.#writers.get(host)?.stop();
    this.#writers.delete(host);
    await this.advance(0);
    await stopped;
  }

  async stopAll(): Promise<void> {
    for (const host of [...this.#writers.keys()]) await this.stop(host);
  }

  /** Advances time, while each agent reconciles periodically. */
  async advance(milliseconds: number): Promise<void> {
    for (let passed = 0; passed <= milliseconds; passed += RECONCILE_MS) {
      for (const [host, writer] of this.#writers) writer.update(this.#meshStatus(host));
      for (let step = 0; step < RECONCILE_MS; step += 100) {
        mock.timers.tick(100);
        for (let turn = 0; turn < 4; turn++) await new Promise((resolve) => setImmediate(resolve));
      }
    }
  }

  #meshStatus(host: string) {
    const bad = [...this.peers.keys()].filter((name) => !this.good.has(name));
    const problems = bad.map((name) => peerProblem(name, "peer-without-key", "no key"));
    if (this.overlapping.has(host)) problems.push(nodeProblem(host, "local-network-overlap", "overlap"));
    problems.push(...[this.hostProblems.get(host) ?? []].flat());
    return { problems: groupProblems(problems), nodes: [...this.members] };
  }
}
