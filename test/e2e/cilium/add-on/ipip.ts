/** Tests `--encapsulate=crosssubnet`, as in Kilo's Cilium manifests. It needs a kernel with IPIP. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { allPairs, type Lab, type Path, type PathEnd, waitUntilSettled } from "../../../../src/lab/index.ts";
import { captureUnencrypted } from "../../add-on/traffic.ts";
import { AddOnMesh, POD_MTU } from "./mesh.ts";

/** Outside Cilium's own tunnel, a follower's packets lose 20 more bytes to IPIP. */
const IPIP_MTU = POD_MTU - 20;

/** Gives the routes of `kilo-ipip` to the kernel's `tunl0`, configured as by Kilo. */
const USE_TUNL0 = `ip link set tunl0 mtu 1480 up
  sysctl net.ipv4.conf.tunl0.rp_filter=0
  ip route show table all dev kilo-ipip | grep ' via ' | while read -r route; do ip route replace $route dev tunl0; done
  ip link delete kilo-ipip`;

/** @param started returns a lab with north-1, north-2 and south-1, whose CNI is running */
export function testIpipOverCilium(started: () => { lab: Lab; pods: readonly PathEnd[] }): void {
  let mesh: AddOnMesh;
  let paths: Path[];

  it("carries all paths, with IPIP between the cilium_host addresses inside Cilium's VXLAN", async () => {
    const { lab, pods } = started();
    mesh = new AddOnMesh(lab, pods);
    await mesh.startKg(lab.nodes, ["--encapsulate=crosssubnet", "--wireguard=kernel"]);
    await waitUntilSettled(lab.nodes, { paths: [] });
    const internet = await captureUnencrypted(lab);
    const outsideVxlan = await lab.capture(
      "north",
      "ip proto 4 or (ip and not (src and dst net 10.1.0.0/24))",
    );
    // Byte 29 is the protocol of the inner packet, and 1 is ICMP.
    const ipip = await lab.capture("north-2", "ip proto 4 and ip[29] = 1", "cilium_vxlan");
    const others = (await mesh.paths()).filter(({ from, to }) => !(pods.includes(from) && pods.includes(to)));
    const remote = others.filter((path) => mesh.isRemote(path));
    paths = [...allPairs(pods), ...remote.map(({ from, to }) => ({ from, to: { ...to, mtu: IPIP_MTU } }))];
    await mesh.assertTraffic(paths);
    assert.match(await lab.host("north-2").run(["ip", "link", "show", "cilium_host"]), /mtu 1420/);
    assert.deepEqual((await internet.stop()).slice(0, 10), []);
    assert.deepEqual((await outsideVxlan.stop()).slice(0, 10), []);
    assert.match((await ipip.stop()).join("\n"), /IP 10\.244\.12\.\d+ > 10\.244\.11\.\d+: IP /);
  });

  it("exchanges packets with a leader that uses tunl0, as Kilo does", async () => {
    const { lab } = started();
    for (const node of lab.nodes) await node.stopKg();
    await lab.host("north-1").run(["sh", "-ec", USE_TUNL0]);
    await mesh.assertTraffic(paths.filter(({ from, to }) => `${from.name} ${to.name}`.includes("north-2")));
  });
}
