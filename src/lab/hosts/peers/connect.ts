/** Connects a scenario's external peers using `kg plan --peer`, and keeps their configurations current. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { ApiObject } from "../../control-plane/objects.ts";
import { CommandError, LabError } from "../../errors.ts";
import type { Lab } from "../../lab.ts";
import type { PathEnd } from "../../probes/paths.ts";
import { scaledTimeout } from "../../wait.ts";
import { executeLocally } from "../command.ts";
import type { LabHost } from "../host.ts";
import { connectPeer } from "./tunnel.ts";

/** How long nodes may take to publish their annotations. */
const PUBLISH_TIMEOUT_MS = 20_000;

/** How long to wait for the discovered endpoints of nodes behind NAT, before using the declared ones. */
const DISCOVERY_TIMEOUT_MS = 10_000;

/**
 * Waits until all nodes have published keys and endpoints, then connects all external peers.
 * @param topologyFlags the topology flags that the agents run with
 */
export async function connectPeers(
  lab: Lab,
  topologyFlags: readonly string[],
  signal?: AbortSignal,
): Promise<PathEnd[]> {
  if (lab.peers.length === 0) return [];
  await waitForPublishedNodes(lab, signal);
  const { items } = await lab.controlPlane.objects();
  return Promise.all(
    lab.peers.map(async (host) =>
      applyPeer(lab, host, await planPeer(lab, host, items, topologyFlags, signal)),
    ),
  );
}

/** Plans a peer's wg-quick configuration. @throws CommandError, for example if the host is not a Peer */
async function planPeer(
  lab: Lab,
  host: LabHost,
  items: readonly ApiObject[],
  topologyFlags: readonly string[],
  signal?: AbortSignal,
): Promise<string> {
  const command = [...lab.options.kg, "plan", "-f", "-", "--peer", host.name, "-o", "conf", ...topologyFlags];
  const input = JSON.stringify({ kind: "List", apiVersion: "v1", items });
  const result = await executeLocally(command, { input, signal });
  if (result.status !== 0)
    throw new CommandError(`kg plan --peer ${host.name}`, result.status, result.stderr);
  return result.stdout;
}

function applyPeer(lab: Lab, host: LabHost, configuration: string): Promise<PathEnd> {
  return connectPeer(host, {
    configuration,
    privateKey: lab.controlPlane.peerKey(host.name),
    path: join(lab.state.path, `${host.name}.conf`),
    wireguard: lab.options.wireguard,
  });
}

/**
 * Waits for every node's annotations, then for the discovered endpoints of nodes behind NAT. A configuration
 * planned earlier would contain endpoints that are unreachable from outside.
 */
async function waitForPublishedNodes(lab: Lab, signal: AbortSignal | undefined): Promise<void> {
  const started = Date.now();
  for (;;) {
    const nodes = (await lab.controlPlane.objects()).items
      .filter((object) => object.kind === "Node")
      .map((object) => ({ name: object.metadata.name, annotations: annotationsOf(object) }));
    const unpublished = nodes.filter(({ annotations }) => !hasPublished(annotations));
    const discovered = nodes.map(({ annotations }) => annotations["discovered-endpoints"] ?? "").join(" ");
    const undiscovered = nodes.filter(
      ({ annotations }) => isBehindNat(annotations) && !discovered.includes(annotations.key ?? ""),
    );
    const waited = Date.now() - started;
    if (
      unpublished.length === 0 &&
      (undiscovered.length === 0 || waited > scaledTimeout(DISCOVERY_TIMEOUT_MS))
    )
      return;
    if (waited > scaledTimeout(PUBLISH_TIMEOUT_MS)) {
      const names = unpublished.map(({ name }) => name).join(", ");
      throw new LabError(
        "timeout",
        `cannot connect peers: some nodes have not published a key and an endpoint (${names})`,
      );
    }
    await sleep(50, undefined, { signal });
  }
}

type Annotations = Readonly<Record<string, string | undefined>>;

/** Kilo's annotations, without their prefix. */
function annotationsOf(object: ApiObject): Annotations {
  const all = Object.entries((object.metadata.annotations ?? {}) as Readonly<Record<string, string>>);
  return Object.fromEntries(all.map(([name, value]) => [name.replace("kilo.squat.ai/", ""), value]));
}

function hasPublished(annotations: Annotations): boolean {
  return ["key", "endpoint", "last-seen"].every((name) => annotations[name] !== undefined);
}

/** A node with a persistent keepalive is taken to be behind NAT, so others use its discovered endpoint. */
function isBehindNat(annotations: Annotations): boolean {
  return Number(annotations["persistent-keepalive"] ?? 0) > 0;
}

/** Short compared with the 1 to 2 s that a mesh needs to converge. One poll takes about 2 ms. */
const POLL_INTERVAL_MS = 250;

export interface KeepPeersOptions {
  /** The topology flags that the agents run with. */
  readonly topologyFlags: readonly string[];
  readonly signal: AbortSignal;
  /** Called after each change, once all peers are up to date. */
  readonly onCurrent?: ((objects: readonly ApiObject[]) => void) | undefined;
  /** Called when a peer cannot be updated. The update is retried on the next change. */
  readonly onError?: ((error: unknown) => void) | undefined;
}

/**
 * Reconfigures external peers whenever the cluster changes, until the signal aborts. A peer's configuration
 * lists the leaders, so it goes stale when a leader changes. Peers are skipped while their host is down or
 * their Peer object is missing.
 */
export async function keepPeersConnected(lab: Lab, options: KeepPeersOptions): Promise<void> {
  const { signal } = options;
  const applied = new Map<string, string>();
  let seen = "";
  while (!signal.aborted) {
    // Retry on the next poll. The lab's caller monitors the API server separately.
    const items = (await lab.controlPlane.objects().catch(() => undefined))?.items ?? [];
    const hosts = lab.peers.filter((host) => host.alive && isPeer(items, host.name));
    const state = fingerprint(items, hosts);
    if (items.length > 0 && state !== seen) {
      seen = state;
      try {
        for (const host of hosts) await updatePeer(lab, host, items, applied, options);
        options.onCurrent?.(items);
      } catch (error) {
        if (!signal.aborted) options.onError?.(error);
      }
    }
    await sleep(POLL_INTERVAL_MS, undefined, { signal }).catch(() => undefined);
  }
}

/** Check-ins count as changes, because the plan uses them to decide which nodes are alive. */
function fingerprint(items: readonly ApiObject[], hosts: readonly LabHost[]): string {
  const objects = items.map(({ kind, metadata }) => `${kind} ${metadata.name} ${metadata.resourceVersion}`);
  return [...objects, ...hosts.map(bootId)].join("\n");
}

/** Changes on reboot, when the host loses its WireGuard configuration. */
function bootId(host: LabHost): string {
  return `${host.name} ${host.target.pid}`;
}

async function updatePeer(
  lab: Lab,
  host: LabHost,
  items: readonly ApiObject[],
  applied: Map<string, string>,
  { topologyFlags, signal }: KeepPeersOptions,
): Promise<void> {
  const configuration = await planPeer(lab, host, items, topologyFlags, signal);
  if (applied.get(bootId(host)) === configuration || signal.aborted) return;
  await applyPeer(lab, host, configuration);
  applied.set(bootId(host), configuration);
}

function isPeer(objects: readonly ApiObject[], name: string): boolean {
  return objects.some((object) => object.kind === "Peer" && object.metadata.name === name);
}
