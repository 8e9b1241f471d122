/**
 * The driver for a VPN client's WireGuard link and its routes.
 *
 * The host driver does not fit, because it owns every route with Kilomesh's protocol number, and a machine
 * may run several clients and an agent. This driver owns only its link, which it marks with an alias, and the
 * static routes through that link. Removing the link removes them too.
 */
import { readFileSync } from "node:fs";
import { type Address, FAMILIES, type Family, networkOf, type Prefix } from "../../ip/index.ts";
import { type HostChanges, type HostState, MAIN_TABLE, type Route, routeKey } from "../../mesh/index.ts";
import type { ApplyFailure } from "../drivers.ts";
import { failureOf } from "../failures.ts";
import { HostEvents } from "../host/events.ts";
import { readFacts } from "../host/facts.ts";
import { listAddresses } from "../links/addresses.ts";
import { finishLink, prepareLink } from "../links/change.ts";
import { aliasRequest, findLink, type Link, listLinks } from "../links/links.ts";
import { LinkRoles } from "../links/roles.ts";
import { isNetlinkError, NETLINK_ROUTE, NetlinkSocket, NLM_F_CREATE, NLM_F_EXCL } from "../netlink/index.ts";
import { addRouteRequest, type KernelRoute, listRoutes, removeRouteRequest } from "../routes/codec.ts";
import type { WireguardDriver } from "../wireguard/driver.ts";
import { DeviceError } from "../wireguard/errors.ts";

/** RTPROT_STATIC. Routes that a user adds with `ip route add` have another protocol, and are left alone. */
const PROTOCOL = 4;

/** linux/capability.h */
const CAP_NET_ADMIN = 12n;

export interface LocalNetwork {
  readonly prefix: Prefix;
  readonly link: string;
}

export interface ClientState {
  /** The link and its routes. */
  readonly own: HostState;
  /** The networks on the other links that are up, except loopback. */
  readonly networks: readonly LocalNetwork[];
  /** This machine's addresses in those networks. */
  readonly localAddresses: readonly Address[];
  /** The destinations of all other routes in the main table. */
  readonly foreignRoutes: readonly Prefix[];
  /** The family of the default route. */
  readonly family?: Family | undefined;
}

/** Whether this process may change links and routes. */
export function hasNetAdmin(): boolean {
  const [, mask = "0"] = /^CapEff:\s*(\w+)/m.exec(readFileSync("/proc/self/status", "utf8")) ?? [];
  return ((BigInt(`0x${mask}`) >> CAP_NET_ADMIN) & 1n) === 1n;
}

/** Maps the name of every link to its alias, which is empty if it has none. */
export function linkAliases(): ReadonlyMap<string, string> {
  const socket = new NetlinkSocket({ protocol: NETLINK_ROUTE });
  try {
    return new Map(listLinks(socket).map(({ name, alias = "" }) => [name, alias]));
  } finally {
    socket.close();
  }
}

export class ClientLink {
  readonly name: string;
  readonly device: WireguardDriver;
  readonly #alias: string;
  readonly #roles: LinkRoles;
  readonly #socket = new NetlinkSocket({ protocol: NETLINK_ROUTE });
  #events: HostEvents | undefined;
  #routeKeys: ReadonlySet<string> = new Set();

  /** A link with this name but another alias is foreign, and is never changed. */
  constructor(name: string, alias: string, device: WireguardDriver) {
    this.name = name;
    this.device = device;
    this.#alias = alias;
    this.#roles = new LinkRoles({ mesh: name });
  }

  /** Creates the link if it is missing, as after wireguard-go died. Resolves to whether it did. */
  async ensure(signal: AbortSignal): Promise<boolean> {
    const hasDevice = (await this.device.read()) !== undefined;
    const existing = findLink(this.#socket, this.name);
    // The socket of wireguard-go is a file, so it may belong to a link in another network namespace.
    if (existing === undefined ? hasDevice : existing.alias !== this.#alias) {
      const message = `cannot create ${this.name}: another program has a link with this name; choose another with --interface`;
      throw new DeviceError("DEVICE_START", message);
    }
    if (hasDevice) return false;
    await this.device.ensure(signal);
    const created = findLink(this.#socket, this.name);
    if (created !== undefined) this.#socket.request(aliasRequest(created, this.#alias));
    return true;
  }

  async read(): Promise<ClientState> {
    const device = await this.device.read();
    const link = this.#find();
    const { links, defaultRoute } = readFacts(this.#socket, this.#roles);
    const addresses = listAddresses(this.#socket).filter(({ linkLocal }) => !linkLocal);
    const addressesOf = ({ index }: Pick<Link, "index">) =>
      addresses.filter((address) => address.link === index).map(({ cidr }) => cidr);
    const all = FAMILIES.flatMap((family) => this.#listRoutes(family));
    const isOwn = (route: KernelRoute) =>
      link !== undefined && route.link === link.index && route.protocol === PROTOCOL;
    const routes = all.filter(isOwn).map(({ destination, table, metric }): Route => {
      return { kind: "unicast", link: "mesh", destination, table, metric };
    });
    this.#routeKeys = new Set(routes.map(routeKey));
    const mesh = link && device && { up: link.up, mtu: link.mtu, addresses: addressesOf(link), device };
    const others = links.filter(({ name, up, loopback }) => up && !loopback && name !== this.name);
    return {
      own: { mesh, routes, rules: [] },
      networks: others.flatMap((other) =>
        addressesOf(other).map((cidr) => ({ prefix: networkOf(cidr), link: other.name })),
      ),
      localAddresses: others.flatMap(addressesOf).map(({ address }) => address),
      foreignRoutes: all.filter((route) => !isOwn(route)).map(({ destination }) => destination),
      family: defaultRoute?.family,
    };
  }

  /** Throws if the device cannot be configured. Resolves to the other failures, which stop nothing. */
  async apply(changes: HostChanges, signal: AbortSignal): Promise<readonly ApplyFailure[]> {
    const link = this.#find();
    if (link === undefined)
      throw new DeviceError("DEVICE_MISSING", `cannot configure ${this.name}: the link has disappeared`);
    const socket = this.#socket;
    const failures: ApplyFailure[] = [];
    const job = changes.mesh && {
      socket,
      role: "mesh" as const,
      isClient: true,
      change: changes.mesh,
      failures,
      expect() {},
    };
    if (job !== undefined) prepareLink(job, link);
    if (changes.device !== undefined) await this.device.apply(changes.device, signal);
    if (job !== undefined) finishLink(job, link);
    const spec = (route: Route) => ({
      ...route,
      kind: "unicast" as const,
      link: link.index,
      protocol: PROTOCOL,
    });
    const results = socket.batch([
      ...changes.setRoutes.map((route) =>
        addRouteRequest(spec(route), NLM_F_CREATE | NLM_F_EXCL, `add route ${route.destination.text}`),
      ),
      ...changes.removeRoutes.map((route) =>
        removeRouteRequest(spec(route), `remove route ${route.destination.text}`),
      ),
    ]);
    for (const { error } of results)
      if (error !== undefined) failures.push(failureOf("route", this.name, error));
    this.#routeKeys = new Set([...this.#routeKeys, ...changes.setRoutes.map(routeKey)]);
    return failures;
  }

  /** Calls `listener` when a link, an address, the default route or one of the link's routes changes. */
  watch(listener: () => void): void {
    this.#events = new HostEvents({
      names: this.#roles,
      ownPortId: this.#socket.portId,
      links: listLinks(this.#socket),
      addresses: listAddresses(this.#socket),
      isWatched: (key) => this.#routeKeys.has(key),
      onDrift: listener,
      onForwardingChange() {},
    });
  }

  /** Removes the link, its routes and its wireguard-go, unless the link is foreign. */
  async remove(): Promise<void> {
    if (this.#find() !== undefined) await this.device.remove();
  }

  /** Closes sockets without changing the host. */
  close(): void {
    this.#events?.close();
    this.device.close();
    this.#socket.close();
  }

  #find(): Link | undefined {
    const link = findLink(this.#socket, this.name);
    return link?.alias === this.#alias ? link : undefined;
  }

  #listRoutes(family: Family): KernelRoute[] {
    try {
      return listRoutes(this.#socket, { family, table: MAIN_TABLE });
    } catch (error) {
      // The address family is disabled or has no routes.
      if (isNetlinkError(error, "ENOENT", "EAFNOSUPPORT", "EOPNOTSUPP")) return [];
      throw error;
    }
  }
}
