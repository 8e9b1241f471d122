/**
 * Runs the commands in docs/start/from-kilo.md against a real API server with Kilo's objects. There are no
 * controllers or kubelets, so the tests create the pods that a step waits for.
 */
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { PEER_CRD } from "../../../../src/api/index.ts";
import {
  CUSTOM_RESOURCE_DEFINITIONS,
  createKubeClient,
  DAEMON_SETS,
  isNotFound,
  type KubeClient,
  NODES,
  PODS,
} from "../../../../src/kube/index.ts";
import { ANNOTATIONS, agentAnnotation, lastSeenOf } from "../../../../src/mesh/index.ts";
import { kiloDaemonSet } from "../../../../src/migration/plan/fixtures.test-kit.ts";
import { configOf, kubeconfigOf, type RealServer, startServer } from "./servers.ts";
import { HAS_POLICIES } from "./versions.ts";

const IN_NAMESPACE = { namespace: "kube-system" };
const LABEL = "kilomesh.io/migration";
const LABELS = { "app.kubernetes.io/name": "kilo" };

const KILO = {
  apiVersion: "apps/v1",
  kind: "DaemonSet",
  metadata: { name: "kilo", ...IN_NAMESPACE },
  spec: {
    selector: { matchLabels: LABELS },
    template: { metadata: { labels: LABELS }, ...kiloDaemonSet(["--subnet=10.9.0.0/24"]).spec.template },
  },
};

describe("docs/start/from-kilo.md", () => {
  let server: RealServer;
  let admin: KubeClient;
  let folder: string;
  let steps: readonly string[];

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "kilomesh-from-kilo-"));
    server = await startServer();
    admin = createKubeClient({ config: configOf(server) });
    await writeFile(join(folder, "kubeconfig"), JSON.stringify(kubeconfigOf(server)));
    await writeFile(join(folder, "kilo-kubeadm.yaml"), JSON.stringify(KILO));
    await writeFile(join(folder, "crds.yaml"), JSON.stringify(PEER_CRD));
    for (const name of ["charts", "docs"]) await symlink(join(process.cwd(), name), join(folder, name));
    await shell(`kubectl apply -f crds.yaml -f kilo-kubeadm.yaml
      kubectl --namespace kube-system create serviceaccount default
      kubectl wait --for=condition=established -f crds.yaml`);
    for (const name of ["a", "b"]) {
      await admin.create(NODES, { metadata: { name } });
      await startPod("kilo", "kilo", name);
    }
    const [, text = ""] =
      /## The procedure\n([\s\S]*?)\n## /.exec(await readFile("docs/start/from-kilo.md", "utf8")) ?? [];
    steps = text.match(/(?:^ {7}.*\n)+/gm) ?? [];
    assert.equal(steps.length, 4);
  });

  after(async () => {
    admin?.close();
    await server?.close();
    await rm(folder, { recursive: true });
  });

  it("the chart accepts the translated values, and then matches Kilo", async () => {
    await assert.rejects(shell("kgctl migrate nodes a"), /--set migration.enabled=true/);
    await shell(`${steps[0]}${steps[1]}`);
    const { findings, values } = JSON.parse(await shell("kgctl migrate check -o json"));
    assert.deepEqual(
      findings.filter(({ object }: { object: string }) => !object.startsWith("Node")),
      [],
    );
    assert.equal(values.mesh.subnet, "10.9.0.0/24");
  });

  it("a wrong name or a failed preflight check changes nothing", async () => {
    const port = (value: number) =>
      shell(`helm upgrade kilomesh charts/kilomesh -n kube-system --reuse-values --set mesh.port=${value}`);
    await assert.rejects(shell("kgctl migrate nodes"), { code: 2 });
    await assert.rejects(shell("kgctl migrate nodes a typo"), /typo/);
    await port(1);
    await assert.rejects(shell("kgctl migrate nodes a"), /mesh.port is 1, not 51820/);
    await port(51820);
    assert.deepEqual([await stepOf("a"), (await daemonSet("kilo")).metadata.generation], [undefined, 1]);
  });

  it("a node on which Kilo cannot be frozen stays with Kilo, and stops the run", async () => {
    await assert.rejects(shell("kgctl migrate nodes --all --timeout=1s"), /cannot move a .* stays with Kilo/);
    assert.deepEqual([await stepOf("a"), await stepOf("b")], ["kilo", undefined]);
    const { spec } = await daemonSet("kilo");
    assert.match(JSON.stringify(spec), /"operator":"NotIn".*"updateStrategy":{"type":"OnDelete"}/);
  });

  it("kgctl checks in for a node until its new agent does", async () => {
    const overdue = Math.floor(Date.now() / 1_000) - 41;
    const moved = shell("kgctl migrate nodes a");
    await until(async () => (await stepOf("a")) === "freezing");
    await startPod("kilomesh-stop-kilo", "stop-kilo", "a");
    await until(async () => (await stepOf("a")) === "switching");
    await annotate({ [ANNOTATIONS.lastSeen]: String(overdue) });
    await until(async () => lastSeenOf({ metadata: (await admin.get(NODES, "a")).metadata }) > overdue);
    await shell("kubectl --namespace kube-system delete pod kilo-a --force");
    await startPod("kilomesh", "kg", "a");
    const now = Math.floor(Date.now() / 1_000);
    await annotate({
      [ANNOTATIONS.lastSeen]: String(now),
      "kilomesh.io/agent": agentAnnotation("test", now),
    });
    assert.match(await moved, /Moved 1 node to Kilomesh; 1 left/);
    assert.equal((await daemonSet("kilo")).metadata.generation, 2);
  });

  it("the last step deletes Kilo, keeps the tunnel pods and takes over the Peer CRD", async () => {
    if (HAS_POLICIES) await assert.rejects(shell("kubectl delete -f crds.yaml"), /would delete all Peers/);
    await assert.rejects(shell(steps[3]?.replace(/.*\n/, "") ?? ""), /keep migration.enabled=true/);
    const templateOf = async (name: string) => JSON.stringify(Object((await daemonSet(name)).spec).template);
    const tunnel = await templateOf("kilomesh-tunnel");
    await shell(steps[3] ?? "");
    for (const name of ["kilo", "kilomesh-stop-kilo"]) await assert.rejects(daemonSet(name), isNotFound);
    assert.equal(await templateOf("kilomesh-tunnel"), tunnel);
    assert.ok(!(await templateOf("kilomesh")).includes(LABEL));
    const { metadata } = await admin.get(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD.metadata.name);
    assert.equal(metadata.annotations?.["meta.helm.sh/release-name"], "kilomesh");
  });

  it("the replacement for Kilo's kube-router.yaml passes strict validation", async () => {
    await shell("kubectl apply --validate=strict -f docs/examples/kube-router.yaml");
    assert.ok(await daemonSet("kube-router"));
  });

  async function shell(script: string): Promise<string> {
    const helm = execFileSync("sh", ["scripts/helm.sh"], { encoding: "utf8" }).trim();
    const PATH = `${process.cwd()}/bin:${dirname(helm)}:${process.env.PATH}`;
    const env = { ...process.env, KUBECONFIG: join(folder, "kubeconfig"), PATH };
    return (await promisify(execFile)("sh", ["-ec", script], { env, cwd: folder })).stdout;
  }

  const daemonSet = (name: string) => admin.get(DAEMON_SETS, name, IN_NAMESPACE);
  const stepOf = async (name: string) => (await admin.get(NODES, name)).metadata.labels?.[LABEL];
  const annotate = (annotations: object) =>
    admin.patch(NODES, "a", { metadata: { annotations } }, { kind: "merge" });

  async function startPod(owner: string, container: string, nodeName: string): Promise<void> {
    const { uid } = (await daemonSet(owner)).metadata;
    const name = `${owner}-${nodeName}`;
    const ownerReferences = [{ apiVersion: "apps/v1", kind: "DaemonSet", name: owner, uid }];
    const pod = {
      metadata: { name, ownerReferences },
      spec: { nodeName, containers: [{ name: container, image: "none", command: [] }] },
    };
    await admin.create(PODS, pod, IN_NAMESPACE);
    const status = { containerStatuses: [{ name: container, ready: true }] };
    await admin.patchStatus(PODS, name, { status }, { kind: "merge", ...IN_NAMESPACE });
  }
});

async function until(condition: () => Promise<boolean>): Promise<void> {
  for (let tries = 0; !(await condition()); tries += 1) {
    assert.ok(tries < 600, `timed out waiting for ${condition}`);
    await sleep(100);
  }
}
