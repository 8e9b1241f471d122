/** A client for the UAPI socket of a userspace WireGuard device. Each request uses a new connection. */
import { createConnection } from "node:net";
import { join } from "node:path";
import { Slices, systemClock, withTimeout } from "../../runtime/index.ts";
import type { DeviceChange, DeviceStatus } from "../../wireguard/index.ts";
import { DeviceError, errnoError } from "./errors.ts";
import { decodeGet, decodeSetReply, encodeSet, GET_REQUEST } from "./uapi.ts";

/** Fixed in both wireguard-go and `wg`. */
export const SOCKET_FOLDER = "/var/run/wireguard";

/** A device with 2,000 peers responds within 0.4 s on a slow machine. */
const REQUEST_TIMEOUT_MS = 5_000;

/** About 20 times the reply for 2,000 peers (0.7 MB). */
const MAX_REPLY_BYTES = 16 * 1024 * 1024;

/** Connection errors that mean that no process is listening. */
const NO_LISTENER_CODES = new Set(["ENOENT", "ECONNREFUSED", "ENOTSOCK"]);

export function socketPath(name: string): string {
  return join(SOCKET_FOLDER, `${name}.sock`);
}

/** Resolves to undefined if no process is listening. Throws `DeviceError`. */
export async function readUserspace(
  path: string,
  signal?: AbortSignal,
  timeoutMs: number = REQUEST_TIMEOUT_MS,
): Promise<DeviceStatus | undefined> {
  const reply = await exchange(path, GET_REQUEST, signal, timeoutMs);
  return reply === undefined ? undefined : new Slices(systemClock).run(decodeGet(reply));
}

/** Throws `DeviceError`, with `DEVICE_BUSY_PORT` if the listen port is taken. */
export async function setUserspace(
  name: string,
  path: string,
  change: DeviceChange,
  signal?: AbortSignal,
): Promise<void> {
  const reply = await exchange(path, encodeSet(change), signal);
  if (reply === undefined)
    throw new DeviceError("DEVICE_MISSING", `cannot configure ${name}: no process is listening on ${path}`);
  const errno = decodeSetReply(reply);
  if (errno !== 0) throw errnoError(name, errno, change.listenPort);
}

/** Whether a process is listening on the socket. Sends no request. */
export async function isListening(path: string, signal?: AbortSignal): Promise<boolean> {
  return (await exchange(path, undefined, signal)) !== undefined;
}

/**
 * Sends `text` and reads the reply up to the empty line, or only connects if `text` is undefined. Resolves to
 * undefined if no process is listening.
 */
function exchange(
  path: string,
  text: string | undefined,
  signal: AbortSignal | undefined,
  timeoutMs: number = REQUEST_TIMEOUT_MS,
): Promise<string | undefined> {
  const reason = new DeviceError(
    "DEVICE_TIMEOUT",
    `cannot query ${path}: no response in ${timeoutMs / 1000} s`,
  );
  return withTimeout({ clock: systemClock, milliseconds: timeoutMs, reason, signal }, (limited) =>
    exchangeUntilAborted(path, text, limited),
  );
}

function exchangeUntilAborted(
  path: string,
  text: string | undefined,
  signal: AbortSignal,
): Promise<string | undefined> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const socket = createConnection(path);
    const chunks: Buffer[] = [];
    let size = 0;
    const onAbort = () => fail(signal.reason);
    signal.addEventListener("abort", onAbort, { once: true });

    function end(): void {
      signal.removeEventListener("abort", onAbort);
      socket.destroy();
    }
    function fail(error: unknown): void {
      end();
      reject(error);
    }
    function done(reply: string | undefined): void {
      end();
      resolve(reply);
    }

    socket.on("connect", () => {
      if (text === undefined) done("");
      else socket.write(text);
    });
    socket.on("data", (chunk) => {
      chunks.push(chunk);
      size += chunk.length;
      if (size > MAX_REPLY_BYTES)
        fail(new DeviceError("DEVICE_REPLY", `cannot read ${path}: the reply is too long`));
      else if (endsReply(chunks)) done(Buffer.concat(chunks).toString("latin1"));
    });
    socket.on("end", () =>
      fail(new DeviceError("DEVICE_REPLY", `cannot read ${path}: the reply is truncated`)),
    );
    socket.on("error", (error: NodeJS.ErrnoException) => {
      if (NO_LISTENER_CODES.has(error.code ?? "")) done(undefined);
      else fail(new DeviceError("DEVICE_REPLY", `cannot query ${path}: ${error.message}`, { cause: error }));
    });
  });
}

/** The empty line may be split over two chunks. */
function endsReply(chunks: readonly Buffer[]): boolean {
  const last = chunks.at(-1);
  if (last === undefined) return false;
  if (last.length >= 2) return last.subarray(-2).toString("latin1") === "\n\n";
  return last.toString("latin1") === "\n" && chunks.at(-2)?.at(-1) === 10;
}
