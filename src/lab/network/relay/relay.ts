/** A stream proxy between TCP or Unix sockets. It gives programs on the machine access to a lab. */
import {
  connect,
  createServer,
  type ListenOptions,
  type NetConnectOpts,
  type Server,
  type Socket,
} from "node:net";

export interface Relay {
  /** The TCP port that it listens on, or 0 for a Unix socket. */
  readonly port: number;
  /** Stops listening and closes all connections. Idempotent. */
  close(): Promise<void>;
}

/** Opens a connection to `target` for each incoming one. */
export async function startRelay(listen: ListenOptions, target: NetConnectOpts): Promise<Relay> {
  const sockets = new Set<Socket>();
  const server = createServer((incoming) => pipeBothWays(incoming, connect(target), sockets));
  await new Promise<void>((resolve, reject) => {
    server.on("error", reject);
    server.listen(listen, resolve);
  });
  return {
    port: portOf(server),
    close: async () => {
      for (const socket of sockets) socket.destroy();
      if (server.listening) await new Promise<void>((resolve) => server.close(() => resolve()));
    },
  };
}

function pipeBothWays(incoming: Socket, outgoing: Socket, sockets: Set<Socket>): void {
  for (const [socket, other] of [
    [incoming, outgoing],
    [outgoing, incoming],
  ] as const) {
    sockets.add(socket);
    socket.setNoDelay(true);
    socket.pipe(other);
    socket.on("error", () => other.destroy());
    socket.on("close", () => {
      sockets.delete(socket);
      other.destroy();
    });
  }
}

function portOf(server: Server): number {
  const address = server.address();
  return typeof address === "object" && address !== null ? address.port : 0;
}
