/** `--compatibility=cilium` beside real cilium-agent. The tests share one cluster, and run in order. */
import assert from "node:assert/strict";
import { after, afterEach, before, describe, it } from "node:test";
import { KUBECONFIG } from "../../../../src/lab/hosts/host.ts";
import {
  allPairs,
  type Capture,
  type Lab,
  type LabHost,
  type PathEnd,
  waitUntilClosed,
  waitUntilSettled,
} from "../../../../src/lab/index.ts";
import { SINK_PORT } from "../../../../src/lab/probes/prober/protocol.ts";
import { pollUntil } from "../../../../src/lab/wait.ts";
import { captureUnencrypted } from "../../add-on/traffic.ts";
import { AddOnCluster } from "./cluster.ts";
import { AddOnMesh, POD_MTU, waitForAgent } from "./mesh.ts";
import { twoLocations } from "./scenario.ts";

const FLAGS = ["--encapsulate=never", "--failover-hold=3s"];

/** Cilium adopts the MTU of a standby's WireGuard link, so only a plain follower keeps the default. */
const NO_STANDBYS = [...FLAGS, "--failover=false"];

/** Cilium's own traffic inside "south", once those nodes have public InternalIPs. */
const INSIDE_SOUTH = /IP 203\.0\.113\.2\d\.\d+ > 203\.0\.113\.2\d\.8472:/;

describe("beside cilium-agent", () => {
  let cluster: AddOnCluster;
  let lab: Lab;
  let mesh: AddOnMesh;
  let north: LabHost[];
  let south: LabHost[];
  const pods: PathEnd[] = [];
  let capture: Capture | undefined;

  before(async () => {
    cluster = await AddOnCluster.start(twoLocations("cilium-add-on"));
    ({ lab } = cluster);
    [north, south] = [lab.nodes.slice(0, 2), lab.nodes.slice(2)];
    mesh = new AddOnMesh(lab, pods);
    await cluster.configureCilium({});
  });
  after(() => cluster?.stop());

  /** Returns the packets that crossed the internet unencrypted since the last call. */
  async function takeUnencrypted(): Promise<string[]> {
    const previous = capture;
    capture = await captureUnencrypted(lab);
    return (await previous?.stop()) ?? [];
  }

  afterEach(async () => {
    const leaks = (await takeUnencrypted()).filter((packet) => !INSIDE_SOUTH.test(packet));
    assert.deepEqual(leaks.slice(0, 10), []);
  });

  async function restartKg(granularity?: string): Promise<void> {
    await mesh.startKg(lab.nodes, FLAGS, granularity);
    await settle();
  }

  function settle(leaders?: readonly LabHost[]): Promise<void> {
    return waitUntilSettled(lab.nodes, {
      leaders: leaders?.map(({ name }) => name),
      paths: [],
      timeout: 120_000,
    });
  }

  async function annotate(nodes: readonly LabHost[], name: string, value: string | null): Promise<void> {
    const annotations = { [`kilo.squat.ai/${name}`]: value };
    for (const node of nodes) await lab.controlPlane.patchNode(node.name, { metadata: { annotations } });
    await settle();
  }

  async function setInternalIP({ name }: LabHost, address: string | undefined): Promise<void> {
    const patch = JSON.stringify({ status: { addresses: [{ type: "InternalIP", address }] } });
    await cluster.clients.kubectl("patch", "node", name, "--subresource=status", "--type=merge", "-p", patch);
  }

  async function waitForCilium(node: LabHost, list: "node" | "service", address: string): Promise<void> {
    const isListed = async () =>
      (await node.run([`${cluster.cilium}/bin/cilium-dbg`, list, "list"])).includes(address);
    assert.ok(
      await pollUntil(isListed, { timeoutMs: 60_000, intervalMs: 500 }),
      `no ${list} with ${address}`,
    );
  }

  async function assertDeadLinkLeaksNothing(leader: LabHost): Promise<void> {
    const ends = (await mesh.paths()).filter((path) => mesh.isRemote(path));
    // The host itself may send to other locations' internal IPs by its default route, so it only sends to pods.
    const paths = ends.filter(({ from, to }) => pods.includes(to) && from.name !== "laptop");
    // The standby's agent would take over.
    await Promise.all(north.map((node) => node.stopKg()));
    await leader.run(["ip", "link", "delete", "kilo0"]);
    assert.deepEqual(await waitUntilClosed(paths, { deadline: 30_000 }), []);
    await Promise.all(north.map((node) => node.startKg()));
    await mesh.assertTraffic(allPairs(pods));
  }

  it("sends no plain VXLAN if the agent starts first, unlike Cilium alone", async () => {
    await mesh.startKg(north, NO_STANDBYS);
    for (const node of north) await waitForAgent(node, "status", /cni-link-missing/);
    await takeUnencrypted();
    await cluster.startCilium(lab.nodes);
    for (const node of lab.nodes) pods.push(await cluster.addPod(node));
    const remote = allPairs(pods).filter((path) => mesh.isRemote(path));
    assert.deepEqual(await waitUntilClosed(remote, { deadline: 30_000 }), []);
    const senders = (await takeUnencrypted()).flatMap(
      (packet) => /IP (\S+)\.\d+ > \S+\.8472/.exec(packet)?.[1] ?? [],
    );
    assert.deepEqual([...new Set(senders)].sort(), ["203.0.113.21", "203.0.113.22"]);
  });

  it("carries all paths with Cilium's default MTU, whichever program started first", async () => {
    await mesh.startKg(south, NO_STANDBYS);
    await settle();
    await mesh.assertTraffic(await mesh.paths());
    // The followers' pods were created with Cilium's MTU at 1500, so their VXLAN packets get fragmented.
    const large = pods.filter(({ name }) => name.endsWith("-2")).map((pod) => ({ ...pod, mtu: 1450 }));
    await mesh.assertTraffic(allPairs(large));
  });

  it("carries all paths after a restart of the agents, and a change of both leaders", async () => {
    await restartKg();
    await mesh.assertTraffic(allPairs(pods));
    const leaders = [lab.host("north-2"), lab.host("south-2")];
    await annotate(leaders, "leader", "true");
    await settle(leaders);
    await mesh.assertTraffic(await mesh.paths());
    await annotate(leaders, "leader", null);
    await settle([lab.host("north-1"), lab.host("south-1")]);
  });

  it("fails over when the leader's WireGuard link is gone, and hands back", async () => {
    const [leader, standby] = [lab.host("north-1"), lab.host("north-2")];
    await settle();
    await leader.stopKg();
    await leader.run(["ip", "link", "delete", "kilo0"]);
    await waitForAgent(standby, "metrics", /^kilo_leader 1/m);
    await mesh.assertTraffic(allPairs(pods.slice(1)));
    await leader.startKg();
    await settle([leader]);
    await mesh.assertTraffic(allPairs(pods));
  });

  it("drops traffic while the WireGuard link is gone", () => assertDeadLinkLeaksNothing(lab.host("north-1")));

  it("carries all paths after a restart of Cilium, with the recommended MTU and public InternalIPs in one location", async () => {
    for (const node of south) await setInternalIP(node, node.resolved.publicAddress);
    await cluster.configureCilium({ MTU: POD_MTU + 50 });
    await cluster.startCilium(lab.nodes);
    await mesh.assertTraffic(await mesh.paths());
    for (const node of lab.nodes) await waitForAgent(node, "status", /^(?!.*"cni-)\{/s);
    await waitForCilium(lab.host("north-2"), "node", "203.0.113.22");
  });

  it("pods reach a Service in the other location", async () => {
    const backend = pods.at(-1) ?? assert.fail();
    const spec = { ports: [{ port: SINK_PORT }] };
    await cluster.clients.apply("services", {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "sink" },
      spec,
    });
    await cluster.clients.setBackend("sink", backend.address, SINK_PORT);
    const ip = await cluster.clients.kubectl("get", "service", "sink", "--output=jsonpath={.spec.clusterIP}");
    // Until Cilium knows the Service, its address would take the default route.
    for (const node of north) await waitForCilium(node, "service", backend.address);
    for (const { prober, address } of pods.slice(0, 2)) {
      const { reason, source } = await prober.transfer(ip, 30_000);
      assert.deepEqual({ reason, source }, { reason: undefined, source: address });
    }
  });

  it("drops traffic to public InternalIPs while the WireGuard link is gone", () =>
    assertDeadLinkLeaksNothing(lab.host("north-1")));

  it("carries pod traffic to nodes that have only a public address", async () => {
    await annotate(south, "force-internal-ip", "-");
    await mesh.assertTraffic(await mesh.paths([]));
    await annotate(south, "force-internal-ip", null);
  });

  it("carries all paths with granularity cross", async () => {
    await restartKg("cross");
    await mesh.assertTraffic(await mesh.paths());
  });

  it("carries all paths with granularity full, which also encrypts inside a location", async () => {
    await restartKg("full");
    assert.deepEqual(
      (await takeUnencrypted()).filter((packet) => !INSIDE_SOUTH.test(packet)),
      [],
    );
    const lan = await lab.capture("north", "udp port 8472");
    await mesh.assertTraffic(await mesh.paths());
    assert.deepEqual([...(await lan.stop()), ...(await takeUnencrypted())], []);
  });

  it("leaves Cilium working after clean-up", async () => {
    for (const node of lab.nodes) {
      await node.stopKg();
      await node.run([
        ...node.kgCommand,
        "clean-up",
        `--kubeconfig=${KUBECONFIG}`,
        `--hostname=${node.name}`,
      ]);
      const state = await node.run(["sh", "-c", "ip route show table all; ip rule; nft list tables"]);
      assert.doesNotMatch(state, /proto 171|kilo/);
      assert.equal(state.match(/^10\.244\.\d+\.0\/24 .* cilium_host/gm)?.length, 4);
    }
    // The lab has no route between the private networks.
    await mesh.assertTraffic(allPairs(pods).filter(({ from, to }) => from.name[4] === to.name[4]));
  });

  it("names cluster-pool IPAM as unsupported", async () => {
    const node = lab.host("south-2");
    await mesh.startKg([node], FLAGS);
    await cluster.configureCilium({ "ipam.mode": "cluster-pool" });
    // The operator would assign this.
    const patch = JSON.stringify({ spec: { ipam: { podCIDRs: ["10.0.7.0/24"] } } });
    await cluster.clients.kubectl("patch", "ciliumnode", node.name, "--type=merge", "-p", patch);
    await cluster.startCilium([node]);
    await waitForAgent(node, "status", /"cni-unsupported".*ipam\.mode=kubernetes/s);
  });
});
