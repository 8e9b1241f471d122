/** The pod range of a deleted Node stays blocked until a command releases it. The tests run in order. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { resolve } from "node:path";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";
import { deleteNode } from "../../../../src/lab/faults/index.ts";
import { type LabHost, waitUntilReady } from "../../../../src/lab/index.ts";
import { eventually, Network } from "./support.ts";

const SCENARIO = `
name: deleted node
ends: [pods]
places:
  - { name: a, lan: 10.0.1.0/24, hosts: [{ name: a1, public: 198.51.100.1 }] }
  - { name: b, lan: 10.0.2.0/24, hosts: [{ name: b1, public: 203.0.113.1 }] }
`;

const KG = resolve("bin/kg");

describe("the pod range of a deleted Node", () => {
  let network: Network;
  let a1: LabHost;
  before(async () => {
    network = await Network.start(SCENARIO);
    a1 = network.lab.host("a1");
    await network.assertReachable();
    await network.lab.controlPlane.publishAgents([a1]);
  });
  after(() => network?.stop());

  const kgctl = async (...args: string[]) => {
    const kubeconfig = `--kubeconfig=${network.lab.controlPlane.kubeconfig}`;
    return (await promisify(execFile)("bin/kgctl", ["blocked", ...args, kubeconfig])).stdout;
  };
  const blocked = async () =>
    (await network.sh("a1", "ip route show type unreachable")).match(/10\.244\.2\.\S+/g) ?? [];
  const start = async () => {
    await a1.startKg();
    await waitUntilReady(a1);
  };

  test("stays blocked when the agent restarts", async () => {
    const target = network.lab.host("b1").pods[0]?.address ?? assert.fail("no pod");
    assert.match(target, /^10\.244\.2\./);
    const stream = await network.lab.stream(a1.pods[0] ?? assert.fail("no pod"), target);
    await deleteNode(network.lab, "b1");
    await eventually(async () =>
      assert.match(await kgctl("list"), /^10\.244\.2\.0\/24 +deleted-node +\S+Z +a1$/m),
    );
    await a1.stopKg();
    await start();
    await a1.execute(["ping", "-c1", "-W1", target]);
    await stream.discard();
    assert.deepEqual(await network.leaks(), []);
  });

  test("is blocked again after a reboot", async () => {
    await a1.reboot();
    await eventually(async () => assert.deepEqual(await blocked(), ["10.244.2.0/24"]));
    assert.match(await a1.run([KG, "blocked", "list"]), /^10\.244\.2\.0\/24 +\S+Z$/m);
  });

  test("is released in parts by kg and kgctl, and does not come back", async () => {
    assert.equal(await a1.run([KG, "blocked", "release", "--range=10.244.2.0/25"]), "Released.\n");
    assert.deepEqual(await blocked(), ["10.244.2.128/25"]);
    await a1.stopKg();
    assert.match(await kgctl("release", "--all"), /^Asked 1 node /);
    await start();
    assert.deepEqual(await blocked(), []);
    assert.deepEqual(JSON.parse(await kgctl("list", "-o=json")), { items: [], unknown: [] });
  });

  test("leaves no file after kg clean-up", async () => {
    await a1.stopKg();
    await a1.run([KG, "clean-up", ...a1.kgFlags]);
    assert.doesNotMatch(await network.sh("a1", "ls -A /var/lib/kilo"), /blocked/);
  });
});
