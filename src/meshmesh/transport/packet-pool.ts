/**
 * Sends packets over TCP, on one reused connection per receiver. memberlist has no such mode.
 *
 * A connection starts with `PREAMBLE`. Each packet follows as a 16-bit big-endian length and the bytes that UDP
 * would carry. The receiver answers each with `CONFIRMATION`, or closes the connection if it refuses the packet.
 * Without that answer, a load balancer with no backend would look like a successful delivery.
 */
import { connect, type Socket } from "node:net";
import type { MemberAddress } from "../../gossip/wire/index.ts";
import type { Clock } from "../../runtime/index.ts";
import { formatAddress } from "./addresses.ts";
import type { Limits } from "./limits.ts";

/** A type that memberlist does not use, and the version of this framing. */
export const PREAMBLE = Uint8Array.of(245, 1);
export const CONFIRMATION = Uint8Array.of(245);
export const LENGTH_BYTES = 2;

/** What a waiting packet costs at least, for its promise and timer. */
const MIN_PACKET_COST = 1_024;
const NOT_CONFIRMED =
  "the packet was not confirmed: the key or mesh name differs, or no Kilomesh member listens there";

interface Connection {
  readonly socket: Socket;
  /** The callbacks of the unconfirmed packets, oldest first. */
  readonly waiting: ((error?: Error) => void)[];
  unconfirmedBytes: number;
  cancelIdleTimer?: () => void;
}

export function createPacketPool(clock: Clock, limits: Limits) {
  /** The least recently used comes first. */
  const connections = new Map<string, Connection>();
  let unconfirmedBytes = 0;

  function drop(key: string, connection: Connection, error: Error): void {
    if (connections.get(key) === connection) connections.delete(key);
    connection.cancelIdleTimer?.();
    connection.socket.destroy();
    for (const settle of connection.waiting.splice(0)) settle(error);
  }

  function open(key: string, to: MemberAddress): Connection {
    const socket = connect({ host: to.ip, port: to.port, noDelay: true });
    const connection: Connection = { socket, waiting: [], unconfirmedBytes: 0 };
    const fail = (message: string) => drop(key, connection, new Error(message));
    socket.on("error", (error: NodeJS.ErrnoException) =>
      fail(error.code === "ECONNRESET" || error.code === "EPIPE" ? NOT_CONFIRMED : error.message),
    );
    socket.on("end", () => fail(NOT_CONFIRMED));
    socket.on("data", (answers: Uint8Array) => {
      const isValid =
        answers.length <= connection.waiting.length && answers.every((byte) => byte === CONFIRMATION[0]);
      if (!isValid) return fail(NOT_CONFIRMED);
      for (const settle of connection.waiting.splice(0, answers.length)) settle();
    });
    socket.write(PREAMBLE);
    for (const [oldKey, old] of connections) {
      if (connections.size < limits.poolConnections) break;
      drop(oldKey, old, new Error("too many connections are open"));
    }
    return connection;
  }

  return {
    async send(to: MemberAddress, packet: Uint8Array): Promise<void> {
      const key = formatAddress(to);
      const cost = Math.max(packet.length, MIN_PACKET_COST);
      const existing = connections.get(key);
      if (
        unconfirmedBytes + cost > limits.unconfirmedBytes ||
        (existing?.unconfirmedBytes ?? 0) + cost > limits.unconfirmedBytesPerConnection
      ) {
        throw new Error("too many packets are waiting for confirmation");
      }
      const connection = existing ?? open(key, to);
      connections.delete(key);
      connections.set(key, connection);
      const dropAfter = (milliseconds: number) =>
        clock.after(milliseconds, () =>
          drop(key, connection, new Error(`no answer within ${milliseconds / 1_000} s`)),
        );
      connection.cancelIdleTimer?.();
      connection.cancelIdleTimer = dropAfter(limits.poolIdleTimeout);

      connection.socket.write(
        Buffer.concat([Uint8Array.of(packet.length >> 8, packet.length & 0xff), packet]),
      );
      connection.unconfirmedBytes += cost;
      unconfirmedBytes += cost;
      const cancelTimeout = dropAfter(limits.confirmationTimeout);
      const error = await new Promise<Error | undefined>((settle) => connection.waiting.push(settle));
      cancelTimeout();
      connection.unconfirmedBytes -= cost;
      unconfirmedBytes -= cost;
      if (error) throw error;
    },

    close(): void {
      for (const [key, connection] of connections)
        drop(key, connection, new Error("the transport is closed"));
    },
  };
}
