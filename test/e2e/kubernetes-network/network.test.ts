/** Runs Kubernetes' own network tests, unmodified, on a real dual-stack cluster with three workers in two locations. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { type Lab, waitUntilSettled } from "../../../src/lab/index.ts";
import { install, upgrade } from "../cluster/chart.ts";
import { RealCluster, until } from "../cluster/cluster.ts";
import { startLab, stopLab } from "../cluster/lab.ts";
import { CLUSTER } from "../cluster/scenario.ts";
import { installCoreDns } from "../services/cluster/coredns.ts";
import { runSpecs } from "./specs.ts";

/** Keeps the images, the suite's output and its reports. */
const FOLDER = `${process.cwd()}/.build/kubernetes-network`;

const CLUSTER_DNS = "10.96.0.10";

/** The checks of the second address family need IPv6 InternalIPs, and the kernel of the tests has no SCTP. */
const SPECS = [
  "--focus=\\[sig-network\\].*(\\[Conformance\\]|Granular Checks)",
  "--skip=Secondary IP Family|SCTP",
];

/** In Kubernetes 1.34. Four of the Granular Checks are Conformance specs too. */
const EXPECTED = { conformance: 45, granular: 21 };

describe("Kubernetes' network tests", () => {
  let lab: Lab;
  let cluster: RealCluster;

  before(async () => {
    const images = `${FOLDER}/images`;
    mkdirSync(FOLDER, { recursive: true });
    execFileSync("test/e2e/kubernetes-network/images.sh", [images]);
    lab = await startLab({ ...CLUSTER, name: "kubernetes-network" });
    cluster = await RealCluster.start({
      lab,
      hosts: ["api", "north-1", "north-2", "home-1"].map((name) => lab.host(name)),
      podRange: "10.244.0.0/16,fd00:244::/56",
      serviceRange: "10.96.0.0/12,fd00:96::/112",
      clusterDns: CLUSTER_DNS,
      images: readdirSync(images).map((file) => `${images}/${file}`),
      iptables: ["north-2"],
    });
    await install(cluster);
    await installCoreDns(cluster, CLUSTER_DNS);
  });
  after(() => stopLab(lab));

  it("hosts without an IPv6 default route reach an IPv6 ClusterIP", async () => {
    const spec = {
      clusterIP: "fd00:96::53",
      ipFamilies: ["IPv6"],
      selector: { "k8s-app": "kube-dns" },
      ports: [{ port: 8181 }],
    };
    await cluster.apply({
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "v6", namespace: "kube-system" },
      spec,
    });
    for (const host of cluster.hosts) {
      assert.equal(await host.run(["ip", "-6", "route", "show", "default"]), "");
      const prober = await host.prober();
      const answers = async () => (await prober.http("http://[fd00:96::53]:8181/ready")).status === 200;
      await until(`${host.name} reaches the Service`, answers);
    }
  });

  for (const granularity of ["location", "full"]) {
    it(`all Conformance specs and IPv4 Granular Checks pass with granularity ${granularity}`, async (test) => {
      await upgrade(cluster, `mesh.granularity=${granularity}`);
      await waitUntilSettled(cluster.hosts, { paths: [] });
      const names = await runSpecs(cluster, `${FOLDER}/${granularity}`, ["--procs=6", ...SPECS]);
      const passed = (text: string) => names.filter((name) => name.includes(text)).length;
      const counts = { conformance: passed("[Conformance]"), granular: passed("Granular Checks") };
      test.diagnostic(
        `${counts.conformance} Conformance specs and ${counts.granular} Granular Checks passed`,
      );
      assert.deepEqual(counts, EXPECTED);
    });
  }
});
