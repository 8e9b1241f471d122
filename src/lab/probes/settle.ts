/** Waits for agents to become ready, and for a mesh to settle. */
import type { AgentReport } from "../../status/index.ts";
import { LabError } from "../errors.ts";
import { flagValue } from "../hosts/command.ts";
import type { LabHost } from "../hosts/host.ts";
import { parseDuration } from "../scenario/file/index.ts";
import { pollUntil, scaledTimeout } from "../wait.ts";
import { fingerprint, QUIET_MS } from "./convergence.ts";
import { allPairs, describeFailures, type Path, waitForPaths } from "./paths.ts";
import { type AgentView, type Expectations, whyUnsettled } from "./unsettled.ts";

export interface SettleOptions extends Expectations {
  /**
   * The paths that must work. Each carries 1 MB, so pass none while measuring loss.
   * @default those between the nodes' pods, within each cluster
   */
  readonly paths?: readonly Path[] | undefined;
  /** Milliseconds, scaled on slow machines. @default 90000, which covers a doubled hold time */
  readonly timeout?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

const TIMEOUT_MS = 90_000;

/** Milliseconds after which the agents are read again. It must outlast the short timeouts of `waitForPaths`. */
const PATH_ATTEMPT_MS = 15_000;

/**
 * Waits until the agents on these nodes are ready, know each other and agree on the leaders, their standbys
 * are ready, no handover is due, the paths work, and no host has changed for a second. Leave out nodes that
 * are down on purpose.
 * @throws LabError `timeout`, with everything that was still to happen; `missing` without nodes
 */
export async function waitUntilSettled(
  nodes: readonly LabHost[],
  options: SettleOptions = {},
): Promise<void> {
  // An empty list would count as settled at once. `lab.nodes` is empty in tests with real kubelets, which must
  // pass their hosts instead.
  if (nodes.length === 0) throw new LabError("missing", "cannot wait for a mesh: it has no nodes");
  const { timeout = TIMEOUT_MS, signal } = options;
  const names = new Set(nodes.map(({ resolved }) => resolved.spec.cluster));
  const clusters = [...names].map((name) => nodes.filter(({ resolved }) => resolved.spec.cluster === name));
  const paths = options.paths ?? clusters.flatMap((cluster) => allPairs(cluster.flatMap(({ pods }) => pods)));
  /** The hosts' configuration, since when they have had it, and whether the paths worked with it. */
  let last = { fingerprints: [] as readonly string[], since: 0, hasPaths: false };

  const findPending = async (): Promise<string[]> => {
    const views = await Promise.all(
      clusters.map((cluster) => Promise.all(cluster.map((node) => readAgent(node, timeout)))),
    );
    const reasons = views.flatMap((agents) => whyUnsettled(agents, options));
    if (reasons.length > 0) return reasons;
    const readAt = Date.now();
    const fingerprints = await Promise.all(nodes.map(fingerprint));
    const changed = nodes.filter((_, index) => fingerprints[index] !== last.fingerprints[index]);
    if (changed.length > 0) last = { fingerprints, since: Date.now(), hasPaths: false };
    if (last.hasPaths && readAt - last.since >= scaledTimeout(QUIET_MS)) return [];
    // The paths are checked during the quiet period, so they cost no extra time.
    if (!last.hasPaths) {
      const failures = describeFailures(await waitForPaths(paths, { deadline: PATH_ATTEMPT_MS, signal }));
      if (failures !== "") return failures.split("\n");
      last.hasPaths = true;
    }
    return (changed.length > 0 ? changed : nodes).map(
      ({ name }) => `${name} has changed within the quiet period`,
    );
  };

  let pending: string[] = [];
  const isSettled = async () => {
    pending = await findPending();
    return pending.length === 0;
  };
  if (await pollUntil(isSettled, { timeoutMs: timeout, intervalMs: 250, signal })) return;
  const seconds = scaledTimeout(timeout) / 1000;
  throw new LabError("timeout", [`the mesh did not settle within ${seconds} s:`, ...pending].join("\n  "));
}

/** Waits for one agent only, as a rolling update does. @throws LabError `timeout` */
export async function waitUntilReady(node: LabHost): Promise<void> {
  const isReady = async () => (await get(node, "/readyz")).status === 200;
  if (await pollUntil(isReady, { timeoutMs: TIMEOUT_MS, intervalMs: 50, process: node.kg })) return;
  throw new LabError("timeout", `${node.name} is not ready: ${(await readAgent(node, 0)).notReady}`);
}

async function readAgent(node: LabHost, timeout: number): Promise<AgentView> {
  const hold = flagValue(node.kgFlags, "failover-hold");
  const view = { name: node.name, takesBack: hold === undefined || parseDuration(hold) < timeout };
  if (node.kg?.running === false) return { ...view, notReady: `its agent has exited: ${node.kg.tail(3)}` };
  const status = await get(node, "/status");
  if (status.status === 200) {
    const report = JSON.parse(status.body) as AgentReport;
    return { ...view, report, notReady: report.notReady.join("; ") || undefined };
  }
  const readiness = status.status === 404 ? await get(node, "/readyz") : status;
  return readiness.status === 200 ? view : { ...view, notReady: readiness.body.trim() };
}

async function get(node: LabHost, path: string) {
  return (await node.prober()).http(`http://127.0.0.1:1107${path}`);
}
