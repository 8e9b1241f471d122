/** An in-memory host driver that counts mutating calls and supports fault injection. */
import { type Address, type InterfaceAddress, parseInterfaceAddress } from "../../ip/index.ts";
import {
  type CniState,
  type Firewall,
  type FirewallChange,
  type HostChanges,
  type HostState,
  IPIP_LINK,
  type LinkChange,
  type LinkRole,
  type PathMtu,
  ROUTE_PROTOCOL,
  type Route,
  type Rule,
  VXLAN_LINK,
  type VxlanChange,
} from "../../mesh/index.ts";
import {
  type DeviceChange,
  type DeviceStatus,
  EMPTY_DEVICE,
  isEmptyDeviceChange,
} from "../../wireguard/index.ts";
import type { ApplyFailure, DriftEvent, HostDriver, HostFacts, Removal } from "../drivers.ts";
import { createFailure, isPortTaken } from "../failures.ts";
import { applyInOrder, type MeshChanges, type MeshResult } from "../host/apply-order.ts";
import { LinkRoles } from "../links/roles.ts";
import { formatRoute } from "../routes/routes.ts";
import { formatRule } from "../routes/rules.ts";
import {
  attempt,
  changeFirewall,
  type FaultInjector,
  MemoryForwarding,
  MemoryKernel,
  type MemoryLink,
} from "./memory-kernel.ts";

export interface MemoryHostOptions {
  /** @default mesh "kilo0", private "eth0" */
  readonly links?: LinkRoles | undefined;
  /** Addresses of the private link, as `address/length`. @default 10.0.0.1/24 */
  readonly addresses?: readonly string[] | undefined;
  /** MTU of the private link, in bytes. @default 1500 */
  readonly mtu?: number | undefined;
}

export interface HostCounters {
  /** The mutating kernel calls that the real driver would have made. */
  readonly mutations: number;
  /** Calls of `apply` that changed something or failed. */
  readonly applies: number;
  readonly reads: number;
  readonly cniWrites: number;
}

/** Creates a host with a private link and no mesh link. */
export function createMemoryHost(options: MemoryHostOptions = {}): MemoryHost {
  return new MemoryHost(options);
}

/** A `HostDriver` whose state tests can inspect and change. */
export class MemoryHost implements HostDriver {
  readonly kernel = new MemoryKernel();
  readonly forwarding = new MemoryForwarding();
  /** Set it to simulate handshakes and learned endpoints. It is ignored while the mesh link is missing. */
  device: DeviceStatus | undefined;
  firewall: Firewall | undefined;
  cni: CniState | undefined;
  /** Only reported. Unlike the routes in `kernel`, these conflict with nothing. */
  foreign: HostFacts["foreign"] = { routes: [], rules: [] };
  /** Simulates a userspace WireGuard implementation that reports no peers. */
  losePeersOnRead = false;
  /** Routes that do not use the private link, by the text of the endpoint's address. */
  readonly paths = new Map<string, PathMtu>();
  readonly #names: LinkRoles;
  readonly #listeners = new Set<(event: DriftEvent) => void>();
  #applies = 0;
  #reads = 0;
  #cniWrites = 0;

  constructor(options: MemoryHostOptions) {
    this.#names = options.links ?? new LinkRoles({ mesh: "kilo0", private: "eth0" });
    const name = this.#names.nameOf("private");
    if (name === undefined) return;
    const addresses = (options.addresses ?? ["10.0.0.1/24"]).map(requireAddress);
    this.kernel.links.set("private", { name, up: true, mtu: options.mtu ?? 1500, addresses });
  }

  get mutations(): number {
    return this.kernel.mutations;
  }

  get counters(): HostCounters {
    return {
      mutations: this.kernel.mutations,
      applies: this.#applies,
      reads: this.#reads,
      cniWrites: this.#cniWrites,
    };
  }

  async read(): Promise<HostState> {
    this.#reads++;
    const mesh = this.kernel.links.get("mesh");
    const device = await this.readDevice();
    const tunnel = this.#names.nameOf("tunnel") === IPIP_LINK ? this.kernel.links.get("tunnel") : undefined;
    const vxlan = this.kernel.links.get("vxlan");
    const addresses = this.kernel.hostAddresses;
    return {
      ...(vxlan && { vxlan: { up: vxlan.up, mtu: vxlan.mtu } }),
      ...(addresses.length > 0 && { addresses }),
      mesh: mesh === undefined || device === undefined ? undefined : { ...readLink(mesh), device },
      tunnel: tunnel === undefined ? undefined : { ...readLink(tunnel), local: tunnel.local },
      routes: this.#ownRoutes(),
      rules: [...this.kernel.rules],
      firewall: this.firewall,
      cni: this.cni,
    };
  }

  async readDevice(): Promise<DeviceStatus | undefined> {
    if (this.device === undefined || !this.kernel.links.has("mesh")) return undefined;
    return this.losePeersOnRead ? { ...this.device, peers: [] } : this.device;
  }

  async facts(): Promise<HostFacts> {
    const links = [...this.kernel.links.values()].map((link, index) => ({
      index: index + 2,
      name: link.name,
      kind: link.kind,
      up: link.up,
      loopback: false,
      mtu: link.mtu,
      addresses: [...link.addresses],
    }));
    const uplink = this.kernel.links.get("private");
    const defaultRoute = uplink && ({ link: uplink.name, mtu: uplink.mtu, family: 4 } as const);
    return { links, defaultRoute, foreign: this.foreign };
  }

  learnedMtu(): undefined {
    return undefined;
  }

  pathMtus(addresses: readonly Address[]): readonly (PathMtu | undefined)[] {
    const uplink = this.kernel.links.get("private");
    return addresses.map(
      ({ text }) => this.paths.get(text) ?? (uplink && { link: uplink.name, mtu: uplink.mtu }),
    );
  }

  async foreignForwardDrops(): Promise<readonly string[]> {
    return this.forwarding.drops;
  }

  async forwardsPackets(): Promise<boolean> {
    return this.forwarding.isOn;
  }

  enableIPv6Forwarding(): undefined {
    return undefined;
  }

  watchForwarding(listener: () => void): () => void {
    return this.forwarding.watch(listener);
  }

  setPrivateLink(name: string | undefined): void {
    this.#names.set("private", name);
  }

  /** Injects faults into mutating calls. Pass undefined to stop. */
  failWhen(fault: FaultInjector | undefined): void {
    this.kernel.fault = fault;
  }

  /** Simulates a change by another program: it is not counted, and listeners receive a drift event. */
  changeExternally(kind: DriftEvent["kind"], action: (kernel: MemoryKernel) => void = () => undefined): void {
    const { mutations, fault } = this.kernel;
    this.kernel.fault = undefined;
    action(this.kernel);
    this.kernel.fault = fault;
    this.kernel.mutations = mutations;
    for (const listener of this.#listeners) listener({ kind });
  }

  watch(listener: (event: DriftEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  close(): void {
    this.#listeners.clear();
    this.forwarding.close();
  }

  async apply(changes: HostChanges, signal: AbortSignal): Promise<readonly ApplyFailure[]> {
    signal.throwIfAborted();
    const failures: ApplyFailure[] = [];
    const before = this.kernel.mutations;
    const { kernel } = this;
    await applyInOrder(changes, {
      changeMesh: (part) => this.#applyMesh(part, failures),
      changeTunnel: (change) => this.#changeTunnel(change, failures),
      changeVxlan: (change) => attempt(failures, "vxlan", VXLAN_LINK, () => this.#changeVxlan(change)),
      setAddresses: (addresses) =>
        attempt(failures, "address", "addresses", () =>
          kernel.mutate("set addresses", () => {
            kernel.hostAddresses = addresses;
          }),
        ),
      setRoutes: (routes) =>
        this.#applyRoutes(routes, failures, (route, text) => kernel.setRoute(route, text)),
      addRules: (rules) => this.#applyRules(rules, failures, (rule, text) => kernel.addRule(rule, text)),
      changeFirewall: (change) => this.#applyFirewall(change, failures),
      removeRoutes: (routes) =>
        this.#applyRoutes(routes, failures, (route, text) => kernel.removeRoute(route, text)),
      removeRules: (rules) =>
        this.#applyRules(rules, failures, (rule, text) => kernel.removeRule(rule, text)),
      writeCni: async (state) => {
        this.cni = state;
        this.#cniWrites++;
      },
    });
    if (this.kernel.mutations > before || failures.length > 0) this.#applies++;
    return failures;
  }

  async removeEverything(): Promise<Removal> {
    const failures: ApplyFailure[] = [];
    const routes = this.#ownRoutes();
    const removed = routes.map((route) => `route ${this.#routeText(route)}`);
    removed.push(...this.kernel.rules.map((rule) => `rule ${this.#ruleText(rule)}`));
    for (const role of ["vxlan", "tunnel", "mesh"] as const) {
      const link = this.kernel.links.get(role);
      if (link === undefined) continue;
      this.kernel.removeLink(role);
      removed.unshift(`${{ mesh: "WireGuard", tunnel: "IPIP", vxlan: "VXLAN" }[role]} link ${link.name}`);
    }
    this.device = undefined;
    this.kernel.hostAddresses = [];
    this.#applyRoutes(routes, failures, (route, text) => this.kernel.removeRoute(route, text));
    this.#applyRules([...this.kernel.rules], failures, (rule, text) => this.kernel.removeRule(rule, text));
    if (this.firewall !== undefined) {
      this.kernel.mutate("remove table", () => {
        this.firewall = undefined;
      });
      removed.push("table");
    }
    return { removed, failures };
  }

  #applyMesh(changes: MeshChanges, failures: ApplyFailure[]): MeshResult {
    const { mesh, device } = changes;
    const name = this.#names.nameOf("mesh") ?? "mesh";
    if (mesh?.create === true) {
      const created = attempt(failures, "mesh", name, () =>
        this.kernel.createLink("mesh", name, "wireguard"),
      );
      if (!created) return "missing";
      this.device = EMPTY_DEVICE;
    }
    const link = mesh === undefined ? undefined : this.#findLink("mesh", failures);
    if (mesh !== undefined && link !== undefined) this.#prepareLink("mesh", link, mesh, failures);
    const configured = device === undefined || this.#configure(device, name, failures);
    const result = configured || isPortTaken(failures.at(-1)) ? "configured" : "unconfigured";
    if (mesh !== undefined && link !== undefined)
      this.#finishLink("mesh", link, configured ? mesh : { ...mesh, up: undefined }, failures);
    return result;
  }

  #configure(change: DeviceChange, name: string, failures: ApplyFailure[]): boolean {
    if (isEmptyDeviceChange(change)) return true;
    const configured = attempt(failures, "device", name, () => {
      this.device = this.kernel.changeDevice(name, this.device ?? EMPTY_DEVICE, change);
    });
    if (!configured && isPortTaken(failures.at(-1)))
      this.#configure({ ...change, listenPort: undefined }, name, failures);
    return configured;
  }

  #changeTunnel(change: LinkChange, failures: ApplyFailure[]): void {
    const name = this.#names.nameOf("tunnel") ?? "tunnel";
    const exists = attempt(failures, "tunnel", name, () => this.kernel.prepareTunnel(name, change));
    const link = exists ? this.#findLink("tunnel", failures) : undefined;
    if (link === undefined) return;
    this.#prepareLink("tunnel", link, change, failures);
    this.#finishLink("tunnel", link, change, failures);
  }

  #changeVxlan(change: VxlanChange): void {
    const { kernel } = this;
    if (change === "remove") kernel.removeLink("vxlan");
    else if (!kernel.links.has("vxlan")) kernel.createLink("vxlan", VXLAN_LINK, "vxlan");
    const link = kernel.links.get("vxlan");
    if (link === undefined || change === "remove") return;
    kernel.setMtu(link, change.mtu);
    kernel.setUp("vxlan", link, true);
  }

  #findLink(role: "mesh" | "tunnel", failures: ApplyFailure[]): MemoryLink | undefined {
    const link = this.kernel.links.get(role);
    if (link === undefined)
      failures.push(createFailure(role, role, "ENODEV", `cannot change link ${role}: no such link`));
    return link;
  }

  #prepareLink(
    role: "mesh" | "tunnel",
    link: MemoryLink,
    change: LinkChange,
    failures: ApplyFailure[],
  ): void {
    const { mtu } = change;
    if (mtu !== undefined) attempt(failures, role, link.name, () => this.kernel.setMtu(link, mtu));
    if (change.addAddresses.length > 0 && change.removeAddresses.length > 0) {
      attempt(failures, role, link.name, () =>
        this.kernel.mutate("keep secondary addresses", () => undefined),
      );
    }
    for (const cidr of change.addAddresses) {
      attempt(failures, role, link.name, () => this.kernel.addAddress(link, cidr), "EEXIST");
    }
  }

  #finishLink(role: "mesh" | "tunnel", link: MemoryLink, change: LinkChange, failures: ApplyFailure[]): void {
    const { up } = change;
    if (up !== undefined) attempt(failures, role, link.name, () => this.kernel.setUp(role, link, up));
    for (const cidr of change.removeAddresses) {
      attempt(failures, role, link.name, () => this.kernel.removeAddress(role, link, cidr), "EADDRNOTAVAIL");
    }
  }

  #applyRoutes(
    routes: readonly Route[],
    failures: ApplyFailure[],
    action: (route: Route, text: string) => void,
  ): void {
    for (const route of routes) {
      const text = this.#routeText(route);
      attempt(failures, "route", text, () => action(route, text));
    }
  }

  #applyRules(
    rules: readonly Rule[],
    failures: ApplyFailure[],
    action: (rule: Rule, text: string) => void,
  ): void {
    for (const rule of rules) {
      const text = this.#ruleText(rule);
      attempt(failures, "rule", text, () => action(rule, text));
    }
  }

  #applyFirewall(change: FirewallChange, failures: ApplyFailure[]): boolean {
    return attempt(failures, "firewall", change.kind, () =>
      this.kernel.mutate("change the firewall", () => {
        this.firewall = changeFirewall(this.firewall, change);
      }),
    );
  }

  #ownRoutes(): Route[] {
    return [...this.kernel.routes.values()]
      .filter((own) => own.protocol === ROUTE_PROTOCOL)
      .map((own) => own.route);
  }

  #routeText(route: Route): string {
    return formatRoute(route, route.link === undefined ? undefined : this.#names.nameOf(route.link));
  }

  #ruleText(rule: Rule): string {
    return formatRule(rule, (role: LinkRole) => this.#names.nameOf(role));
  }
}

function readLink(link: MemoryLink) {
  return { up: link.up, mtu: link.mtu, addresses: [...link.addresses] };
}

function requireAddress(text: string): InterfaceAddress {
  const address = parseInterfaceAddress(text);
  if (address === undefined) throw new Error(`cannot create a host: invalid address ${text}`);
  return address;
}
