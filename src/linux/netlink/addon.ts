/** Loads the native addon that makes the system calls for netlink sockets and probes. */
import { existsSync, realpathSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, resolve } from "node:path";
import { errorMessage } from "../../runtime/index.ts";

/** The netlink functions of addon.c. Every call returns a negative errno on failure. */
export interface NetlinkAddon {
  /**
   * Opens a socket. In the `groups` mask, bit n-1 selects group n. `buffer` is the size of the send and
   * receive buffers in bytes, or 0 for the system default.
   */
  open(protocol: number, groups: number, buffer: number): number;
  /** Returns the socket's port ID. */
  port(fd: number): number;
  send(fd: number, bytes: Uint8Array): number;
  /** Reads one datagram and returns its length, -EAGAIN if there is none, or -EMSGSIZE if it does not fit. */
  recv(fd: number, into: Uint8Array): number;
  /**
   * Calls back whenever the socket is readable, or writable with `forWriting` (status 0), or has an error
   * (status < 0), until `close`.
   */
  poll(fd: number, callback: (status: number) => void, forWriting?: boolean): number;
  close(fd: number): number;
}

/** The ICMP functions of addon.c. */
export interface IcmpAddon extends Pick<NetlinkAddon, "send" | "poll" | "close"> {
  /** Opens a socket that is bound to the first half of `addresses` and connected to the second. */
  openIcmp(flags: number, addresses: Uint8Array): number;
  /** Reads an error header and one packet, and returns their length, or -EAGAIN if there is none. */
  recvIcmp(fd: number, into: Uint8Array): number;
  /** Microseconds since the packet that was last read arrived. Call it once before, to start the timestamps. */
  receivedAgo(fd: number): number;
}

/** The TCP functions of addon.c. */
export interface TcpAddon extends Pick<IcmpAddon, "recvIcmp" | "poll" | "close"> {
  /** Starts a connection. `addresses` is as for `openIcmp`, and `filter` holds `struct sock_filter`s. */
  openTcp(port: number, addresses: Uint8Array, filter: Uint8Array): number;
  /** The number of segments that have passed the filter, including a reset. */
  segmentsReceived(fd: number): number;
}

type Addon = NetlinkAddon & IcmpAddon & TcpAddon;

/** The addon could not be loaded. */
export class AddonError extends Error {
  override readonly name = "AddonError";
  readonly code = "NETLINK_ADDON";
}

let loaded: Addon | undefined;

/**
 * Loads the addon once, from the first of: the file in $KILOMESH_NETLINK, `netlink.node` or the npm package's
 * `netlink-ARCH.node` next to the running program, and `dist/netlink.node` in the working directory. Throws
 * AddonError.
 */
export function nativeAddon(): Addon {
  loaded ??= loadAddon(addonPath());
  return loaded;
}

/** Throws AddonError. */
export function loadAddon(path: string): Addon {
  try {
    const addon: unknown = createRequire(path)(path);
    if (isAddon(addon)) return addon;
  } catch (cause) {
    throw new AddonError(
      `cannot load the netlink addon: ${errorMessage(cause)} (${path}; run \`make build\`)`,
      {
        cause,
      },
    );
  }
  throw new AddonError(
    `cannot load the netlink addon: it is from a different version (${path}; run \`make build\`)`,
  );
}

function addonPath(): string {
  if (process.platform !== "linux")
    throw new AddonError("cannot configure this host's network: Linux is required");
  const override = process.env.KILOMESH_NETLINK;
  if (override !== undefined && override !== "") return resolve(override);
  const program = process.argv[1];
  const candidates = [
    ...(program !== undefined && existsSync(program)
      ? ["netlink.node", `netlink-${process.arch}.node`].map((name) =>
          join(dirname(realpathSync(program)), name),
        )
      : []),
    join(process.cwd(), "dist", "netlink.node"),
  ];
  const found = candidates.find((candidate) => existsSync(candidate));
  if (found !== undefined) return found;
  throw new AddonError(
    `cannot load the netlink addon: no file at ${candidates.join(" or ")} (install gcc, then build the npm package again or run \`make build\`)`,
  );
}

function isAddon(value: unknown): value is Addon {
  if (typeof value !== "object" || value === null) return false;
  const probeFunctions = ["openIcmp", "recvIcmp", "receivedAgo", "openTcp", "segmentsReceived"];
  return ["open", "port", "send", "recv", "poll", "close", ...probeFunctions].every(
    (name) => typeof Reflect.get(value, name) === "function",
  );
}
