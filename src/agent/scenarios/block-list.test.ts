import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
import { ANNOTATIONS, type NodeObject } from "../../mesh/index.ts";
import { keyOf, nodeOf, peerOf } from "../testing/fake-cluster.test-kit.ts";
import { AgentHarness, mockTimers, restoreTimers, threeNodes } from "../testing/harness.test-kit.ts";

const FILE = "blocked.json";
const B1 = "10.244.2.0/24";

describe("the pod CIDR of a deleted Node", () => {
  let harness: AgentHarness;
  beforeEach(async () => {
    mockTimers();
    harness = new AgentHarness();
    await harness.converge();
  });
  afterEach(async () => {
    await harness.agent.stop();
    mock.restoreAll();
    restoreTimers();
  });

  const isBlocked = async (text = B1) => {
    const { routes } = await harness.host.read();
    return routes.some(({ kind, destination }) => kind === "unreachable" && destination.text === text);
  };
  const reasons = () => harness.agent.status.mesh?.problems.map(({ reason }) => reason);
  const deleteB1 = async () => {
    harness.cluster.removeNode("b1");
    await harness.advance(1_000);
  };
  const restart = async (meanwhile: () => unknown = () => {}) => {
    await harness.agent.stop();
    await meanwhile();
    await harness.restart();
    await harness.advance(3_000);
  };
  const reboot = () => harness.host.removeEverything();
  const annotate = (name: string, annotations: Record<string, string | undefined>) => {
    const node: NodeObject = harness.cluster.nodes.get(name) ?? assert.fail(name);
    const merged = JSON.parse(JSON.stringify({ ...node.metadata.annotations, ...annotations }));
    harness.cluster.setNode({ ...node, metadata: { ...node.metadata, annotations: merged } });
    return harness.advance(1_000);
  };

  it("stays blocked for as long as nothing else gets it, without further writes", async () => {
    await deleteB1();
    const write = mock.method(harness.files, "set");
    const { mutations } = harness.host;
    await harness.advance(600_000, 2_000);
    await restart();
    assert.ok(await isBlocked());
    assert.deepEqual([write.mock.callCount(), harness.host.mutations], [0, mutations]);
    assert.equal(harness.agent.status.mesh?.blocked?.ranges[0]?.range, B1);
    assert.equal(harness.metric('kilomesh_blocked_ranges{reason="deleted-node"}'), 1);
  });

  it("is blocked if the Node was deleted while the host was off", async () => {
    await restart(async () => {
      await reboot();
      await deleteB1();
    });
    assert.ok(await isBlocked());
  });

  it("is blocked if the Node was deleted during an upgrade from an agent without the file", async () => {
    await restart(async () => {
      harness.files.clear();
      await deleteB1();
    });
    assert.ok(await isBlocked());
    assert.deepEqual(reasons(), []);
  });

  it("stays blocked when the Node registers again with another pod CIDR", async () => {
    const { annotations } = threeNodes().at(-1)?.metadata ?? {};
    const recreated = nodeOf({ name: "b1", location: "B", podCIDR: "10.244.9.0/24" });
    for (const spec of [{}, recreated.spec]) {
      harness.cluster.setNode({ ...recreated, spec, metadata: { ...recreated.metadata, annotations } });
      await harness.advance(2_000);
    }
    assert.deepEqual([await isBlocked(), await isBlocked("10.244.9.0/24")], [true, true]);
  });

  it("is kept, unlike a Peer's network or an allowed-location-ip removed while the agent was down", async () => {
    harness.cluster.setPeer(peerOf("office", { publicKey: keyOf(9), allowedIPs: ["10.6.0.0/24"] }));
    await annotate("b1", { [ANNOTATIONS.allowedLocationIPs]: "192.168.20.0/24" });
    const blocked = () => Promise.all([B1, "10.6.0.0/24", "192.168.20.0/24"].map(isBlocked));
    assert.deepEqual(await blocked(), [true, true, true]);
    await restart(async () => {
      harness.cluster.removePeer("office");
      await deleteB1();
    });
    assert.deepEqual(await blocked(), [true, false, false]);
  });

  for (const content of [
    "",
    "{",
    "null",
    '{"version":2}',
    '{"version":1,"ranges":[{"range":"0.0.0.0/0"}]}',
  ]) {
    it(`is recovered from the kernel if the file holds "${content}", and that is reported`, async () => {
      await annotate("a1", { [ANNOTATIONS.releaseBlocked]: `${B1}@old` });
      await deleteB1();
      await restart(() => harness.files.set(FILE, content));
      assert.deepEqual([await isBlocked(), reasons()], [true, ["block-list-file"]]);
      await restart(reboot);
      assert.deepEqual([await isBlocked(), reasons()], [true, []]);
    });
  }

  it("survives a restart although the file cannot be written, which is reported and retried", async () => {
    const write = mock.method(harness.files, "set", () => {
      throw Object.assign(new Error("read-only file system"), { code: "EROFS" });
    });
    harness.cluster.setNode(nodeOf({ name: "c1", location: "C", podCIDR: "10.244.8.0/24" }));
    await harness.advance(1_000);
    harness.cluster.removeNode("c1");
    await harness.advance(1_000);
    await restart();
    assert.ok(await isBlocked("10.244.8.0/24"));
    assert.deepEqual([reasons(), harness.agent.status.notReady], [["block-list-file"], []]);
    write.mock.restore();
    await harness.advance(31_000, 1_000);
    assert.deepEqual(reasons(), []);
    assert.match(harness.files.get(FILE) ?? "", /"range":"10.244.8.0\/24"/);
  });

  it("is released by the annotation of the agent's own Node, and does not come back", async () => {
    await deleteB1();
    await annotate("a2", { [ANNOTATIONS.releaseBlocked]: B1 });
    assert.ok(await isBlocked());
    await annotate("a1", { [ANNOTATIONS.releaseBlocked]: B1 });
    assert.ok(!(await isBlocked()));
    await annotate("a1", { [ANNOTATIONS.releaseBlocked]: undefined });
    await restart();
    assert.ok(!(await isBlocked()));
    await restart(reboot);
    assert.ok(!(await isBlocked()));
  });

  it("is not released by an old request after the request file was unreadable", async () => {
    await restart(() => harness.files.set("blocked-release", `${B1}@1`));
    await deleteB1();
    const read = mock.method(harness.files, "get", () => {
      throw new Error("too many open files");
    });
    await harness.advance(31_000, 1_000);
    assert.notEqual(read.mock.callCount(), 0);
    read.mock.restore();
    await harness.advance(31_000, 1_000);
    assert.ok(await isBlocked());
  });

  it("is released if the deletion and the request both happened while the agent was down", async () => {
    await restart(async () => {
      await deleteB1();
      harness.files.set("blocked-release", `${B1}@1`);
    });
    assert.ok(!(await isBlocked()));
  });
});
