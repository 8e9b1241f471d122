/**
 * Supervises a lab that is left running. Like a cluster, it restarts the agents, hosts and API servers that a
 * user kills.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { errorMessage } from "../../runtime/index.ts";
import type { Cluster } from "../control-plane/cluster.ts";
import type { ApiObject } from "../control-plane/objects.ts";
import type { Daemon } from "../hosts/daemon.ts";
import type { LabHost } from "../hosts/host.ts";
import { keepPeersConnected } from "../hosts/peers/connect.ts";
import type { Lab } from "../lab.ts";
import { logTail } from "./terminal/agent-logs.ts";
import { diagramOf, drawDiagram } from "./terminal/diagram.ts";
import { stoppedAgentText } from "./text.ts";

export interface SuperviseOptions {
  readonly print: (text: string) => void;
  readonly signal: AbortSignal;
}

export interface MeshOptions extends SuperviseOptions {
  /** The agent flags that determine the topology. */
  readonly topologyFlags: readonly string[];
  /** Pool of tunnel addresses. */
  readonly subnet: string;
  /** Terminal columns. */
  readonly width: number;
}

interface TaskOptions extends SuperviseOptions {
  /** Resolves when the signal is aborted. */
  readonly aborted: Promise<undefined>;
}

/** Milliseconds before the first restart. */
const RESTART_DELAY = 1000;

/** The maximum backoff for an agent that keeps crashing, in milliseconds. */
const MAX_RESTART_DELAY = 30_000;

/** The backoff resets after an agent has run for this many milliseconds. */
const BACKOFF_RESET = 60_000;

/** Milliseconds that a topology must be stable before it is drawn: agents apply a change one by one. */
const REDRAW_DELAY = 1500;

/** A clean exit, or SIGINT or SIGTERM before the agent had installed its handlers. */
const CLEAN_EXIT_STATUSES = [0, 130, 143];

/** The exit status after SIGKILL. */
const KILLED = 137;

/** The kubelet's lease renewal interval in milliseconds. */
const LEASE_RENEWAL = 10_000;

/**
 * Like `restartFailed`, for a lab with one cluster. It also keeps external peers configured, and redraws the
 * topology when it changes.
 */
export async function superviseMesh(lab: Lab, options: MeshOptions): Promise<string | undefined> {
  const diagram = new LiveDiagram(options, (await lab.controlPlane.objects()).items);
  const keepPeers = (signal: AbortSignal): Promise<void> =>
    keepPeersConnected(lab, {
      signal,
      topologyFlags: options.topologyFlags,
      onCurrent: (items) => diagram.update(items),
      onError: (error) => options.print(`cannot reconfigure an external peer: ${errorMessage(error)}`),
    });
  try {
    return await restartFailed(lab, options, keepPeers);
  } finally {
    diagram.stop();
  }
}

/**
 * Restarts what exits in any cluster, until the signal aborts. Resolves early, with a message, if the lab
 * cannot continue.
 * @param extraTask runs alongside until its signal aborts
 */
export async function restartFailed(
  lab: Lab,
  options: SuperviseOptions,
  extraTask: (signal: AbortSignal) => Promise<void>,
): Promise<string | undefined> {
  const broken = new AbortController();
  const signal = AbortSignal.any([options.signal, broken.signal]);
  const taskOptions = { ...options, signal, aborted: untilAborted(signal) };
  const tasks = [
    ...lab.nodes.map((node) => superviseNode(node, taskOptions)),
    ...lab.peers.map((host) => supervisePeerHost(host, taskOptions)),
    ...lab.clusters.flatMap((cluster) => [
      superviseApiServer(cluster, taskOptions),
      renewLeases(cluster, signal),
    ]),
    extraTask(signal),
  ];
  const failure = await Promise.race([untilAborted(options.signal), waitForFatalExit(lab)]);
  broken.abort();
  await Promise.allSettled(tasks);
  return failure;
}

/** Resolves with a message when something exits that the lab cannot restart. */
async function waitForFatalExit(lab: Lab): Promise<string> {
  const routers = lab.underlay.blueprint.namespaces.filter((plan) => plan.kind !== "host");
  const servers = lab.clusters.map(({ name, controlPlane }) =>
    controlPlane.api.lost.then(
      () =>
        `The storage of the API server${clusterSuffix(name)} has exited and its objects are lost. Stopping the lab.`,
    ),
  );
  const ends = routers.map((plan) =>
    lab.underlay.namespace(plan.name).ended.then(() => `Router ${plan.name} has exited. Stopping the lab.`),
  );
  return Promise.race([...servers, ...ends]);
}

/** Names the cluster if the lab has several. */
function clusterSuffix(cluster: string | undefined): string {
  return cluster === undefined ? "" : ` of ${cluster}`;
}

/** Restarts a node that goes down and an agent that crashes, but not an agent that was stopped cleanly. */
async function superviseNode(node: LabHost, { print, signal, aborted }: TaskOptions): Promise<void> {
  let delay = RESTART_DELAY;
  let stopped: Daemon | undefined;
  while (!signal.aborted) {
    const kg = node.kg;
    // Do not test `kg.running`: an agent that has already been killed must be restarted too.
    const agent = kg === undefined || kg === stopped ? [] : [kg.ended];
    await Promise.race([aborted, node.down, ...agent]);
    await pause(delay, signal);
    if (signal.aborted) return;
    try {
      if (!node.alive) await restartHost(node, print);
      else if (kg !== undefined && CLEAN_EXIT_STATUSES.includes(await kg.ended)) {
        stopped = kg;
        await node.stopKg();
        print(stoppedAgentText(node));
      } else if (kg !== undefined) delay = await restartAgent(node, kg, delay, print);
    } catch (error) {
      if (!signal.aborted) print(`cannot restart ${node.name}: ${errorMessage(error)}`);
      delay = Math.min(delay * 2, MAX_RESTART_DELAY);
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
      : `kg on ${node.name} exited with status ${status}; restarting it\n${logTail(node)}`,
  );
  await node.startKg();
  return Date.now() - kg.startedAt > BACKOFF_RESET || killed
    ? RESTART_DELAY
    : Math.min(delay * 2, MAX_RESTART_DELAY);
}

async function supervisePeerHost(host: LabHost, { print, signal, aborted }: TaskOptions): Promise<void> {
  while (!signal.aborted) {
    await Promise.race([aborted, host.down]);
    await pause(RESTART_DELAY, signal);
    if (signal.aborted) return;
    await restartHost(host, print).catch((error: unknown) => {
      if (!signal.aborted) print(`cannot restart ${host.name}: ${errorMessage(error)}`);
    });
  }
}

/** Restarts an API server whose storage survives, as a kubelet does with a static pod. */
async function superviseApiServer(
  { name, controlPlane: { api } }: Cluster,
  { print, signal, aborted }: TaskOptions,
): Promise<void> {
  while (!signal.aborted) {
    await Promise.race([aborted, api.down]);
    await pause(RESTART_DELAY, signal);
    if (signal.aborted) return;
    print(`the API server${clusterSuffix(name)} exited; restarting it`);
    await api.start(signal).catch((error: unknown) => {
      if (!signal.aborted) print(`cannot restart the API server: ${errorMessage(error)}`);
    });
  }
}

async function restartHost(host: LabHost, print: (text: string) => void): Promise<void> {
  print(`${host.name} has lost power (its init process exited); restarting it`);
  await host.reboot();
  print(`${host.name} is up again; its PIDs have changed, and its init process is ${host.target.pid}`);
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
class LiveDiagram {
  readonly #options: MeshOptions;
  #drawn: string;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: MeshOptions, items: readonly ApiObject[]) {
    this.#options = options;
    this.#drawn = this.#draw(items);
  }

  update(items: readonly ApiObject[]): void {
    const diagram = this.#draw(items);
    clearTimeout(this.#timer);
    if (diagram === this.#drawn) return;
    this.#timer = setTimeout(() => {
      this.#drawn = diagram;
      this.#options.print(`\n${diagram}\n`);
    }, REDRAW_DELAY);
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  #draw(items: readonly ApiObject[]): string {
    return drawDiagram(diagramOf(items, this.#options.subnet), this.#options.width);
  }
}

async function untilAborted(signal: AbortSignal): Promise<undefined> {
  if (signal.aborted) return;
  await new Promise<void>((resolve) => signal.addEventListener("abort", () => resolve(), { once: true }));
}

async function pause(milliseconds: number, signal: AbortSignal): Promise<void> {
  await sleep(milliseconds, undefined, { signal }).catch(() => undefined);
}
