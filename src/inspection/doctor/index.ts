/** Gathers the evidence about a cluster that `diagnose` turns into findings. */
import {
  ConfigError,
  fieldsOf,
  isForbidden,
  itemsOf,
  type KubeClient,
  KubeError,
  type RawObject,
  StatusError,
} from "../../kube/index.ts";
import { systemClock as clock } from "../../runtime/index.ts";
import type { Evidence, UnreadableMesh } from "../../status/doctor/index.ts";
import { Agents } from "../agents/client.ts";
import { type MeshSelection, type MeshSnapshot, NoPeerCrdError, readMesh } from "../mesh.ts";
import { type AgentClient, askAgents } from "./agents.ts";
import { ApiEvidence, userCredentials } from "./api.ts";
import { readPolicies } from "./policies.ts";
import { readServicesEvidence } from "./services.ts";

/** A probe round takes 2 s, and a dead node must not push the whole run past 10 s. */
export const AGENT_TIMEOUT_MS = 7_000;

/** Reads the mesh and asks every agent. */
export async function inspectCluster(
  client: KubeClient,
  selection: MeshSelection,
  showProgress: (text: string) => void,
): Promise<Evidence> {
  const snapshot = await readMesh(client, selection).catch(explainFailure);
  if ("failure" in snapshot) {
    const nothing = { failedRequests: [], deniedToAgents: [], members: [] };
    return { ...readClocks(client), ...nothing, credentials: userCredentials(client), mesh: snapshot };
  }
  const agents = await Agents.find(client, snapshot.daemonSet, selection, { timeoutMs: AGENT_TIMEOUT_MS });
  return gatherEvidence(client, snapshot, agents, showProgress);
}

/** For a mesh whose Nodes and Peers have been read. */
export async function gatherEvidence(
  client: KubeClient,
  snapshot: MeshSnapshot,
  agents: AgentClient & Pick<Agents, "unavailable">,
  showProgress: (text: string) => void,
): Promise<Evidence> {
  const api = new ApiEvidence(client);
  const { daemonSet, settings } = snapshot;
  const input = withLinuxNodes(snapshot);
  // Read after a small response and before the probes, while no backlog delays the Date header.
  const clocks = readClocks(client);
  const nodes = input.nodes.map(({ metadata }) => metadata.name);
  const [replies, deniedToAgents, webhooks, members, services, ciliumConfig, policies] = await Promise.all([
    askAgents(agents, nodes, clock, showProgress),
    api.deniedToAgents(daemonSet, settings.acceptNamespace),
    api.webhookCredentials(),
    api.memberClusters(),
    readServicesEvidence(client, api.failures),
    input.options.compatibility === "cilium" ? api.ciliumConfig() : undefined,
    readPolicies(client, snapshot.nodes),
  ]);
  return {
    ...clocks,
    credentials: [...userCredentials(client), ...webhooks],
    failedRequests: api.failures.toSorted((a, b) => (a.subject < b.subject ? -1 : 1)),
    deniedToAgents,
    members,
    services,
    mesh: {
      input,
      agents: replies,
      ciliumConfig,
      // Other CNIs have policies of their own kinds, even flannel as a part of Canal.
      hasNoPolicies: input.options.cni && policies === "none",
      policies: policies === "none" ? undefined : policies,
      networkUnavailable: snapshot.nodes.flatMap(unavailableNetwork).filter(({ node }) => replies.has(node)),
      podsUnavailable: agents.unavailable,
    },
  };
}

function unavailableNetwork({ metadata, status }: RawObject) {
  return itemsOf(fieldsOf(status).conditions)
    .map(fieldsOf)
    .filter((condition) => condition.type === "NetworkUnavailable" && condition.status === "True")
    .map(({ reason = "no reason given" }) => ({ node: metadata.name, reason: String(reason) }));
}

/** The agent runs only on Linux, so it is no fault that other nodes have none. */
function withLinuxNodes({ nodes, input }: MeshSnapshot): MeshSnapshot["input"] {
  const others = nodes.filter(
    ({ metadata }) => (metadata.labels?.["kubernetes.io/os"] ?? "linux") !== "linux",
  );
  const names = new Set(others.map(({ metadata }) => metadata.name));
  return { ...input, nodes: input.nodes.filter(({ metadata }) => !names.has(metadata.name)) };
}

function readClocks(client: KubeClient): Pick<Evidence, "localTime" | "serverOffset"> {
  const [localTime, serverTime] = [clock.now(), client.serverTime()];
  return { localTime, serverOffset: serverTime === undefined ? undefined : serverTime - localTime };
}

/** A cluster that cannot be read is a finding, so that `-o json` has a report then too. */
function explainFailure(error: unknown): UnreadableMesh {
  if (error instanceof NoPeerCrdError) return { failure: "crd-missing", message: error.message };
  if (!(error instanceof KubeError) || error instanceof ConfigError) throw error;
  const { message } = error;
  if (isForbidden(error)) return { failure: "forbidden", message };
  return {
    failure: error instanceof StatusError && error.status === 401 ? "unauthorized" : "unreachable",
    message,
  };
}
