/** Two real clusters on one private network, from `kgctl install` to a shared Service. The tests run in order. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import type { Lab } from "../../../src/lab/index.ts";
import { RealCluster, until } from "../cluster/cluster.ts";
import { withContexts } from "../cluster/kubeconfig.ts";
import { startLab, stopLab } from "../cluster/lab.ts";
import { installCoreDns } from "../services/cluster/coredns.ts";
import { CLIENT, SHOP, web } from "../services/cluster/shop.ts";
import { IMAGE, userShell } from "./user.ts";

const CLUSTER_DNS = "10.96.0.10";

describe("two installed clusters", () => {
  let lab: Lab;
  let clusters: RealCluster[];
  let shell: ReturnType<typeof userShell>;

  async function succeed(script: string): Promise<string> {
    const { status, output } = await shell(script);
    assert.equal(status, 0, output);
    return output;
  }

  const corefiles = () =>
    succeed(
      "for each in a b; do kubectl --context $each -n kube-system get configmap coredns -o jsonpath={.data}; done",
    );
  let original: string;

  before(async () => {
    const images = `${process.cwd()}/.build/install-images`;
    execFileSync("test/e2e/services/cluster/images.sh", [images]);
    const hosts = ["a-api", "a-1", "b-api", "b-1"].map((name) => ({ name }));
    lab = await startLab({
      name: "install-two-clusters",
      places: [{ name: "office", lan: "10.1.0.0/24", hosts }],
    });
    const start = (id: string, number: number) =>
      RealCluster.start({
        lab,
        hosts: [lab.host(`${id}-api`), lab.host(`${id}-1`)],
        podRange: `10.${number}.0.0/16,fd00:${number}::/56`,
        serviceRange: "10.96.0.0/12,fd00:96::/112",
        clusterDns: CLUSTER_DNS,
        images: readdirSync(images).map((file) => `${images}/${file}`),
      });
    const [a, b] = await Promise.all([start("a", 244), start("b", 245)]);
    clusters = [a, b];
    shell = userShell(lab, a.controlPlane, withContexts({ a: a.kubernetes, b: b.kubernetes }, "admin"));
    for (const name of ["a", "b"]) await succeed(`kgctl install --context ${name} --image ${IMAGE} --yes`);
    for (const cluster of clusters) {
      await installCoreDns(cluster, CLUSTER_DNS);
      await cluster.apply(SHOP);
      await cluster.kubectl(["wait", "--namespace=shop", "--for=create", "serviceaccount/default"]);
    }
    await Promise.all([a.apply(CLIENT), b.apply(...web("v1"))]);
    original = await corefiles();
  });
  after(() => stopLab(lab));

  it("share a Service by name after one join and one export", async (t) => {
    const output = await succeed(
      "yes | kgctl clustermesh join --context a --context b --services --install-controller --edit-coredns",
    );
    t.diagnostic(output);
    assert.equal(output.match(/a: ClusterMesh kilo-system\/clusters of a, b/g)?.length, 1);
    assert.match(output, /ClusterMesh kilo-system\/clusters is ready\.\n$/);
    await succeed("kgctl service export web -n shop --context b");
    const fetch = "kubectl --context a -n shop exec client -- curl -sS -m 3 web.shop.svc.clusterset.local";
    // CoreDNS reloads its file within about two minutes.
    await until(
      "a's pod fetches b's Service",
      async () => (await shell(fetch)).output.startsWith("v1 web-"),
      180_000,
    );
    t.diagnostic(await succeed("kgctl connectivity test --context a --context b"));
    for (const name of ["a", "b"]) await succeed(`kgctl doctor --context ${name}`);
  });

  it("have their Corefiles back after leave, and no controller", async (t) => {
    assert.notEqual(await corefiles(), original);
    t.diagnostic(await succeed("kgctl clustermesh leave --context a --context b --yes"));
    assert.equal(await corefiles(), original);
    assert.equal(await succeed("kubectl --context a -n kilo-system get deployments,secrets -o name"), "");
  });
});
