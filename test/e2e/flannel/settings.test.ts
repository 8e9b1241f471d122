/** Settings of flannel and of the hosts other than the defaults. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { nodeObject } from "../../../src/lab/control-plane/objects.ts";
import { deleteNode } from "../../../src/lab/faults/node-object.ts";
import { type LabHost, waitUntilSettled } from "../../../src/lab/index.ts";
import { captureUnencrypted } from "../add-on/traffic.ts";
import { FlannelCluster, podCIDRsOf } from "./cluster.ts";
import { Flanneld } from "./flanneld.ts";
import { flannelScenario } from "./scenario.ts";

async function startCluster(t: TestContext, name: string, isDualStack = false): Promise<FlannelCluster> {
  const cluster = await FlannelCluster.start(flannelScenario(name, { isDualStack }));
  t.after(() => cluster.stop());
  return cluster;
}

/** Checks the IPv4 paths among pods and Peers, and that nothing in them is unencrypted. */
async function assertEncrypted(cluster: FlannelCluster): Promise<void> {
  await waitUntilSettled(cluster.nodes, { paths: [] });
  await cluster.connectPeers();
  const capture = await captureUnencrypted(cluster.lab);
  await cluster.assertPodPaths();
  assert.deepEqual(await capture.stop(), []);
}

test("IPv4 paths with flannel's nftables mode on dual-stack nodes", async (t) => {
  const cluster = await startCluster(t, "flannel-dual-stack", true);
  const { lab, nodes } = cluster;
  for (const node of nodes) await makeDualStack(cluster, node);
  const settings = { EnableNFTables: true, EnableIPv6: true, IPv6Network: "fd00:244::/32" };
  await Promise.all([new Flanneld(lab, "nft", settings).start(nodes), cluster.startAgents()]);
  await assertEncrypted(cluster);
  await cluster.assertAllPaths();
});

test("DirectRouting cuts followers off without a leak, and works with --encapsulate=never", async (t) => {
  const cluster = await startCluster(t, "flannel-direct-routing");
  const flanneld = new Flanneld(cluster.lab, "nft", { Backend: { Type: "vxlan", DirectRouting: true } });
  await Promise.all([flanneld.start(cluster.nodes), cluster.startAgents()]);
  await waitUntilSettled(cluster.nodes, { paths: [], standbys: false });
  const capture = await captureUnencrypted(cluster.lab);
  await cluster.assertClosed(["north-2"], ["south-1", "south-2"]);
  await Promise.all(cluster.nodes.map((node) => node.stopKg()));
  await cluster.startAgents(cluster.nodes, ["--encapsulate=never"]);
  await cluster.connectPeers();
  await cluster.assertAllPaths();
  assert.deepEqual(await capture.stop(), []);
});

test("flannel on public addresses, without and with internal IPs", async (t) => {
  const cluster = await startCluster(t, "flannel-public");
  const { lab, nodes } = cluster;
  const publicIP = (node: LabHost) => node.resolved.publicAddress ?? assert.fail();
  await new Flanneld(lab, "nft").start(nodes, publicIP);
  // A public address in --internal-cidr gives no internal IP, so every node gets tunnels of its own.
  await Promise.all(nodes.map((node) => node.startKg({ flags: cluster.flagsOf(node, publicIP(node)) })));
  await assertEncrypted(cluster);

  const capture = await lab.capture("internet", "udp port 8472");
  const force = (node: LabHost, annotations: object) =>
    lab.controlPlane.patchNode(node.name, { metadata: { annotations } });
  for (const node of nodes) await force(node, { "kilo.squat.ai/force-internal-ip": `${publicIP(node)}/32` });
  await waitUntilSettled(nodes, { paths: [], standbys: false });
  await cluster.connectPeers();
  await cluster.assertPodPaths();
  // The public addresses end in 11 and 12 in the north, and in 21 and 22 in the south.
  const sites = (await capture.stop()).flatMap(
    (line) => /113\.(\d)\d\.\d+ > 203\.0\.113\.(\d)\d\.8472/.exec(line)?.slice(1).join(" to ") ?? [],
  );
  assert.deepEqual([...new Set(sites)].sort(), ["1 to 1", "2 to 2"]);
});

/** Registers the Node again, because its pod CIDRs are immutable, and gives its LAN link an IPv6 address. */
async function makeDualStack({ lab }: FlannelCluster, node: LabHost): Promise<void> {
  const { role } = node.resolved.spec;
  assert.ok(role?.kind === "node");
  const spec = { podCIDR: role.podCIDR, podCIDRs: podCIDRsOf(node) };
  await deleteNode(lab, node.name);
  const object = nodeObject(node.resolved, role, new Date().toISOString());
  await lab.controlPlane.api.expect("POST", "/api/v1/nodes", { ...object, spec });
  const [, site, , host] = node.address.split(".");
  await node.run(["ip", "address", "add", `fd00:${site}::${host}/64`, "dev", "eth1", "nodad"]);
}
