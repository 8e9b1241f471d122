/** Sets up a scenario in a running lab: its agents, pods and additional objects. */

import type { AdminClient } from "../control-plane/admin-client.ts";
import { otherAgentRbac } from "../control-plane/rbac.ts";
import { logTail } from "../demo/terminal/agent-logs.ts";
import { LabError } from "../errors.ts";
import { deleteNode } from "../faults/index.ts";
import { flagValue } from "../hosts/command.ts";
import type { Daemon } from "../hosts/daemon.ts";
import type { KgOptions, LabHost, Workload } from "../hosts/host.ts";
import { otherAgentOptions } from "../hosts/other-agent.ts";
import type { Lab } from "../lab.ts";
import { joiningNodes, podNames, type RunPlan } from "../scenario/file/index.ts";
import { OWN_AGENT } from "../scenario/scenario.ts";

export interface StartOptions {
  readonly wireguard: "userspace" | "kernel";
  readonly signal: AbortSignal;
}

/**
 * Starts the agent on every node that does not join later, and attaches the pods with the CNI configuration
 * that it writes.
 *
 * @throws LabError `process`, with the end of the log, if an agent exits meanwhile
 */
export async function startAgents(lab: Lab, plan: RunPlan, options: StartOptions): Promise<void> {
  if (plan.agents.size > 0) await lab.controlPlane.grant(otherAgentRbac());
  const joining = joiningNodes(plan.faults);
  for (const name of joining) await deleteNode(lab, name);
  for (const node of lab.nodes) node.workload = workloadOf(lab, node, plan, options);
  await Promise.all(lab.nodes.map((node) => joining.includes(node.name) || node.workload?.start()));
  // A node without pods has not waited for its agent.
  for (const node of lab.nodes) if (node.kg?.running === false) await rejectOnExit(node, node.kg);
}

function workloadOf(lab: Lab, node: LabHost, plan: RunPlan, { wireguard, signal }: StartOptions): Workload {
  const isExplicit = flagValue(plan.kgFlags, "wireguard") !== undefined;
  const nodeFlags = plan.nodeFlags.get(node.name) ?? [];
  const ownFlags = [...plan.kgFlags, ...(isExplicit ? [] : [`--wireguard=${wireguard}`]), ...nodeFlags];
  const agents = new Map<string, KgOptions>([[OWN_AGENT, { name: OWN_AGENT, flags: ownFlags }]]);
  for (const [name, { path = name, flags = plan.kgFlags, ...rest }] of plan.agents) {
    const agent = { ...rest, name, path, flags: [...flags, ...nodeFlags], wireguard };
    agents.set(name, otherAgentOptions(node, agent, lab.state));
  }
  const start = async (): Promise<void> => {
    const started = node.startKg(agents.get(plan.firstAgents.get(node.name) ?? OWN_AGENT));
    const names = podNames(node.name, plan.pods.get(node.name) ?? 1);
    const pods = names.map((name) => node.addPod(name, plan.pathTimeout, signal));
    await Promise.race([Promise.all([started, ...pods]), rejectOnExit(node, started)]);
  };
  return { agents, start };
}

async function rejectOnExit(node: LabHost, started: Daemon | Promise<Daemon>): Promise<never> {
  const status = await (await started).ended;
  throw new LabError("process", `kg on ${node.name} exited with status ${status}\n${logTail(node)}`);
}

type ExtraObject = RunPlan["objects"][number];

interface ResourceList {
  readonly resources?: readonly {
    readonly name: string;
    readonly kind: string;
    readonly namespaced: boolean;
  }[];
}

const NOT_FOUND = 404;

/** Merges each object (RFC 7386) into the existing one of that name, or creates it. */
export async function applyObjects(api: AdminClient, objects: readonly ExtraObject[]): Promise<void> {
  for (const object of objects) {
    const collection = await collectionOf(api, object);
    const path = `${collection}/${encodeURIComponent(object.metadata.name)}`;
    // Try the patch first: a POST of a partial object would fail validation, not report a conflict.
    const merged = await api.send("PATCH", path, object, "application/merge-patch+json");
    const written = merged.status === NOT_FOUND ? await api.send("POST", collection, object) : merged;
    // A patch of the object itself leaves the status unchanged.
    const { status, body } =
      merged.status < 300 && "status" in object
        ? await api.send("PATCH", `${path}/status`, { status: object.status }, "application/merge-patch+json")
        : written;
    if (status >= 300) {
      const reason = (body as { message?: string } | undefined)?.message ?? `status ${status}`;
      throw new LabError("scenario", `cannot create ${object.kind} ${object.metadata.name}: ${reason}`);
    }
  }
}

/** Looks up the collection path of an object with API discovery. */
async function collectionOf(api: AdminClient, { apiVersion, kind, metadata }: ExtraObject): Promise<string> {
  const version = apiVersion.split("/").map(encodeURIComponent).join("/");
  const base = apiVersion.includes("/") ? `/apis/${version}` : `/api/${version}`;
  const { body } = await api.send("GET", base);
  const found = (body as ResourceList).resources?.find(
    (resource) => resource.kind === kind && !resource.name.includes("/"),
  );
  if (found === undefined)
    throw new LabError(
      "scenario",
      `cannot create ${kind} ${metadata.name}: the server has no ${apiVersion} ${kind}`,
    );
  const { namespace = "default" } = metadata as { namespace?: string };
  return found.namespaced
    ? `${base}/namespaces/${encodeURIComponent(namespace)}/${found.name}`
    : `${base}/${found.name}`;
}
