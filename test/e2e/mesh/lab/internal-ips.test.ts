/**
 * With `--route-internal-ip=false`, the mesh routes only pod CIDRs and leaves internal IPs to the underlay.
 */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { after, before, describe, test } from "node:test";
import {
  crossPairs,
  DEMO_KG_FLAGS,
  describeFailures,
  Lab,
  type PathEnd,
  type Scenario,
  waitForPaths,
} from "../../../../src/lab/index.ts";

const TWO_EACH: Scenario = {
  name: "internal-ips",
  places: [1, 2].map((site) => ({
    name: `place-${site}`,
    lan: `10.${site}.0.0/24`,
    hosts: [1, 2].map((node) => ({
      name: `node-${site}${node}`,
      public: `203.0.113.${site}${node}`,
      role: { kind: "node", podCIDR: `10.244.${site}${node}.0/24` },
    })),
  })),
  hosts: [{ name: "api", public: "203.0.113.200", role: { kind: "control-plane" } }],
};

describe("internal IPs outside the mesh", () => {
  let lab: Lab;
  let pods: PathEnd[];

  before(async () => {
    lab = await Lab.start(TWO_EACH, { program: resolve("dist/lab.cjs"), kg: [resolve("bin/kg")] });
    const flags = [...DEMO_KG_FLAGS, "--route-internal-ip=false"];
    [pods] = await Promise.all([lab.addPodOnEveryNode(), lab.startKg(flags)]);
  });

  after(() => lab?.stop());

  test("leaders and followers reach pods in other locations", async () => {
    const hosts = await Promise.all(lab.nodes.map((node) => lab.hostPathEnd(node)));
    const checked = await waitForPaths(crossPairs(hosts, pods), { deadline: 60_000 });
    assert.equal(describeFailures(checked), "");
  });
});
