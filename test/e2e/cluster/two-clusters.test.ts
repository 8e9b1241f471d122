/**
 * Two real clusters become one network, as people do it: the chart of the controller, and `kgctl clustermesh join`. The hub has an older
 * Kubernetes than the other, and the webhook; the other has agents that find the API server as kubeadm's clusters say it.
 */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { Lab, Scenario } from "../../../src/lab/index.ts";
import { install, installController, installLikeKubeadm } from "./chart.ts";
import { RealCluster, until } from "./cluster.ts";
import { keepFigure } from "./figures.ts";
import { withContexts } from "./kubeconfig.ts";
import { startLab, stopLab } from "./lab.ts";
import { peer } from "./laptop.ts";
import { type ProbePod, pings, startProbes } from "./pods.ts";

const TWO: Scenario = {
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
    lab = await startLab(TWO);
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

  it("the API server asks the webhook, which refuses a Peer that is written badly and tells kubectl why", async (test) => {
    const publicKey = Buffer.alloc(32, 101).toString("base64");
    let said = "";
    // Until it has heard of the certificate it takes objects unseen.
    await until("it is refused", async () => {
      const apply = a.apply(peer("bad", { publicKey, allowedIPs: ["10.9.0.7"] }));
      said = await apply.then(() => "", String);
      if (said === "") await a.kubectl(["delete", "peers.kilo.squat.ai", "bad"]);
      return said.includes("is invalid");
    });
    test.diagnostic(said);
    assert.match(said, /The Peer "bad" is invalid: spec\.allowedIPs\[0\]: .*10\.9\.0\.7\/32/);
  });

  it("are joined by two commands, and their pods reach each other", async (test) => {
    const started = Date.now();
    await installController(a, "replicaCount=2");
    await clustermesh("join", "--context=a", "--context=b", "--yes");
    for (const from of probes) {
      for (const to of probes) await until(`${from.node} reaches ${to.node}`, () => pings(from, to.address));
    }
    keepFigure("secondsToJoin", (Date.now() - started) / 1000);
    // Pods may reach each other before the controller has said so.
    let status = "";
    await until("the status tells it", async () => {
      status = await clustermesh("status", "--context=a").catch(String);
      return status.includes("b reaches a by 2 Peers");
    });
    test.diagnostic(`${((Date.now() - started) / 1000).toFixed(1)} s after the start: ${status}`);
  });

  it("are parted by one command, and neither keeps a Peer of the other", async () => {
    await clustermesh("leave", "--context=a", "--context=b", "--yes");
    for (const cluster of [a, b])
      assert.equal(await cluster.kubectl(["get", "peers.kilo.squat.ai", "-o", "name"]), "");
  });

  /** Runs `kgctl clustermesh` as a person who has both clusters in one kubeconfig. */
  function clustermesh(...words: readonly string[]): Promise<string> {
    const contexts = withContexts({ a: a.kubernetes, b: b.kubernetes }, "admin");
    const kubeconfig = lab.state.write("people.conf", contexts);
    const kgctl = `${process.cwd()}/bin/kgctl`;
    return a.controlPlane.run([kgctl, "clustermesh", ...words, `--kubeconfig=${kubeconfig}`]);
  }
});
