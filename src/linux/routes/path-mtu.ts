/** Looks up the MTU of the route to each WireGuard endpoint, and caches it until the host's routing changes. */
import {
  type Address,
  addressToBytes,
  coveredBy,
  type Family,
  familyBits,
  hostPrefix,
  type Prefix,
} from "../../ip/index.ts";
import { type PathMtu, ROUTE_PROTOCOL } from "../../mesh/index.ts";
import type { Clock } from "../../runtime/index.ts";
import type { LinkNames } from "../drivers.ts";
import { parseAddressMessage } from "../links/addresses.ts";
import { type Link, listLinks, parseLink } from "../links/links.ts";
import {
  ByteWriter,
  type NetlinkMessage,
  type NetlinkRequest,
  type NetlinkSocket,
  readAttributes,
} from "../netlink/index.ts";
import * as rt from "../netlink/rtnetlink.ts";
import { nextHops, parseRoute, ROUTE_HEADER, RTA_DST, RTA_MULTIPATH } from "./codec.ts";

/** Returns the configured route, without what the kernel has learned from ICMP errors. */
const RTM_F_FIB_MATCH = 0x2000;

/** Collects a burst of events into one round of lookups. */
const SETTLE_MS = 500;

/** Drops former endpoints, and covers changes without a route event, such as a next hop that recovers. */
const MAX_AGE_MS = 300_000;

/** With more changed routes than this, all endpoints are looked up again. */
const MAX_CHANGED_ROUTES = 1_000;

/** Bounds the replies that are in memory at once. */
const LOOKUPS_PER_BATCH = 128;

export interface PathMtuOptions {
  readonly socket: NetlinkSocket;
  readonly names: LinkNames;
  readonly clock: Clock;
  /** Called when events have changed a cached result. */
  readonly onChange: () => void;
}

interface Entry {
  readonly address: Address;
  /** Undefined if there is no route, or if it leads into the mesh. */
  readonly path: PathMtu | undefined;
}

export class PathMtus {
  readonly #options: PathMtuOptions;
  readonly #entries = new Map<string, Entry>();
  /** The destinations of the routes that changed since the last lookups. */
  #changed: Prefix[] | "all" = [];
  /** The indexes of the links that a lookup has returned. Events of other links, such as pods', are ignored. */
  readonly #links = new Set<number>();
  #clearedAt = 0;
  #isUnreported = false;
  #cancelTimer: (() => void) | undefined;

  constructor(options: PathMtuOptions) {
    this.#options = options;
  }

  /** Returns one result per address. Throws NetlinkError. */
  lookUp(addresses: readonly Address[]): (PathMtu | undefined)[] {
    const now = this.#options.clock.elapsed();
    if (now - this.#clearedAt > MAX_AGE_MS) {
      this.#entries.clear();
      this.#links.clear();
      this.#clearedAt = now;
    }
    const missing = addresses.filter(({ text }) => !this.#entries.has(text));
    // The caller may want other addresses, or may not plan, so the pending timer must still report a change.
    if (this.#refresh(this.#staleAddresses())) this.#isUnreported = true;
    this.#refresh(missing);
    return addresses.map(({ text }) => this.#entries.get(text)?.path);
  }

  /** Takes an rtnetlink event that kg did not cause. */
  handle(message: NetlinkMessage): void {
    if (this.#entries.size === 0) return;
    const { type } = message;
    if (type === rt.RTM_NEWROUTE || type === rt.RTM_DELROUTE) {
      const route = parseRoute(message);
      if (route !== undefined) this.invalidate(route.destination);
    } else if (type === rt.RTM_NEWLINK || type === rt.RTM_DELLINK) {
      if (this.#links.has(parseLink(message)?.index ?? 0)) this.invalidate();
    } else if (type === rt.RTM_DELADDR) {
      // The kernel removes the IPv4 routes that depend on an address without an event.
      if (parseAddressMessage(message)?.linkLocal === false) this.invalidate();
    } else if (type === rt.RTM_NEWRULE || type === rt.RTM_DELRULE) {
      this.invalidate();
    }
  }

  /** Schedules new lookups for the addresses in `prefix`, or for all. */
  invalidate(prefix?: Prefix): void {
    if (prefix && this.#changed !== "all" && this.#changed.length < MAX_CHANGED_ROUTES)
      this.#changed.push(prefix);
    else this.#changed = "all";
    this.#cancelTimer ??= this.#options.clock.after(SETTLE_MS, () => {
      this.#cancelTimer = undefined;
      if (this.#hasChanged() || this.#isUnreported) this.#options.onChange();
      this.#isUnreported = false;
    });
  }

  close(): void {
    this.#cancelTimer?.();
  }

  #hasChanged(): boolean {
    try {
      return this.#refresh(this.#staleAddresses());
    } catch {
      // The reconcile repeats the lookups, and reports the error if it lasts.
      return true;
    }
  }

  #staleAddresses(): Address[] {
    const changed = this.#changed;
    if (changed !== "all" && changed.length === 0) return [];
    const addresses = [...this.#entries.values()].map(({ address }) => address);
    if (changed === "all") return addresses;
    const isChanged = coveredBy(changed);
    return addresses.filter((address) => isChanged(hostPrefix(address)));
  }

  /** Returns whether a result changed. */
  #refresh(addresses: readonly Address[]): boolean {
    const { socket } = this.#options;
    const links = new Map(addresses.length === 0 ? [] : listLinks(socket).map((link) => [link.index, link]));
    let hasChanged = false;
    for (let at = 0; at < addresses.length; at += LOOKUPS_PER_BATCH) {
      const batch = addresses.slice(at, at + LOOKUPS_PER_BATCH);
      const results = socket.batch(batch.map(lookupRequest));
      for (const [index, address] of batch.entries()) {
        const reply = results[index]?.replies[0];
        const path = reply && this.#pathOf(reply, links);
        const before = this.#entries.get(address.text)?.path;
        hasChanged ||= JSON.stringify(path) !== JSON.stringify(before);
        this.#entries.set(address.text, { address, path });
      }
    }
    this.#changed = [];
    return hasChanged;
  }

  /** Of several next hops, the smallest link counts, because any of them may carry the tunnel. */
  #pathOf(reply: NetlinkMessage, links: ReadonlyMap<number, Link>): PathMtu | undefined {
    const route = parseRoute(reply);
    if (route?.kind !== "unicast" || route.protocol === ROUTE_PROTOCOL) return undefined;
    const indexes = route.link === undefined ? nextHopLinks(reply, route.family) : [route.link];
    for (const index of indexes) this.#links.add(index);
    const [link] = indexes.flatMap((index) => links.get(index) ?? []).sort((a, b) => a.mtu - b.mtu);
    if (link === undefined || this.#options.names.roleOf(link.name) === "mesh") return undefined;
    const isExplicit = route.mtu !== undefined && route.destination.length > 0;
    return { link: link.name, mtu: Math.min(link.mtu, route.mtu ?? link.mtu), isExplicit };
  }
}

function lookupRequest(address: Address): NetlinkRequest {
  const { family } = address;
  const header = new ByteWriter().u8(rt.familyNumber(family)).u8(familyBits(family)).u16(0).u32(0);
  const payload = header.u32(RTM_F_FIB_MATCH).attribute(RTA_DST, addressToBytes(address)).finish();
  return { type: rt.RTM_GETROUTE, payload, readOnly: true };
}

function nextHopLinks({ payload }: NetlinkMessage, family: Family): number[] {
  const hops = readAttributes(payload.subarray(ROUTE_HEADER)).get(RTA_MULTIPATH);
  return hops === undefined ? [] : nextHops(hops, family).map(({ link }) => link);
}
