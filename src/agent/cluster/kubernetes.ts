/** The agent's connection to the API server. */
import { type AcceptanceSource, projectNode, watchAcceptance } from "../../api/index.ts";
import type { Address } from "../../ip/index.ts";
import {
  type Change,
  createKubeClient,
  createReflector,
  credentialLifetime,
  type KubeClient,
  loadAgentConfig,
  NODES,
  PEERS,
  type Reflector,
  type ReflectorStatus,
  sameValue,
} from "../../kube/index.ts";
import { type NodeObject, overlayOf } from "../../mesh/index.ts";
import { systemClock } from "../../runtime/index.ts";
import type { ApiStatus } from "../../status/index.ts";
import { createWarnOnce, type Logger, type WarnOnce } from "../../telemetry/index.ts";
import type { AgentOptions } from "../options.ts";
import { type WatchedPeer, watchedPeer } from "../status/peer-condition.ts";
import { ApiMonitor } from "./api-monitor.ts";

/** Bounds the distinct API server warnings that are logged. A webhook may word each one differently. */
const MAX_WARNINGS = 20;

/** The default of kube-apiserver, k3s, RKE2, k0s and Talos. */
const API_SERVER_PORT = 6443;

/** How long a watch may stay completely silent after this agent has changed its Node. */
const ECHO_TIMEOUT_MS = 10_000;

/**
 * Without check-ins, a working watch is as silent as a stalled one. Renewing it costs one small request, and shows
 * sooner than a bookmark, which comes once a minute, that there is no outage.
 */
export const WATCH_SECONDS_WITHOUT_CHECK_INS = 20;

/** Agents spread their lists so that the API servers send about this many objects a second, 200 MB for Nodes. */
const LISTED_OBJECTS_PER_SECOND = 20_000;

/** An agent that has had no contact for 90 s tries another route to the API server. */
const MAX_RELIST_SPREAD_MS = 45_000;

export interface Kubernetes {
  readonly nodes: Reflector<NodeObject>;
  readonly peers: Reflector<WatchedPeer>;
  readonly acceptance: AcceptanceSource;
  readonly client: KubeClient;
  /** The API server's name or address; undefined for a Unix socket. */
  readonly serverHost: string | undefined;
  /** The usual port of an API server, and the one in the URL, because a proxy often keeps the server's port. */
  readonly serverPorts: readonly number[];
  status(): ApiStatus;
  patchLocalNode(annotations: Readonly<Record<string, string>>, signal: AbortSignal): Promise<void>;
  closeConnectionsFrom(addresses: readonly Address[]): void;
  start(): void;
  stop(): Promise<void>;
}

export interface KubernetesHandlers {
  readonly onNode: (change: Change<NodeObject>) => void;
  /** A Peer or the accepted prefixes changed, or a list completed. `peer` is given if an existing Peer changed. */
  readonly onChange: (reason: string, peer?: Extract<Change<WatchedPeer>, { kind: "changed" }>) => void;
  /** A watch connected or reconnected. */
  readonly onConnected: () => void;
  /** A list or watch failed. */
  readonly onFailed: () => void;
}

/**
 * Loads the credentials, but makes no request before `start`. After that the watches retry every failure,
 * including a Peer CRD that is not installed yet.
 * @throws ConfigError
 */
export function connectKubernetes(
  options: AgentOptions,
  log: Logger,
  handlers: KubernetesHandlers,
): Kubernetes {
  const config = loadAgentConfig(options, (message) => log.warn(message));
  const watchWarnings = createWarnOnce(log);
  const serverWarnings = createWarnOnce(log, MAX_WARNINGS);
  const onWarning = (call: string, warning: string) =>
    serverWarnings.raise({
      key: warning,
      message: "warning from the API server",
      context: { call, warning },
    });
  const monitor = new ApiMonitor(systemClock);
  const client = monitor.observe(createKubeClient({ config, userAgent: "kg", onWarning }));
  const handleStatus = (resource: string, status: ReflectorStatus) => {
    logStatus(log, watchWarnings, resource, status);
    if (status.kind === "failed") handlers.onFailed();
    if (status.kind === "live") handlers.onConnected();
  };
  const relistSpreadMs = (objects: number): number =>
    Math.min(MAX_RELIST_SPREAD_MS, (objects * nodes.items().size * 1_000) / LISTED_OBJECTS_PER_SECOND);
  const nodes: Reflector<NodeObject> = createReflector<NodeObject>({
    client,
    resource: NODES,
    watchList: true,
    relistSpreadMs,
    watchSeconds: options.checkIns ? undefined : WATCH_SECONDS_WITHOUT_CHECK_INS,
    project: projectNode(options.mesh.topologyLabel, overlayOf(options.mesh).annotations),
    onChange: handlers.onNode,
    onSynced: () => handlers.onChange("nodes"),
    onStatus: (status) => {
      handleStatus("nodes", status);
      // The Peer watch has probably stalled too, and would take minutes to time out.
      if (status.kind === "failed" && !options.checkIns && peers.live) peers.reconnect();
    },
  });
  const peers = createReflector<WatchedPeer>({
    client,
    resource: PEERS,
    watchList: true,
    relistSpreadMs,
    project: watchedPeer,
    onChange: (change) => {
      if (!isStatusOnly(change))
        handlers.onChange(`peer ${change.name}`, change.kind === "changed" ? change : undefined);
    },
    onSynced: () => handlers.onChange("peers"),
    onStatus: (status) => handleStatus("peers", status),
  });
  const acceptance = watchAcceptance({
    client,
    namespace: options.acceptNamespace,
    log,
    onChange: () => handlers.onChange("acceptance"),
  });
  let cancelEchoCheck = () => {};
  // A change of route can cut a proxy's connections to the API server, while those to the proxy stay open.
  const expectEcho = (sentAt: number) => {
    cancelEchoCheck();
    cancelEchoCheck = systemClock.after(ECHO_TIMEOUT_MS, () => {
      if (!nodes.live || (nodes.lastContactAt ?? sentAt) >= sentAt) return;
      log.info("reconnecting the watches, because they did not deliver this node's own change");
      for (const reflector of [nodes, peers]) reflector.reconnect();
    });
  };
  return {
    nodes,
    peers,
    acceptance,
    client,
    serverHost: hostOf(config.server),
    serverPorts: portsOf(config.server),
    status() {
      const { expiresAt, isBoundToPod } = credentialLifetime(config);
      const credentialExpiresAt = expiresAt === undefined ? undefined : expiresAt * 1_000;
      return { ...monitor.status(), credentialExpiresAt, credentialRenews: isBoundToPod };
    },
    async patchLocalNode(annotations, signal) {
      const sentAt = systemClock.now();
      await patchAnnotations(client, options.hostname, annotations, signal);
      expectEcho(sentAt);
    },
    closeConnectionsFrom: (addresses) => client.closeConnectionsFrom(addresses.map(({ text }) => text)),
    start() {
      nodes.start();
      peers.start();
      acceptance.start();
    },
    async stop() {
      cancelEchoCheck();
      await Promise.all([nodes.stop(), peers.stop(), acceptance.stop()]);
      client.close();
    },
  };
}

/** A status write must not cost a reconcile on every host. */
function isStatusOnly(change: Change<WatchedPeer>): boolean {
  if (change.kind !== "changed") return false;
  const { object, previous } = change;
  return sameValue({ ...object, condition: undefined }, { ...previous, condition: undefined });
}

function hostOf(server: string): string | undefined {
  const { hostname } = new URL(server);
  return hostname === "" ? undefined : hostname.replace(/^\[|\]$/g, "");
}

/** A URL has no `port` for 443. */
function portsOf(server: string): number[] {
  return [API_SERVER_PORT, Number(new URL(server).port || 443)];
}

/** `null` removes an annotation. */
export async function patchAnnotations(
  client: KubeClient,
  name: string,
  annotations: Readonly<Record<string, string | null>>,
  signal: AbortSignal,
): Promise<void> {
  await client.patch(NODES, name, { metadata: { annotations } }, { kind: "merge", signal });
}

/** Logs only the start and end of an outage, during which every watch fails every few seconds. */
function logStatus(log: Logger, watchWarnings: WarnOnce, resource: string, status: ReflectorStatus): void {
  switch (status.kind) {
    case "failed":
      watchWarnings.raise({
        key: resource,
        message: "cannot list and watch; using cached objects",
        context: { resource, error: status.error },
      });
      break;
    case "live":
    case "synced":
      watchWarnings.clear(resource);
      break;
    case "left-out":
      // This status repeats with every change to the object.
      watchWarnings.raise({
        key: `${resource}/${status.name}`,
        message: "ignoring an invalid object",
        context: { resource, name: status.name, error: status.error },
      });
      break;
  }
  log.debug("watch", { resource, ...status });
}
