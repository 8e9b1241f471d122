/** Failover where standbys have no public address: behind NAT, and in a private network that spans the sites. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { run } from "../../../../src/lab/hosts/command.ts";
import { eventually, type Network } from "../networks/support.ts";
import { assertFailover, FailoverMesh, GATEWAY_FAULTS, NO_FAILBACK } from "./support.ts";

const flags = [NO_FAILBACK];

/** Turns the sites' NAT routers into plain ones. */
async function routeSites({ lab }: Network): Promise<void> {
  for (const [index, site] of ["a", "b"].entries()) {
    const route = `ip route add 10.${index + 1}.0.0/24 via 198.51.100.${index + 1} dev ${site} onlink`;
    await run(lab.underlay.namespace("internet"), ["sh", "-ec", route]);
    await run(lab.underlay.namespace(site), ["nft", "delete table ip router"]);
  }
}

describe("a dead gateway is replaced", { concurrency: true }, () => {
  it("behind NAT", async (t) => {
    const mesh = await FailoverMesh.start({ sizes: { a: 3, b: 1 }, nat: ["a"], flags });
    t.after(() => mesh.stop());
    await assertFailover(mesh, GATEWAY_FAULTS["dead machine"]);
    assert.deepEqual(await mesh.network.leaks(), []);
  });

  it("in a private network, where a standby's internal IP stays in the mesh", async (t) => {
    const mesh = await FailoverMesh.start({
      sizes: { a: 2, b: 2 },
      nat: ["a", "b"],
      flags,
      prepare: routeSites,
    });
    t.after(() => mesh.stop());
    const { network } = mesh;
    await network.sh("b1", "sysctl net.ipv4.conf.all.rp_filter=1 net.ipv4.conf.eth0.rp_filter=1");
    await mesh.settle();
    assert.match(await network.sh("b1", "wg show kilo0 endpoints"), /\t10\.1\.0\.12:51820\n/);
    assert.match(await network.sh("b1", "ip route get 10.1.0.12"), /dev kilo0/);
    assert.match(await network.sh("b2", "ip route get 10.1.0.12"), /via 10\.2\.0\.11/);

    // The standby's own tunnel works in both directions, despite the strict filter.
    await eventually(async () => {
      const probeAddress = "$(ip rule | awk '/lookup 1109/ { print $3 }')";
      const target = (await network.sh("b1", `echo ${probeAddress}`)).trim();
      await network.sh("a2", `ping -c 1 -W 1 -I ${probeAddress} ${target}`);
    });
    await eventually(async () => {
      const { live } = JSON.parse(await network.page("b1", "/status"));
      const owners = (tunnels: { owner: { name: string } }[]) => tunnels.map(({ owner }) => owner.name);
      assert.deepEqual([owners(live.tunnels), owners(live.standbyTunnels)], [["a1"], ["a2"]]);
    });
    await assertFailover(mesh, GATEWAY_FAULTS["dead machine"]);
  });
});
