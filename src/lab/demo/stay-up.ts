/**
 * Supervises a lab that is left running. Like a cluster, it restarts the agents, hosts and API servers that a
 * user kills.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { errorMessage } from "../../runtime/index.ts";
import type { Cluster } from "../cluster.ts";
import type { ApiObject } from "../cluster-objects.ts";
import type { Daemon } from "../daemon.ts";
import type { LabHost } from "../host.ts";
import { keepPeersConnected } from "../keep-peers.ts";
import type { Lab } from "../lab.ts";
import { lastWords } from "../last-words.ts";
import { drawPicture } from "./picture.ts";
import { pictureOf } from "./picture-of-objects.ts";
import { stoppedAgentText } from "./text.ts";

export interface KeepOptions {
  readonly print: (text: string) => void;
  readonly signal: AbortSignal;
}

export interface StayOptions extends KeepOptions {
  /** The agent flags that determine the topology. */
  readonly topologyFlags: readonly string[];
  /** Pool of tunnel addresses. */
  readonly subnet: string;
  /** Terminal columns. */
  readonly width: number;
}

interface KeeperOptions extends KeepOptions {
  /** Resolves when the signal is aborted. */
  readonly over: Promise<undefined>;
}

/** Milliseconds before the first restart. */
const RESTART_DELAY = 1000;

/** The maximum backoff for an agent that keeps crashing, in milliseconds. */
const LONGEST_DELAY = 30_000;

/** The backoff resets after an agent has run for this many milliseconds. */
const RAN_WELL = 60_000;

/** Milliseconds that a topology must be stable before it is drawn: agents apply a change one by one. */
const SETTLED = 1500;

/** A clean exit, or SIGINT or SIGTERM before the agent had installed its handlers. */
const ASKED_TO_END = [0, 130, 143];

/** The exit status after SIGKILL. */
const KILLED = 137;

/** The kubelet's lease renewal interval in milliseconds. */
const LEASE_RENEWAL = 10_000;

/**
 * Like `restartFailed`, for a lab with one cluster. It also keeps external peers configured, and redraws the
 * topology when it changes.
 */
export async function stayUp(lab: Lab, options: StayOptions): Promise<string | undefined> {
  const picture = new Redrawing(options, (await lab.controlPlane.objects()).items);
  const keepPeers = (signal: AbortSignal): Promise<void> =>
    keepPeersConnected(lab, {
      signal,
      topologyFlags: options.topologyFlags,
      onCurrent: (items) => picture.see(items),
      onError: (error) => options.print(`cannot reconfigure an external peer: ${errorMessage(error)}`),
    });
  try {
    return await keepRunning(lab, options, keepPeers);
  } finally {
    picture.stop();
  }
}

/**
 * Restarts what exits in any cluster, until the signal aborts. Resolves early, with a message, if the lab
 * cannot continue.
 * @param extraTask runs alongside until its signal aborts
 */
export async function keepRunning(
  lab: Lab,
  options: KeepOptions,
  further: (signal: AbortSignal) => Promise<void>,
): Promise<string | undefined> {
  const broken = new AbortController();
  const signal = AbortSignal.any([options.signal, broken.signal]);
  const own = { ...options, signal, over: untilAborted(signal) };
  const keepers = [
    ...lab.nodes.map((node) => keepNode(node, own)),
    ...lab.peers.map((host) => keepPeerHost(host, own)),
    ...lab.clusters.flatMap((cluster) => [keepApiServer(cluster, own), renewLeases(cluster, signal)]),
    further(signal),
  ];
  const trouble = await Promise.race([untilAborted(options.signal), whatCannotBeMended(lab)]);
  broken.abort();
  await Promise.allSettled(keepers);
  return trouble;
}

/** Resolves with a message when something exits that the lab cannot restart. */
async function whatCannotBeMended(lab: Lab): Promise<string> {
  const routers = lab.underlay.blueprint.namespaces.filter((plan) => plan.kind !== "host");
  const servers = lab.clusters.map(({ name, controlPlane }) =>
    controlPlane.api.lost.then(
      () => `The storage of the API server${of(name)} has exited and its objects are lost. Stopping the lab.`,
    ),
  );
  const ends = routers.map((plan) =>
    lab.underlay.namespace(plan.name).ended.then(() => `Router ${plan.name} has exited. Stopping the lab.`),
  );
  return Promise.race([...servers, ...ends]);
}

/** Names the cluster if the lab has several. */
function of(cluster: string | undefined): string {
  return cluster === undefined ? "" : ` of ${cluster}`;
}

/** Restarts a node that goes down and an agent that crashes, but not an agent that was stopped cleanly. */
async function keepNode(node: LabHost, { print, signal, over }: KeeperOptions): Promise<void> {
  let delay = RESTART_DELAY;
  let stopped: Daemon | undefined;
  while (!signal.aborted) {
    const kg = node.kg;
    // Do not test `kg.running`: an agent that has already been killed must be restarted too.
    const agent = kg === undefined || kg === stopped ? [] : [kg.ended];
    await Promise.race([over, node.down, ...agent]);
    await pause(delay, signal);
    if (signal.aborted) return;
    try {
      if (!node.alive) await restartHost(node, print);
      else if (kg !== undefined && ASKED_TO_END.includes(await kg.ended)) {
        stopped = kg;
        await node.stopKg();
        print(stoppedAgentText(node));
      } else if (kg !== undefined) delay = await restartAgent(node, kg, delay, print);
    } catch (error) {
      if (!signal.aborted) print(`cannot restart ${node.name}: ${errorMessage(error)}`);
      delay = Math.min(delay * 2, LONGEST_DELAY);
    }
  }
}

/** Returns the delay before the next restart. */
async function restartAgent(
  node: LabHost,
  kg: Daemon,
  delay: number,
  print: (text: string) => void,
): Promise<number> {
  const status = await kg.ended;
  const killed = status === KILLED;
  print(
    killed
      ? `kg on ${node.name} was killed; restarting it`
      : `kg on ${node.name} exited with status ${status}; restarting it\n${lastWords(node)}`,
  );
  await node.startKg();
  return Date.now() - kg.startedAt > RAN_WELL || killed ? RESTART_DELAY : Math.min(delay * 2, LONGEST_DELAY);
}

async function keepPeerHost(host: LabHost, { print, signal, over }: KeeperOptions): Promise<void> {
  while (!signal.aborted) {
    await Promise.race([over, host.down]);
    await pause(RESTART_DELAY, signal);
    if (signal.aborted) return;
    await restartHost(host, print).catch((error: unknown) => {
      if (!signal.aborted) print(`cannot restart ${host.name}: ${errorMessage(error)}`);
    });
  }
}

/** Restarts an API server whose storage survives, as a kubelet does with a static pod. */
async function keepApiServer(
  { name, controlPlane: { api } }: Cluster,
  { print, signal, over }: KeeperOptions,
): Promise<void> {
  while (!signal.aborted) {
    await Promise.race([over, api.down]);
    await pause(RESTART_DELAY, signal);
    if (signal.aborted) return;
    print(`the API server${of(name)} exited; restarting it`);
    await api.start(signal).catch((error: unknown) => {
      if (!signal.aborted) print(`cannot restart the API server: ${errorMessage(error)}`);
    });
  }
}

async function restartHost(host: LabHost, print: (text: string) => void): Promise<void> {
  print(`${host.name} has lost power (its init process exited); restarting it`);
  await host.reboot();
  print(`${host.name} is up again; its PIDs have changed, and its init process is ${host.site.pid}`);
}

async function renewLeases({ nodes, controlPlane }: Cluster, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    await pause(LEASE_RENEWAL, signal);
    const alive = nodes.filter((node) => node.alive).map((node) => node.name);
    // A failed renewal is retried at the next interval.
    if (!signal.aborted) await controlPlane.renewLeases(alive).catch(() => undefined);
  }
}

/** Redraws the topology once a change has settled. */
class Redrawing {
  readonly #options: StayOptions;
  #drawn: string;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: StayOptions, items: readonly ApiObject[]) {
    this.#options = options;
    this.#drawn = this.#draw(items);
  }

  see(items: readonly ApiObject[]): void {
    const picture = this.#draw(items);
    clearTimeout(this.#timer);
    if (picture === this.#drawn) return;
    this.#timer = setTimeout(() => {
      this.#drawn = picture;
      this.#options.print(`\n${picture}\n`);
    }, SETTLED);
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  #draw(items: readonly ApiObject[]): string {
    return drawPicture(pictureOf(items, this.#options.subnet), this.#options.width);
  }
}

async function untilAborted(signal: AbortSignal): Promise<undefined> {
  if (signal.aborted) return;
  await new Promise<void>((resolve) => signal.addEventListener("abort", () => resolve(), { once: true }));
}

async function pause(milliseconds: number, signal: AbortSignal): Promise<void> {
  await sleep(milliseconds, undefined, { signal }).catch(() => undefined);
}
