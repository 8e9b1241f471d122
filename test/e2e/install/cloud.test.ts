/** `kgctl install`, `upgrade` and `uninstall` on a real cluster whose network imitates two clouds. The tests run in order. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, before, describe, it } from "node:test";
import { load } from "js-yaml";
import type { Lab, LabHost, Scenario } from "../../../src/lab/index.ts";
import { RealCluster, until } from "../cluster/cluster.ts";
import { ownAnnotations, putForeignFiles, snapshotHost } from "../cluster/host-state.ts";
import { kubeconfigOf } from "../cluster/kubeconfig.ts";
import { startLab, stopLab } from "../cluster/lab.ts";
import { installCoreDns } from "../services/cluster/coredns.ts";
import { IMAGE, userShell } from "./user.ts";

const CLUSTER_DNS = "10.96.0.10";

/** In each cloud, the second node has a public address that is on none of its links, and the first has none. */
const PUBLIC: Readonly<Record<string, string>> = { "east-2": "203.0.113.12", "west-2": "203.0.113.22" };

const SCENARIO: Scenario = {
  name: "install-in-clouds",
  places: ["east", "west"].map((name, index) => ({
    name,
    lan: `10.${index + 1}.0.0/24`,
    nat: {
      address: `198.51.100.${index + 1}`,
      kind: "symmetric",
      oneToOne: [{ address: PUBLIC[`${name}-2`] ?? "", host: `${name}-2` }],
    },
    hosts: [1, 2].map((number) => ({ name: `${name}-${number}`, mtu: 9001 })),
  })),
  hosts: [{ name: "api", public: "203.0.113.2" }],
};

/** Gives the host a /32 address behind its router, and drops what a cloud would: IPIP, and pod addresses. */
async function imitateCloud(host: LabHost): Promise<void> {
  const router = host.address.replace(/\d+$/, "1");
  const link = (await host.run(["ip", "-o", "address", "show", "to", host.address])).split(/\s+/)[1];
  const chain = (hook: string, rules: string) =>
    `chain ${hook}_check { type filter hook ${hook} device ${link} priority 0; ${rules}; }`;
  const ingress = `ip protocol 4 drop; ip daddr != ${host.address} drop; ip saddr 10.244.0.0/16 drop`;
  const script = `ip address add ${host.address}/32 dev ${link}; ip address del ${host.address}/24 dev ${link}
    ip route replace ${router} dev ${link}; ip route replace default via ${router}
    sysctl -qw net.ipv4.conf.all.accept_redirects=0 net.ipv4.conf.${link}.accept_redirects=0
    nft 'table netdev cloud { ${chain("ingress", ingress)}; }'`;
  await host.run(["sh", "-ec", script]);
}

describe("one command installs Kilomesh in a cloud", () => {
  let lab: Lab;
  let cluster: RealCluster;
  let shell: ReturnType<typeof userShell>;
  const baseline = new Map<LabHost, readonly string[]>();

  before(async () => {
    const images = `${process.cwd()}/.build/install-images`;
    execFileSync("test/e2e/services/cluster/images.sh", [images]);
    lab = await startLab(SCENARIO);
    const hosts = ["api", "east-1", "east-2", "west-1", "west-2"].map((name) => lab.host(name));
    for (const host of hosts.slice(1)) await imitateCloud(host);
    cluster = await RealCluster.start({
      lab,
      hosts,
      podRange: "10.244.0.0/16",
      clusterDns: CLUSTER_DNS,
      images: [`${images}/coredns.tar`],
      externalIPs: PUBLIC,
    });
    shell = userShell(lab, cluster.controlPlane, kubeconfigOf(cluster.kubernetes, "admin"));
    for (const host of hosts) {
      await putForeignFiles(host);
      baseline.set(host, await snapshotHost(host));
    }
  });
  after(() => stopLab(lab));

  const releases = async () => (await shell("kubectl get secrets -A -l owner=helm -o name")).output;
  const values = async () =>
    load((await shell("helm -n kube-system get values kilomesh -o yaml")).output) as Record<
      string,
      Record<string, unknown>
    >;

  it("changes nothing with --dry-run, without consent, with bad input, or beside another CNI", async (t) => {
    const dry = await shell(`kgctl install --image ${IMAGE} --dry-run --set mesh.port=51000 2>/dev/null`);
    const { mesh, agent } = load(dry.output) as Awaited<ReturnType<typeof values>>;
    assert.deepEqual([mesh?.vxlan, mesh?.port, agent?.checkIns], [true, 51000, false]);
    assert.match(dry.output, /^# +kubectl annotate node east-1 east-2 /m);

    const declined = await shell(`echo n | kgctl install --image ${IMAGE}`);
    t.diagnostic(declined.output);
    assert.match(declined.output, /UDP 51820 .*UDP 4790.*Continue\? \[y\/N\] Nothing was changed/s);
    assert.match((await shell("kgctl install --yes")).output, /cannot install without --image/);
    assert.match((await shell(`kgctl install --yes --image ${IMAGE} --set mesh.prot=1`)).output, /prot/);
    assert.match((await shell("kgctl upgrade --yes")).output, /there is no Helm release/);

    const labels = { app: "calico" };
    const spec = { nodeSelector: labels, containers: [{ name: "calico", image: "calico" }] };
    const metadata = { name: "calico-node", namespace: "kube-system" };
    await cluster.apply({
      apiVersion: "apps/v1",
      kind: "DaemonSet",
      metadata,
      spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
    });
    const refused = await shell(`kgctl install --yes --image ${IMAGE}`);
    assert.deepEqual(
      [refused.status, /its pod network is Calico/.test(refused.output)],
      [1, true],
      refused.output,
    );
    await cluster.kubectl(["delete", "daemonset/calico-node", "--namespace=kube-system"]);
    assert.equal(await releases(), "");
    assert.doesNotMatch(await cluster.kubectl(["get", "nodes", "-o=json"]), /kilo\.squat\.ai/);
  });

  it("leaves the release of another chart alone", async () => {
    await shell(`mkdir $HOME/kilo; printf 'apiVersion: v2\\nname: kilo\\nversion: 1.0.0\\n' >$HOME/kilo/Chart.yaml
      helm -n kube-system install kilo $HOME/kilo`);
    for (const command of ["uninstall", `install --image ${IMAGE}`])
      assert.match(
        (await shell(`kgctl ${command} --daemonset kilo --yes`)).output,
        /its chart is kilo, not kilomesh/,
      );
    assert.equal((await shell("helm -n kube-system uninstall kilo")).status, 0);
  });

  it("names an image that the nodes lack", async () => {
    const { status, output } = await shell(
      "kgctl install --yes --image kilomesh.local/missing:1 --set image.pullPolicy=Never",
    );
    assert.equal(status, 1);
    assert.match(output, /cannot get the image on .*kilomesh\.local\/missing:1/s);
  });

  it("continues after Helm was killed, and ends with a mesh that passes the connectivity test", async (t) => {
    // What a killed Helm leaves: a revision that is still pending.
    const secret = "--namespace=kube-system secret/sh.helm.release.v1.kilomesh.v1";
    const pending =
      await shell(`data=$(kubectl get ${secret} -o=jsonpath={.data.release} | base64 -d | base64 -d | gunzip |
        sed 's/"status":"deployed"/"status":"pending-install"/' | gzip | base64 -w0 | base64 -w0)
      printf '{"metadata":{"labels":{"status":"pending-install"}},"data":{"release":"%s"}}' "$data" >$HOME/patch
      kubectl patch ${secret} --patch-file=$HOME/patch; helm -n kube-system status kilomesh`);
    assert.match(pending.output, /STATUS: pending-install/);

    const { status, output } = await shell(`kgctl install --yes --image ${IMAGE}`);
    t.diagnostic(output);
    assert.equal(status, 0, output);
    assert.match(output, /The mesh is healthy/);
    await installCoreDns(cluster, CLUSTER_DNS);
    const test = await shell("kgctl connectivity test");
    t.diagnostic(test.output);
    assert.match(test.output, /The test passed\. \d+ passed, 0 failed and 0 skipped, on 5 nodes/);
    assert.match(await lab.host("east-1").run(["ip", "route"]), /encap ip .*dev kilo-vxlan/);
    assert.match(await lab.host("east-1").run(["cat", "/etc/cni/net.d/10-kilo.conflist"]), /"bandwidth"/);
  });

  it("keeps its choices in an upgrade", async () => {
    const before = await values();
    const { status, output } = await shell(
      "kgctl upgrade --yes --set agent.logLevel=debug --set agent.maxUnavailable=100%",
    );
    assert.equal(status, 0, output);
    assert.deepEqual(await values(), {
      ...before,
      agent: { ...before.agent, logLevel: "debug", maxUnavailable: "100%" },
    });
  });

  it("leaves only what the manual lists after uninstall, and installs again in one run", async (t) => {
    await cluster.kubectl([
      "delete",
      "deployment/coredns",
      "--namespace=kube-system",
      "--cascade=foreground",
    ]);
    await until(
      "the test's pods are gone",
      async () => !(await cluster.kubectl(["get", "namespaces"])).includes("kilomesh-test"),
    );
    const elsewhere = await shell("kgctl uninstall --yes --namespace default");
    assert.equal(elsewhere.status, 1);
    assert.match(elsewhere.output, /but the DaemonSet kube-system\/kilomesh runs agents/);
    const { status, output } = await shell("kgctl uninstall --yes");
    assert.equal(status, 0, output);
    for (const [host, before] of baseline) assert.deepEqual(await snapshotHost(host), before, host.name);
    assert.deepEqual(await ownAnnotations(cluster), []);
    const kinds =
      "daemonsets,jobs,serviceaccounts,configmaps,secrets,leases,roles,rolebindings,clusterroles,clusterrolebindings,validatingadmissionpolicies,crds";
    const left = (await cluster.kubectl(["get", kinds, "-A", "-o=name"]))
      .split("\n")
      .filter((name) => name.includes("kilo"));
    const listed = /\/(peers\.kilo\.squat\.ai|kilomesh-events)$/;
    assert.deepEqual(
      left.filter((name) => !listed.test(name)),
      [],
    );
    assert.match((await shell("kgctl uninstall --yes")).output, /^Nothing to do/);

    const again = await shell(`kgctl install --yes --image ${IMAGE}`);
    t.diagnostic(again.output);
    assert.equal(again.status, 0, again.output);
    await installCoreDns(cluster, CLUSTER_DNS);
    assert.match((await shell("kgctl connectivity test")).output, /The test passed/);
  });
});
