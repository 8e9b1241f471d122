/**
 * A device of the WireGuard kernel module, created through rtnetlink and configured through generic netlink.
 */
import type { Steps } from "../../mesh/index.ts";
import type { DeviceChange, DeviceStatus } from "../../wireguard/index.ts";
import { findLink, removeLinkRequest } from "../links/links.ts";
import {
  ByteWriter,
  isNetlinkError,
  NETLINK_GENERIC,
  NETLINK_ROUTE,
  type NetlinkAddon,
  NetlinkSocket,
  NLM_F_CREATE,
  NLM_F_EXCL,
  readAttributes,
  readU16,
} from "../netlink/index.ts";
import { DeviceError, errnoError, noKernelError } from "./errors.ts";
import { decodeDevice, encodeGet, encodeSet, FAMILY_NAME } from "./genetlink.ts";

/** The controller family, which resolves family names to IDs (linux/genetlink.h). */
const CONTROLLER = 16;
const CTRL_CMD_GETFAMILY = 3;
const CTRL_ATTR_FAMILY_ID = 1;
const CTRL_ATTR_FAMILY_NAME = 2;

const RTM_NEWLINK = 16;
const IFLA_IFNAME = 3;
const IFLA_LINKINFO = 18;
const IFLA_INFO_KIND = 1;
const IFINFOMSG_LENGTH = 16;

/** Whether the kernel supports WireGuard. The query loads the module if it is installed. */
export function kernelHasWireguard(addon?: NetlinkAddon): boolean {
  const socket = new NetlinkSocket({ protocol: NETLINK_GENERIC, addon });
  try {
    return familyId(socket) !== undefined;
  } finally {
    socket.close();
  }
}

export class KernelDevice {
  readonly #name: string;
  readonly #addon: NetlinkAddon | undefined;
  #socket: NetlinkSocket | undefined;
  #family = 0;

  /** `addon` defaults to the native addon. */
  constructor(name: string, addon?: NetlinkAddon) {
    this.#name = name;
    this.#addon = addon;
  }

  /** Creates the link. Returns false if a link with this name already exists. */
  create(): boolean {
    const payload = new ByteWriter()
      .raw(new Uint8Array(IFINFOMSG_LENGTH))
      .attributeText(IFLA_IFNAME, this.#name)
      .nested(IFLA_LINKINFO, (info) => info.attributeText(IFLA_INFO_KIND, FAMILY_NAME))
      .finish();
    const what = `create WireGuard link ${this.#name}`;
    try {
      this.#withRouteSocket((socket) =>
        socket.request({ type: RTM_NEWLINK, flags: NLM_F_CREATE | NLM_F_EXCL, payload, what }),
      );
      return true;
    } catch (error) {
      if (isNetlinkError(error, "EEXIST")) return false;
      if (isNetlinkError(error, "EOPNOTSUPP")) throw noKernelError(this.#name, error);
      throw error;
    }
  }

  /** Returns undefined if the device does not exist. */
  *read(): Steps<DeviceStatus | undefined> {
    const socket = this.#genericSocket();
    try {
      const parts = socket.dump({
        type: this.#family,
        payload: encodeGet(this.#name),
        what: `read WireGuard device ${this.#name}`,
      });
      return yield* decodeDevice(parts.map((part) => part.payload));
    } catch (error) {
      if (isNetlinkError(error, "ENODEV")) return undefined;
      // The module was unloaded, which removed the device. Reloading it changes the family ID, so close the
      // socket to resolve the ID again.
      if (isNetlinkError(error, "ENOENT")) {
        this.close();
        return undefined;
      }
      if (isNetlinkError(error, "EOPNOTSUPP")) throw notWireguardError(this.#name, error);
      throw error;
    }
  }

  apply(change: DeviceChange): void {
    const socket = this.#genericSocket();
    for (const payload of encodeSet(this.#name, change)) {
      try {
        socket.request({ type: this.#family, payload, what: `configure ${this.#name}` });
      } catch (error) {
        if (isNetlinkError(error, "EADDRINUSE")) throw errnoError(this.#name, error.errno, change.listenPort);
        throw error;
      }
    }
  }

  /** Returns whether the link existed. Throws, and keeps the link, if it is not a WireGuard device. */
  remove(): boolean {
    return this.#withRouteSocket((socket) => {
      const link = findLink(socket, this.#name);
      if (link === undefined) return false;
      if (link.kind !== FAMILY_NAME) throw notWireguardError(this.#name);
      socket.request(removeLinkRequest(link));
      return true;
    });
  }

  /** Closes the socket without changing the device. Idempotent. */
  close(): void {
    this.#socket?.close();
    this.#socket = undefined;
  }

  #genericSocket(): NetlinkSocket {
    if (this.#socket !== undefined) return this.#socket;
    const socket = new NetlinkSocket({ protocol: NETLINK_GENERIC, addon: this.#addon });
    const family = familyId(socket);
    if (family === undefined) {
      socket.close();
      throw noKernelError(this.#name);
    }
    this.#family = family;
    this.#socket = socket;
    return socket;
  }

  #withRouteSocket<Value>(use: (socket: NetlinkSocket) => Value): Value {
    const socket = new NetlinkSocket({ protocol: NETLINK_ROUTE, addon: this.#addon });
    try {
      return use(socket);
    } finally {
      socket.close();
    }
  }
}

function familyId(socket: NetlinkSocket): number | undefined {
  const payload = new ByteWriter().u8(CTRL_CMD_GETFAMILY).u8(1).u16(0);
  payload.attributeText(CTRL_ATTR_FAMILY_NAME, FAMILY_NAME);
  try {
    const [reply] = socket.request({
      type: CONTROLLER,
      payload: payload.finish(),
      what: "query the kernel for WireGuard support",
    });
    return readU16(readAttributes(reply?.payload.subarray(4) ?? new Uint8Array(0)).get(CTRL_ATTR_FAMILY_ID));
  } catch (error) {
    if (isNetlinkError(error, "ENOENT")) return undefined;
    throw error;
  }
}

function notWireguardError(name: string, cause?: unknown): DeviceError {
  const message = `cannot use ${name}: a link with this name exists and is not a WireGuard device; start kg with a different --interface`;
  return new DeviceError("DEVICE_START", message, { cause });
}
