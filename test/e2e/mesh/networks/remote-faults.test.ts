/** Another node's bad address must not make an agent unready, which would stop a rolling update. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { key, node } from "../../../../src/mesh/fixtures.test-kit.ts";
import type { AgentReport } from "../../../../src/status/index.ts";
import { eventually, Network } from "./support.ts";

const SCENARIO = `
name: remote faults
ends: [pods]
places:
  - { name: a, lan: 10.1.0.0/24, hosts: [{ name: a1, public: 203.0.113.11 }] }
  - { name: b, lan: 10.2.0.0/24, hosts: [{ name: b1, public: 203.0.113.21 }] }
`;

test("a route that the kernel refuses is a problem, unless this host is at fault", async (t) => {
  const network = await Network.start(SCENARIO);
  t.after(() => network.stop());
  await network.assertReachable();
  await network.sh("a1", "ip route add 172.17.0.0/16 dev eth1");
  const { api } = network.lab.controlPlane;
  const withNode = async (fields: object, check: (problems: string, notReady: string) => void) => {
    const defaults = { location: "c", internalIP: "10.3.0.1/24", podCIDR: "10.244.99.0/24" };
    const identity = {
      name: "x",
      key: key(7),
      endpoint: "203.0.113.99:51820",
      lastSeen: Math.floor(Date.now() / 1_000),
    };
    await api.expect("POST", "/api/v1/nodes", {
      apiVersion: "v1",
      kind: "Node",
      ...node({ ...identity, ...defaults, ...fields }),
    });
    await eventually(async () => {
      const { mesh, notReady }: AgentReport = JSON.parse(await network.page("a1", "/status"));
      const refused = mesh?.problems.filter(({ reason }) => reason === "route-refused") ?? [];
      check(refused.map(({ message }) => message).join(), notReady.join());
    });
    await api.expect("DELETE", "/api/v1/nodes/x");
  };
  const staysReady = (message: RegExp) => (problems: string, notReady: string) => {
    assert.match(problems, message);
    assert.equal(notReady, "");
  };

  await withNode(
    { location: "a", internalIP: "10.1.0.255/24" },
    staysReady(/^Node x: .* via 10\.1\.0\.255 /),
  );
  await withNode(
    { annotations: { "allowed-location-ips": "172.17.0.0/16" } },
    staysReady(/^Node x: .* 172\.17\.0\.0\/16 /),
  );
  await withNode({ podCIDR: "10.1.0.0/24" }, staysReady(/^Node x: .* 10\.1\.0\.0\/24 /));
  await withNode({ podCIDR: "172.17.0.0/16" }, (_problems, notReady) =>
    assert.match(notReady, /foreign route/),
  );
});
