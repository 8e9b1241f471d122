/** Answers frequent questions about routes and links over one netlink socket. */
import { constants } from "node:os";
import type { Address } from "../../ip/index.ts";
import { findLink } from "../links/links.ts";
import {
  ByteWriter,
  NETLINK_ROUTE,
  NetlinkError,
  NetlinkSocket,
  nativeAddon,
  readU32,
} from "../netlink/index.ts";
import * as rt from "../netlink/rtnetlink.ts";
import { type ChosenRoute, lookUpRoute } from "./route-lookup.ts";

const IFF_LOWER_UP = 0x1_0000;

/** IPv4 routes that disappear with their link or address cause no event of their own. */
const GROUPS = [
  rt.RTNLGRP_LINK,
  rt.RTNLGRP_IPV4_IFADDR,
  rt.RTNLGRP_IPV4_ROUTE,
  rt.RTNLGRP_IPV4_RULE,
  rt.RTNLGRP_IPV6_IFADDR,
  rt.RTNLGRP_IPV6_ROUTE,
  rt.RTNLGRP_IPV6_RULE,
].reduce((mask, group) => mask | (1 << (group - 1)), 0);

/** Only the presence of an event matters, so one byte of it and the smallest socket buffer suffice. */
const EVENT = new Uint8Array(1);

const MAX_ROUTES = 64;

/** No method throws. If the socket fails, there is no route and no link. */
export class RouteChecker {
  #socket: NetlinkSocket | undefined;
  /** By name. An index changes when the link is recreated. */
  readonly #indexes = new Map<string, number | undefined>();
  /** Valid while `#events` has received nothing. */
  readonly #routes = new Map<string, ChosenRoute>();
  #events = -1;

  /** How the kernel would route a packet now. */
  route(target: Address, source: Address | undefined): ChosenRoute {
    this.#dropOutdatedRoutes();
    const key = `${source?.text} ${target.text}`;
    const route = this.#routes.get(key) ?? this.#ask((socket) => lookUpRoute(socket, target, source));
    if (route?.link !== undefined) this.#routes.set(key, route);
    return route ?? {};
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
    if (this.#events >= 0) nativeAddon().close(this.#events);
    this.#events = -1;
  }

  /** The kernel queues an event before a change returns. Checking for one is much cheaper than a lookup. */
  #dropOutdatedRoutes(): void {
    const addon = nativeAddon();
    if (this.#routes.size >= MAX_ROUTES) this.#routes.clear();
    if (this.#events >= 0 && addon.recv(this.#events, EVENT) === -constants.errno.EAGAIN) return;
    if (this.#events >= 0) addon.close(this.#events);
    this.#events = addon.open(NETLINK_ROUTE, GROUPS, 1);
    this.#routes.clear();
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
    const results = this.#ask((socket) => socket.batch([{ type: rt.RTM_GETLINK, payload, readOnly: true }]));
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
