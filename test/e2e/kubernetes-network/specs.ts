/** Runs some of Kubernetes' own network specs against a real cluster with three workers. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { type RealCluster, until } from "../cluster/cluster.ts";
import { kubeconfigOf } from "../cluster/kubeconfig.ts";

interface SpecReport {
  readonly ContainerHierarchyTexts: readonly string[] | null;
  readonly LeafNodeText: string;
  readonly State: string;
  readonly Failure?: { readonly Message: string };
}

/**
 * Returns the names of the specs that passed, and throws if any failed.
 * @param output the path of the log and of the report, without `.log` and `.json`
 * @param flags for Ginkgo, which select the specs
 */
export async function runSpecs(
  cluster: RealCluster,
  output: string,
  flags: readonly string[],
): Promise<string[]> {
  const programs = execFileSync("scripts/network-tests.sh", { encoding: "utf8" }).trim();
  await until("the API server reaches the kubelet at home", async () => {
    return (await cluster.kubernetes.send("GET", "/api/v1/nodes/home-1/proxy/healthz")).status === 200;
  });
  const kubeconfig = cluster.lab.state.write("tests.conf", kubeconfigOf(cluster.kubernetes, "admin"));
  const [report, log] = [`${output}.json`, `${output}.log`];
  const runner = [`${programs}/ginkgo`, "--no-color", `--json-report=${report}`, ...flags];
  const suite = [
    `${programs}/network.test`,
    "--",
    `--kubeconfig=${kubeconfig}`,
    "--provider=skeleton",
    "--num-nodes=3",
  ];
  const { status } = await cluster.controlPlane.execute([
    "sh",
    "-c",
    `exec "$@" >${log} 2>&1`,
    "-",
    ...runner,
    ...suite,
  ]);

  const specs: readonly SpecReport[] = JSON.parse(readFileSync(report, "utf8"))[0].SpecReports;
  const nameOf = (spec: SpecReport) => [...(spec.ContainerHierarchyTexts ?? []), spec.LeafNodeText].join(" ");
  const failed = specs.filter(({ State }) => !["passed", "skipped"].includes(State));
  assert.deepEqual(
    failed.map((spec) => `${nameOf(spec)}: ${spec.Failure?.Message}`),
    [],
  );
  assert.equal(status, 0, `see ${log}`);
  return specs.filter(({ State, LeafNodeText }) => State === "passed" && LeafNodeText !== "").map(nameOf);
}
