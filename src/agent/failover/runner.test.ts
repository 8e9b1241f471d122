/** The runner with the real logic, store, reporter and planner. The host and the network are fakes. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Message, Probe } from "../../health/index.ts";
import type { EventObject, KubeClient } from "../../kube/index.ts";
import { key, type NodeSketch, versionWithClaim } from "../../mesh/fixtures.test-kit.ts";
import type { ClaimEpochs, NodeObject, Topology } from "../../mesh/index.ts";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { createLogger } from "../../telemetry/index.ts";
import { NO_TARGETS } from "../probe/targets.ts";
import { createAgentMetrics } from "../status/metrics.ts";
import type { PlanSummary } from "../status/plan-summary.ts";
import { DEFAULTS } from "../testing/harness.test-kit.ts";
import { ClaimStore } from "./claim-store.ts";
import { FailoverEvents } from "./events.ts";
import { meshNode, meshNodes, topologyAt, VERSION } from "./fixtures.test-kit.ts";
import { FailoverReporter } from "./reporter.ts";
import { FailoverRunner } from "./runner.ts";

const A3_CLAIM = { node: "a3", key: key(13), segment: "location:a", epoch: 4 };
const STORED = JSON.stringify({ version: 1, claims: [A3_CLAIM] });

class Fixture {
  readonly clock = createFakeClock();
  readonly metrics = createAgentMetrics();
  readonly nodes = new Map<string, NodeObject>();
  readonly events: EventObject[] = [];
  /** The calls of the agent and the transport, in order. */
  readonly calls: string[] = [];
  readonly runner: FailoverRunner;
  file: string | undefined;
  claims: ClaimEpochs = new Map();
  topology: Topology | undefined;
  isApiUp = true;
  listenError: string | undefined;
  isAnswered = (_probe: Probe) => true;
  readonly #hostname: string;
  #listener = (_topology: Topology) => {};
  readonly #answers: number[] = [];

  constructor(hostname: string) {
    this.#hostname = hostname;
    const { clock, metrics } = this;
    const fixture = this;
    const log = createLogger({ level: "none" });
    const create = async (_resource: unknown, event: EventObject) => {
      if (!this.isApiUp) throw new Error("connection refused");
      this.events.push(event);
    };
    const events = new FailoverEvents({ client: { create } as unknown as KubeClient, metrics, clock, log });
    const host = { addresses: [], privateLink: "eth0", router: undefined, hasPodGateways: true };
    const files = {
      read: async () => this.file,
      write: async (_name: string, text: string) => {
        this.file = text;
      },
    };
    this.runner = new FailoverRunner(
      { ...DEFAULTS, hostname },
      {
        agent: {
          planSummary: { host, probes: NO_TARGETS } as unknown as PlanSummary,
          wireguardWorks: true,
          isRepairing: false,
          plan: undefined,
          onTopology: (listener) => {
            this.#listener = listener;
          },
          setClaims: async (claims) => {
            this.claims = claims;
            await Promise.resolve();
            this.calls.push(`apply ${[...claims]}`);
            if (this.topology) this.reconcile();
          },
          prepareSwitch: (node, onReady) => {
            this.calls.push(`prepare ${node}`);
            onReady?.();
          },
          requestReconcile: () => this.calls.push("reconcile"),
        },
        nodes: { items: () => this.nodes },
        transport: {
          update() {},
          send: (messages) => {
            for (const { to, message } of messages) this.#answer(to, message);
          },
          get listenError() {
            return fixture.listenError;
          },
        },
        probes: {
          divertsRepliesTo: () => false,
          send: (probe) => !this.isAnswered(probe) || this.#answers.push(probe.id) > 0,
          collect: (now, onAnswer) => {
            for (const id of this.#answers.splice(0)) onAnswer(id, now);
            return false;
          },
          close() {},
        },
        store: new ClaimStore(files, clock, log),
        reporter: new FailoverReporter({ events, metrics, clock, log }),
        links: { hasCarrier: () => true },
        forwarding: () => ({ foreignDrops: [] }),
        clock,
        log,
      },
    );
  }

  async start(nodes = meshNodes()): Promise<this> {
    await this.runner.start();
    for (const object of nodes) this.nodes.set(object.metadata.name, object);
    for (const [name, object] of this.nodes) this.runner.handleNodeEvent({ kind: "added", name, object });
    await nextTurn();
    this.reconcile();
    this.calls.push(`first plan ${this.topology?.own?.leader.name}`);
    await this.advance(100);
    return this;
  }

  reconcile(): void {
    this.topology = topologyAt(this.#hostname, { nodes: [...this.nodes.values()], claims: this.claims });
    this.#listener(this.topology);
  }

  change(name: string, overrides: Partial<NodeSketch>): void {
    const previous = this.nodes.get(name) ?? assert.fail();
    const object = meshNode(name, overrides);
    this.nodes.set(name, object);
    this.runner.handleNodeEvent({ kind: "changed", name, previous, object });
  }

  async advance(milliseconds: number): Promise<void> {
    for (let passed = 0; passed < milliseconds; passed += 25) {
      await nextTurn();
      await this.clock.advance(25);
    }
  }

  #answer(to: string, { type, epoch }: Message): void {
    this.calls.push(`${type} ${epoch} to ${to}`);
    const own = this.claims.get(to) ?? 0;
    const youLead = this.topology?.leader === true;
    if (type === "hello")
      this.runner.handleMessage(to, { type: "ack", epoch: own, topEpoch: epoch, youLead });
  }
}

const claimed = (epoch: number, location: string) => ({
  version: versionWithClaim(VERSION, epoch, location),
});

describe("FailoverRunner", () => {
  it("takes over without the API server, switches before it announces, and writes the Event afterwards", async () => {
    const fixture = await new Fixture("a2").start();
    await fixture.advance(4_000);
    assert.deepEqual(fixture.runner.status?.standby, { ready: true });
    assert.match(fixture.metrics.registry.render(), /^kilomesh_failover_standby_ready 1$/m);

    fixture.isApiUp = false;
    fixture.isAnswered = ({ path }) => !path.startsWith("leader");
    await fixture.advance(5_000);
    const { role, epoch, lastChange } = fixture.runner.status ?? assert.fail();
    assert.deepEqual(
      [role, epoch, lastChange?.from, lastChange?.reason],
      ["leader", 1, "a1", "leader-failed"],
    );
    assert.equal(
      fixture.calls.find((call) => /^apply a2|^hello 1/.test(call)),
      "apply a2,1",
    );
    assert.ok(fixture.calls.includes("hello 1 to b1"));
    assert.match(fixture.file ?? "", /"node":"a2"/);
    const metrics = fixture.metrics.registry.render();
    assert.match(metrics, /^kilomesh_failovers_total\{reason="leader-failed"\} 1$/m);
    assert.doesNotMatch(metrics, /^kilomesh_failover_standby_ready/m);

    fixture.isApiUp = true;
    await fixture.advance(11_000);
    assert.deepEqual(
      fixture.events.map(({ involvedObject, type, reason }) => [involvedObject.name, type, reason]),
      [["a2", "Warning", "GatewayFailover"]],
    );
  });

  for (const [name, leader, file, overrides] of [
    ["uses a stored claim in its first plan", "a3", STORED, {}],
    ["ignores a corrupt file", "a1", "{", {}],
    ["ignores another format", "a1", STORED.replace(":1,", ":2,"), {}],
    ["drops the claim of a node that has a new key", "a1", STORED, { a3: { key: key(99) } }],
  ] as const) {
    it(name, async () => {
      const fixture = new Fixture("a4");
      fixture.file = file;
      await fixture.start(meshNodes(overrides));
      assert.ok(fixture.calls.includes(`first plan ${leader}`));
      assert.equal(fixture.runner.status?.leader, leader);
      assert.equal(JSON.parse(fixture.file).claims.length, leader === "a3" ? 1 : 0);
    });
  }

  it("takes over from a leader that broke while this agent was restarting", async () => {
    const before = await new Fixture("a2").start();
    await before.advance(3_000);
    const after = new Fixture("a2");
    after.file = before.file;
    after.isAnswered = ({ path }) => !path.startsWith("leader");
    await after.start();
    await after.advance(24_000);
    assert.equal(after.runner.status?.leader, "a2");
    assert.deepEqual(JSON.parse(after.file ?? "").verified, []);
  });

  it("drops the stored claims if an agent without failover has run since", async () => {
    const fixture = new Fixture("a4");
    fixture.file = STORED;
    await fixture.runner.start();
    const object = meshNode("a4", { version: "old+level2" });
    fixture.runner.handleNodeEvent({ kind: "added", name: "a4", object });
    for (const node of meshNodes()) fixture.nodes.set(node.metadata.name, node);
    fixture.reconcile();
    await fixture.advance(100);
    assert.equal(fixture.runner.status?.leader, "a1");
  });

  it("applies a claim on a Node without a reconcile, and ignores one that changes no leader", async () => {
    const fixture = await new Fixture("a2").start();
    fixture.calls.length = 0;
    fixture.change("b1", claimed(1, "b"));
    await fixture.advance(100);
    const changes = () => fixture.calls.filter((call) => /^apply|^reconcile/.test(call));
    assert.deepEqual(changes(), []);
    fixture.change("b2", claimed(2, "b"));
    await fixture.advance(100);
    assert.deepEqual(changes(), ["apply b1,1,b2,2"]);
  });

  it("withdraws a claim at once when its node moves to another location", async () => {
    const fixture = new Fixture("a4");
    fixture.file = STORED;
    await fixture.start();
    fixture.change("a3", { location: "b" });
    assert.equal(fixture.claims.size, 0);
  });

  it("reports a taken port, and why failover is off", async () => {
    const fixture = new Fixture("a2");
    fixture.listenError = "bind EADDRINUSE";
    await fixture.start();
    assert.match(fixture.metrics.registry.render(), /problems\{reason="failover-port-unavailable"\} 1/);
    fixture.change("c1", { version: "old+level2" });
    fixture.reconcile();
    assert.equal(fixture.runner.status?.off?.reason, "unsupported");
  });

  it("reports blocked probes, but not while it is starting", async () => {
    const fixture = new Fixture("a2");
    fixture.isAnswered = () => false;
    await fixture.start();
    await fixture.advance(5_000);
    assert.deepEqual(
      [fixture.runner.status?.standby?.reason, fixture.runner.status?.problems],
      ["starting", []],
    );
    await fixture.advance(30_000);
    assert.equal(fixture.runner.status?.problems[0]?.reason, "failover-probes-blocked");
  });
});
