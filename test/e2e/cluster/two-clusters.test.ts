/**
 * Joins two real clusters with the controller's chart and `kgctl clustermesh join`. The hub runs an older
 * Kubernetes and the webhook. The other cluster is installed with the kubeadm values.
 */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { Lab, Scenario } from "../../../src/lab/index.ts";
import { install, installController, installLikeKubeadm } from "./chart.ts";
import { RealCluster, until } from "./cluster.ts";
import { recordFigure } from "./figures.ts";
import { withContexts } from "./kubeconfig.ts";
import { startLab, stopLab } from "./lab.ts";
import { peer } from "./laptop.ts";
import { type ProbePod, pings, startProbes } from "./pods.ts";

const TWO_CLUSTERS: Scenario = {
  name: "two-real-clusters",
  hosts: [
    { name: "a-api", public: "203.0.113.2" },
    { name: "a-1", public: "203.0.113.11" },
    { name: "b-api", public: "203.0.113.3" },
    { name: "b-1", public: "203.0.113.21" },
  ],
};

describe("two real clusters", () => {
  let lab: Lab;
  let a: RealCluster;
  let b: RealCluster;
  let probes: readonly ProbePod[];

  before(async () => {
    lab = await startLab(TWO_CLUSTERS);
    const hostsOf = (name: string) => [lab.host(`${name}-api`), lab.host(`${name}-1`)];
    [a, b] = await Promise.all([
      RealCluster.start({ lab, hosts: hostsOf("a"), podRange: "10.244.0.0/16", older: true }),
      RealCluster.start({
        lab,
        hosts: hostsOf("b"),
        podRange: "10.245.0.0/16",
        serviceRange: "10.112.0.0/12",
      }),
    ]);
    await Promise.all([install(a, "webhook.enabled=true"), installLikeKubeadm(b, "mesh.subnet=10.5.0.0/16")]);
    probes = (await Promise.all([startProbes(a), startProbes(b)])).flat();
  });
  after(() => stopLab(lab));

  it("the webhook rejects an invalid Peer, and kubectl shows the reason", async (test) => {
    const publicKey = Buffer.alloc(32, 101).toString("base64");
    let output = "";
    // The API server admits objects unchecked until it has seen the webhook's CA bundle.
    await until("the webhook rejects the Peer", async () => {
      const apply = a.apply(peer("bad", { publicKey, allowedIPs: ["10.9.0.7"] }));
      output = await apply.then(() => "", String);
      if (output === "") await a.kubectl(["delete", "peers.kilo.squat.ai", "bad"]);
      return output.includes("is invalid");
    });
    test.diagnostic(output);
    assert.match(output, /The Peer "bad" is invalid: spec\.allowedIPs\[0\]: .*10\.9\.0\.7\/32/);
  });

  it("two commands join the clusters, and their pods reach each other", async (test) => {
    const started = Date.now();
    await installController(a, "replicaCount=2");
    await clustermesh("join", "--context=a", "--context=b", "--yes");
    for (const from of probes) {
      for (const to of probes) await until(`${from.node} reaches ${to.node}`, () => pings(from, to.address));
    }
    recordFigure("secondsToJoin", (Date.now() - started) / 1000);
    // Pods may connect before the controller has updated the status.
    let status = "";
    await until("the status reports the Peers", async () => {
      status = await clustermesh("status", "--context=a").catch(String);
      return status.includes("b reaches a through 2 Peers");
    });
    test.diagnostic(`${((Date.now() - started) / 1000).toFixed(1)} s after the start: ${status}`);
  });

  it("one command separates the clusters and removes their Peers", async () => {
    await clustermesh("leave", "--context=a", "--context=b", "--yes");
    for (const cluster of [a, b])
      assert.equal(await cluster.kubectl(["get", "peers.kilo.squat.ai", "-o", "name"]), "");
  });

  /** Runs `kgctl clustermesh` with a kubeconfig that has both clusters. */
  function clustermesh(...args: readonly string[]): Promise<string> {
    const contexts = withContexts({ a: a.kubernetes, b: b.kubernetes }, "admin");
    const kubeconfig = lab.state.write("user.conf", contexts);
    const kgctl = `${process.cwd()}/bin/kgctl`;
    return a.controlPlane.run([kgctl, "clustermesh", ...args, `--kubeconfig=${kubeconfig}`]);
  }
});
