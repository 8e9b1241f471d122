/**
 * The prober process. It runs in the network namespace of a pod or host, probes paths on request and receives
 * the transfers of other probers. It starts in advance, so that a probe only has to start `ping`.
 */
import { readFileSync } from "node:fs";
import { get } from "node:http";
import { createServer } from "node:net";
import { createInterface } from "node:readline";
import { closeConnection, openConnection, probePings, probeTransfer } from "./path-probe.ts";
import { type HttpResult, type ProberResponse, type Request, readRequest, SINK_PORT } from "./protocol.ts";

/** Serves requests from standard input until it ends. */
export async function runProber(): Promise<void> {
  await startSink();
  send({ outer: outerProcessId(), inner: process.pid });
  for await (const line of createInterface({ input: process.stdin })) {
    const request = readRequest(line);
    if (request === undefined) continue;
    handle(request).then(send, (error: unknown) => {
      send({ id: request.id, kind: request.kind, ok: false, body: String(error), reason: String(error) });
    });
  }
  process.exit(0);
}

async function handle(request: Request): Promise<ProberResponse> {
  const { id } = request;
  switch (request.kind) {
    case "pings":
      return {
        id,
        kind: "pings",
        ...(await probePings(request.to, request.mtu, request.timeout, request.expectsSmallerMtu)),
      };
    case "transfer":
      return { id, kind: "transfer", ...(await probeTransfer(request.to, request.timeout)) };
    case "open":
      return { id, kind: "open", ...(await openConnection(request.to, request.timeout)) };
    case "close":
      return { id, kind: "close", ...(await closeConnection(request.to, request.timeout)) };
    case "http":
      return { id, kind: "http", ...(await fetchText(request.url, request.timeout)) };
  }
}

/** Discards incoming data, and replies with the byte count and the source when the sender closes its side. */
async function startSink(): Promise<void> {
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    let bytes = 0;
    socket.on("data", (data) => {
      bytes += data.length;
    });
    socket.on("end", () => socket.end(`${bytes} ${socket.remoteAddress?.replace(/^::ffff:/, "")}\n`));
    socket.on("error", () => socket.destroy());
  });
  await new Promise<void>((resolve, reject) => {
    server.on("error", reject);
    // Without a host, the socket accepts both families.
    server.listen({ port: SINK_PORT }, resolve);
  });
}

function fetchText(url: string, timeout: number): Promise<HttpResult> {
  return new Promise((resolve) => {
    const request = get(url, { timeout, agent: false }, (response) => {
      let body = "";
      response.setEncoding("utf8");
      response.on("data", (text: string) => {
        body += text;
      });
      response.on("end", () => resolve({ status: response.statusCode, body }));
    });
    request.on("timeout", () => request.destroy(new Error("timeout")));
    request.on("error", (error) => resolve({ body: error.message }));
  });
}

/** The prober is in the host's PID namespace but not its mount namespace, so /proc shows the lab's PIDs. */
function outerProcessId(): number {
  return Number(readFileSync("/proc/self/stat", "utf8").split(" ")[0]);
}

function send(message: object): void {
  process.stdout.write(`${JSON.stringify(message)}\n`);
}
