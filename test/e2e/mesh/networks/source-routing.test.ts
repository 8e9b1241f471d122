/** A node whose administrator routes the packets from its address by a table of their own. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually, Network } from "./support.ts";

const SCENARIO = `
name: source routing
ends: [pods, nodes]
places:
  - { name: a, lan: 10.1.0.0/24, hosts: [{ name: a1, public: 203.0.113.11 }] }
  - { name: b, lan: 10.2.0.0/24, hosts: [{ name: b1, public: 203.0.113.21 }] }
`;

test("a rule for the node's source address neither cuts it off nor leaks its packets", async (t) => {
  const network = await Network.start(SCENARIO);
  t.after(() => network.stop());
  await network.assertReachable();
  const listRules = () => network.sh("b1", "ip rule list");
  const before = await listRules();

  await network.sh(
    "b1",
    "ip route add default via 10.2.0.1 table 100; ip rule add from 10.2.0.11 lookup 100",
  );
  await eventually(async () =>
    assert.match(await network.sh("b1", "ip route get 10.1.0.11 from 10.2.0.11"), /kilo0/),
  );
  await network.assertReachable();
  assert.match(await network.sh("b1", "ip route get 10.1.0.12 from 10.2.0.11"), /table 100/);

  await network.sh("b1", "ip rule del lookup 100");
  await eventually(async () => assert.equal(await listRules(), before));
  assert.deepEqual(await network.leaks(), []);
});
