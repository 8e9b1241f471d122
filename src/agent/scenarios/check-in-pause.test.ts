import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { StatusError } from "../../kube/index.ts";
import { kubeletTagOf, type NodeObject } from "../../mesh/index.ts";
import { keyOf } from "../testing/fake-cluster.test-kit.ts";
import { AgentHarness, mockTimers, restoreTimers, threeNodes } from "../testing/harness.test-kit.ts";

const [AGENT, LAST_SEEN] = ["kilomesh.io/agent", "kilo.squat.ai/last-seen"];
const STEP_MS = 500;
const TOO_LONG = new StatusError(422, "Invalid", "metadata.annotations: Too long");

const kubelet = (status: string, lastTransitionTime = "2025-01-01T00:00:00Z", bootID = "first") =>
  kubeletTagOf({ conditions: [{ type: "Ready", status, lastTransitionTime }], nodeInfo: { bootID } });

const paused = () => ({ [LAST_SEEN]: "1", [AGENT]: `other+level3+pause${kubelet("True").kubeletTag} 1` });

const joinedPeer = (annotations?: Record<string, string>) => ({
  metadata: { name: "m--west--w1", labels: { "kilo-clustermesh.io/mesh": "m" }, annotations },
  spec: { publicKey: keyOf(9), allowedIPs: ["10.9.0.0/24"] },
});

describe("with --check-ins=false", () => {
  let harness: AgentHarness;

  async function start(checkIns = false) {
    const nodes = threeNodes().map((node) => ({ ...node, ...kubelet("True") }));
    harness = new AgentHarness({ nodes, agent: { checkIns } });
    Object.assign(harness.cluster, { othersLive: false, renewsWatch: true });
    for (const name of ["a2", "b1"]) harness.cluster.annotate(name, paused());
    await harness.converge();
    await harness.advance(35_000, STEP_MS);
  }

  async function writesIn(milliseconds: number) {
    const before = harness.cluster.writes.length;
    await harness.advance(milliseconds, STEP_MS);
    return harness.cluster.writes.slice(before).map((write) => (write[LAST_SEEN] === "1" ? "pause" : "time"));
  }

  function setKubelet(name: string, state: Pick<NodeObject, "kubeletTag">) {
    const node = harness.cluster.nodes.get(name);
    assert.ok(node);
    harness.cluster.setNode({ ...node, kubeletTag: state.kubeletTag });
  }

  const problems = () =>
    harness.agent.status.mesh?.problems.map(({ object, reason }) => `${object.name} ${reason}`);

  beforeEach(mockTimers);
  afterEach(async () => {
    await harness.agent.stop();
    restoreTimers();
  });

  it("an idle agent writes nothing, also after a restart, and keeps the paused nodes", async () => {
    await start();
    assert.deepEqual(await writesIn(600_000), []);
    await harness.restart();
    assert.deepEqual(await writesIn(120_000), []);
    assert.deepEqual(problems(), []);
  });

  it("an agent without the flag checks in, and keeps the paused nodes too", async () => {
    await start(true);
    assert.deepEqual(await writesIn(92_000), ["time", "time", "time"]);
    assert.deepEqual(problems(), []);
  });

  it("check-ins resume at once for an agent that offers no pause, and pause again without it", async () => {
    await start();
    harness.cluster.annotate("b1", { [LAST_SEEN]: "1767225640", [AGENT]: "0.1.0+level3 1767225640" });
    assert.deepEqual(await writesIn(2_000), ["time"]);
    assert.deepEqual(await writesIn(30_000), ["time"]);
    harness.cluster.annotate("b1", paused());
    assert.deepEqual(await writesIn(120_000), ["pause"]);
  });

  it("check-ins resume for a ClusterMesh controller until it has agreed", async () => {
    await start();
    harness.cluster.setPeer(joinedPeer());
    assert.deepEqual(await writesIn(33_000), ["time", "time"]);
    harness.cluster.setPeer(joinedPeer({ "kilomesh.io/check-ins": "optional" }));
    assert.deepEqual(await writesIn(120_000), ["pause"]);
  });

  it("the agent checks in while its kubelet is silent, and renews the pause when its state changes", async () => {
    await start();
    setKubelet("a1", kubelet("Unknown"));
    assert.deepEqual(await writesIn(33_000), ["time", "time"]);
    setKubelet("a1", kubelet("False", "2026-01-01T00:02:00Z"));
    assert.deepEqual(await writesIn(60_000), ["pause"]);
    setKubelet("a1", kubelet("False", "2026-01-01T00:02:00Z", "second"));
    assert.deepEqual(await writesIn(2_000), ["pause"]);
    assert.deepEqual(await writesIn(120_000), []);
    assert.deepEqual(problems(), []);
  });

  it("a node goes stale a minute after its kubelet, and only its agent brings it back", async () => {
    await start();
    setKubelet("b1", kubelet("Unknown"));
    await harness.advance(55_000, STEP_MS);
    assert.deepEqual(problems(), []);
    await harness.advance(30_000, STEP_MS);
    assert.deepEqual(problems(), ["b1 node-stale"]);

    const rebooted = kubelet("True", "2026-01-01T00:03:00Z", "second");
    setKubelet("b1", rebooted);
    setKubelet("a1", rebooted);
    await harness.advance(10_000, STEP_MS);
    assert.deepEqual(problems(), ["b1 node-stale"]);
    harness.cluster.annotate("b1", { [AGENT]: `other+level3+pause${rebooted.kubeletTag} 1` });
    await harness.advance(2_000, STEP_MS);
    assert.deepEqual(problems(), []);
  });

  it("the quiet between two renewals of the watch is no outage, which would keep a dead node", async () => {
    await start();
    for (let round = 0; round < 6; round++) {
      await harness.advance(65_000, STEP_MS);
      setKubelet("b1", kubelet("Unknown"));
      await harness.advance(84_000, STEP_MS);
      assert.deepEqual(problems(), ["b1 node-stale"], `round ${round}`);
      setKubelet("b1", kubelet("True"));
    }
  });

  it("an outage of the API server removes nobody, even if all Nodes were marked unknown", async () => {
    await start();
    const applies = harness.applied.length;
    harness.cluster.connection = "down";
    await harness.advance(600_000, STEP_MS);
    await harness.reconnect("writes-down");
    for (const name of ["a1", "a2", "b1"]) setKubelet(name, kubelet("Unknown"));
    await harness.advance(600_000, STEP_MS);
    assert.deepEqual([problems(), harness.applied.length], [[], applies]);
  });

  it("discovered endpoints that do not fit on the Node keep nothing else from being written", async () => {
    harness = new AgentHarness();
    const { cluster } = harness;
    const patch = cluster.patchLocalNode.bind(cluster);
    cluster.patchLocalNode = async (annotations) => {
      if ("kilo.squat.ai/discovered-endpoints" in annotations) throw TOO_LONG;
      await patch(annotations);
    };
    await harness.converge();
    assert.equal(cluster.annotationOf("a1", "key"), harness.publicKey);
    assert.deepEqual(await writesIn(62_000), ["time", "time"]);
    assert.match(harness.warnings()[0]?.msg ?? "", /cannot publish the discovered endpoints/);
  });
});
