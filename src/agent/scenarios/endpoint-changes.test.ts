import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it, mock } from "node:test";
import { ANNOTATIONS } from "../../mesh/index.ts";
import { keyOf } from "../testing/fake-cluster.test-kit.ts";
import { AgentHarness, mockTimers, restoreTimers } from "../testing/harness.test-kit.ts";

describe("a change of endpoint", () => {
  const laptop = (port: number, persistentKeepalive = 0) => ({
    metadata: { name: "laptop" },
    spec: {
      publicKey: keyOf(9),
      allowedIPs: ["10.5.0.1/32"],
      endpoint: { ip: "203.0.113.9", port },
      persistentKeepalive,
    },
  });
  let harness: AgentHarness;

  beforeEach(async () => {
    mockTimers();
    harness = new AgentHarness({ peers: [laptop(1)] });
    await harness.converge();
    await harness.advance(3_000);
  });
  afterEach(async () => {
    await harness.agent.stop();
    restoreTimers();
  });

  function move(endpoint: string): Promise<void> {
    harness.cluster.annotate("b1", { [ANNOTATIONS.endpoint]: endpoint });
    return harness.advance(1_000);
  }

  it("is applied without reading the host, and the next resync has nothing to add", async () => {
    const reads = [mock.method(harness.host, "read"), mock.method(harness.host, "readDevice")];
    const applies = harness.applied.length;
    await move("203.0.113.7:4000");
    assert.equal(harness.endpointOf(keyOf(3)), "203.0.113.7:4000");
    assert.deepEqual(
      reads.map((read) => read.mock.callCount()),
      [0, 0],
    );
    await harness.advance(70_000);
    assert.deepEqual(harness.touchedSince(applies), [keyOf(3)]);
  });

  it("is applied to a Peer without a reconcile", async () => {
    const read = mock.method(harness.host, "read");
    harness.cluster.peers.set("laptop", laptop(2));
    harness.agent.handlePeerChange({ previous: laptop(1), object: laptop(2) });
    await harness.advance(1_000);
    assert.deepEqual([harness.endpointOf(keyOf(9)), read.mock.callCount()], ["203.0.113.9:2", 0]);
  });

  it("takes a reconcile if the address is one that the mesh routes", async () => {
    const read = mock.method(harness.host, "read");
    await move("10.0.2.1:51820");
    assert.equal(harness.endpointOf(keyOf(3)), "10.0.2.1:51820");
    assert.notEqual(read.mock.callCount(), 0);
  });

  it("is repeated by a reconcile if the device refuses it, although the old session is alive", async () => {
    const failure = { part: "device", subject: "kilo0", code: "EIO", message: "refused" } as const;
    mock.method(harness.host, "apply").mock.mockImplementationOnce(async () => [failure]);
    await move("203.0.113.7:4000");
    assert.equal(harness.endpointOf(keyOf(3)), "203.0.113.7:4000");
  });

  it("is written before a resync that is due reads the host", async () => {
    const { host } = harness;
    const read = host.read.bind(host);
    const endpoints: unknown[] = [];
    host.read = () => {
      endpoints.push(harness.endpointOf(keyOf(3)));
      return read();
    };
    harness.agent.requestReconcile("another event");
    await move("203.0.113.7:4000");
    assert.deepEqual(endpoints, ["203.0.113.7:4000"]);
  });

  it("does not postpone the resync, which repairs drift that caused no event", async () => {
    const read = mock.method(harness.host, "read");
    for (let port = 1; port <= 35; port++) await move(`203.0.113.7:${port}`);
    assert.equal(read.mock.callCount(), 1);
  });
});
