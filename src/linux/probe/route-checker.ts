/** Answers frequent questions about routes and links over one netlink socket. */
import type { Address } from "../../ip/index.ts";
import { findLink } from "../links/links.ts";
import { ByteWriter, NETLINK_ROUTE, NetlinkError, NetlinkSocket, readU32 } from "../netlink/index.ts";
import { RTM_GETLINK } from "../netlink/rtnetlink.ts";
import { type ChosenRoute, lookUpRoute } from "./route-lookup.ts";

const IFF_LOWER_UP = 0x1_0000;

/** No method throws. If the socket fails, there is no route and no link. */
export class RouteChecker {
  #socket: NetlinkSocket | undefined;
  /** By name. An index changes when the link is recreated. */
  readonly #indexes = new Map<string, number | undefined>();

  /** How the kernel would route a packet now. */
  route(target: Address, source: Address | undefined): ChosenRoute {
    return this.#ask((socket) => lookUpRoute(socket, target, source)) ?? {};
  }

  usesLink({ link }: ChosenRoute, name: string): boolean {
    return link !== undefined && (link === this.#indexes.get(name) || link === this.#findIndex(name));
  }

  hasCarrier(name: string): boolean {
    const flags = this.#flags(this.#indexes.get(name)) ?? this.#flags(this.#findIndex(name)) ?? 0;
    return (flags & IFF_LOWER_UP) !== 0;
  }

  close(): void {
    this.#socket?.close();
    this.#socket = undefined;
  }

  #findIndex(name: string): number | undefined {
    const index = this.#ask((socket) => findLink(socket, name))?.index;
    this.#indexes.set(name, index);
    return index;
  }

  #flags(index: number | undefined): number | undefined {
    if (index === undefined) return undefined;
    // A struct ifinfomsg: family and type, index, flags, change mask.
    const payload = new ByteWriter().u32(0).u32(index).u32(0).u32(0).finish();
    const results = this.#ask((socket) => socket.batch([{ type: RTM_GETLINK, payload, readOnly: true }]));
    const reply = results?.[0]?.replies[0];
    return reply && readU32(reply.payload, 8);
  }

  #ask<T>(action: (socket: NetlinkSocket) => T): T | undefined {
    try {
      this.#socket ??= new NetlinkSocket({ protocol: NETLINK_ROUTE });
      return action(this.#socket);
    } catch (error) {
      if (!(error instanceof NetlinkError)) throw error;
      this.close();
      return undefined;
    }
  }
}
