/** The pod bridge. The CNI bridge plugin creates it for the first pod, and never resizes or removes it. */
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { type CniState, POD_BRIDGE } from "../../mesh/index.ts";
import { findLink, listLinks, mtuRequest, removeLinkRequest } from "../links/links.ts";
import { NETLINK_ROUTE, NetlinkSocket } from "../netlink/index.ts";

/** Adds the MTU of the bridge, if there is one, to the state of the CNI file. Throws NetlinkError. */
export function withBridgeMtu(socket: NetlinkSocket, cni: CniState): CniState {
  const bridge = findLink(socket, POD_BRIDGE);
  return bridge?.kind === "bridge" ? { ...cni, bridgeMtu: bridge.mtu } : cni;
}

/** Throws NetlinkError. */
export function setBridgeMtu(socket: NetlinkSocket, mtu: number): void {
  const bridge = findLink(socket, POD_BRIDGE);
  if (bridge?.kind === "bridge" && bridge.mtu !== mtu) socket.request(mtuRequest(bridge, mtu));
}

/** The result of `removePodBridge`. */
export interface PodBridge {
  readonly name: string;
  /** The number of attached pods. The bridge was removed if this is 0, and kept otherwise. */
  readonly pods: number;
}

/**
 * Removes the bridge if no pod is attached. Resolves to undefined if there is no bridge, or if any CNI file
 * in `cniFolder` still refers to it (kube-router uses the same name).
 * @throws NetlinkError, or the file system error if the CNI files cannot be read
 */
export async function removePodBridge(cniFolder: string): Promise<PodBridge | undefined> {
  if (await isBridgeReferenced(cniFolder)) return undefined;
  const socket = new NetlinkSocket({ protocol: NETLINK_ROUTE });
  try {
    const bridge = findLink(socket, POD_BRIDGE);
    if (bridge?.kind !== "bridge") return undefined;
    const pods = listLinks(socket).filter(({ master }) => master === bridge.index).length;
    if (pods === 0) socket.request(removeLinkRequest(bridge));
    return { name: bridge.name, pods };
  } finally {
    socket.close();
  }
}

async function isBridgeReferenced(folder: string): Promise<boolean> {
  const names = await readdir(folder).catch(ignoreMissing([]));
  const texts = await Promise.all(
    names.map((name) => readFile(join(folder, name), "utf8").catch(ignoreMissing(""))),
  );
  return texts.some((text) => text.includes(`"${POD_BRIDGE}"`));
}

/** Ignores missing files and directories. Other errors propagate, since the file may refer to the bridge. */
function ignoreMissing<T>(fallback: T): (error: unknown) => T {
  return (error) => {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" || code === "EISDIR") return fallback;
    throw error;
  };
}
