/** The controller of `kg clustermesh` in a process of its own, whose writes of Peers can be kept from the network: what is left is what it decides. */
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { Controller } from "../../src/clustermesh/controller/controller.ts";
import { createControllerMetrics } from "../../src/clustermesh/controller/metrics.ts";
import { createHeldPeerReader } from "../../src/clustermesh/index.ts";
import { type ClusterConfig, createKubeClient, type KubeClient } from "../../src/kube/index.ts";
import { systemClock } from "../../src/runtime/index.ts";
import { createLogger } from "../../src/telemetry/index.ts";
import { wantedCore } from "../readings.ts";
import { answer } from "./asked.ts";
import type { Access } from "./servers.ts";

/**
 * What becomes of a Peer that shall be written: `sent` to the server; `kept` here, serialised, and answered as a server would; `waiting`, serialised
 * and never answered, as on a line that is stuck.
 */
export type Writes = "sent" | "kept" | "waiting";

export interface Counts {
  /** Seconds of CPU from the beginning of the process until nothing more was written. */
  readonly cpu: number;
  /** The same a rest later, with the status of all that was written: the next change begins here. */
  readonly rested: number;
  /** Peers that were to be written since then. */
  readonly peers: number;
  /** `cpu` when the last of them was serialised: what follows is the network's, and the status's. */
  readonly serialised: number;
}

/** Idle so long, the controller has done all there was: it gathers what comes together for 100 ms, and looks for a new status once a second. */
const STILL_MS = 1_300;

let writes: Writes = "waiting";
let peers = 0;
let heard = 0;
let serialised = 0;

export function runController(): Promise<never> {
  return answer({ start, write, still });
}

function start({ access, writes: first }: { access: Access; writes: Writes }): void {
  writes = first;
  const config: ClusterConfig = {
    server: access.server,
    source: "the hub",
    credentials: () => ({ ca: access.ca, token: "t" }),
  };
  const readPeer = createHeldPeerReader();
  new Controller({
    config,
    hub: createKubeClient({ config }),
    mayWrite: () => true,
    surroundings: {
      ...{ clock: systemClock, random: Math.random, acceptNamespace: "kube-system" },
      connect: (to) => observed(createKubeClient({ config: to })),
      lookUp: async () => [],
      log: createLogger({ level: "error" }),
      metrics: createControllerMetrics(),
      readPeer: (raw) => {
        heard += 1;
        return readPeer(raw);
      },
    },
  }).start();
}

function write(mode: Writes): void {
  writes = mode;
}

/** Waits until so many Peers were read and to be written, and then until there is nothing to do. Waiting for a core is no rest. */
async function still({ written = 0, read = 0 }: { written?: number; read?: number }): Promise<Counts> {
  for (;;) {
    const before = wantedCore(process.pid);
    const counts = { cpu: cpuSeconds(), peers, serialised };
    await sleep(STILL_MS);
    const busy = wantedCore(process.pid) - before;
    if (heard >= read && peers >= written && counts.peers === peers && busy * 1000 < STILL_MS / 2)
      return { ...counts, rested: cpuSeconds() };
  }
}

function observed(client: KubeClient): KubeClient {
  const patch: KubeClient["patch"] = async (resource, name, body, options) => {
    if (resource.kind !== "Peer") return client.patch(resource, name, body, options);
    peers += 1;
    if (writes === "sent") return client.patch(resource, name, body, options);
    const text = JSON.stringify(body);
    serialised = cpuSeconds();
    if (writes === "waiting") await new Promise(() => {});
    // No server answers before the others are sent: what is read of its answer is the cost of writing.
    await nextTurn();
    return text.length > 0 ? (body as never) : (undefined as never);
  };
  return new Proxy(client, {
    get(target, name) {
      if (name === "patch") return patch;
      const value: unknown = Reflect.get(target, name);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
}

function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}
