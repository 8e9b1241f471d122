/** Add-on mode beside the kernel state that flanneld creates. The suite `flannel` runs the real program. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { allPairs, crossPairs, type LabHost, waitUntilSettled } from "../../../../src/lab/index.ts";
import { assertTraffic, captureUnencrypted } from "../../add-on/traffic.ts";
import { FlannelCluster } from "../../flannel/cluster.ts";
import { flannelScenario } from "../../flannel/scenario.ts";
import { imitateFlannel } from "./imitate-flannel.ts";

describe("add-on mode beside flannel's links, routes and masquerade rules", () => {
  let cluster: FlannelCluster;

  before(async () => {
    cluster = await FlannelCluster.start(flannelScenario("add-on"));
    await Promise.all(cluster.nodes.map((node) => imitateFlannel(node, cluster.nodes)));
    await cluster.startAgents();
    await cluster.connectPeers();
    await waitUntilSettled(cluster.nodes, { paths: [] });
  });
  after(() => cluster?.stop());

  test("traffic through the mesh is encrypted and keeps its source address", async () => {
    const { lab, pods, peers } = cluster;
    const capture = await captureUnencrypted(lab);
    const ends = [cluster.pod("north-2"), await lab.hostPathEnd(lab.host("north-2"))];
    const remote = [cluster.pod("south-2"), await lab.hostPathEnd(lab.host("south-2")), ...peers];
    await assertTraffic([...allPairs(pods), ...crossPairs(ends, remote), ...crossPairs(remote, ends)]);
    assert.deepEqual(await capture.stop(), []);
  });

  test("overlay packets to an unknown address are dropped, also if forwarded or fragmented", async () => {
    const [leader, follower] = [cluster.lab.host("north-1"), cluster.lab.host("north-2")];
    await follower.run(["ip", "route", "add", "10.2.0.98", "via", leader.address]);
    const capture = await captureUnencrypted(cluster.lab);
    const send = (host: LabHost, to: string, port: number) =>
      host.execute([
        "bash",
        "--norc",
        "-c",
        `for n in 100 4000; do head -c $n /dev/zero >/dev/udp/${to}/${port}; done`,
      ]);
    const sendAll = async (port: number) => {
      await send(leader, "10.2.0.99", port);
      await send(follower, "10.2.0.99", port);
      await send(follower, "10.2.0.98", port);
    };
    // The follower's own guard must not hide a gap in the leader's.
    await follower.stopKg();
    await follower.run(["nft", "insert rule inet kilomesh overlay ip daddr 10.2.0.98 return"]);
    await sendAll(8472);
    await sendAll(8473);
    const sent = (await capture.stop()).filter((packet) => / > 10\.2\.0\.9[89]/.test(packet));
    const firstFragments = sent.map((packet) => / > [\d.]+\.(847\d):/.exec(packet)?.[1]).filter(Boolean);
    assert.deepEqual(firstFragments, Array(6).fill("8473"));
    assert.equal(sent.length, 12, "each large datagram has two more fragments");
  });
});
