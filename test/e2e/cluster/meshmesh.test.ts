/**
 * The meshmesh chart and image under real kubelets. Gossip passes through kube-proxy, which changes both the port
 * and the source address. Cilium's objects exist, but their pods do not tolerate the only node's taint.
 */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { isDeepStrictEqual } from "node:util";
import type { Lab } from "../../../src/lab/index.ts";
import { ciliumObjects } from "../../../src/lab/meshmesh/cilium-objects.ts";
import { createCiliumCa, newGossipKey } from "../../../src/lab/meshmesh/index.ts";
import type { MeshStatus } from "../../../src/meshmesh/model/index.ts";
import { KGCTL } from "../kgctl/support.ts";
import { IN_NAMESPACE, install, installMeshmesh } from "./chart.ts";
import { RealCluster, until } from "./cluster.ts";
import { startLab, stopLab } from "./lab.ts";

const SITES = [
  { name: "east", id: 1, address: "203.0.113.11", podRange: "10.244.0.0/16", transport: "udp" },
  { name: "west", id: 2, address: "203.0.113.21", podRange: "10.245.0.0/16", transport: "tcp" },
] as const;
const GOSSIP_NODE_PORT = 30946;
const ETCD_NODE_PORT = 32379;

describe("kg meshmesh in real clusters", () => {
  let lab: Lab;
  let east: RealCluster;
  let west: RealCluster;

  before(async () => {
    lab = await startLab({
      name: "meshmesh-pods",
      hosts: SITES.map(({ name, address }) => ({ name, public: address })),
    });
    const [ca, key] = [await createCiliumCa(), newGossipKey()];
    const issue = async (commonName: string, hosts?: string[]) => ({
      ca: ca.certificate,
      ...(await ca.issue({ commonName, hosts, usages: [hosts ? "serverAuth" : "clientAuth"] })),
    });
    const start = async ({ name, id, podRange, transport }: (typeof SITES)[number]) => {
      const cluster = await RealCluster.start({ lab, hosts: [lab.host(name)], podRange });
      await install(cluster);
      const tls = { server: await issue("server", ["*.mesh.cilium.io"]), remote: await issue("remote") };
      const service = { type: "NodePort", nodePort: ETCD_NODE_PORT } as const;
      await cluster.apply(...ciliumObjects({ name, id, podCidr: podRange, service, tls }));
      await cluster.kubectl([
        "create",
        "secret",
        "generic",
        "meshmesh-keys",
        `--from-literal=keys=${key}`,
        ...IN_NAMESPACE,
      ]);
      await installMeshmesh(
        cluster,
        `gossip.seeds={${SITES[0].address}:${GOSSIP_NODE_PORT}}`,
        `gossip.transport=${transport}`,
        "tolerations[0].operator=Exists",
        "service.type=NodePort",
        `service.nodePort=${GOSSIP_NODE_PORT}`,
      );
      return cluster;
    };
    [east, west] = await Promise.all([start(SITES[0]), start(SITES[1])]);
  });
  after(() => stopLab(lab));

  it("connects two clusters that have the same seed, over UDP and TCP node ports", async (context) => {
    await untilConnected(east, SITES[1]);
    await untilConnected(west, SITES[0]);
    context.diagnostic(await west.run(KGCTL, ["meshmesh", "status"]));
  });

  it("keeps the identity and the entries when the pod is replaced", async () => {
    const secret = () =>
      east.kubectl([
        "get",
        "secret/cilium-kvstoremesh",
        "-o=jsonpath={.metadata.resourceVersion}",
        ...IN_NAMESPACE,
      ]);
    const [version, { key }] = [await secret(), await statusOf(east)];
    await east.kubectl(["scale", "deployment/meshmesh", "--replicas=0", ...IN_NAMESPACE]);
    await until("west misses east", async () => (await statusOf(west)).clusters[0]?.reachable === false);
    await east.kubectl(["scale", "deployment/meshmesh", "--replicas=1", ...IN_NAMESPACE]);
    await untilConnected(west, SITES[0]);
    assert.equal((await statusOf(west)).clusters[0]?.record.key, key);
    assert.equal(await secret(), version);
  });

  it("never restarts a container", async () => {
    const restarts = "-o=jsonpath={.items[*].status.containerStatuses[*].restartCount}";
    const selector = "--selector=app.kubernetes.io/name=meshmesh";
    // The replaced pod may still be listed.
    for (const cluster of [east, west])
      assert.match(await cluster.kubectl(["get", "pods", selector, restarts, ...IN_NAMESPACE]), /^0( 0)*$/);
  });
});

async function statusOf(cluster: RealCluster): Promise<MeshStatus> {
  const path = "-o=jsonpath={.data.status\\.json}";
  return JSON.parse(
    (await cluster.kubectl(["get", "configmap/meshmesh-status", path, ...IN_NAMESPACE])) || '{"clusters":[]}',
  );
}

function untilConnected(cluster: RealCluster, { name, address }: (typeof SITES)[number]): Promise<void> {
  const expected = [
    { name, endpoint: { port: ETCD_NODE_PORT, ips: [address] }, reachable: true, entry: "written" },
  ];
  return until(`${name} is reachable and written`, async () => {
    const { clusters } = await statusOf(cluster);
    const seen = clusters.map(({ record: { name, endpoint }, reachable, entry }) => ({
      name,
      endpoint,
      reachable,
      entry,
    }));
    return isDeepStrictEqual(seen, expected);
  });
}
