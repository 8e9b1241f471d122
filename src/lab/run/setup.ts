/** Sets up a scenario in a running lab: its agents, pods and additional objects. */

import type { AdminClient } from "../control-plane/admin-client.ts";
import { logTail } from "../demo/terminal/agent-logs.ts";
import { LabError } from "../errors.ts";
import type { Daemon } from "../hosts/daemon.ts";
import type { LabHost } from "../hosts/host.ts";
import type { Lab } from "../lab.ts";
import { podNames, type RunPlan } from "../scenario/file/index.ts";

export interface StartOptions {
  readonly wireguard: "userspace" | "kernel";
  readonly signal: AbortSignal;
}

/**
 * Starts kg on every node, and attaches the pods with the CNI configuration that it writes.
 *
 * @throws LabError `process`, with the end of the log, if an agent exits meanwhile
 */
export async function startAgents(
  lab: Lab,
  plan: RunPlan,
  { wireguard, signal }: StartOptions,
): Promise<void> {
  const isExplicit = plan.kgFlags.some((flag) => flag.startsWith("--wireguard="));
  const common = [...plan.kgFlags, ...(isExplicit ? [] : [`--wireguard=${wireguard}`])];
  const agents = lab.nodes.map((node) => {
    const flags = [...common, ...(plan.nodeFlags.get(node.name) ?? [])];
    return { node, started: node.startKg({ flags }) };
  });
  const pods = lab.nodes.flatMap((node) =>
    podNames(node.name, plan.pods.get(node.name) ?? 1).map((name) =>
      node.addPod(name, plan.pathTimeout, signal),
    ),
  );
  const all = Promise.all([...agents.map(({ started }) => started), ...pods]);
  await Promise.race([all, ...agents.map(({ node, started }) => rejectOnExit(node, started))]);
}

async function rejectOnExit(node: LabHost, started: Promise<Daemon>): Promise<never> {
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
    const { status, body } =
      merged.status === NOT_FOUND ? await api.send("POST", collection, object) : merged;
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
