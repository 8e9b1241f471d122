/** Detects drift from rtnetlink events, ignoring kg's own changes and changes that do not affect it. */
import { isCatchAll, type Prefix } from "../../ip/index.ts";
import { LOCAL_TABLE, MAIN_TABLE, ROUTE_PROTOCOL, type Route, routeKey } from "../../mesh/index.ts";
import { systemClock } from "../../runtime/index.ts";
import type { DriftEvent, LinkNames } from "../drivers.ts";
import { type LinkAddress, parseAddressMessage } from "../links/addresses.ts";
import { isHostAddress } from "../links/host-addresses.ts";
import { type Link, parseLink } from "../links/links.ts";
import {
  NETLINK_ROUTE,
  type NetlinkAddon,
  type NetlinkMessage,
  NLM_F_REPLACE,
  readAttributes,
  readI32,
  subscribe,
} from "../netlink/index.ts";
import * as rt from "../netlink/rtnetlink.ts";
import { type KernelRoute, parseRoute } from "../routes/codec.ts";
import { PacedReports } from "../routes/foreign.ts";
import { parseRule } from "../routes/rules.ts";

const GROUPS = [
  rt.RTNLGRP_LINK,
  rt.RTNLGRP_IPV4_IFADDR,
  rt.RTNLGRP_IPV4_ROUTE,
  rt.RTNLGRP_IPV4_RULE,
  rt.RTNLGRP_IPV6_IFADDR,
  rt.RTNLGRP_IPV6_ROUTE,
  rt.RTNLGRP_IPV6_RULE,
  rt.RTNLGRP_IPV4_NETCONF,
];

/** From linux/netconf.h. The header is the address family plus padding. */
const NETCONF_HEADER = 4;
const NETCONFA_IFINDEX = 1;
const NETCONFA_IFINDEX_ALL = -1;
const NETCONFA_FORWARDING = 2;

/** More than one apply can produce. Dropping an older state costs at most one spurious event. */
const MAX_EXPECTED_STATES = 16;

export interface EventOptions {
  readonly names: LinkNames;
  /** The netlink port ID that identifies events caused by kg's own requests. */
  readonly ownPortId: number;
  /** The links and addresses that exist when the watch starts. */
  readonly links: readonly Link[];
  readonly addresses: readonly LinkAddress[];
  readonly addon?: NetlinkAddon | undefined;
  /** Whether kg has a route with this `routeKey`, or needs one that a foreign route is blocking. */
  readonly isWatched: (key: string) => boolean;
  readonly onDrift: (kind: DriftEvent["kind"]) => void;
  /** Called when IPv4 forwarding was switched on or off, or when events were lost. */
  readonly onForwardingChange: () => void;
  /** Receives every event that does not come from kg's own socket. */
  readonly onForeign?: ((message: NetlinkMessage) => void) | undefined;
}

/** Watches links, addresses, routes and rules until `close`. */
export class HostEvents {
  readonly #options: EventOptions;
  readonly #stop: () => void;
  /** For each link name, its current state and the states that kg is about to cause, oldest first. */
  readonly #links = new Map<string, string[]>();
  readonly #addresses = new Set<string>();
  /** The `blockOf` each route that kg has had. */
  readonly #ownBlocks = new Set<number>();
  /** Paced separately, so that a busy routing daemon does not delay the response to a new rule. */
  readonly #foreignRoutes = new PacedReports(systemClock, () => this.#options.onDrift("foreign"));
  readonly #foreignRules = new PacedReports(systemClock, () => this.#options.onDrift("foreign"));

  constructor(options: EventOptions) {
    this.#options = options;
    for (const link of options.links) this.expectLink(link);
    this.resetAddresses(options.addresses);
    this.#stop = subscribe({
      protocol: NETLINK_ROUTE,
      groups: GROUPS,
      addon: options.addon,
      onMessage: (message) => this.#handle(message),
      onOverrun: () => {
        options.onDrift("overrun");
        options.onForwardingChange();
      },
    });
  }

  /**
   * Records a state that kg observed or requested. Link events do not identify the process that caused them.
   */
  expectLink(link: Pick<Link, "name" | "index" | "up" | "mtu">): void {
    const states = this.#links.get(link.name) ?? [];
    const state = stateOf(link);
    if (states.at(-1) !== state) states.push(state);
    this.#links.set(link.name, states.slice(-MAX_EXPECTED_STATES));
  }

  /** Replaces the known addresses, which may be stale after an overrun. */
  resetAddresses(addresses: readonly LinkAddress[]): void {
    this.#addresses.clear();
    // Pod veths have only link-local addresses. Tracking them would report every pod deletion as drift.
    for (const address of addresses) if (!address.linkLocal) this.#addresses.add(addressKey(address));
  }

  /** Records routes that kg observed or requested. */
  expectRoutes(routes: readonly Route[]): void {
    for (const { destination } of routes) this.#ownBlocks.add(blockOf(destination));
  }

  close(): void {
    this.#stop();
    this.#foreignRoutes.close();
    this.#foreignRules.close();
  }

  #handle(message: NetlinkMessage): void {
    const own = message.portId === this.#options.ownPortId;
    if (!own) this.#options.onForeign?.(message);
    switch (message.type) {
      case rt.RTM_NEWLINK:
      case rt.RTM_DELLINK:
        this.#handleLink(message);
        break;
      case rt.RTM_NEWADDR:
      case rt.RTM_DELADDR:
        this.#handleAddress(message, own);
        break;
      case rt.RTM_NEWROUTE:
      case rt.RTM_DELROUTE:
        if (!own) this.#handleRoute(message);
        break;
      case rt.RTM_NEWRULE:
      case rt.RTM_DELRULE:
        if (own) break;
        if (parseRule(message)?.protocol === ROUTE_PROTOCOL) this.#options.onDrift("rules");
        else this.#foreignRules.changed();
        break;
      case rt.RTM_NEWNETCONF:
        if (isAboutForwarding(message)) this.#options.onForwardingChange();
        break;
    }
  }

  #handleLink(message: NetlinkMessage): void {
    const link = parseLink(message);
    if (link === undefined || !this.#isRelevant(link)) return;
    const gone = message.type === rt.RTM_DELLINK;
    // If the address family is set, the link only left a bridge and still exists.
    if (gone && message.payload[0] !== 0) return;
    const state = gone ? "gone" : stateOf(link);
    const states = this.#links.get(link.name) ?? [];
    const at = states.indexOf(state);
    this.#links.set(link.name, at < 0 ? [state] : states.slice(at));
    if (at < 0) this.#options.onDrift("links");
  }

  /** Also matches links with an address: one that lost its role while down may regain it when it comes up. */
  #isRelevant({ name, index }: Link): boolean {
    return this.#options.names.roleOf(name) !== undefined || this.#hasAddress(index);
  }

  /** The links of pods have none. */
  #hasAddress(index: number): boolean {
    return [...this.#addresses].some((key) => key.startsWith(`${index} `));
  }

  /**
   * Only additions and removals count. The kernel repeats an IPv6 address whenever its lifetime is renewed.
   */
  #handleAddress(message: NetlinkMessage, own: boolean): void {
    const address = parseAddressMessage(message);
    if (address === undefined) return;
    if (!own && message.type === rt.RTM_DELADDR && isHostAddress(address)) this.#options.onDrift("links");
    if (address.linkLocal) return;
    const key = addressKey(address);
    const known = this.#addresses.has(key);
    const exists = message.type === rt.RTM_NEWADDR;
    if (exists) this.#addresses.add(key);
    else this.#addresses.delete(key);
    if (known !== exists && !own) this.#options.onDrift("links");
  }

  #handleRoute(message: NetlinkMessage): void {
    const route = parseRoute(message);
    if (route === undefined) return;
    if (this.#affectsMesh(route, message)) this.#options.onDrift("routes");
    else if (this.#mayCompete(route)) this.#foreignRoutes.changed();
  }

  /** A cheap test of whether a foreign route could overlap one of kg's. The planner decides. */
  #mayCompete({ table, link, destination }: KernelRoute): boolean {
    if (table === LOCAL_TABLE || (link !== undefined && !this.#hasAddress(link))) return false;
    return isCatchAll(destination) || this.#ownBlocks.has(blockOf(destination));
  }

  #affectsMesh(route: KernelRoute, message: NetlinkMessage): boolean {
    if (route.protocol === ROUTE_PROTOCOL) return true;
    // Address discovery and the MTU depend on the default route.
    if (route.destination.length === 0 && route.table === MAIN_TABLE) return true;
    if (!this.#options.isWatched(routeKey(route))) return false;
    // A conflicting route was removed, or a foreign route replaced kg's (the kernel sends no delete for it).
    return message.type === rt.RTM_DELROUTE || (message.flags & NLM_F_REPLACE) !== 0;
  }
}

function isAboutForwarding({ payload }: NetlinkMessage): boolean {
  const attributes = readAttributes(payload.subarray(NETCONF_HEADER));
  const link = readI32(attributes.get(NETCONFA_IFINDEX));
  return link === NETCONFA_IFINDEX_ALL && attributes.has(NETCONFA_FORWARDING);
}

/** Identifies the /8 that contains the prefix. */
function blockOf({ base }: Prefix): number {
  return base.family === 4 ? base.value >>> 24 : 256 + Number(base.value >> 120n);
}

function stateOf(link: Pick<Link, "index" | "up" | "mtu">): string {
  return `${link.index} ${link.up ? "up" : "down"} ${link.mtu}`;
}

function addressKey(address: LinkAddress): string {
  return `${address.link} ${address.cidr.text}`;
}
