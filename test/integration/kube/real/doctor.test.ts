/** The checks of `kgctl doctor` that need only an API server: the CRD, permissions and credentials. */
import assert from "node:assert/strict";
import { appendFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { CLUSTER_MESHES } from "../../../../src/clustermesh/index.ts";
import { createKubeClient, type KubeClient, SECRETS } from "../../../../src/kube/index.ts";
import { executeLocally } from "../../../../src/lab/hosts/command.ts";
import { type Authority, createAuthority } from "../../../../src/pki/index.ts";
import { headlines, type Outcome } from "../../../e2e/kgctl/doctor-support.ts";
import { KGCTL } from "../../../e2e/kgctl/support.ts";
import { type ApiObject, objectsOf, renderChart } from "../../../repo/charts/render.ts";
import {
  CONTROLLER_NAMESPACE,
  installControllerChart,
  KUBECONFIG_SECRET,
  startController,
} from "./clustermesh-controller.ts";
import { writeKubeconfig } from "./kg-process.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";
import { createStrictly, pathOf } from "./strict-create.ts";

const DAY_MS = 86_400_000;
const MERGE = "application/merge-patch+json";

const base64 = (text: string) => Buffer.from(text).toString("base64");

/** Issued 89 days before it expires, like the webhook's certificate. */
function validFor(daysLeft: number) {
  const notAfter = Date.now() + daysLeft * DAY_MS;
  return { notBefore: new Date(notAfter - 89 * DAY_MS), notAfter: new Date(notAfter) };
}

describe("kgctl doctor on kube-apiserver", () => {
  let server: RealServer;
  let admin: KubeClient;
  let authority: Authority;
  let chart: ApiObject[];
  let kubeconfig: string;

  before(async () => {
    server = await startServer();
    admin = createKubeClient({ config: configOf(server) });
    // The server reloads this file, and then accepts certificates with any validity that a test needs.
    authority = await createAuthority({ commonName: "users", validity: validFor(80) });
    await appendFile(join(server.folder, "pki/ca.crt"), authority.certificate);
    kubeconfig = await saved(await kubeconfigText("admin", 60));
    const rendering = { chart: "kilomesh", release: "kilomesh", values: { "webhook.enabled": true } };
    const kinds =
      /^(CustomResourceDefinition|DaemonSet|ServiceAccount|ValidatingWebhook.*|.*Role(Binding)?)$/;
    chart = objectsOf(renderChart(rendering)).filter(
      ({ kind, metadata }) => kinds.test(kind) && metadata.annotations?.["helm.sh/hook"] === undefined,
    );
    for (const object of chart) await createStrictly(server, object);
    await findings([]);
  });
  after(async () => {
    admin?.close();
    await server?.close();
  });

  async function kubeconfigText(name: string, daysLeft: number): Promise<string> {
    const organizations = name === "admin" ? ["system:masters"] : [];
    const { certificate, key } = await authority.issue({
      commonName: name,
      organizations,
      usages: ["clientAuth"],
      validity: validFor(daysLeft),
    });
    const cluster = { server: server.cluster.url, "certificate-authority-data": base64(server.cluster.ca) };
    return JSON.stringify({
      "current-context": "c",
      contexts: [{ name: "c", context: { cluster: "c", user: "u" } }],
      clusters: [{ name: "c", cluster }],
      users: [
        {
          name: "u",
          user: { "client-certificate-data": base64(certificate), "client-key-data": base64(key) },
        },
      ],
    });
  }

  let files = 0;
  async function saved(text: string): Promise<string> {
    const file = join(server.folder, `kubeconfig-${files++}`);
    await writeFile(file, text);
    return file;
  }

  /** Waits for exactly these findings, because the server applies RBAC and CRD changes asynchronously. */
  async function findings(expected: string[], file = kubeconfig, ...flags: string[]): Promise<Outcome> {
    for (const deadline = Date.now() + 70_000; ; await sleep(200)) {
      const { status, stdout, stderr } = await executeLocally([
        KGCTL,
        "doctor",
        "-o=json",
        `--kubeconfig=${file}`,
        ...flags,
      ]);
      assert.equal(stderr, "");
      const outcome = { ...JSON.parse(stdout), status };
      if (isDeepStrictEqual(headlines(outcome), expected)) return outcome;
      assert.ok(Date.now() < deadline, stdout);
    }
  }

  /** Deletes one of the chart's objects, expects one finding, and restores the object. */
  async function without(kind: string, name: string, headline: string) {
    const object =
      chart.find((each) => each.kind === kind && each.metadata.name === name) ?? assert.fail(name);
    const path = `${pathOf(object)}/${name}`;
    await server.cluster.expect("DELETE", path);
    const outcome = await findings([headline]);
    while ((await server.cluster.send("GET", path)).status !== 404) await sleep(100);
    await createStrictly(server, object);
    await findings([]);
    return { ...(outcome.findings[0] ?? assert.fail()), status: outcome.status };
  }

  it("does not call a cluster without Nodes healthy", async () => {
    const { status, unchecked } = await findings([]);
    assert.deepEqual([status, unchecked.map(({ reason }) => reason)], [3, ["the cluster has no Nodes"]]);
  });

  it("reports a missing CRD", async () => {
    const name = "peers.kilo.squat.ai";
    assert.equal((await without("CustomResourceDefinition", name, `error crd-missing ${name}`)).status, 1);
  });

  it("lists the permissions that the agents' service account lacks", async () => {
    const headline = "error agent-permission-missing kube-system/kilomesh";
    const { cause } = await without("ClusterRoleBinding", "kilomesh", headline);
    assert.equal(
      cause,
      "the agents may not list, patch and watch nodes; list and watch peers; patch peers/status",
    );
  });

  it("only warns about permissions that the mesh works without", async () => {
    const headline = "warning agent-permission-missing kube-system/kilomesh";
    const { cause } = await without("RoleBinding", "kilomesh-events", headline);
    assert.equal(cause, "the agents may not create, list and patch events in default");
  });

  it("names the permissions that the user lacks, and what it could not check", async () => {
    const file = await saved(await kubeconfigText("reader", 60));
    assert.equal((await findings(["error user-permission-missing current"], file)).status, 1);

    const rbac = "/apis/rbac.authorization.k8s.io/v1";
    const metadata = { name: "reader" };
    const rules = [
      {
        apiGroups: ["", "kilo.squat.ai"],
        resources: ["nodes", "peers", "pods", "clustermeshes"],
        verbs: ["list"],
      },
      { apiGroups: ["apps"], resources: ["daemonsets"], verbs: ["get"] },
    ];
    await server.cluster.expect("POST", `${rbac}/clusterroles`, { metadata, rules });
    await server.cluster.expect("POST", `${rbac}/clusterrolebindings`, {
      metadata,
      roleRef: { kind: "ClusterRole", name: "reader" },
      subjects: [{ kind: "User", name: "reader" }],
    });
    const {
      status,
      findings: found,
      unchecked,
    } = await findings(["warning user-permission-missing current"], file);
    assert.match(
      found[0]?.cause ?? "",
      /create subjectaccessreviews.* and list validatingwebhookconfigurations/,
    );
    assert.deepEqual(
      unchecked.flatMap(({ checks }) => checks),
      ["permissions", "credentials", "agents"],
    );
    assert.equal(status, 3);

    rules.push(
      { apiGroups: ["authorization.k8s.io"], resources: ["subjectaccessreviews"], verbs: ["create"] },
      {
        apiGroups: ["admissionregistration.k8s.io"],
        resources: ["validatingwebhookconfigurations"],
        verbs: ["list"],
      },
    );
    await server.cluster.expect("PATCH", `${rbac}/clusterroles/reader`, { rules }, MERGE);
    await findings([], file);
  });

  it("reports the user's certificate before and after it expires, but not a fresh short-lived token", async () => {
    await findings(["warning credential-expiring current"], await saved(await kubeconfigText("admin", 5)));
    await findings(["error credential-expired current"], await saved(await kubeconfigText("admin", -1)));
    const account = { namespace: "kube-system", name: "kilomesh" };
    const file = await writeKubeconfig(server, admin, account, server.folder);
    await findings(["warning user-permission-missing current"], file);
  });

  it("judges the webhook's certificate by the newest CA of its bundle", async () => {
    const path = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/kilomesh-webhook";
    const setBundle = async (...daysLeft: number[]) => {
      const issued = daysLeft.map((days) =>
        createAuthority({ commonName: "webhook", validity: validFor(days) }),
      );
      const value = base64((await Promise.all(issued)).map(({ certificate }) => certificate).join(""));
      const patch = [0, 1].map((index) => ({
        op: "add",
        path: `/webhooks/${index}/clientConfig/caBundle`,
        value,
      }));
      await server.cluster.expect("PATCH", path, patch, "application/json-patch+json");
    };
    await setBundle(10);
    await findings(["warning credential-expiring kilomesh-webhook"]);
    await setBundle(10, 89);
    await findings([]);
    await server.cluster.expect("DELETE", path);
  });

  it("reports an API server that does not respond", async () => {
    const closed = new URL(server.cluster.url);
    closed.port = "16444";
    const { status } = await findings(
      ["error api-unreachable kube-apiserver"],
      kubeconfig,
      `--master=${closed.origin}`,
    );
    assert.equal(status, 1);
  });

  it("reports the credential of a ClusterMesh member from the controller's status", async (t) => {
    const namespace = CONTROLLER_NAMESPACE;
    await installControllerChart(server);
    const controller = await startController(server, admin, server.folder);
    t.after(() => controller.stop());
    const secretFor = async (daysLeft: number) => ({
      metadata: { name: KUBECONFIG_SECRET, namespace },
      data: { kubeconfig: base64(await kubeconfigText("admin", daysLeft)) },
    });
    await admin.create(SECRETS, await secretFor(2));
    const clusters = [
      { name: "a", local: true, allowedNetworks: ["10.1.0.0/16"] },
      {
        name: "b",
        kubeconfigSecretRef: { name: KUBECONFIG_SECRET, key: "kubeconfig" },
        allowedNetworks: ["10.2.0.0/16"],
      },
    ];
    const create = () =>
      admin.create(CLUSTER_MESHES, { metadata: { name: "mesh", namespace }, spec: { clusters } });
    // The controller installs the CRD.
    while (!(await create().catch(() => undefined))) await sleep(200);

    // Neither cluster has a node.
    const ignore = "--ignore=clustermesh-not-ready";
    const { findings: found } = await findings(
      [`warning credential-expiring ${namespace}/mesh`],
      kubeconfig,
      ignore,
    );
    assert.match(found[0]?.cause ?? "", /^cluster b: its credential expires at /);
    await admin.patch(SECRETS, KUBECONFIG_SECRET, await secretFor(60), { kind: "merge", namespace });
    await findings([], kubeconfig, ignore);
  });
});
