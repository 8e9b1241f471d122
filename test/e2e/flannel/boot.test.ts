/** A leader reboots, and flanneld starts before the agent. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import type { LabHost } from "../../../src/lab/index.ts";
import { captureUnencrypted } from "../add-on/traffic.ts";
import { FlannelCluster } from "./cluster.ts";
import { Flanneld } from "./flanneld.ts";
import { flannelScenario } from "./scenario.ts";

const NORTH = ["north-1", "north-2"];
const SOUTH = ["south-1", "south-2"];

/** Until its agent starts, a rebooted leader forwards its neighbours' probes by its default route. */
function withoutProbes(packets: readonly string[]): string[] {
  const probe = /> 10\.4\.\d+\.\d+(: ICMP echo request|\.110[78]: Flags \[S\],)/;
  return packets.filter((packet) => !probe.test(packet));
}

describe("flanneld starts first after a reboot", () => {
  let cluster: FlannelCluster;
  let flanneld: Flanneld;
  let leader: LabHost;

  before(async () => {
    cluster = await FlannelCluster.start(flannelScenario("flannel-boot"));
    flanneld = new Flanneld(cluster.lab, "nft");
    leader = cluster.lab.host("north-1");
    // A failover would reopen the paths, and the rebooted node would no longer be the leader.
    const flags = ["--failover-timeout=10m"];
    await Promise.all([flanneld.start(cluster.nodes), cluster.startAgents(cluster.nodes, flags)]);
    await cluster.assertPodPaths();
  });
  after(() => cluster?.stop());

  async function rebootWithoutAgent(): Promise<void> {
    await leader.stopKg();
    await leader.reboot();
    await cluster.connectLans();
  }

  async function unencryptedPackets(): Promise<readonly string[]> {
    const capture = await captureUnencrypted(cluster.lab);
    await cluster.assertClosed(NORTH, SOUTH);
    return capture.stop();
  }

  test("the agent stops the unencrypted packets without an API server", async () => {
    await rebootWithoutAgent();
    await flanneld.start([leader]);
    assert.match((await unencryptedPackets()).join("\n"), /10\.1\.0\.11\.\d+ > 10\.2\.0\.1\d\.8472/);
    await cluster.startAgents([leader], ["--master=https://127.0.0.1:1"]);
    await leader.run(["sh", "-c", "until nft list chain inet kilomesh overlay; do sleep 0.2; done"]);
    assert.deepEqual(await unencryptedPackets(), []);
  });

  test("with the rule from the manual there are none, and the agent replaces it", async () => {
    const [, rule] = /^ExecStart=(.+)$/m.exec(readFileSync("docs/network/add-on.md", "utf8")) ?? [];
    await rebootWithoutAgent();
    await leader.run(["sh", "-c", rule ?? assert.fail("docs/network/add-on.md has no ExecStart line")]);
    const capture = await captureUnencrypted(cluster.lab);
    await flanneld.start([leader]);
    await cluster.assertClosed(NORTH, SOUTH);
    await cluster.startAgents([leader]);
    await cluster.assertPodPaths();
    assert.deepEqual(withoutProbes(await capture.stop()), []);
    const afterwards = await captureUnencrypted(cluster.lab);
    await cluster.assertPodPaths();
    assert.deepEqual(await afterwards.stop(), []);
  });
});
