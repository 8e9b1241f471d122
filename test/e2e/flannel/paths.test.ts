/** Steady traffic beside real flanneld, for each granularity, iptables backend and order of starting. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import {
  allPairs,
  type Capture,
  crossPairs,
  type LabHost,
  waitUntilSettled,
} from "../../../src/lab/index.ts";
import type { AgentReport } from "../../../src/status/index.ts";
import { assertTraffic, captureUnencrypted } from "../add-on/traffic.ts";
import { eventually } from "../mesh/networks/support.ts";
import { FlannelCluster } from "./cluster.ts";
import { Flanneld } from "./flanneld.ts";
import { flannelScenario, POD_NETWORK, WEB } from "./scenario.ts";

const CASES = [
  { granularity: "location", iptables: "nft", first: "flanneld", encapsulate: "always" },
  { granularity: "location", iptables: "legacy", first: "kg", encapsulate: "always" },
  { granularity: "location", iptables: "nft", first: "kg", encapsulate: "never" },
  { granularity: "cross", iptables: "legacy", first: "flanneld", encapsulate: "always" },
  { granularity: "full", iptables: "nft", first: "kg", encapsulate: "always" },
] as const;

const SERVICE = "10.96.0.10";

/** Without flannel a mesh cannot settle. An agent is ready, or lacks only flannel's link. */
function waitUntilConfigured(node: LabHost): Promise<void> {
  return eventually(async () => {
    const { body } = await (await node.prober()).http("http://127.0.0.1:1107/status");
    const { mesh, notReady } = JSON.parse(body) as AgentReport;
    assert.equal(mesh?.nodes.length, 4);
    assert.match(notReady.join(), /^$|waiting for flannel/);
  });
}

for (const { granularity, iptables, first, encapsulate } of CASES) {
  describe(`${granularity}, iptables-${iptables}, --encapsulate=${encapsulate}, ${first} first`, () => {
    let cluster: FlannelCluster;
    let flanneld: Flanneld;
    let capture: Capture;

    before(async () => {
      const scenario = flannelScenario(`flannel-${granularity}-${iptables}-${encapsulate}`);
      cluster = await FlannelCluster.start(scenario, granularity);
      flanneld = new Flanneld(cluster.lab, iptables);
    });
    after(() => cluster?.stop());

    if (first === "flanneld") {
      test("the capture sees flannel's VXLAN without Kilomesh", async () => {
        await flanneld.start(cluster.nodes);
        await assertFlannelAlone();
      });
    }

    test("all paths work, and keep their source address through the mesh", async () => {
      await cluster.startAgents(cluster.nodes, [`--encapsulate=${encapsulate}`]);
      await cluster.connectPeers();
      if (first === "flanneld") await waitUntilSettled(cluster.nodes, { paths: [] });
      else await Promise.all(cluster.nodes.map(waitUntilConfigured));
      capture = await captureUnencrypted(cluster.lab, WEB);
      if (first === "kg") await flanneld.start(cluster.nodes);
      await cluster.assertAllPaths();
    });

    test("packets of the pods' own MTU, which exceeds WireGuard's, arrive", async () => {
      const [pod] = cluster.lab.host("north-2").pods;
      const ping = ["ping", "-c1", "-w10", "-Mdont", "-s1422", cluster.pod("south-2").address];
      await cluster.lab
        .host("north-2")
        .run(["nsenter", `-n/proc/${pod?.prober.hello.inner}/ns/net`, ...ping]);
    });

    test("traffic to the internet and to an allowed-location-ip is masqueraded", async () => {
      const { lab, pods } = cluster;
      const web = await lab.hostPathEnd(lab.host("web"));
      const hostOf = (pod: string) => lab.host(pod.replace("pod-", ""));
      await assertTraffic(crossPairs(pods, [web]), ({ from }) => hostOf(from.name).resolved.publicAddress);
      const printer = await lab.hostPathEnd(lab.host("printer"));
      const remote = [cluster.pod("south-1"), cluster.pod("south-2"), ...cluster.peers];
      await assertTraffic(crossPairs(remote, [printer]), () => lab.host("north-1").address);
    });

    test("a remote Service endpoint sees a pod's address, unless kube-proxy asks for masquerading", async () => {
      const backend = cluster.pod("south-2");
      const input = kubeProxyRules(backend.address);
      for (const node of cluster.nodes)
        await node.run([`iptables-${iptables}-restore`, "--noflush"], { input });
      const service = { ...backend, name: "service", address: SERVICE };
      await assertTraffic(crossPairs([cluster.pod("north-1"), cluster.pod("north-2")], [service]));
      const leader = cluster.lab.host("north-1");
      const [, tunnelAddress = "none"] =
        /inet ([\d.]+)/.exec(await leader.run(["ip", "addr", "show", "kilo0", "scope", "global"])) ?? [];
      await assertTraffic(
        [{ from: await cluster.lab.hostPathEnd(leader), to: service }],
        () => tunnelAddress,
      );
    });

    test("nothing crossed the internet unencrypted", async () => {
      assert.deepEqual(await capture.stop(), []);
    });

    test("flannel works alone after kg clean-up", async () => {
      await Promise.all(cluster.nodes.map((node) => node.stopKg()));
      await Promise.all(
        cluster.nodes.map((node) => node.run([...node.kgCommand, "clean-up", ...node.kgFlags])),
      );
      await assertFlannelAlone();
    });

    async function assertFlannelAlone() {
      const plain = await captureUnencrypted(cluster.lab);
      await assertTraffic(allPairs(cluster.pods));
      assert.match((await plain.stop()).join("\n"), /10\.1\.0\.12\.\d+ > 10\.2\.0\.12\.8472/);
    }
  });
}

/** A Service with one endpoint, as kube-proxy writes it when it knows the cluster's pod network. */
function kubeProxyRules(endpoint: string): string {
  return `*nat
:KUBE-SERVICES - [0:0]
-I PREROUTING -j KUBE-SERVICES
-I OUTPUT -j KUBE-SERVICES
-A KUBE-SERVICES -d ${SERVICE} ! -s ${POD_NETWORK} -j MARK --or-mark 0x4000
-A KUBE-SERVICES -d ${SERVICE} -j DNAT --to-destination ${endpoint}
-I POSTROUTING -m mark --mark 0x4000/0x4000 -j MASQUERADE
COMMIT
`;
}
