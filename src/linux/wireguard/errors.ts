/** Errors of the WireGuard device drivers. */
import { constants } from "node:os";

/**
 * - `DEVICE_MISSING`: the device does not exist, or its wireguard-go is not running
 * - `DEVICE_BUSY_PORT`: another socket holds the listen port
 * - `DEVICE_REFUSED`: the device rejected a request; see `errno`
 * - `DEVICE_REPLY`: the reply cannot be read or parsed
 * - `DEVICE_TIMEOUT`: the device did not respond in time
 * - `DEVICE_START`: the device cannot be created
 * - `DEVICE_NO_KERNEL`: the kernel does not support WireGuard
 */
export type DeviceErrorCode =
  | "DEVICE_MISSING"
  | "DEVICE_BUSY_PORT"
  | "DEVICE_REFUSED"
  | "DEVICE_REPLY"
  | "DEVICE_TIMEOUT"
  | "DEVICE_START"
  | "DEVICE_NO_KERNEL";

/** The message never contains a key. */
export class DeviceError extends Error {
  readonly code: DeviceErrorCode;
  /** The positive errno, if the device returned one. */
  readonly errno: number | undefined;

  constructor(code: DeviceErrorCode, message: string, more: { cause?: unknown; errno?: number } = {}) {
    super(message, more.cause === undefined ? undefined : { cause: more.cause });
    this.name = "DeviceError";
    this.code = code;
    this.errno = more.errno;
  }
}

const { EADDRINUSE } = constants.errno;

/** Converts the errno of a rejected change. `listenPort` is the port that the change requested. */
export function errnoError(name: string, errno: number, listenPort: number | undefined): DeviceError {
  if (errno === EADDRINUSE) return busyPortError(name, listenPort);
  return new DeviceError(
    "DEVICE_REFUSED",
    `cannot configure ${name}: the device rejected the change (errno ${errno})`,
    {
      errno,
    },
  );
}

/** `holder` is the WireGuard link that uses the port, if known. */
export function busyPortError(name: string, listenPort: number | undefined, holder?: string): DeviceError {
  const port = listenPort === undefined ? "its listen port" : `UDP port ${listenPort}`;
  const owner = holder === undefined ? "another program or WireGuard link" : `WireGuard link ${holder}`;
  const advice = `find it with "ss -ulnp" or "wg show all listen-port" and stop it, or start kg with a different --port`;
  return new DeviceError("DEVICE_BUSY_PORT", `cannot bind ${name}: ${port} is taken by ${owner}; ${advice}`, {
    errno: EADDRINUSE,
  });
}

export function noKernelError(name: string, cause?: unknown): DeviceError {
  const advice = `load the module ("modprobe wireguard"), or install the package wireguard-go and set --wireguard=userspace`;
  const message = `cannot create ${name}: WireGuard is not available in this kernel; ${advice}`;
  return new DeviceError("DEVICE_NO_KERNEL", message, { cause });
}

/** For a device that kg does not create and that is missing. `tunnel` means that `kg tunnel` creates it. */
export function missingDeviceError(name: string, kind: "kernel" | "userspace" | "tunnel"): DeviceError {
  const advice = {
    kernel: `create it with "ip link add ${name} type wireguard", or omit --create-interface so that kg creates it`,
    userspace: `create it with "wireguard-go ${name}", or omit --create-interface so that kg creates it`,
    tunnel: `"kg tunnel" creates it on this host: check that it is running, read its log, and restart it if --interface has changed`,
  };
  return new DeviceError(
    "DEVICE_MISSING",
    `cannot use ${name}: there is no such WireGuard link; ${advice[kind]}`,
  );
}
