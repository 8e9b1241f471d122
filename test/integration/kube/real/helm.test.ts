/** helm installs, upgrades and removes the mesh's chart on a real API server. There are no kubelets, so hooks are left out: see test/e2e/cluster. */
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { cp, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { promisify } from "node:util";
import { load } from "js-yaml";
import { PEER_CRD } from "../../../../src/api/index.ts";
import { cleanUpNodes } from "../../../../src/cli/kgctl/agents.ts";
import {
  CUSTOM_RESOURCE_DEFINITIONS,
  createKubeClient,
  DAEMON_SETS,
  isNotFound,
  type KubeClient,
  NODES,
  PEERS,
} from "../../../../src/kube/index.ts";
import { peerSpec } from "../contract/kube/workplace.ts";
import { configOf, kubeconfigOf, type RealServer, startServer } from "./servers.ts";
import { HAS_POLICIES } from "./versions.ts";

const run = promisify(execFile);
const PLACE = { namespace: "kube-system" };
const TUNNEL = "kilomesh-tunnel";
const { name: CRD } = PEER_CRD.metadata;

describe("helm on kube-apiserver", () => {
  let server: RealServer;
  let admin: KubeClient;
  let folder: string;
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "kilomesh-helm-"));
    server = await startServer();
    admin = createKubeClient({ config: configOf(server) });
    await writeFile(join(folder, "kubeconfig"), JSON.stringify(kubeconfigOf(server)));
  });
  after(async () => {
    admin?.close();
    await server?.close();
    await rm(folder, { recursive: true });
  });

  it("takes over the definition that Kilo's manifests made, when told to, with all Peers", async () => {
    await admin.create(CUSTOM_RESOURCE_DEFINITIONS, withColumns(PEER_CRD, 0));
    await eventually(() => admin.create(PEERS, { metadata: { name: "lap" }, spec: peerSpec() }));
    const old = await olderChart();
    await assert.rejects(helm("install", old), /peers\.kilo\.squat\.ai.*cannot be imported/s);
    await helm("install", old, "--take-ownership", "--force-conflicts");
    assert.ok(await admin.get(DAEMON_SETS, "kilomesh", PLACE));
    assert.ok(await admin.get(PEERS, "lap"));
  });

  it("renews the definition with an upgrade", async () => {
    assert.deepEqual(await columns(), columnsOf(withColumns(PEER_CRD, 1)));
    await helm("upgrade", "charts/kilomesh", "--reset-then-reuse-values");
    assert.deepEqual(await columns(), columnsOf(PEER_CRD));
    assert.ok(await admin.get(PEERS, "lap"));
  });

  it("brings the agents back when a removal has stopped half-way", async () => {
    const [kubeconfig = "", namespace = ""] = common();
    const removal = ["uninstall", "kilomesh", kubeconfig, namespace, "--timeout=2s"];
    await assert.rejects(run(program(), removal));
    // What the Job would have done.
    await cleanUpNodes({ client: admin, name: "kilomesh", ...PLACE }, 0, () => {});
    assert.deepEqual(await command(), ["kg", "clean-up", "--wait"]);
    await assert.rejects(helm("upgrade", "charts/kilomesh"), /no deployed releases/);
    await run(program(), ["rollback", "kilomesh", "2", ...common(), "--force-conflicts"]);
    assert.deepEqual(await command(), ["kg"]);
  });

  it("replaces a tunnel image that runs nowhere", async () => {
    const { container, strategy } = await upgradeTunnel("image.tag=1");
    assert.deepEqual([container.image, strategy], ["kilomesh/kg:1", "RollingUpdate"]);
  });

  it("leaves running tunnel pods alone when the image tag or the log level changes", async () => {
    await admin.patchStatus(DAEMON_SETS, TUNNEL, { status: { numberReady: 1 } }, { kind: "merge", ...PLACE });
    const before = await upgradeTunnel("image.tag=1");
    assert.deepEqual(await upgradeTunnel("image.tag=2,agent.logLevel=debug"), before);
    const { stdout } = await run(program(), ["get", "notes", "kilomesh", ...common().slice(0, 2)]);
    assert.match(stdout, /keep the image kilomesh\/kg:1/);
  });

  it("applies other settings to the tunnel, and a new image when asked", async () => {
    const { container } = await upgradeTunnel("image.tag=2,mesh.interface=wg1");
    assert.deepEqual([container.image, container.args[0]], ["kilomesh/kg:1", "--interface=wg1"]);
    for (const [values, ...expected] of [
      ["image.tag=2,tunnel.updateStrategy=RollingUpdate", "kilomesh/kg:2", "RollingUpdate"],
      ["image.tag=3,tunnel.updateStrategy=OnDelete", "kilomesh/kg:3", "OnDelete"],
      ["image.tag=4,image.repository=moved/kg", "moved/kg:4", "RollingUpdate"],
    ] as const) {
      const tunnel = await upgradeTunnel(values);
      assert.deepEqual([tunnel.container.image, tunnel.strategy], expected);
    }
  });

  it("replaces a tunnel image whose rollout is stuck", async () => {
    const status = { currentNumberScheduled: 10, updatedNumberScheduled: 1, numberReady: 9 };
    await admin.patchStatus(DAEMON_SETS, TUNNEL, { status }, { kind: "merge", ...PLACE });
    assert.equal(
      (await upgradeTunnel("image.tag=5,image.repository=moved/kg")).container.image,
      "moved/kg:5",
    );
  });

  it("adds the OS selector to running tunnels only if there is a node that needs it", async () => {
    const merge = { kind: "merge", ...PLACE } as const;
    await admin.patchStatus(DAEMON_SETS, TUNNEL, { status: { updatedNumberScheduled: 10 } }, merge);
    await admin.patch(DAEMON_SETS, TUNNEL, { spec: { template: { spec: { nodeSelector: null } } } }, merge);
    assert.equal((await upgradeTunnel("image.repository=moved/kg")).nodeSelector, undefined);
    await admin.create(NODES, { metadata: { name: "w", labels: { "kubernetes.io/os": "windows" } } });
    assert.deepEqual((await upgradeTunnel("image.repository=moved/kg")).nodeSelector, {
      "kubernetes.io/os": "linux",
    });
  });

  it("leaves the definition and all Peers when it removes the rest", async () => {
    await run(program(), ["uninstall", "kilomesh", ...common()]);
    await assert.rejects(admin.get(DAEMON_SETS, "kilomesh", PLACE), isNotFound);
    assert.ok(await admin.get(PEERS, "lap"));
  });

  // The plain manifests contain admission policies; older clusters install with helm.
  if (HAS_POLICIES) {
    it("and so does kubectl, by the label that all the rest has", async () => {
      const kubectl = join(dirname(program()), "kubectl");
      const manifest = [`--kubeconfig=${join(folder, "kubeconfig")}`, "-f", "deploy/kubeadm.yaml"];
      await run(kubectl, ["apply", "--server-side", "--force-conflicts", ...manifest]);
      assert.deepEqual(await command(), ["kg"]);
      await run(kubectl, ["delete", "--selector", "app.kubernetes.io/name=kilomesh", ...manifest]);
      await assert.rejects(admin.get(DAEMON_SETS, "kilomesh", PLACE), isNotFound);
      assert.ok(await admin.get(PEERS, "lap"));
    });
  }

  async function helm(verb: "install" | "upgrade", chart: string, ...more: readonly string[]): Promise<void> {
    await run(program(), [verb, "kilomesh", chart, ...common(), ...more]);
  }

  async function upgradeTunnel(values: string) {
    await helm("upgrade", "charts/kilomesh", `--set-string=${values}`);
    const { metadata, spec } = JSON.parse(JSON.stringify(await admin.get(DAEMON_SETS, TUNNEL, PLACE)));
    return {
      generation: metadata.generation,
      nodeSelector: spec.template.spec.nodeSelector,
      strategy: spec.updateStrategy.type,
      container: spec.template.spec.containers[0],
    };
  }

  /** The chart with a definition that knew less. */
  async function olderChart(): Promise<string> {
    const chart = join(folder, "kilomesh");
    await cp("charts/kilomesh", chart, { recursive: true });
    const file = join(chart, "files/peers.yaml");
    const definition = load(await readFile(file, "utf8")) as typeof PEER_CRD;
    await writeFile(file, JSON.stringify(withColumns(definition, 1)));
    return chart;
  }

  function common(): string[] {
    return [`--kubeconfig=${join(folder, "kubeconfig")}`, `--namespace=${PLACE.namespace}`, "--no-hooks"];
  }

  /** Of the agents. */
  async function command(): Promise<unknown> {
    const { spec } = (await admin.get(DAEMON_SETS, "kilomesh", PLACE)) as {
      spec?: { template?: { spec?: { containers?: readonly { command?: unknown }[] } } };
    };
    return spec?.template?.spec?.containers?.[0]?.command;
  }

  async function columns(): Promise<unknown> {
    return columnsOf(await admin.get(CUSTOM_RESOURCE_DEFINITIONS, CRD));
  }
});

/** The definition as it was before it had more. Kilo's has neither columns nor status (kilo.md §3.1). */
function withColumns({ spec, ...definition }: typeof PEER_CRD, count: number): typeof PEER_CRD {
  const versions = spec.versions.map(({ name, served, storage, schema, additionalPrinterColumns = [] }) => ({
    ...{ name, served, storage, schema },
    ...(count > 0 && { additionalPrinterColumns: additionalPrinterColumns.slice(0, count) }),
  }));
  return { ...definition, spec: { ...spec, versions } };
}

function columnsOf({ spec }: { readonly spec?: unknown }): unknown {
  const { versions } = spec as { versions: { additionalPrinterColumns?: readonly { name: string }[] }[] };
  return versions[0]?.additionalPrinterColumns?.map(({ name }) => name);
}

/** A definition is served some time after it was made. */
async function eventually(call: () => Promise<unknown>): Promise<void> {
  for (const deadline = Date.now() + 30_000; ; ) {
    const error: unknown = await call().then(
      () => undefined,
      (reason: unknown) => reason,
    );
    if (error === undefined) return;
    if (!isNotFound(error) || Date.now() > deadline) throw error;
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

function program(): string {
  return execFileSync("sh", ["scripts/helm.sh"], { encoding: "utf8" }).trim();
}
