/** `kgctl connectivity test` on four real nodes. The tests run in order. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { ConnectivityReport } from "../../../src/connectivity/index.ts";
import { type Lab, waitUntilSettled } from "../../../src/lab/index.ts";
import { KGCTL } from "../kgctl/support.ts";
import { install } from "./chart.ts";
import { RealCluster, until } from "./cluster.ts";
import { recordFigure } from "./figures.ts";
import { kubeconfigOf } from "./kubeconfig.ts";
import { startLab, stopLab } from "./lab.ts";
import { CLUSTER } from "./scenario.ts";

describe("kgctl connectivity test", () => {
  let lab: Lab;
  let cluster: RealCluster;
  let command: string[];

  before(async () => {
    lab = await startLab(CLUSTER);
    const hosts = ["api", "north-1", "north-2", "home-1"].map((name) => lab.host(name));
    cluster = await RealCluster.start({ lab, hosts, podRange: "10.244.0.0/16", iptables: ["north-2"] });
    await install(cluster);
    await waitUntilSettled(hosts, { paths: [] });
    await until("the API server reaches the kubelet at home", async () => {
      return (await cluster.kubernetes.send("GET", "/api/v1/nodes/home-1/proxy/healthz")).status === 200;
    });
    const admin = lab.state.write("user.conf", kubeconfigOf(cluster.kubernetes, "admin"));
    command = [KGCTL, "connectivity", "test", `--kubeconfig=${admin}`];
  });
  after(() => stopLab(lab));

  const run = (...flags: string[]) => cluster.controlPlane.execute([...command, ...flags]);

  const objects = (kinds: string) =>
    cluster.kubectl(["get", kinds, "-A", "-o=name", "-l=app.kubernetes.io/name=kilomesh-connectivity-test"]);

  const untilClean = () => until("nothing is left", async () => (await objects("ns,pods,services")) === "");

  it("passes, and leaves nothing behind", async (context) => {
    const start = performance.now();
    const { status, stdout, stderr } = await run();
    recordFigure("secondsToTest", (performance.now() - start) / 1_000);
    context.diagnostic(stdout);
    assert.equal(status, 0, stdout + stderr);
    assert.match(stdout, /^home-1( +\d+\.\d ms| +-){4}$/m);
    for (const kind of [
      "source address",
      "Large transfer",
      "Pod to node",
      "ClusterIP",
      "NodePort",
      "API server",
    ])
      assert.match(stdout, new RegExp(`${kind} +\\d+ passed$`, "m"));
    assert.match(stdout, /^DNS +10 skipped: the kubelet gives pods no cluster DNS$/m);
    await untilClean();
  });

  it("names the paths of a node that drops only forwarded TCP", async (context) => {
    const host = lab.host("north-2");
    const chain = "chain c { type filter hook forward priority 0; meta l4proto tcp drop; }";
    await host.run(["nft", `table inet other { ${chain}; }`]);
    context.after(() => host.run(["nft", "delete table inet other"]));
    const { status, stdout } = await run("-o", "json");
    const { result, pods, checks, suspects }: ConnectivityReport = JSON.parse(stdout);
    assert.deepEqual([status, result, suspects], [1, "failed", [{ cluster: "", node: "north-2" }]]);
    const nodeOf = (name?: string) => pods.find((pod) => pod.name === name)?.node;
    const direct = checks.filter(({ kind }) => kind === "pod");
    assert.equal(direct.length, 5 * 4 * 2);
    for (const { from, to, protocol, result } of direct) {
      const isDropped = protocol === "tcp" && [nodeOf(from), nodeOf(to)].includes("north-2");
      assert.equal(result, isDropped ? "failed" : "passed", `${protocol} ${nodeOf(from)} -> ${nodeOf(to)}`);
    }
    await untilClean();
  });

  it("explains a failure with doctor's finding", async (context) => {
    const host = lab.host("north-2");
    const rule = "priority 100 iif kube-bridge blackhole".split(" ");
    await host.run(["ip", "rule", "add", ...rule]);
    context.after(() => host.run(["ip", "rule", "del", ...rule]));
    const { status, stdout } = await run("--node=north-1", "--node=north-2");
    context.diagnostic(stdout);
    assert.equal(status, 1);
    assert.match(stdout, /^north-1 +\S+ ms +no TCP, UDP$/m);
    assert.match(stdout, /^error route-diverted: Node north-2$/m);
    await untilClean();
  });

  it("runs in a restricted namespace, and removes its pods there after Ctrl-C", async () => {
    const labels = { "pod-security.kubernetes.io/enforce": "restricted" };
    await cluster.apply({ apiVersion: "v1", kind: "Namespace", metadata: { name: "mine", labels } });
    const kgctl = await cluster.controlPlane.startDaemon("kgctl", [...command, "--test-namespace=mine"]);
    await until("it has created a pod", async () => !kgctl.running || (await objects("pods")) !== "");
    kgctl.signal("SIGINT");
    await until("it has ended", async () => !kgctl.running);
    assert.match(kgctl.tail(), /cannot finish the test: interrupted/);
    await untilClean();
    assert.equal(
      await cluster.kubectl(["get", "namespace", "mine", "-o=jsonpath={.status.phase}"]),
      "Active",
    );
  });

  it("says so if the image is too old", async () => {
    const { status, stdout } = await run("--node=north-1", "--image=kilomesh.local/kilomesh:released");
    assert.equal(status, 1);
    assert.match(stdout, /is too old for this test/);
  });
});
