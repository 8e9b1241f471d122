/** Follows a user from `kgctl clustermesh join --services` to `leave`, with real CoreDNS and kube-proxy. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { SERVICES_ACCESS } from "../../../../src/api/index.ts";
import { SERVICE_LABELS } from "../../../../src/clustermesh/index.ts";
import { unusedGrants } from "../../../integration/kube/real/audit.ts";
import { type RealCluster, until } from "../../cluster/cluster.ts";
import { stopLab } from "../../cluster/lab.ts";
import { deniedRequests, readAudits } from "../../cluster/rbac.ts";
import { type Clusterset, join, shell, startClusterset } from "./clusterset.ts";
import { CLIENT, DB, REPLICAS, SHOP, web } from "./shop.ts";

const WEB = "web.shop.svc.clusterset.local";
const UNKNOWN = `curl: (6) Could not resolve host: ${WEB}`;

/** Enough that random balancing over three pods misses one in less than a billion runs. */
const REQUESTS = 60;

describe("Services across two real clusters", () => {
  let clusterset: Clusterset;
  let a: RealCluster;
  let b: RealCluster;

  before(async () => {
    clusterset = await startClusterset("services");
    ({ a, b } = clusterset);
    await Promise.all([a.apply(SHOP), b.apply(SHOP)]);
    for (const cluster of [a, b]) await inShop(cluster, "wait", "--for=create", "serviceaccount/default");
    await Promise.all([a.apply(CLIENT, ...DB), b.apply(CLIENT, ...web("v1"))]);
    await inShop(a, "rollout", "status", "statefulset/db");
    await inShop(b, "rollout", "status", "deployment/web");
    for (const cluster of [a, b]) await inShop(cluster, "wait", "--for=condition=Ready", "pod/client");
  });
  after(() => stopLab(clusterset.lab));

  it("join --services shows a Corefile change, with which CoreDNS serves clusterset.local", async () => {
    assert.match(await join(clusterset), /multicluster clusterset\.local/);
    await assertClusterDnsWorks();
  });

  it("after one export, pods of both clusters fetch the Service by name, in both families", async (test) => {
    for (const cluster of [a, b]) assert.deepEqual(await answers(cluster, WEB), [UNKNOWN]);
    test.diagnostic(await kgctl("service export web -n shop --context b"));
    assert.notDeepEqual(await answers(b, WEB), [UNKNOWN], "CoreDNS has cached that the name does not exist");
    const pods = await webPods("v1");
    for (const cluster of [a, b]) {
      for (const family of ["-4", "-6"]) await untilAnswers(cluster, `${family} ${WEB}`, pods);
    }
  });

  it("a rolling update of the backends fails no request", async (test) => {
    const old = await webPods("v1");
    const loop = (family: string) =>
      inClient(a, `until [ -e /tmp/stop ]; do ${curl(`${family} ${WEB}`)}; done; true`);
    const streams = Promise.all([loop("-4"), loop("-6")]);
    try {
      await b.apply(...web("v2"));
      await inShop(b, "rollout", "status", "deployment/web");
      await until("the old pods are gone", async () => (await webPods("v1")).length === 0);
    } finally {
      await inClient(a, ": >/tmp/stop");
    }
    const expected = [...old, ...(await webPods("v2"))];
    for (const [index, lines] of (await streams).entries()) {
      const count = (version: string) => lines.filter((line) => line.startsWith(`${version} `)).length;
      const failed = lines.length - count("v1") - count("v2");
      test.diagnostic(
        `IPv${[4, 6][index]}: ${lines.length} requests, ${count("v1")} answered by old pods, ${count("v2")} by new pods, ${failed} failed`,
      );
      assert.deepEqual(distinct(lines), expected);
    }
  });

  it("a new port and session affinity apply to the same ClusterSetIPs", async () => {
    const ips = () => inShop(a, "get", "serviceimport/web", "-o", "jsonpath={.spec.ips}");
    const first = await ips();
    const spec = { sessionAffinity: "ClientIP", ports: [{ name: "admin", port: 81, targetPort: 8080 }] };
    await inShop(b, "patch", "service/web", `--patch=${JSON.stringify({ spec })}`);
    const pods = await webPods("v2");
    for (const cluster of [a, b]) {
      for (const port of [80, 81]) {
        await until(`one pod answers all requests to port ${port}`, async () => {
          const [only = "", ...others] = await answers(cluster, `-4 ${WEB}:${port}`);
          return pods.includes(only) && others.length === 0;
        });
      }
    }
    assert.equal(await ips(), first);
  });

  it("each pod of a StatefulSet has a name in the other cluster", async () => {
    await kgctl("service export db -n shop --context a");
    for (let index = 0; index < REPLICAS; index += 1) {
      const name = `db-${index}.a.db.shop.svc.clusterset.local`;
      for (const family of ["-4", "-6"]) await untilAnswers(b, `${family} ${name}:8080`, [`v1 db-${index}`]);
    }
  });

  it("service list shows both Services, and doctor finds no problem", async (test) => {
    for (const context of ["a", "b"]) {
      test.diagnostic(await kgctl(`service list -n shop --context ${context}`));
      const { services } = JSON.parse(await kgctl(`service list -n shop --context ${context} -o json`));
      const summaries = services.map(({ name, state, clusters }: Record<string, unknown>) => [
        name,
        state,
        clusters,
      ]);
      assert.deepEqual(summaries, [
        ["db", "Ready", [{ name: "a", readyEndpoints: REPLICAS }]],
        ["web", "Ready", [{ name: "b", readyEndpoints: REPLICAS }]],
      ]);
      test.diagnostic(await kgctl(`doctor --context ${context}`));
      assert.deepEqual(JSON.parse(await kgctl(`doctor --context ${context} -o json`)).findings, []);
    }
  });

  it("connectivity test passes between the clusters, with DNS and exported Services", async (test) => {
    const output = await kgctl("connectivity test --context a --context b");
    test.diagnostic(output);
    for (const kind of ["source address", "DNS", "Exported Service"])
      assert.match(output, new RegExp(`${kind} +\\d+ passed$`, "m"));
    assert.match(output, /^a\/a-1( +\d+\.\d ms| +-){4}$/m);
  });

  it("unexport removes the Service's name and its objects from both clusters", async () => {
    await kgctl("service unexport web -n shop --context b");
    for (const cluster of [a, b]) {
      await until("the imported objects are gone", async () => !(await imported(cluster)).includes("web"));
      await untilAnswers(cluster, WEB, [UNKNOWN]);
      assert.match(await imported(cluster), /^serviceimport\S+\/db$/m);
    }
  });

  it("leave removes all imports and permissions, and cluster DNS still works after a restart", async () => {
    await kgctl("service export web -n shop --context b");
    await kgctl("clustermesh leave --context a --context b --yes");
    for (const cluster of [a, b]) {
      assert.equal(await imported(cluster), "");
      assert.equal(await inShop(cluster, "get", "serviceexports", "-o", "jsonpath={..conditions[*]}"), "");
      const kinds =
        "clusterroles,clusterrolebindings,validatingadmissionpolicies,validatingadmissionpolicybindings";
      const names = await cluster.kubectl(["get", kinds, "-o", "name"]);
      assert.doesNotMatch(names, /clustermesh-clusters|kilomesh-services/);
      // The Corefile still has the multicluster option, with which CoreDNS needs the CRD and its permission to start.
      await cluster.kubectl(["delete", "pods", "--namespace=kube-system", "--selector=k8s-app=kube-dns"]);
      await cluster.kubectl(["rollout", "status", "--namespace=kube-system", "deployment/coredns"]);
    }
    await assertClusterDnsWorks();
  });

  it("the hub was denied no request, and used every permission that --services added", () => {
    const events = readAudits([a, b].map(({ statePath }) => statePath));
    assert.deepEqual(deniedRequests(events), []);
    const ofHub = events.filter(({ user }) => user.username.includes(":clustermesh"));
    // Admission policies answer 403 or 422, although the authorizer allowed the request.
    const rejected = ofHub.filter(({ responseStatus }) => [403, 422].includes(responseStatus?.code ?? 0));
    assert.deepEqual(rejected, []);
    // "list" is needed only on servers without WatchList, and these have it.
    const unused = unusedGrants([{ name: "services", rules: SERVICES_ACCESS }], ofHub);
    assert.deepEqual(
      unused.filter((grant) => !grant.startsWith("list ")),
      [],
    );
  });

  function kgctl(args: string): Promise<string> {
    return shell(clusterset, `kgctl ${args}`);
  }

  /** The sorted answers that the pods of one version give. */
  async function webPods(version: string): Promise<string[]> {
    const template = "jsonpath={range .items[*]}{.spec.containers[0].env[0].value} {.metadata.name},{end}";
    const pods = await inShop(b, "get", "pods", "--selector=app=web", "-o", template);
    return distinct(pods.split(",").filter((pod) => pod.startsWith(`${version} `)));
  }

  async function assertClusterDnsWorks(): Promise<void> {
    await untilAnswers(a, "db-0.db:8080", ["v1 db-0"]);
    await untilAnswers(b, "--output /dev/null --write-out '%{http_code}\\n' web", ["200"]);
  }
});

function inShop(cluster: RealCluster, ...args: readonly string[]): Promise<string> {
  return cluster.kubectl(["--namespace=shop", ...args]);
}

/** The names of all objects that the controller has derived. */
function imported(cluster: RealCluster): Promise<string> {
  const kinds = "serviceimports,services,endpointslices";
  return cluster.kubectl(["get", kinds, "-A", `--selector=${SERVICE_LABELS.mesh}`, "-o", "name"]);
}

/** Runs a script in the client pod, and returns the lines of its output. */
async function inClient(cluster: RealCluster, script: string): Promise<string[]> {
  return (await inShop(cluster, "exec", "client", "--", "sh", "-c", script)).trimEnd().split("\n");
}

/** One lookup and one connection, without retries. Prints one line: the answer or the error. */
function curl(args: string): string {
  return `curl --silent --show-error --fail --max-time 5 ${args} 2>&1`;
}

/** The distinct results of many requests. Stops at the first error. */
async function answers(cluster: RealCluster, args: string): Promise<string[]> {
  const script = `i=0; while [ $((i += 1)) -le ${REQUESTS} ] && ${curl(args)}; do :; done`;
  return distinct(await inClient(cluster, script));
}

/** Waits until kube-proxy and CoreDNS have seen a change. */
async function untilAnswers(cluster: RealCluster, args: string, expected: readonly string[]): Promise<void> {
  let actual: readonly string[] = [];
  await until(`${args} answers`, async () => {
    actual = await answers(cluster, args);
    return actual.join() === expected.join();
  }).catch((cause) => assert.fail(`${cause.message} with ${expected}; the last answers were ${actual}`));
}

function distinct(lines: readonly string[]): string[] {
  return [...new Set(lines)].sort();
}
