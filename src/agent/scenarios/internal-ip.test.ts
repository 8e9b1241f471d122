import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { parseInterfaceAddress } from "../../ip/index.ts";
import { AgentHarness, mockTimers, restoreTimers } from "../testing/harness.test-kit.ts";

const SECOND = "10.9.0.5";

describe("the internal IP of a host with two private networks", () => {
  let harness: AgentHarness;

  beforeEach(() => {
    mockTimers();
    harness = new AgentHarness();
    const link = harness.host.kernel.links.get("private") ?? assert.fail();
    const second = parseInterfaceAddress(`${SECOND}/24`) ?? assert.fail();
    harness.host.kernel.links.set("private", { ...link, addresses: [...link.addresses, second] });
  });

  afterEach(async () => {
    await harness.agent.stop();
    restoreTimers();
  });

  it("switches from the agent's guess to the Node's InternalIP when the cloud controller sets it", async () => {
    await harness.converge();
    assert.equal(harness.cluster.annotationOf("a1", "internal-ip"), "10.0.1.1/24");
    setInternalIP();
    await harness.advance(3_000);
    assert.equal(harness.cluster.annotationOf("a1", "internal-ip"), `${SECOND}/24`);
  });

  it("returns to an address that was briefly missing, as before a DHCP lease", async () => {
    const { links } = harness.host.kernel;
    const link = links.get("private") ?? assert.fail();
    harness.cluster.annotate("a1", { "kilo.squat.ai/internal-ip": `${SECOND}/24` });
    links.set("private", { ...link, addresses: link.addresses.slice(0, -1) });
    await harness.converge();
    assert.equal(harness.cluster.annotationOf("a1", "internal-ip"), "10.0.1.1/24");
    links.set("private", link);
    harness.agent.requestReconcile("a test");
    await harness.advance(3_000);
    assert.equal(harness.cluster.annotationOf("a1", "internal-ip"), `${SECOND}/24`);
    await harness.advance(60_000);
    assert.equal(harness.cluster.annotationOf("a1", "internal-ip"), `${SECOND}/24`);
  });

  it("stays the one that Kilo announced after a migration, even if the Node lists another", async () => {
    harness.cluster.annotate("a1", { "kilo.squat.ai/internal-ip": "10.0.1.1/24" });
    setInternalIP();
    await harness.converge();
    await harness.advance(60_000);
    assert.equal(harness.cluster.annotationOf("a1", "internal-ip"), "10.0.1.1/24");
  });

  function setInternalIP(): void {
    const node = harness.cluster.nodes.get("a1") ?? assert.fail();
    harness.cluster.setNode({ ...node, status: { addresses: [{ type: "InternalIP", address: SECOND }] } });
  }
});
