/**
 * Stands in for the kubelets and container runtimes of a cluster, as far as pods/portforward needs them. It
 * runs in the lab's own process, so it reaches a host whatever faults its network has. The API server has
 * authorized each request, and only the lab's user can open the socket.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer, type IncomingMessage, STATUS_CODES } from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { TLSSocket } from "node:tls";
import { type WebSocket, WebSocketServer } from "ws";
import { PORT_FORWARD_CHANNELS } from "../../kube/port-forward/index.ts";
import { BASE_ENVIRONMENT } from "../hosts/command.ts";
import type { LabHost } from "../hosts/host.ts";
import type { KeyPair } from "./certificates.ts";
import { agentPodName } from "./objects.ts";

export interface Kubelet {
  /** Stops listening and closes all connections. Idempotent. */
  close(): Promise<void>;
}

/** Node.js cannot enter a network namespace, so bash connects. `cat` ends when its input is closed. */
const CONNECT = 'exec 3<>"/dev/tcp/127.0.0.1/$0" || exit; cat <&0 >&3 & exec cat <&3';

/**
 * The embedded API server sends its requests straight to the socket. kube-apiserver uses it as an egress
 * proxy, and speaks TLS after CONNECT.
 * @param tls any key pair, because kube-apiserver does not verify kubelets by default
 */
export async function startKubelet(path: string, nodes: readonly LabHost[], tls: KeyPair): Promise<Kubelet> {
  const sockets = new Set<Duplex>();
  const webSockets = new WebSocketServer({ noServer: true });
  const server = createServer((_request, response) => response.writeHead(501).end("the lab has no kubelet"));
  server.on("connection", (socket) => {
    sockets.add(socket.on("error", () => socket.destroy()).on("close", () => sockets.delete(socket)));
  });
  server.on("connect", (_request, socket: Socket) => {
    socket.write("HTTP/1.1 200 OK\r\n\r\n");
    server.emit("connection", new TLSSocket(socket, { ...tls, isServer: true }));
  });
  server.on("upgrade", (request: IncomingMessage, socket, head) => {
    const [, pod, port] =
      /^\/portForward\/[^/]+\/([^/?]+)\?port=(\d{1,4}|[1-5]\d{4})$/.exec(request.url ?? "") ?? [];
    const node = nodes.find(({ name }) => agentPodName(name) === pod);
    // kubectl tunnels SPDY, and sends no port. The check of Accept is that of a real kubelet.
    if (port === undefined) socket.end(failure("the lab forwards ports only for kgctl"));
    else if (request.headers.accept?.includes("*/*") === false) socket.end(failure("not acceptable", 406));
    else if (!node?.alive) socket.end(failure("error dialing backend: the node is down"));
    else webSockets.handleUpgrade(request, socket, head, (ws) => forward(ws, node, Number(port)));
  });
  await once(server.listen(path), "listening");
  return {
    async close() {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

function failure(text: string, status = 500): string {
  return `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\nContent-Length: ${text.length}\r\n\r\n${text}`;
}

function forward(socket: WebSocket, node: LabHost, port: number): void {
  const send = (channel: number) => (data: Buffer) => socket.send(Buffer.concat([Buffer.of(channel), data]));
  for (const channel of Object.values(PORT_FORWARD_CHANNELS))
    send(channel)(Buffer.of(port & 0xff, port >> 8));
  const enter = ["nsenter", "-t", String(node.target.pid), "-n", "--"];
  // Bash would read ~/.bashrc, because its input is a socket.
  const child = spawn(
    "setpriv",
    ["--pdeathsig", "KILL", ...enter, "bash", "--norc", "-c", CONNECT, String(port)],
    {
      env: BASE_ENVIRONMENT,
    },
  );
  child.stdout.on("data", send(PORT_FORWARD_CHANNELS.data));
  child.stderr.on("data", send(PORT_FORWARD_CHANNELS.error));
  child.stdin.on("error", () => undefined);
  child.on("error", () => socket.terminate());
  child.on("close", () => socket.close());
  socket.on("message", (message: Buffer) => child.stdin.write(message.subarray(1)));
  socket.on("error", () => socket.terminate());
  socket.on("close", () => child.kill("SIGKILL"));
}
