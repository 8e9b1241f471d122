/** The API server of a fleet: the embedded one, with all its nodes, in a process of its own. It is told over a socket what shall happen. */
import { createServer } from "node:http";
import { PEER_CRD } from "../../src/api/index.ts";
import { type ApiServer, type JsonMap, startApiServer } from "../../src/lab/control-plane/fake/index.ts";
import { checkIn, type FleetOptions, fleetNodes, nameOf } from "./objects.ts";

export interface FleetServerSettings extends FleetOptions {
  readonly address: string;
  readonly port: number;
  /**
   * UNIX socket on which the server is told what to do: `/check-ins?seconds=30` (0 ends them), `/check-in-all`, and
   * `/annotate?node=7&name=…&text=…`. The answer is how many check-ins there were.
   */
  readonly control: string;
  readonly ca: string;
  readonly server: { readonly cert: string; readonly key: string };
}

/** All check-ins of 5,000 nodes in two minutes: no watch expires. */
const HISTORY = 20_000;

/** Milliseconds between two steps of the check-ins, so that timers cost little and the agent sees a flow. */
const STEP_MS = 20;

/** Runs until the process ends. */
export async function serveFleet(settings: FleetServerSettings): Promise<void> {
  const { address: host, port, ca, server: pair } = settings;
  const crd = JSON.parse(JSON.stringify(PEER_CRD)) as JsonMap;
  const server = await startApiServer({
    host,
    port,
    tls: { ...pair, clientCa: ca },
    tokens: {},
    objects: [crd, ...fleetNodes(settings)],
    historyLength: HISTORY,
  });
  const checkIns = new CheckIns(server, settings.nodes);
  const control = createServer((request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? "", "http://control");
    const { node, name = "", text = "", seconds } = Object.fromEntries(searchParams);
    if (pathname === "/check-ins") checkIns.every(Number(seconds));
    if (pathname === "/check-in-all") checkIns.all();
    if (pathname === "/annotate") annotate(server, Number(node), { [name]: text });
    response.end(`${checkIns.count}\n`);
  });
  control.listen(settings.control);
}

/** All nodes but the measured one check in, evenly spread. */
class CheckIns {
  readonly #server: ApiServer;
  readonly #nodes: number;
  #timer: NodeJS.Timeout | undefined;
  #next = 1;
  count = 0;

  constructor(server: ApiServer, nodes: number) {
    this.#server = server;
    this.#nodes = nodes;
  }

  /** @param seconds for each to come round; 0: no more */
  every(seconds: number): void {
    clearInterval(this.#timer);
    if (seconds === 0) return;
    const begin = performance.now();
    let done = 0;
    this.#timer = setInterval(() => {
      const due = ((performance.now() - begin) / 1000 / seconds) * (this.#nodes - 1);
      for (; done < due; done++) this.#one();
    }, STEP_MS);
  }

  all(): void {
    for (let done = 1; done < this.#nodes; done++) this.#one();
  }

  #one(): void {
    annotate(this.#server, this.#next, checkIn(Math.floor(Date.now() / 1000)));
    this.#next = this.#next + 1 < this.#nodes ? this.#next + 1 : 1;
    this.count += 1;
  }
}

function annotate(server: ApiServer, index: number, more: Readonly<Record<string, string>>): void {
  const node = server.get({ apiVersion: "v1", kind: "Node", name: nameOf(index) });
  if (node === undefined) throw new Error(`there is no node ${nameOf(index)}`);
  const metadata = node.metadata as JsonMap;
  const annotations = { ...(metadata.annotations as JsonMap), ...more };
  server.put({ ...node, apiVersion: "v1", kind: "Node", metadata: { ...metadata, annotations } });
}
