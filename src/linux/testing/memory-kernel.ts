/** A model of the kernel's links, addresses, routes and rules, including its errors and side effects. */
import { constants } from "node:os";
import type { Address, Family, InterfaceAddress } from "../../ip/index.ts";
import {
  applyToFirewall,
  type Firewall,
  type FirewallChange,
  type HostAddress,
  type LinkChange,
  type LinkRole,
  ROUTE_PROTOCOL,
  type Route,
  type Rule,
  routeKey,
  ruleKey,
} from "../../mesh/index.ts";
import { applyDeviceChange, type DeviceChange, type DeviceStatus } from "../../wireguard/index.ts";
import type { ApplyFailure } from "../drivers.ts";
import { failureOf } from "../failures.ts";
import { isNetlinkError, NetlinkError } from "../netlink/index.ts";
import { busyPortError } from "../wireguard/errors.ts";

export interface MemoryLink {
  readonly name: string;
  readonly kind?: string | undefined;
  up: boolean;
  mtu: number;
  addresses: InterfaceAddress[];
  /** The outer address of an IPIP link. */
  local?: Address | undefined;
}

/** `protocol` identifies the program that added the route. */
export interface MemoryRoute {
  readonly route: Route;
  readonly protocol: number;
}

/** Called before each mutating call, numbered from 1. Returning an error makes that call fail. */
export type FaultInjector = (operation: string, number: number) => Error | undefined;

const NEW_LINK_MTU = 1420;

/** Each method that changes state corresponds to one mutating kernel call. */
export class MemoryKernel {
  readonly links = new Map<LinkRole, MemoryLink>();
  /** Routes of all protocols, by `routeKey`. */
  readonly routes = new Map<string, MemoryRoute>();
  rules: Rule[] = [];
  hostAddresses: readonly HostAddress[] = [];
  /** The number of successful mutating calls. */
  mutations = 0;
  fault: FaultInjector | undefined;
  /** A UDP port that another program holds. */
  takenPort: number | undefined;
  #attempts = 0;

  /**
   * Runs and counts one mutating call, unless a fault is injected. Also used for device and firewall calls.
   */
  mutate(operation: string, action: () => void): void {
    this.#attempts++;
    const fault = this.fault?.(operation, this.#attempts);
    if (fault !== undefined) throw fault;
    action();
    this.mutations++;
  }

  createLink(role: LinkRole, name: string, kind: string): void {
    this.mutate(`create link ${name}`, () => {
      this.links.set(role, { name, kind, up: false, mtu: NEW_LINK_MTU, addresses: [] });
    });
  }

  removeLink(role: LinkRole): void {
    this.mutate(`remove link ${role}`, () => {
      this.links.delete(role);
      this.#flush(role);
    });
  }

  changeDevice(name: string, device: DeviceStatus, change: DeviceChange): DeviceStatus {
    const { listenPort } = change;
    if (listenPort !== undefined && listenPort === this.takenPort) throw busyPortError(name, listenPort);
    this.mutate("change the device", () => undefined);
    return applyDeviceChange(device, change);
  }

  /** Creates the IPIP link, or changes its outer address. */
  prepareTunnel(name: string, { create, local }: LinkChange): void {
    if (create) this.createLink("tunnel", name, "ipip");
    const link = this.links.get("tunnel");
    if (link === undefined || local === undefined) return;
    if (!create) this.mutate(`set the local address of ${name} to ${local.text}`, () => undefined);
    link.local = local;
  }

  setMtu(link: MemoryLink, mtu: number): void {
    this.mutate(`set the MTU of ${link.name} to ${mtu}`, () => {
      link.mtu = mtu;
    });
  }

  /** Setting a link down flushes its routes. */
  setUp(role: LinkRole, link: MemoryLink, up: boolean): void {
    this.mutate(`set ${link.name} ${up ? "up" : "down"}`, () => {
      link.up = up;
      if (!up) this.#flush(role);
    });
  }

  addAddress(link: MemoryLink, cidr: InterfaceAddress): void {
    const operation = `add address ${cidr.text} to ${link.name}`;
    if (link.addresses.some((address) => address.text === cidr.text)) throwErrno(operation, "EEXIST");
    this.mutate(operation, () => link.addresses.push(cidr));
  }

  /**
   * Also removes the routes that use the address as their source. Removing the last IPv4 address flushes the
   * link's IPv4 routes.
   */
  removeAddress(role: LinkRole, link: MemoryLink, cidr: InterfaceAddress): void {
    const operation = `remove address ${cidr.text} from ${link.name}`;
    if (!link.addresses.some((address) => address.text === cidr.text)) throwErrno(operation, "EADDRNOTAVAIL");
    this.mutate(operation, () => {
      link.addresses = link.addresses.filter((address) => address.text !== cidr.text);
      const last = !link.addresses.some((address) => address.address.family === 4);
      if (cidr.address.family === 4 && last) this.#flush(role, 4);
      for (const [key, { route }] of this.routes) {
        if (route.source?.text === cidr.address.text) this.routes.delete(key);
      }
    });
  }

  /** Adds the route or replaces kg's own. Fails with EEXIST if a foreign route has the same key. */
  setRoute(route: Route, text: string): void {
    const operation = `add route ${text}`;
    this.#checkRoute(route, operation);
    const key = routeKey(route);
    const holder = this.routes.get(key);
    if (holder !== undefined && holder.protocol !== ROUTE_PROTOCOL) {
      throwErrno(operation, "EEXIST", `it conflicts with the foreign route ${holder.route.destination.text}`);
    }
    this.mutate(operation, () => {
      this.routes.set(key, { route, protocol: ROUTE_PROTOCOL });
    });
  }

  /** Does nothing if kg has no such route. */
  removeRoute(route: Route, text: string): void {
    const key = routeKey(route);
    if (this.routes.get(key)?.protocol !== ROUTE_PROTOCOL) return;
    this.mutate(`remove route ${text}`, () => {
      this.routes.delete(key);
    });
  }

  addRule(rule: Rule, text: string): void {
    const operation = `add rule ${text}`;
    if (this.rules.some((other) => ruleKey(other) === ruleKey(rule))) throwErrno(operation, "EEXIST");
    this.mutate(operation, () => this.rules.push(rule));
  }

  removeRule(rule: Rule, text: string): void {
    const found = this.rules.find((other) => ruleKey(other) === ruleKey(rule));
    if (found === undefined) return;
    this.mutate(`remove rule ${text}`, () => {
      this.rules = this.rules.filter((other) => other !== found);
    });
  }

  #checkRoute(route: Route, operation: string): void {
    const { family } = route.destination;
    const mixed = [family === 6 && route.link !== "vxlan" ? route.gateway : undefined, route.source].some(
      (address) => address !== undefined && address.family !== family,
    );
    if (mixed) throwErrno(operation, "EINVAL", "another address family");
    if (route.source !== undefined && !this.#hasAddress(route.source.text)) {
      throwErrno(operation, "EINVAL", "Invalid prefsrc address");
    }
    if (route.kind !== "unicast") return;
    const link = route.link === undefined ? undefined : this.links.get(route.link);
    if (link === undefined) throwErrno(operation, "ENODEV");
    else if (!link.up) throwErrno(operation, "ENETDOWN");
  }

  #hasAddress(text: string): boolean {
    if (this.hostAddresses.some(({ address }) => address.text === text)) return true;
    return [...this.links.values()].some((link) => link.addresses.some((cidr) => cidr.address.text === text));
  }

  #flush(role: LinkRole, family?: Family): void {
    for (const [key, { route }] of this.routes) {
      const affected = family === undefined || route.destination.family === family;
      if (route.link === role && affected) this.routes.delete(key);
    }
  }
}

/** Returns the table after the change. */
export function changeFirewall(before: Firewall | undefined, change: FirewallChange): Firewall {
  if (change.kind === "replace") return change.firewall;
  if (before === undefined) throw new Error("cannot change sets: the table does not exist");
  return applyToFirewall(before, change.sets);
}

/** Records a failure and returns false if `action` throws. An error with `ignoredCode` counts as success. */
export function attempt(
  failures: ApplyFailure[],
  part: ApplyFailure["part"],
  subject: string,
  action: () => void,
  ignoredCode?: string,
): boolean {
  try {
    action();
    return true;
  } catch (error) {
    if (ignoredCode !== undefined && isNetlinkError(error, ignoredCode)) return true;
    failures.push(failureOf(part, subject, error));
    return false;
  }
}

function throwErrno(operation: string, code: keyof typeof constants.errno, text?: string): never {
  throw new NetlinkError(operation, { errno: constants.errno[code], text });
}

/** The forwarding state of an in-memory host. Setting a property notifies the listeners. */
export class MemoryForwarding {
  readonly #listeners = new Set<() => void>();
  #drops: readonly string[] = [];
  #isOn = true;

  /** The result of `foreignForwardDrops`. */
  get drops(): readonly string[] {
    return this.#drops;
  }

  set drops(drops: readonly string[]) {
    this.#drops = drops;
    this.#notify();
  }

  /** The result of `forwardsPackets`. @default true */
  get isOn(): boolean {
    return this.#isOn;
  }

  set isOn(isOn: boolean) {
    this.#isOn = isOn;
    this.#notify();
  }

  watch(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  close(): void {
    this.#listeners.clear();
  }

  #notify(): void {
    for (const listener of this.#listeners) listener();
  }
}
