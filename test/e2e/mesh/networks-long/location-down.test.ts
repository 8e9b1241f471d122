/** A location's allowed-location-ips fail closed while it is down. A node takes a minute to become stale. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { execute } from "../../../../src/lab/hosts/command.ts";
import { applyFault } from "../../../../src/lab/index.ts";
import { eventually, Network } from "../networks/support.ts";

const SCENARIO = `
name: location down
ends: [pods]
places:
  - { name: a, lan: 10.0.1.0/24, hosts: [{ name: a1, public: 198.51.100.1 }, { name: a2, public: 198.51.100.2 }] }
  - { name: b, lan: 10.0.2.0/24, hosts: [{ name: b1, public: 203.0.113.1 }] }
`;

const PRINTER = "192.168.20.5";

test("neither pods nor hosts send to a location's networks unencrypted, unless it opts out", async (t) => {
  const network = await Network.start(SCENARIO);
  t.after(() => network.stop());
  const { lab } = network;
  const annotate = (annotations: Record<string, string>) =>
    lab.controlPlane.patchNode("b1", { metadata: { annotations } });
  const senders = ["a1", "a2"].flatMap((name) => [lab.host(name), ...lab.host(name).pods]);
  const ping = () =>
    Promise.all(
      senders.map(
        async ({ target }) => (await execute(target, ["ping", "-c1", "-W1", PRINTER])).status === 0,
      ),
    );
  const waitUntilBlocked = (count: number) =>
    eventually(async () => {
      for (const node of ["a1", "a2"])
        assert.ok((await network.page(node, "/metrics")).includes(`{reason="location-down"} ${count}\n`));
    }, 90_000);

  await network.sh("b1", `ip address add ${PRINTER}/32 dev lo`);
  await annotate({ "kilo.squat.ai/allowed-location-ips": "192.168.20.0/24" });
  await eventually(async () => assert.deepEqual(await ping(), [true, true, true, true]));

  const closed = await lab.captureLeaks(["192.168.20.0/24"]);
  await lab.host("b1").stopKg();
  // A node stays in the mesh while it answers probes.
  await applyFault(lab, {
    fault: "block",
    host: "b1",
    match: `ip daddr != ${PRINTER} icmp type echo-request`,
  });
  await waitUntilBlocked(1);
  assert.deepEqual(await ping(), [false, false, false, false]);
  const toPrinter = (packets: readonly string[]) => packets.filter((packet) => packet.includes(PRINTER));
  assert.deepEqual(toPrinter(await closed.stop()), []);

  const open = await lab.captureLeaks(["192.168.20.0/24"]);
  await annotate({ "kilomesh.io/block-location-ips": "false" });
  await waitUntilBlocked(0);
  await ping();
  assert.notDeepEqual(toPrinter(await open.stop()), []);
});
