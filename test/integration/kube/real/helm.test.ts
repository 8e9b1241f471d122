/**
 * Installs, upgrades and removes the chart with Helm on a real API server. Hooks need kubelets, so they are
 * skipped here and tested in test/e2e/cluster.
 */
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { cp, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { promisify } from "node:util";
import { load } from "js-yaml";
import { PEER_CRD } from "../../../../src/api/index.ts";
import { cleanUpNodes } from "../../../../src/inspection/agents/index.ts";
import {
  CUSTOM_RESOURCE_DEFINITIONS,
  createKubeClient,
  DAEMON_SETS,
  isNotFound,
  type KubeClient,
  NODES,
  PEERS,
} from "../../../../src/kube/index.ts";
import { AGENT_MANIFESTS } from "../../../repo/charts/manifests.ts";
import { peerSpec } from "../contract/fixture.ts";
import { configOf, kubeconfigOf, type RealServer, startServer } from "./servers.ts";
import { HAS_POLICIES } from "./versions.ts";

const run = promisify(execFile);
const IN_NAMESPACE = { namespace: "kube-system" };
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

  it("takes over Kilo's Peer CRD only with --take-ownership, and keeps the Peers", async () => {
    await admin.create(CUSTOM_RESOURCE_DEFINITIONS, withColumns(PEER_CRD, 0));
    await eventually(() => admin.create(PEERS, { metadata: { name: "lap" }, spec: peerSpec() }));
    const old = await olderChart();
    await assert.rejects(helm("install", old), /peers\.kilo\.squat\.ai.*cannot be imported/s);
    await helm("install", old, "--take-ownership", "--force-conflicts");
    assert.ok(await admin.get(DAEMON_SETS, "kilomesh", IN_NAMESPACE));
    assert.ok(await admin.get(PEERS, "lap"));
  });

  it("updates the CRD on upgrade", async () => {
    assert.deepEqual(await columns(), columnsOf(withColumns(PEER_CRD, 1)));
    await helm("upgrade", "charts/kilomesh", "--reset-then-reuse-values");
    assert.deepEqual(await columns(), columnsOf(PEER_CRD));
    assert.ok(await admin.get(PEERS, "lap"));
  });

  it("a rollback restores the agents after an interrupted uninstall", async () => {
    const [kubeconfig = "", namespace = ""] = commonFlags();
    const removal = ["uninstall", "kilomesh", kubeconfig, namespace, "--timeout=2s"];
    await assert.rejects(run(helmPath(), removal));
    // Do the work of the pre-delete Job.
    await cleanUpNodes({ client: admin, name: "kilomesh", ...IN_NAMESPACE }, 0, () => {});
    assert.deepEqual(await command(), ["kg", "clean-up", "--wait"]);
    await assert.rejects(helm("upgrade", "charts/kilomesh"), /no deployed releases/);
    await run(helmPath(), ["rollback", "kilomesh", "2", ...commonFlags(), "--force-conflicts"]);
    assert.deepEqual(await command(), ["kg"]);
  });

  it("replaces the tunnel image when no tunnel pod is running", async () => {
    const { container, strategy } = await upgradeTunnel("image.tag=1");
    assert.deepEqual([container.image, strategy], ["kilomesh/kg:1", "RollingUpdate"]);
  });

  it("leaves running tunnel pods alone when the image tag or the log level changes", async () => {
    await admin.patchStatus(
      DAEMON_SETS,
      TUNNEL,
      { status: { numberReady: 1 } },
      { kind: "merge", ...IN_NAMESPACE },
    );
    const before = await upgradeTunnel("image.tag=1");
    assert.deepEqual(await upgradeTunnel("image.tag=2,agent.logLevel=debug"), before);
    const { stdout } = await run(helmPath(), ["get", "notes", "kilomesh", ...commonFlags().slice(0, 2)]);
    assert.match(stdout, /keep the image kilomesh\/kg:1/);
  });

  it("leaves running tunnel pods alone when a migration ends", async () => {
    const upgrade = async (isMigrating: boolean) => {
      await helm("upgrade", "charts/kilomesh", `--set=migration.enabled=${isMigrating}`);
      return JSON.stringify(await admin.get(DAEMON_SETS, TUNNEL, IN_NAMESPACE));
    };
    const during = await upgrade(true);
    assert.match(during, /kilomesh\.io\/migration/);
    assert.deepEqual(JSON.parse(await upgrade(false)).spec, JSON.parse(during).spec);
    assert.ok(await admin.get(PEERS, "lap"));
  });

  it("applies other settings to the tunnel, and a new image when asked", async () => {
    const { container } = await upgradeTunnel("image.tag=2,mesh.interface=wg1");
    assert.deepEqual([container.image, container.args[0]], ["kilomesh/kg:1", "--interface=wg1"]);
    for (const [values, ...expected] of [
      ["image.tag=2,tunnel.updateStrategy=OnDelete", "kilomesh/kg:2", "OnDelete"],
      ["image.tag=3,tunnel.updateStrategy=RollingUpdate", "kilomesh/kg:3", "RollingUpdate"],
      ["image.tag=4,image.repository=moved/kg", "moved/kg:4", "RollingUpdate"],
    ] as const) {
      const tunnel = await upgradeTunnel(values);
      assert.deepEqual([tunnel.container.image, tunnel.strategy], expected);
    }
  });

  it("replaces a tunnel image whose rollout is stuck", async () => {
    const status = { currentNumberScheduled: 10, updatedNumberScheduled: 1, numberReady: 9 };
    await admin.patchStatus(DAEMON_SETS, TUNNEL, { status }, { kind: "merge", ...IN_NAMESPACE });
    assert.equal(
      (await upgradeTunnel("image.tag=5,image.repository=moved/kg")).container.image,
      "moved/kg:5",
    );
  });

  it("adds the OS selector to running tunnels only if there is a node that needs it", async () => {
    const merge = { kind: "merge", ...IN_NAMESPACE } as const;
    await admin.patchStatus(DAEMON_SETS, TUNNEL, { status: { updatedNumberScheduled: 10 } }, merge);
    await admin.patch(DAEMON_SETS, TUNNEL, { spec: { template: { spec: { nodeSelector: null } } } }, merge);
    assert.equal((await upgradeTunnel("image.repository=moved/kg")).nodeSelector, undefined);
    await admin.create(NODES, { metadata: { name: "w", labels: { "kubernetes.io/os": "windows" } } });
    assert.deepEqual((await upgradeTunnel("image.repository=moved/kg")).nodeSelector, {
      "kubernetes.io/os": "linux",
    });
  });

  it("keeps the CRD and the Peers on uninstall", async () => {
    await run(helmPath(), ["uninstall", "kilomesh", ...commonFlags()]);
    await assert.rejects(admin.get(DAEMON_SETS, "kilomesh", IN_NAMESPACE), isNotFound);
    assert.ok(await admin.get(PEERS, "lap"));
  });

  // The plain manifests contain admission policies; older clusters install with helm.
  if (HAS_POLICIES) {
    it("each agent manifest applies over the previous one, with strict validation", async () => {
      const kubectl = join(dirname(helmPath()), "kubectl");
      const apply = ["apply", "--server-side", "--force-conflicts", "--validate=strict"];
      for (const file of Object.keys(AGENT_MANIFESTS)) {
        await run(kubectl, [...apply, `--kubeconfig=${join(folder, "kubeconfig")}`, "-f", file]);
        const agent = JSON.stringify(await admin.get(DAEMON_SETS, "kilomesh", IN_NAMESPACE));
        assert.equal(/--compatibility=(\w+)/.exec(agent)?.[1], /flannel|cilium/.exec(file)?.[0], file);
      }
    });

    it("kubectl delete with the app label also keeps the CRD and the Peers", async () => {
      const kubectl = join(dirname(helmPath()), "kubectl");
      const manifest = [`--kubeconfig=${join(folder, "kubeconfig")}`, "-f", "deploy/kubeadm.yaml"];
      await run(kubectl, ["apply", "--server-side", "--force-conflicts", ...manifest]);
      assert.deepEqual(await command(), ["kg"]);
      await run(kubectl, ["delete", "--selector", "app.kubernetes.io/name=kilomesh", ...manifest]);
      await assert.rejects(admin.get(DAEMON_SETS, "kilomesh", IN_NAMESPACE), isNotFound);
      assert.ok(await admin.get(PEERS, "lap"));
    });
  }

  async function helm(
    subcommand: "install" | "upgrade",
    chart: string,
    ...more: readonly string[]
  ): Promise<void> {
    await run(helmPath(), [subcommand, "kilomesh", chart, ...commonFlags(), ...more]);
  }

  async function upgradeTunnel(values: string) {
    await helm("upgrade", "charts/kilomesh", `--set-string=${values}`);
    const { metadata, spec } = JSON.parse(JSON.stringify(await admin.get(DAEMON_SETS, TUNNEL, IN_NAMESPACE)));
    return {
      generation: metadata.generation,
      nodeSelector: spec.template.spec.nodeSelector,
      strategy: spec.updateStrategy.type,
      container: spec.template.spec.containers[0],
    };
  }

  /** Copies the chart with an older CRD, which has only one printer column. */
  async function olderChart(): Promise<string> {
    const chart = join(folder, "kilomesh");
    await cp("charts/kilomesh", chart, { recursive: true });
    const file = join(chart, "files/peers.yaml");
    const crd = load(await readFile(file, "utf8")) as typeof PEER_CRD;
    await writeFile(file, JSON.stringify(withColumns(crd, 1)));
    return chart;
  }

  function commonFlags(): string[] {
    return [
      `--kubeconfig=${join(folder, "kubeconfig")}`,
      `--namespace=${IN_NAMESPACE.namespace}`,
      "--no-hooks",
    ];
  }

  /** Returns the agent container's command. */
  async function command(): Promise<unknown> {
    const { spec } = (await admin.get(DAEMON_SETS, "kilomesh", IN_NAMESPACE)) as {
      spec?: { template?: { spec?: { containers?: readonly { command?: unknown }[] } } };
    };
    return spec?.template?.spec?.containers?.[0]?.command;
  }

  async function columns(): Promise<unknown> {
    return columnsOf(await admin.get(CUSTOM_RESOURCE_DEFINITIONS, CRD));
  }
});

/** Returns the CRD without status and with only `count` printer columns. Kilo's CRD has neither. */
function withColumns({ spec, ...crd }: typeof PEER_CRD, count: number): typeof PEER_CRD {
  const versions = spec.versions.map(({ name, served, storage, schema, additionalPrinterColumns = [] }) => ({
    name,
    served,
    storage,
    schema,
    ...(count > 0 && { additionalPrinterColumns: additionalPrinterColumns.slice(0, count) }),
  }));
  return { ...crd, spec: { ...spec, versions } };
}

function columnsOf({ spec }: { readonly spec?: unknown }): unknown {
  const { versions } = spec as { versions: { additionalPrinterColumns?: readonly { name: string }[] }[] };
  return versions[0]?.additionalPrinterColumns?.map(({ name }) => name);
}

/** Retries on 404, because a custom resource is served only shortly after its CRD is created. */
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

function helmPath(): string {
  return execFileSync("sh", ["scripts/helm.sh"], { encoding: "utf8" }).trim();
}
