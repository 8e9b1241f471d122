import assert from "node:assert/strict";
import { constants } from "node:os";
import { afterEach, beforeEach, describe, it } from "node:test";
import { NetlinkError } from "../../linux/netlink/index.ts";
import { versionWithLevel } from "../../mesh/fixtures.test-kit.ts";
import { AGENT_ANNOTATION, agentAnnotation } from "../../mesh/index.ts";
import {
  AgentHarness,
  DEFAULTS,
  mockTimers,
  restoreTimers,
  threeNodes,
} from "../testing/harness.test-kit.ts";

describe("an agent with dual-stack pods and --encapsulate=always", () => {
  let harness: AgentHarness;

  beforeEach(() => {
    mockTimers();
    const nodes = threeNodes().map((node, i) => {
      const podCIDR = `10.244.${i}.0/24`;
      return { ...node, spec: { podCIDR, podCIDRs: [podCIDR, `fd00:42:0:${i + 1}::/64`] } };
    });
    harness = new AgentHarness({ nodes, agent: { mesh: { ...DEFAULTS.mesh, encapsulate: "always" } } });
    // Beside an agent without the link, a new node would go on trial.
    const agent = agentAnnotation(versionWithLevel("other"), Math.floor(Date.now() / 1000));
    harness.cluster.annotate("a2", { [AGENT_ANNOTATION]: agent });
  });

  afterEach(async () => {
    await harness.agent.stop();
    restoreTimers();
  });

  const reports = (text: RegExp) => harness.lines.filter((line) => text.test(JSON.stringify(line))).length;

  const announced = () => harness.cluster.nodes.get("a1")?.metadata.annotations?.["kilomesh.io/agent"] ?? "";

  it("changes nothing once it has converged", async () => {
    await harness.converge();
    const { mutations } = harness.host;
    await harness.advance(90_000);
    assert.equal(harness.host.mutations, mutations);
    assert.equal((await harness.host.read()).vxlan?.up, true);
  });

  it("stays ready without the vxlan module, tells its neighbours, and recovers when it is loaded", async (t) => {
    harness.host.failWhen((operation) =>
      operation === "create link kilo-vxlan"
        ? new NetlinkError(operation, { errno: constants.errno.EOPNOTSUPP })
        : undefined,
    );
    await harness.converge();
    await harness.advance(60_000);
    assert.equal(reports(/ipv6-unavailable/), 1);
    assert.match(announced(), /\+no-vxlan/);
    const patches = t.mock.method(harness.cluster, "patchLocalNode");
    await harness.restart();
    await harness.advance(35_000);
    assert.notEqual(patches.mock.callCount(), 0);
    for (const call of patches.mock.calls) assert.match(JSON.stringify(call.arguments), /\+no-vxlan/);
    harness.host.failWhen(undefined);
    await harness.advance(35_000);
    assert.doesNotMatch(announced(), /no-vxlan/);
    assert.equal((await harness.host.read()).vxlan?.up, true);
  });

  it("stays ready and reports it if it cannot enable IPv6 forwarding", async (t) => {
    t.mock.method(harness.host, "enableIPv6Forwarding", () => "cannot enable IPv6 forwarding: read-only");
    await harness.converge();
    assert.equal(reports(/cannot enable IPv6 forwarding/), 1);
  });
});
