/** The chart's policy controller on a real dual-stack cluster with three workers in two locations. The tests run in order. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { type Lab, type Scenario, waitUntilSettled } from "../../../src/lab/index.ts";
import type { DoctorReport } from "../../../src/status/doctor/index.ts";
import { IN_NAMESPACE, install, upgrade } from "../cluster/chart.ts";
import { RealCluster, until } from "../cluster/cluster.ts";
import { kubeconfigOf } from "../cluster/kubeconfig.ts";
import { startLab, stopLab } from "../cluster/lab.ts";
import { connects, type ProbePod, startProbes } from "../cluster/pods.ts";
import { CLUSTER } from "../cluster/scenario.ts";
import { KGCTL } from "../kgctl/support.ts";
import { runSpecs } from "../kubernetes-network/specs.ts";

/** Keeps the images, the specs' output and their report. */
const FOLDER = `${process.cwd()}/.build/network-policies`;

const SERVICE_RANGE = "10.96.0.0/12,fd00:96::/112";

/** kube-router filters IPv6 only on Nodes that have an IPv6 address. */
const SCENARIO: Scenario = {
  name: "network-policies",
  places: (CLUSTER.places ?? []).map((site, index) => ({ ...site, lan6: `fd00:${index + 1}::/64` })),
  hosts: [{ name: "api", public: "203.0.113.2", public6: "2001:db8::2" }],
};

/**
 * kube-router 2.1.0, which scripts/kube-router.sh builds, names its IPv6 sets wrongly and then applies no rules at
 * all. With that version, the tests expect IPv6 to stay open, and doctor to say so.
 */
const FILTERS_IPV6 = Boolean(process.env.KUBE_ROUTER);
const UNENFORCED = "policies-unenforced default/one-client";
const KNOWN_FINDINGS = FILTERS_IPV6 ? [] : [UNENFORCED];

/** Mostly those that depend on the source and destination addresses, which the mesh must keep. */
const SAMPLE = [
  "should support a 'default-deny-all' policy",
  "should enforce policy to allow traffic from pods within server namespace based on PodSelector",
  "should enforce policy to allow traffic only from a different namespace, based on NamespaceSelector",
  "should allow ingress access on one named port",
  "should allow ingress access from updated pod",
  "should work with Ingress, Egress specified together",
  "should stop enforcing policies after they are deleted",
  "should allow egress access to server in CIDR block",
  "should enforce except clause while egress access to server in CIDR block",
  "using UDP should enforce policy based on Ports",
];

/** The counts are those of Kubernetes 1.34. The kernel of the tests has no SCTP. */
const SPECS = process.env.ALL_POLICY_SPECS
  ? { focus: ["between server and client"], count: 45 }
  : { focus: SAMPLE, count: SAMPLE.length };

describe("NetworkPolicies", () => {
  let lab: Lab;
  let cluster: RealCluster;
  let probes: readonly ProbePod[];

  before(async () => {
    execFileSync("test/e2e/network-policies/images.sh", [FOLDER]);
    lab = await startLab(SCENARIO);
    cluster = await RealCluster.start({
      lab,
      hosts: ["api", "north-1", "north-2", "home-1"].map((name) => lab.host(name)),
      podRange: "10.244.0.0/16,fd00:244::/56",
      serviceRange: SERVICE_RANGE,
      dualStackNodes: true,
      images: [`${FOLDER}/kube-router.tar`, `${FOLDER}/agnhost.tar`],
      iptables: ["north-2"],
    });
    await install(cluster, `mesh.serviceCIDRs={${SERVICE_RANGE}}`, "mesh.vxlan=true");
    await waitUntilSettled(cluster.hosts, { paths: [] });
    probes = await startProbes(cluster);
    await cluster.kubectl(["label", "pod", probeOn("north-2").name, "client=allowed"]);
    await cluster.apply({
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: { name: "one-client", namespace: "default" },
      spec: {
        podSelector: {},
        ingress: [{ from: [{ podSelector: { matchLabels: { client: "allowed" } } }] }],
      },
    });
  });
  after(() => stopLab(lab));

  const probeOn = (node: string) => probes.find((probe) => probe.node === node) ?? assert.fail(node);

  /** Waits until the pod at home accepts the pods of exactly these nodes. This uses TCP, because kube-router lets pings pass. */
  async function untilAnswers(...nodes: readonly string[]): Promise<void> {
    const query = ["get", "pod", probeOn("home-1").name, "-o=jsonpath={.status.podIPs[*].ip}"];
    const addresses = (await cluster.kubectl(query)).trim().split(" ");
    assert.equal(addresses.length, 2);
    await until(`only ${nodes.join(" and ")} reach the pod at home`, async () => {
      const results = ["north-1", "north-2"].flatMap((node) =>
        addresses.map(async (address) => {
          const isOpen = nodes.includes(node) || (address.includes(":") && !FILTERS_IPV6);
          return (await connects(probeOn(node), address)) === isOpen;
        }),
      );
      return (await Promise.all(results)).every(Boolean);
    });
  }

  /** Doctor's errors, and its findings about policies. */
  async function findings(): Promise<string[]> {
    const admin = lab.state.write("doctor.conf", kubeconfigOf(cluster.kubernetes, "admin"));
    const { stdout } = await cluster.controlPlane.execute([
      KGCTL,
      "doctor",
      "-o",
      "json",
      `--kubeconfig=${admin}`,
    ]);
    const report: DoctorReport = JSON.parse(stdout);
    return report.findings
      .filter(({ code, severity }) => severity === "error" || /^(policies|bridge)-/.test(code))
      .map(({ code, objects }) => `${code} ${objects.map(({ name }) => name)}`);
  }

  it("have no effect without a controller, and doctor says so", async () => {
    await untilAnswers("north-1", "north-2");
    assert.deepEqual(await findings(), [UNENFORCED]);
  });

  it("are enforced between locations with networkPolicy.enabled", async (test) => {
    await upgrade(
      cluster,
      "networkPolicy.enabled=true",
      "networkPolicy.image=kilomesh.local/kube-router:test",
      ...(FILTERS_IPV6 ? [] : ["networkPolicy.ipFamilies={IPv4}"]),
    );
    await untilAnswers("north-2");
    assert.deepEqual(await findings(), KNOWN_FINDINGS);
    const log = await cluster.kubectl(["logs", ...IN_NAMESPACE, "daemonset/kilomesh-policies"]);
    test.diagnostic(/Running .*/.exec(log)?.[0] ?? log);
    assert.doesNotMatch(log, /forbidden|Aborting sync/);
  });

  it("doctor names a node without bridge netfilter", async () => {
    // Each network namespace has its own value.
    const set = (value: number) =>
      lab.host("north-1").run(["sh", "-c", `echo ${value} >/proc/sys/net/bridge/bridge-nf-call-iptables`]);
    await set(0);
    const found = await findings().finally(() => set(1));
    assert.deepEqual(found, ["bridge-netfilter-off north-1", ...KNOWN_FINDINGS]);
  });

  it(`pass ${SPECS.count} of Kubernetes' own specs`, async (test) => {
    const focus = SPECS.focus.map((name) => `--focus=Netpol .*${name}`);
    const flags = ["--procs=3", "--timeout=1h", ...focus, "--skip=Feature:SCTPConnectivity"];
    const passed = await runSpecs(cluster, `${FOLDER}/specs`, flags);
    test.diagnostic(`${passed.length} specs passed`);
    assert.equal(passed.length, SPECS.count);
  });

  it("outlive the controller, until the manual's command removes its rules", async () => {
    await upgrade(cluster, "networkPolicy.enabled=false");
    const query = ["get", "pods", ...IN_NAMESPACE, "-o=name", "-l=app.kubernetes.io/name=kube-router"];
    await until("the controllers have stopped", async () => (await cluster.kubectl(query)) === "");
    await untilAnswers("north-2");
    const [command = ""] =
      /^for .*KUBE-ROUTER.*$/m.exec(readFileSync("docs/operate/network-policies.md", "utf8")) ?? [];
    for (const host of cluster.hosts)
      await host.run(["sh", "-ec", FILTERS_IPV6 ? command : command.replace(" ip6tables", "")]);
    await untilAnswers("north-1", "north-2");
  });
});
