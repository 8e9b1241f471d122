/** A common interface to the WireGuard kernel module and wireguard-go. */
import { Slices, systemClock } from "../../runtime/index.ts";
import type { DeviceChange, DeviceStatus, SecretKey } from "../../wireguard/index.ts";
import { type Link, listLinks } from "../links/links.ts";
import { NETLINK_ROUTE, NetlinkSocket } from "../netlink/index.ts";
import { HangDetector } from "./hang-detector.ts";
import { KernelDevice } from "./kernel.ts";
import { readUserspace, setUserspace, socketPath } from "./uapi-client.ts";
import { startUserspace, stopUserspace } from "./userspace.ts";

export interface DeviceBackend {
  readonly kind: "kernel" | "userspace";
  ensure(signal: AbortSignal): Promise<void>;
  read(): Promise<DeviceStatus | undefined>;
  set(change: DeviceChange, signal: AbortSignal): Promise<void>;
  /** Resolves to whether the device existed. */
  remove(): Promise<boolean>;
  close(): void;
}

export interface UserspaceBackendOptions {
  /** If set, a hung wireguard-go is killed so that it can be restarted, and this receives the warning. */
  readonly onKilled?: ((message: string) => void) | undefined;
  /** @default 5000 */
  readonly readTimeoutMs?: number | undefined;
}

/** Controls wireguard-go through its UAPI socket. */
export function userspaceBackend(name: string, options: UserspaceBackendOptions = {}): DeviceBackend {
  const path = socketPath(name);
  const { onKilled, readTimeoutMs } = options;
  const hangDetector =
    onKilled === undefined ? undefined : new HangDetector({ name, socket: path, onWarning: onKilled });
  const read = () => readUserspace(path, undefined, readTimeoutMs);
  return {
    kind: "userspace",
    ensure: (signal) => startUserspace({ name }, signal),
    read: () => (hangDetector === undefined ? read() : hangDetector.read(read)),
    set: (change, signal) => setUserspace(name, path, change, signal),
    remove: () => stopUserspace({ name }),
    close: () => undefined,
  };
}

/** Controls the kernel module through netlink. */
export function kernelBackend(name: string): DeviceBackend {
  const device = new KernelDevice(name);
  const read = () => new Slices(systemClock).run(device.read());
  return {
    kind: "kernel",
    ensure: async () => {
      // An existing link may not be a WireGuard device, in which case reading it throws.
      if (!device.create()) await read();
    },
    read,
    set: async (change, signal) => {
      signal.throwIfAborted();
      device.apply(change);
    },
    remove: async () => device.remove(),
    close: () => device.close(),
  };
}

/** Backends by link kind. wireguard-go uses `tun` links; those of other programs have no UAPI socket. */
const BACKENDS: Readonly<Record<string, (name: string) => DeviceBackend>> = {
  wireguard: kernelBackend,
  tun: userspaceBackend,
};

/**
 * Removes other links that have this private key, and resolves to their names. Such a link remains after
 * `--interface` changes, and still holds the listen port and the mesh routes. Only the key distinguishes it
 * from the WireGuard links of other programs.
 */
export async function removeStaleLinks(name: string, privateKey: SecretKey): Promise<string[]> {
  const removed: string[] = [];
  for (const link of otherLinks(name)) {
    const backend = BACKENDS[link.kind ?? ""]?.(link.name);
    if (backend === undefined) continue;
    try {
      const device = await backend.read().catch(() => undefined);
      if (device?.privateKey?.equals(privateKey.clamped()) !== true) continue;
      if (await backend.remove()) removed.push(link.name);
    } finally {
      backend.close();
    }
  }
  return removed;
}

function otherLinks(name: string): Link[] {
  const socket = new NetlinkSocket({ protocol: NETLINK_ROUTE });
  try {
    return listLinks(socket).filter((link) => link.name !== name);
  } finally {
    socket.close();
  }
}
