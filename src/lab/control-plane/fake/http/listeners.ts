/** The server's listening sockets and connections, with simulated outages. */

import { rm } from "node:fs/promises";
import { createServer as createHttpServer, type Server } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import { type AddressInfo, isIPv6, type ListenOptions, type Socket } from "node:net";
import type { ApiServerOptions, PauseMode } from "../options.ts";
import { type HandlerContext, handle } from "./handler.ts";
import { handleUpgrade } from "./port-forward.ts";

/** The idle timeout of Go's HTTP stack. The 5 s of Node.js would disconnect clients that pause briefly. */
const KEEP_ALIVE_MS = 90_000;

/** The server cannot listen, for example because the port is in use. */
export class ListenError extends Error {
  override readonly name = "ListenError";
  readonly code = "LISTEN";
}

/** Listens on TCP, and optionally on a Unix socket. */
export class Listeners {
  readonly #options: ApiServerOptions;
  readonly #context: HandlerContext;
  readonly #sockets = new Set<Socket>();
  #servers: Server[] = [];
  #port: number;
  #hanging = false;

  constructor(options: ApiServerOptions, context: HandlerContext) {
    this.#options = options;
    this.#context = context;
    this.#port = options.port ?? 0;
  }

  /** After `open`, this contains the actual port, even if the options requested port 0. */
  get url(): string {
    const host = this.#options.host ?? "127.0.0.1";
    const display = isIPv6(host) ? `[${host}]` : host;
    return `${this.#options.tls === undefined ? "http" : "https"}://${display}:${this.#port}`;
  }

  /** @throws ListenError */
  async open(): Promise<void> {
    const tcp = this.#makeServer();
    await listen(tcp, { host: this.#options.host ?? "127.0.0.1", port: this.#port });
    this.#servers = [tcp];
    this.#port = (tcp.address() as AddressInfo).port;
    const { socketPath } = this.#options;
    if (socketPath === undefined) return;
    // Remove any stale socket file that a killed process left behind.
    await rm(socketPath, { force: true });
    const unix = this.#makeServer();
    this.#servers.push(unix);
    await listen(unix, { path: socketPath }).catch(async (error) => {
      await this.close();
      throw error;
    });
  }

  /** Stops listening and closes all connections. */
  async close(): Promise<void> {
    const servers = this.#servers;
    this.#servers = [];
    const closed = servers.map((server) => new Promise((resolve) => server.close(resolve)));
    this.closeConnections();
    await Promise.all(closed);
  }

  closeConnections(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  async pause(mode: PauseMode): Promise<void> {
    if (mode === "refuse") return this.close();
    this.#hanging = true;
    for (const watch of this.#context.watches) watch.suspend();
  }

  async resume(): Promise<void> {
    if (this.#hanging) this.closeConnections();
    this.#hanging = false;
    if (this.#servers.length === 0) await this.open();
  }

  #makeServer(): Server {
    const { tls } = this.#options;
    const server =
      tls === undefined
        ? createHttpServer()
        : createHttpsServer({
            cert: tls.cert,
            key: tls.key,
            ...(tls.clientCa !== undefined && {
              ca: tls.clientCa,
              requestCert: true,
              rejectUnauthorized: false,
            }),
          });
    server.keepAliveTimeout = KEEP_ALIVE_MS;
    server.on("request", (request, response) => {
      if (!this.#hanging) handle(this.#context, request, response).catch(() => response.destroy());
    });
    server.on("upgrade", (request, socket) => {
      if (!this.#hanging) handleUpgrade(this.#context, this.#options.kubeletSocket, request, socket);
    });
    server.on("connection", (socket: Socket) => this.#track(socket));
    return server;
  }

  #track(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on("error", () => socket.destroy());
    socket.on("close", () => this.#sockets.delete(socket));
  }
}

async function listen(server: Server, address: ListenOptions): Promise<void> {
  const display = address.path ?? `${address.host}:${address.port}`;
  await new Promise<void>((resolve, reject) => {
    const onError = (error: Error): void => {
      reject(new ListenError(`cannot listen on ${display}: ${error.message}`, { cause: error }));
    };
    server.once("error", onError);
    server.listen(address, () => {
      server.off("error", onError);
      resolve();
    });
  });
}
