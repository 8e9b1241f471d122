/** A host that was started from a copy of a running node's disk, and so has that node's key. */
import assert from "node:assert/strict";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { applyFault } from "../../../../src/lab/index.ts";
import { DISK_FOLDERS } from "../../../../src/lab/network/namespace.ts";
import { PingStream } from "../../../../src/lab/probes/stream.ts";
import { eventually, Network } from "./support.ts";

const SCENARIO = `
name: clone
ends: [pods]
places:
  - { name: a, lan: 10.0.1.0/24, hosts: [{ name: a1, public: 198.51.100.1 }] }
  - { name: b, lan: 10.0.2.0/24, hosts: [{ name: b1, public: 203.0.113.1 }] }
  - { name: c, lan: 10.0.3.0/24, hosts: [{ name: b0-clone, public: 203.0.113.2 }] }
faults: [{ fault: join, host: b0-clone }]
`;

test("a clone takes no packet from a running node, gets an Event, and joins when that node is gone", async (t) => {
  const network = await Network.start(SCENARIO);
  t.after(() => network.stop());
  const { lab } = network;
  const { api } = lab.controlPlane;
  await network.assertReachable();
  const keyFile = (host: string) =>
    join(lab.underlay.diskFolder(host, DISK_FOLDERS["/var/lib/kilo"] ?? ""), "key");
  copyFileSync(keyFile("b1"), keyFile("b0-clone"));

  const [path] = await network.paths("pod-a1 -> pod-b1");
  const [pod] = lab.host("a1").pods;
  assert.ok(path && pod);
  const stream = await PingStream.start(pod.target, path.to.address, `${lab.host("a1").kg?.log}.ping`);
  await applyFault(lab, { fault: "join", host: "b0-clone" });
  await eventually(async () => {
    const events = JSON.stringify(await api.expect("GET", "/api/v1/namespaces/default/events"));
    assert.match(events, /"name":"b0-clone".*"DuplicateKey".*has the same public key as Node b1/);
  });
  // Long enough for a handshake, if the clone sent one.
  await sleep(2_000);
  assert.equal((await stream.stop()).lost, 0);
  assert.equal(await network.sh("b0-clone", "wg show kilo0 peers"), "");
  for (const node of ["a1", "b0-clone"]) assert.match(network.log(node), /duplicate-key/);

  await lab.host("b1").stopKg();
  await network.sh("b1", "ip link set kilo0 down");
  await api.expect("DELETE", "/api/v1/nodes/b1");
  await network.assertReachable("pod-a1 -> pod-b0-clone");
});
