/** Runs a test from its first pod to the removal of its objects. */
import { randomBytes } from "node:crypto";
import { requestPod } from "../inspection/agents/index.ts";
import { inspectCluster } from "../inspection/doctor/index.ts";
import { type MeshSelection, type MeshSnapshot, readMesh } from "../inspection/index.ts";
import { fieldsOf, itemsOf, type KubeClient } from "../kube/index.ts";
import { groupBy, locationOf, resolveMesh } from "../mesh/index.ts";
import {
  systemClock as clock,
  errorMessage,
  InputError,
  unlessAborted,
  withTimeout,
} from "../runtime/index.ts";
import { diagnose } from "../status/doctor/index.ts";
import { type Check, chooseNodes, planChecks, type TestNode, type TestPod } from "./checks.ts";
import { CONTROL_PORT, type Outcome } from "./pod/index.ts";
import { buildReport, type ConnectivityReport } from "./report.ts";
import { Workload } from "./workload.ts";

export interface TestCluster {
  readonly name: string;
  readonly client: KubeClient;
}

export interface TestOptions {
  readonly selection: MeshSelection;
  /** Empty to choose some of each location. */
  readonly nodes: readonly string[];
  readonly image: string | undefined;
  /** An existing namespace. By default the test creates one. */
  readonly namespace: string | undefined;
  /** For the pods to start. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  readonly showProgress: (text: string) => void;
  /** Receives a message for each object that could not be deleted. */
  readonly onLeftover: (message: string) => void;
}

interface Site extends TestCluster {
  readonly workload: Workload;
  readonly nodes: readonly TestNode[];
  readonly reachesRemoteNodes: boolean;
}

const IMPORT_TIMEOUT_MS = 30_000;

/** Long enough for a pod to report even if each of its checks times out. */
const TASKS_TIMEOUT_MS = 120_000;

/**
 * Starts test pods, runs the checks, and deletes what it created, also after a failure or Ctrl-C.
 * @throws InputError, KubeError, or the signal's reason
 */
export async function testConnectivity(
  clusters: readonly TestCluster[],
  options: TestOptions,
): Promise<ConnectivityReport> {
  const { selection, signal, showProgress } = options;
  const id = `kilomesh-test-${randomBytes(3).toString("hex")}`;
  const namespace = options.namespace ?? id;
  const sites = await Promise.all(
    clusters.map(async ({ name, client }): Promise<Site> => {
      const snapshot = await readMesh(client, selection);
      const all = testNodes(snapshot);
      const { daemonSet, input } = snapshot;
      const createsNamespace = options.namespace === undefined;
      return {
        name,
        client,
        workload: new Workload({ ...options, client, daemonSet, namespace, createsNamespace }),
        nodes:
          options.nodes.length > 0
            ? all.filter((node) => options.nodes.includes(node.name))
            : chooseNodes(all),
        reachesRemoteNodes: input.options.routeInternalIP,
      };
    }),
  );
  const chosen = sites.flatMap(({ nodes }) => nodes.map(({ name }) => name));
  const unknown = options.nodes.find((name) => !chosen.includes(name));
  if (unknown !== undefined) throw new InputError(`cannot use --node: there is no Linux node ${unknown}`);
  if (chosen.length === 0) throw new InputError("cannot run the test: there are no Linux nodes");

  try {
    const errors = new Map<string, string>();
    const pods = await startPods(sites, { id, namespace }, errors, options);
    const checks = planChecks(pods.filter(({ name }) => !errors.has(name)));
    const report = buildReport(pods, await runChecks(checks, sites, errors, options), errors);
    signal.throwIfAborted();
    if (report.result === "passed") return report;
    // Doctor runs while the pods exist, because it learns more about a node that has some.
    const diagnoses = sites.map(async ({ name: cluster, client }) => {
      const { findings } = diagnose(await inspectCluster(client, selection, showProgress));
      return findings.map((finding) => ({ ...finding, cluster }));
    });
    // The report is worth having even if doctor fails.
    const results = await unlessAborted(Promise.allSettled(diagnoses), signal);
    return {
      ...report,
      findings: results.flatMap((each) => (each.status === "fulfilled" ? each.value : [])),
    };
  } finally {
    showProgress("Deleting the test's pods");
    const left = await Promise.all(sites.map(({ workload }) => workload.remove()));
    for (const message of left.flat()) options.onLeftover(message);
  }
}

function testNodes({ nodes, input }: MeshSnapshot): TestNode[] {
  const { segments } = resolveMesh(input).topology;
  const segmentOf = new Map(
    segments.flatMap((segment) => segment.members.map(({ name }) => [name, segment])),
  );
  const projected = new Map(input.nodes.map((node) => [node.metadata.name, node]));
  return nodes
    .filter(({ metadata }) => (metadata.labels?.["kubernetes.io/os"] ?? "linux") === "linux")
    .map(({ metadata: { name }, status }) => {
      const { addresses, daemonEndpoints } = fieldsOf(status);
      const [segment, node] = [segmentOf.get(name), projected.get(name)];
      return {
        name,
        location: (node && locationOf(node, input.options.topologyLabel)) ?? "",
        leader: segment?.leader.name,
        isStandby: segment?.gateways.some((gateway) => gateway.node.name === name) ?? false,
        addresses: itemsOf(addresses)
          .map(fieldsOf)
          .flatMap(({ type, address }) => (type === "InternalIP" ? String(address) : [])),
        kubeletPort: Number(fieldsOf(fieldsOf(daemonEndpoints).kubeletEndpoint).Port ?? 10250),
      };
    })
    .sort((a, b) => a.location.localeCompare(b.location));
}

/** The first node of each cluster gets two pods, for the path that stays on its bridge. */
async function startPods(
  sites: readonly Site[],
  { id, namespace }: { readonly id: string; readonly namespace: string },
  errors: Map<string, string>,
  { timeoutMs, showProgress }: TestOptions,
): Promise<TestPod[]> {
  const deadline = clock.elapsed() + timeoutMs;
  const places = sites.flatMap((site) =>
    [...site.nodes.slice(0, 1), ...site.nodes].map((node) => ({ site, node })),
  );
  let ready = 0;
  const progress = () => showProgress(`Starting pods: ${ready} of ${places.length}`);
  progress();
  await settle(sites.map(({ workload }) => workload.createNamespace()));
  return settle(
    places.map(async ({ site, node }, index): Promise<TestPod> => {
      const { workload, reachesRemoteNodes } = site;
      const name = `${id}-${index + 1}`;
      const service = await workload.createPod(name, node.name);
      const result = await workload.waitForPod(name, deadline);
      if (typeof result === "string") errors.set(name, result);
      ready += 1;
      progress();
      const isExported = sites.length > 1 && places[index - 1]?.site !== site && !errors.has(name);
      return {
        ...service,
        name,
        cluster: site.name,
        namespace,
        node,
        addresses: typeof result === "string" ? [] : result,
        reachesRemoteNodes,
        imports: isExported ? await share(name, site, sites) : undefined,
      };
    }),
  );
}

async function share(name: string, exporter: Site, sites: readonly Site[]): Promise<TestPod["imports"]> {
  const refusal = await exporter.workload.exportService(name);
  if (refusal !== undefined) return refusal;
  const deadline = clock.elapsed() + IMPORT_TIMEOUT_MS;
  const imports = sites
    .filter((site) => site !== exporter)
    .map(async (site) => [site.name, await site.workload.waitForImport(name, deadline)] as const);
  return new Map(await settle(imports));
}

async function runChecks(
  checks: readonly Check[],
  sites: readonly Site[],
  errors: Map<string, string>,
  { signal, showProgress }: TestOptions,
): Promise<Map<Check, Outcome>> {
  const outcomes = new Map<Check, Outcome>();
  const progress = () => showProgress(`Sending traffic: ${outcomes.size} of ${checks.length} checks`);
  for (const check of checks) if ("result" in check.task) outcomes.set(check, check.task);
  progress();
  const pending = checks.filter((check) => !outcomes.has(check));
  const requests = [...groupBy(pending, ({ from }) => from)].map(
    async ([{ name, namespace, cluster }, own]) => {
      const client = sites.find((site) => site.name === cluster)?.client as KubeClient;
      const request = { method: "POST", path: "/", body: JSON.stringify(own.map(({ task }) => task)) };
      const reason = new Error(`no response within ${TASKS_TIMEOUT_MS / 1_000} s`);
      try {
        const { status, body } = await withTimeout(
          { clock, milliseconds: TASKS_TIMEOUT_MS, reason, signal },
          (limit) => requestPod(client, { namespace, name, port: CONTROL_PORT }, request, limit),
        );
        if (status !== 200) throw new Error(body);
        const results: readonly Outcome[] = JSON.parse(body);
        for (const [index, check] of own.entries())
          outcomes.set(check, results[index] ?? { result: "failed", reason: "the pod gave no result" });
      } catch (error) {
        signal.throwIfAborted();
        errors.set(name, `cannot ask the pod: ${errorMessage(error)}`);
      }
      progress();
    },
  );
  await settle(requests);
  return new Map(
    checks.flatMap((check) => [outcomes.get(check) ?? []].flat().map((outcome) => [check, outcome])),
  );
}

/** Like `Promise.all`, but waits for all of them, so that nothing is created after the clean-up. */
async function settle<T>(promises: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(promises);
  return Promise.all(promises);
}
