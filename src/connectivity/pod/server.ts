/** Answers the other test pods, and runs the tasks that kgctl sends. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { createServer } from "node:net";
import { json } from "node:stream/consumers";
import { errorMessage } from "../../runtime/index.ts";
import { CONTROL_PORT, ECHO_PORT, type Greeting, type Task } from "./protocol.ts";
import { runTasks } from "./tasks.ts";

export interface TestPodOptions {
  readonly name: string;
  /** @default all addresses */
  readonly host?: string | undefined;
  readonly echoPort?: number | undefined;
  readonly controlPort?: number | undefined;
}

/** Resolves to a function that stops listening. */
export async function serveTestPod(options: TestPodOptions): Promise<() => void> {
  const { name, host, echoPort = ECHO_PORT, controlPort = CONTROL_PORT } = options;
  const greetingFor = (address = "") =>
    `${JSON.stringify({ name, source: address.replace(/^::ffff:(?=\d+\.)/, "") } satisfies Greeting)}\n`;

  const tcp = createServer((socket) => {
    socket.on("error", () => socket.destroy()).write(greetingFor(socket.remoteAddress));
    socket.pipe(socket);
  });
  await once(tcp.listen({ port: echoPort, host }), "listening");

  // Node.js has chosen a dual-stack socket for TCP if the kernel has IPv6.
  const bound = tcp.address();
  const udp = createSocket(typeof bound === "object" && bound?.family === "IPv6" ? "udp6" : "udp4");
  udp.on("message", ({ 0: first, length }, { address, port }) => {
    // Requests are zeros. Answering a reply would let one forged datagram keep two pods busy.
    if (first !== 0) return;
    // A reply is never larger than its request, so a forged source gains nothing.
    const reply = greetingFor(address).padEnd(length);
    if (reply.length === length) udp.send(reply, port, address, () => {});
  });
  await once(udp.bind(echoPort, host), "listening");

  const control = createHttpServer((request, response) => {
    json(request)
      .then((tasks) => runTasks(tasks as Task[]))
      .then(
        (outcomes) => response.end(JSON.stringify(outcomes)),
        (error) => response.writeHead(400).end(errorMessage(error)),
      );
  });
  await once(control.listen(controlPort, "127.0.0.1"), "listening");
  return () => {
    for (const server of [tcp, udp, control]) server.close();
    control.closeAllConnections();
  };
}
