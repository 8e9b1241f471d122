/** Installs, upgrades and uninstalls the charts with Helm. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { RELEASED } from "../release/compatibility/released.ts";
import type { RealCluster } from "./cluster.ts";

const RELEASE = "kilomesh";
const NAMESPACE = "kube-system";

/** kubectl flags. */
export const IN_NAMESPACE = ["--namespace", NAMESPACE];
export const AGENTS = `daemonset/${RELEASE}`;

const IMAGE = ["image.repository=kilomesh.local/kilomesh", "image.tag=test", "image.pullPolicy=Never"];

/**
 * Installs the chart, or restores its missing objects, and waits until its pods are ready.
 * @param values `name=value`, as for --set
 */
export function install(cluster: RealCluster, ...values: readonly string[]): Promise<void> {
  return installChart(cluster, `${CHARTS}/kilomesh`, settings([serverOf(cluster), ...values]));
}

/**
 * Installs the chart with kubeadm.yaml. Those values read the API server address from kube-proxy's ConfigMap,
 * so this creates the ConfigMap first, as kubeadm would.
 */
export async function installLikeKubeadm(cluster: RealCluster, ...values: readonly string[]): Promise<void> {
  const account = "/var/run/secrets/kubernetes.io/serviceaccount";
  const server = { server: cluster.kubernetes.url, "certificate-authority": `${account}/ca.crt` };
  const kubeconfig = {
    apiVersion: "v1",
    kind: "Config",
    clusters: [{ name: "default", cluster: server }],
    users: [{ name: "default", user: { tokenFile: `${account}/token` } }],
    contexts: [{ name: "default", context: { cluster: "default", user: "default" } }],
    "current-context": "default",
  };
  await cluster.apply({
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name: "kube-proxy", namespace: NAMESPACE },
    data: { "kubeconfig.conf": JSON.stringify(kubeconfig) },
  });
  const chart = `${CHARTS}/kilomesh`;
  await installChart(cluster, chart, [`--values=${chart}/kubeadm.yaml`, ...settings(values)]);
}

/** Installs the chart and image of the last release. */
export function installLastVersion(cluster: RealCluster): Promise<void> {
  return installChart(
    cluster,
    `${RELEASED}/charts/kilomesh`,
    settings([serverOf(cluster), "image.tag=released"]),
  );
}

/** Upgrades the chart with the command from the installation guide. */
export async function upgrade(cluster: RealCluster, ...values: readonly string[]): Promise<void> {
  const args = ["upgrade", RELEASE, `${CHARTS}/kilomesh`, "--reset-then-reuse-values"];
  await helm(cluster, NAMESPACE, ...args, ...WAIT, ...settings([...IMAGE, ...values]));
}

export async function rollBack(cluster: RealCluster): Promise<void> {
  await helm(cluster, NAMESPACE, "rollback", RELEASE, ...WAIT);
}

/** Installs the chart beside Kilo. @param values the file that `kgctl migrate check` printed */
export function installForMigration(cluster: RealCluster, values: string): Promise<void> {
  return installChart(cluster, `${CHARTS}/kilomesh`, [`--values=${values}`, "--set=migration.enabled=true"]);
}

/** Turns the migration mode off, and takes over the Peer CRD. */
export function finishMigration(cluster: RealCluster, values: string): Promise<void> {
  return installChart(cluster, `${CHARTS}/kilomesh`, [
    `--values=${values}`,
    "--take-ownership",
    "--force-conflicts",
  ]);
}

/** Runs `helm test`, which checks the agent on every node. */
export async function test(cluster: RealCluster): Promise<void> {
  await helm(cluster, NAMESPACE, "test", RELEASE, TIMEOUT);
}

export async function uninstall(cluster: RealCluster): Promise<void> {
  await helm(cluster, NAMESPACE, "uninstall", RELEASE, ...WAIT);
}

/** Installs the ClusterMesh controller and waits until it is ready. */
export async function installController(cluster: RealCluster, ...values: readonly string[]): Promise<void> {
  const chart = ["install", "clustermesh", `${CHARTS}/clustermesh`, "--create-namespace"];
  await helm(cluster, "kilo-system", ...chart, ...WAIT, ...settings([...IMAGE, ...values]));
}

/** Installs or upgrades `kg meshmesh` and waits until it is ready. */
export async function installMeshmesh(cluster: RealCluster, ...values: readonly string[]): Promise<void> {
  const chart = ["upgrade", "--install", "meshmesh", `${CHARTS}/meshmesh`];
  await helm(cluster, NAMESPACE, ...chart, ...WAIT, ...settings([...IMAGE, ...values]));
}

const CHARTS = `${process.cwd()}/charts`;

const TIMEOUT = "--timeout=5m";
const WAIT = ["--wait", TIMEOUT];

/** @param flags additional Helm flags */
async function installChart(cluster: RealCluster, chart: string, flags: readonly string[]): Promise<void> {
  const all = [...WAIT, ...settings(IMAGE), ...flags];
  await helm(cluster, NAMESPACE, "upgrade", "--install", RELEASE, chart, ...all);
}

function serverOf({ kubernetes }: RealCluster): string {
  return `api.server=${kubernetes.url}`;
}

function settings(values: readonly string[]): string[] {
  return values.flatMap((value) => ["--set", value]);
}

async function helm(cluster: RealCluster, namespace: string, ...args: readonly string[]): Promise<void> {
  const { stdout } = await promisify(execFile)("sh", ["scripts/helm.sh"]);
  await cluster.run(stdout.trim(), [`--namespace=${namespace}`, ...args]);
}
