/** The agent's view of the API server: nodes, Peers, and the own Node to write. */

import { type AcceptanceSource, projectNode, watchAcceptance } from "../api/index.ts";
import type { Address } from "../ip/index.ts";
import {
  type Change,
  createKubeClient,
  createReflector,
  type KubeClient,
  loadClusterConfig,
  NODES,
  PEERS,
  type Reflector,
  type ReflectorStatus,
  sameValue,
} from "../kube/index.ts";
import type { NodeObject } from "../mesh/index.ts";
import { createWarnOnce, type Logger, type WarnOnce } from "../telemetry/index.ts";
import type { AgentOptions } from "./options.ts";
import { type WatchedPeer, watchedPeer } from "./peer-verdict.ts";

/** Different words of the API server that are told. Nothing says when one is over, and those of a webhook may differ each time. */
const MOST_WARNINGS = 20;

export interface Kubernetes {
  readonly nodes: Reflector<NodeObject>;
  readonly peers: Reflector<WatchedPeer>;
  readonly acceptance: AcceptanceSource;
  /** For what is neither watched nor the own Node. */
  readonly client: KubeClient;
  /** Name or address of the API server; undefined for a socket of this host. */
  readonly serverHost: string | undefined;
  patchOwnNode(annotations: Readonly<Record<string, string>>, signal: AbortSignal): Promise<void>;
  /** This host has lost these addresses: nothing comes on connections from them any more. */
  abandon(addresses: readonly Address[]): void;
  start(): void;
  stop(): Promise<void>;
}

export interface KubernetesEvents {
  /** A Node came, changed or went. */
  readonly onNode: (change: Change<NodeObject>) => void;
  /** A Peer did, or a list is complete. */
  readonly onChange: (what: string) => void;
  /** A watch lives, for the first time or again. */
  readonly onLive: () => void;
  /** A list or watch failed. */
  readonly onFailed: () => void;
}

/**
 * Reads the credentials and makes the client; nothing is asked before `start`. From then on it goes on by itself through whatever
 * failure, also while the Peer CRD is not there yet (reports K-09, K-86).
 * @throws ConfigError
 */
export function connectKubernetes(options: AgentOptions, log: Logger, events: KubernetesEvents): Kubernetes {
  const config = loadClusterConfig({ kubeconfig: options.kubeconfig, master: options.master });
  const told = createWarnOnce(log);
  const warned = createWarnOnce(log, MOST_WARNINGS);
  const onWarning = (call: string, warning: string) =>
    warned.raise({ key: warning, message: "the API server warns", context: { call, warning } });
  const client = createKubeClient({ config, userAgent: "kg", onWarning });
  const tell = (resource: string, status: ReflectorStatus) => {
    tellStatus(log, told, resource, status);
    if (status.kind === "failed") events.onFailed();
    if (status.kind === "live") events.onLive();
  };
  const nodes = createReflector<NodeObject>({
    client,
    resource: NODES,
    watchList: true,
    project: projectNode(options.mesh.topologyLabel),
    onChange: events.onNode,
    onSynced: () => events.onChange("nodes"),
    onStatus: (status) => tell("nodes", status),
  });
  const peers = createReflector<WatchedPeer>({
    client,
    resource: PEERS,
    watchList: true,
    project: watchedPeer,
    onChange: (change) => {
      if (!isStatusOnly(change)) events.onChange(`peer ${change.name}`);
    },
    onSynced: () => events.onChange("peers"),
    onStatus: (status) => tell("peers", status),
  });
  const acceptance = watchAcceptance({
    client,
    namespace: options.acceptNamespace,
    log,
    onChange: () => events.onChange("what is accepted"),
  });
  return {
    nodes,
    peers,
    acceptance,
    client,
    serverHost: hostOf(config.server),
    patchOwnNode: (annotations, signal) => patchAnnotations(client, options.hostname, annotations, signal),
    abandon: (addresses) => client.abandon(addresses.map(({ text }) => text)),
    start() {
      nodes.start();
      peers.start();
      acceptance.start();
    },
    async stop() {
      await Promise.all([nodes.stop(), peers.stop(), acceptance.stop()]);
      client.close();
    },
  };
}

/** What the mesh says of a Peer is no reason to look at the mesh anew: else each such write would cost a pass on every host. */
function isStatusOnly(change: Change<WatchedPeer>): boolean {
  if (change.kind !== "changed") return false;
  const { object, previous } = change;
  return sameValue({ ...object, told: undefined }, { ...previous, told: undefined });
}

function hostOf(server: string): string | undefined {
  const { hostname } = new URL(server);
  return hostname === "" ? undefined : hostname.replace(/^\[|\]$/g, "");
}

/** Sets annotations of a Node and touches nothing else; `null` removes one. */
export async function patchAnnotations(
  client: KubeClient,
  name: string,
  annotations: Readonly<Record<string, string | null>>,
  signal: AbortSignal,
): Promise<void> {
  await client.patch(NODES, name, { metadata: { annotations } }, { kind: "merge", signal });
}

/** A spell of failures is told once, and its end: while the API server is away, each list and watch fails every few seconds. */
function tellStatus(log: Logger, told: WarnOnce, resource: string, status: ReflectorStatus): void {
  switch (status.kind) {
    case "failed":
      told.raise({
        key: resource,
        message: "cannot list and watch; what is known stays",
        context: { resource, error: status.error },
      });
      break;
    case "live":
    case "synced":
      told.clear(resource);
      break;
    case "left-out":
      // Each change of such an object comes here; it is told once.
      told.raise({
        key: `${resource}/${status.name}`,
        message: "object left out",
        context: { resource, name: status.name, error: status.error },
      });
      break;
  }
  log.debug("watch", { resource, ...status });
}
