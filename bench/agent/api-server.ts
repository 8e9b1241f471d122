/** Runs the embedded API server with a fleet's nodes. The benchmark controls it through a UNIX socket. */
import { createServer } from "node:http";
import { PEER_CRD } from "../../src/api/index.ts";
import { type ApiServer, type JsonMap, startApiServer } from "../../src/lab/control-plane/fake/index.ts";
import { checkIn, type FleetOptions, fleetNodes, nameOf } from "./nodes.ts";

export interface FleetServerSettings extends FleetOptions {
  readonly address: string;
  readonly port: number;
  /** The path of the control socket. */
  readonly control: string;
  readonly ca: string;
  readonly server: { readonly cert: string; readonly key: string };
}

/** Holds two minutes of check-ins by 5,000 nodes, so that no watch expires. */
const HISTORY = 20_000;

/** Check-ins are sent in small batches, so that timers stay cheap. */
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
    if (pathname === "/check-in")
      annotate(server, Number(node), checkIn(Math.floor(Date.now() / 1000), text));
    if (pathname === "/annotate") annotate(server, Number(node), { [name]: text });
    response.end();
  });
  control.listen(settings.control);
}

/** Makes all nodes except the measured one check in, evenly spread. */
class CheckIns {
  readonly #server: ApiServer;
  readonly #nodes: number;
  #timer: NodeJS.Timeout | undefined;
  #next = 1;

  constructor(server: ApiServer, nodes: number) {
    this.#server = server;
    this.#nodes = nodes;
  }

  every(seconds: number): void {
    clearInterval(this.#timer);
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
  }
}

function annotate(server: ApiServer, index: number, more: Readonly<Record<string, string>>): void {
  const node = server.get({ apiVersion: "v1", kind: "Node", name: nameOf(index) });
  if (node === undefined) throw new Error(`there is no node ${nameOf(index)}`);
  const metadata = node.metadata as JsonMap;
  const annotations = { ...(metadata.annotations as JsonMap), ...more };
  server.put({ ...node, apiVersion: "v1", kind: "Node", metadata: { ...metadata, annotations } });
}
