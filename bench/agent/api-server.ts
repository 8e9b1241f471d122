/** Runs the embedded API server with a fleet's nodes. The benchmark controls it through a UNIX socket. */
import { createServer } from "node:http";
import { PEER_CRD } from "../../src/api/index.ts";
import { type ApiServer, type JsonMap, startApiServer } from "../../src/lab/control-plane/fake/index.ts";
import { checkIn, type FleetOptions, fleetNodes, nameOf, STATUS_SECONDS } from "./nodes.ts";

export interface FleetServerSettings extends FleetOptions {
  readonly address: string;
  readonly port: number;
  /** The path of the control socket. */
  readonly control: string;
  readonly ca: string;
  readonly server: { readonly cert: string; readonly key: string };
}

/** Holds two minutes of check-ins by 5,000 nodes, so that no watch expires. */
export const HISTORY = 20_000;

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
  // The first node is the measured one, whose agent checks in by itself.
  const checkIns = new CheckIns(settings.nodes - 1, (index) =>
    annotate(server, nameOf(index + 1), checkIn(Math.floor(Date.now() / 1000))),
  );
  const kubelets = new CheckIns(settings.nodes, (index) =>
    annotate(server, nameOf(index), { "bench/heartbeat": String(Date.now()) }),
  );
  const control = createServer((request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? "", "http://control");
    const { node, name = "", text = "", seconds } = Object.fromEntries(searchParams);
    if (pathname === "/check-ins") checkIns.every(Number(seconds));
    if (pathname === "/kubelets") kubelets.every(STATUS_SECONDS);
    if (pathname === "/check-in-all") checkIns.all();
    if (pathname === "/check-in")
      annotate(server, nameOf(Number(node)), checkIn(Math.floor(Date.now() / 1000), text));
    if (pathname === "/annotate") annotate(server, nameOf(Number(node)), { [name]: text });
    response.end();
  });
  control.listen(settings.control);
}

/** Makes nodes check in, evenly spread. */
export class CheckIns {
  readonly #nodes: number;
  readonly #checkIn: (index: number) => void;
  #timer: NodeJS.Timeout | undefined;
  #next = 0;

  constructor(nodes: number, checkIn: (index: number) => void) {
    this.#nodes = nodes;
    this.#checkIn = checkIn;
  }

  every(seconds: number): void {
    this.stop();
    const begin = performance.now();
    let done = 0;
    this.#timer = setInterval(() => {
      const due = ((performance.now() - begin) / 1000 / seconds) * this.#nodes;
      for (; done < due; done++) this.#one();
    }, STEP_MS);
  }

  all(): void {
    for (let done = 0; done < this.#nodes; done++) this.#one();
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #one(): void {
    this.#checkIn(this.#next);
    this.#next = (this.#next + 1) % this.#nodes;
  }
}

export function annotate(server: ApiServer, name: string, more: Readonly<Record<string, string>>): void {
  const node = server.get({ apiVersion: "v1", kind: "Node", name });
  if (node === undefined) throw new Error(`there is no node ${name}`);
  const metadata = node.metadata as JsonMap;
  const annotations = { ...(metadata.annotations as JsonMap), ...more };
  server.put({ ...node, apiVersion: "v1", kind: "Node", metadata: { ...metadata, annotations } });
}
