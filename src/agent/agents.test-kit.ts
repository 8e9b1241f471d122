/** For tests: agents that share one API server, and what they tell it of problems. */
import { mock } from "node:test";
import { type NodeObject, peerProblem } from "../mesh/index.ts";
import type { Clock } from "../runtime/index.ts";
import { createLogger } from "../telemetry/index.ts";
import type { candidatesOf } from "./candidates.ts";
import { keyOf, nodeOf, peerOf } from "./cluster.test-kit.ts";
import { createAgentMetrics } from "./metrics.ts";
import { nameProblems } from "./named-problems.ts";
import { FakeObjects } from "./objects.test-kit.ts";
import { type WatchedPeer, watchedPeer } from "./peer-verdict.ts";
import { createProblemEvents, type ProblemSink } from "./problem-events.ts";
import type { LogLine } from "./stage.test-kit.ts";

const PASS_MS = 500;

/** The machine's clock, whose elapsed time is held too. */
const heldClock: Clock = {
  now: () => Date.now(),
  elapsed: () => Date.now(),
  after(milliseconds, callback) {
    const timer = setTimeout(callback, milliseconds);
    return () => clearTimeout(timer);
  },
};

/** What agents of a mesh of nodes n0, n1, … see. */
export class Agents {
  readonly objects = new FakeObjects();
  readonly lines: LogLine[] = [];
  readonly nodes = new Map<string, NodeObject>();
  readonly peers = new Map<string, WatchedPeer>();
  /** Peers that do not have the problem of all others. */
  readonly good = new Set<string>();
  /** Nodes that take part. */
  readonly members = new Set<string>();
  readonly #sinks = new Map<string, ProblemSink>();
  readonly metrics = new Map<string, ReturnType<typeof createAgentMetrics>>();

  constructor(count: number) {
    this.objects.onStatus = (peer) => this.peers.set(peer.metadata.name, watchedPeer(peer));
    for (let i = 0; i < count; i++) {
      const name = `n${i}`;
      this.nodes.set(name, nodeOf({ name, location: "A", key: keyOf(i), endpoint: `192.0.2.${i}:51820` }));
      this.members.add(name);
      this.start(name);
    }
  }

  /** A Peer with a problem. */
  addBadPeer(name: string): void {
    this.peers.set(name, { ...peerOf(name, {}), metadata: { name, uid: `uid-${name}` } });
  }

  /** One that says of itself what an API server has, nothing at first. */
  addPeer(name: string, labels?: Readonly<Record<string, string>>): void {
    const peer = { metadata: { name, uid: `uid-${name}`, labels }, spec: {} };
    this.objects.peers.set(name, peer);
    this.peers.set(name, watchedPeer(peer));
    this.good.add(name);
  }

  start(host: string): void {
    const metrics = createAgentMetrics();
    this.metrics.set(host, metrics);
    this.#sinks.set(
      host,
      createProblemEvents({
        client: this.objects.client(host),
        hostname: host,
        log: createLogger({ level: "info", write: (line) => this.lines.push(JSON.parse(line)) }),
        metrics,
        clock: heldClock,
      }),
    );
  }

  /** The process is gone without a word. */
  kill(host: string): void {
    this.objects.cutOff.add(host);
    this.#sinks.delete(host);
  }

  async stop(host: string): Promise<void> {
    const stopped = this.#sinks.get(host)?.stop();
    this.#sinks.delete(host);
    await this.advance(0);
    await stopped;
  }

  async stopAll(): Promise<void> {
    for (const host of [...this.#sinks.keys()]) await this.stop(host);
  }

  /** Time goes on, and each agent makes its passes. */
  async advance(milliseconds: number): Promise<void> {
    for (let passed = 0; passed <= milliseconds; passed += PASS_MS) {
      for (const sink of this.#sinks.values()) sink.offer(this.#view());
      for (let step = 0; step < PASS_MS; step += 100) {
        mock.timers.tick(100);
        for (let turn = 0; turn < 4; turn++) await new Promise((resolve) => setImmediate(resolve));
      }
    }
  }

  #view() {
    const bad = [...this.peers.keys()].filter((name) => !this.good.has(name));
    const problems = bad.map((name) => peerProblem(name, "peer-without-key", "no key"));
    const members = [...this.members].map((name) => ({ name }));
    const topology = { segments: [{ members }] } as unknown as Parameters<typeof candidatesOf>[1];
    return { problems: nameProblems(problems), topology, nodes: this.nodes, peers: this.peers };
  }
}
