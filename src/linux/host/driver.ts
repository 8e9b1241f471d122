/** The host driver. It combines rtnetlink with the device, firewall and CNI file drivers. */
import type { Address } from "../../ip/index.ts";
import {
  type CniState,
  type Firewall,
  type FirewallChange,
  type ForwardedPacket,
  type HostChanges,
  type HostState,
  IPIP_LINK,
  type LinkChange,
  type LinkState,
  type MeshLink,
  mapInSteps,
  type PathMtu,
  type Route,
  routeKey,
  type Steps,
} from "../../mesh/index.ts";
import { Slices, systemClock } from "../../runtime/index.ts";
import { type DeviceChange, type DeviceStatus, isEmptyDeviceChange } from "../../wireguard/index.ts";
import { setBridgeMtu, withBridgeMtu } from "../cni/pod-bridge.ts";
import type {
  ApplyFailure,
  CniFile,
  DeviceDriver,
  DriftEvent,
  FirewallDriver,
  HostDriver,
  HostFacts,
  Removal,
} from "../drivers.ts";
import { failureOf, isPortTaken } from "../failures.ts";
import { type LinkAddress, listAddresses } from "../links/addresses.ts";
import { createTunnel, findForChange, finishLink, type LinkJob, prepareLink } from "../links/change.ts";
import { readHostAddresses, setHostAddresses } from "../links/host-addresses.ts";
import { type Link, listLinks } from "../links/links.ts";
import { type LinkRoles, LinksByRole } from "../links/roles.ts";
import { changeVxlan } from "../links/vxlan.ts";
import { NETLINK_ROUTE, type NetlinkAddon, NetlinkSocket } from "../netlink/index.ts";
import { lookUpRoute } from "../probe/route-lookup.ts";
import { PathMtus } from "../routes/path-mtu.ts";
import { readOwnRoutes, removeRoutes, replaceRoutes, setRoutes } from "../routes/routes.ts";
import { addRules, readOwnRules, removeRules } from "../routes/rules.ts";
import { applyInOrder, type MeshChanges, type MeshResult } from "./apply-order.ts";
import { removeEverything } from "./cleanup.ts";
import { HostEvents } from "./events.ts";
import { forwardsPackets, readFacts } from "./facts.ts";
import { enableIPv6Forwarding } from "./ipv6-forwarding.ts";

export interface HostOptions {
  /** Pass the same instance to the firewall driver. */
  readonly links: LinkRoles;
  readonly device: DeviceDriver;
  readonly firewall: FirewallDriver;
  /** Undefined with `--cni=false`. */
  readonly cni?: CniFile | undefined;
  /** @default the native addon */
  readonly addon?: NetlinkAddon | undefined;
}

/** Creates the driver for this process's network namespace. Throws NetlinkError or AddonError. */
export function createHost(options: HostOptions): HostDriver {
  return new Host(options);
}

type Part = ApplyFailure["part"];

class Host implements HostDriver {
  readonly #links: LinkRoles;
  readonly #device: DeviceDriver;
  readonly #firewall: FirewallDriver;
  readonly #cni: CniFile | undefined;
  readonly #addon: NetlinkAddon | undefined;
  readonly #socket: NetlinkSocket;
  readonly #pathMtus: PathMtus;
  readonly #listeners = new Set<(event: DriftEvent) => void>();
  readonly #forwardingListeners = new Set<() => void>();
  #events: HostEvents | undefined;
  #unwatchFirewall: (() => void) | undefined;
  /** Route keys of kg's routes at the last read. */
  #ownRouteKeys: ReadonlySet<string> = new Set();
  /** Route keys that kg last tried to set and has not read back, for example because of a conflict. */
  #pendingRouteKeys: ReadonlySet<string> = new Set();
  /** Mutations made through the device and firewall drivers. The socket counts its own. */
  #driverCalls = 0;
  /** A crash of nft during the last read. `apply` reports it even if the table can be written. */
  #readCrash: ApplyFailure | undefined;

  constructor(options: HostOptions) {
    this.#links = options.links;
    this.#device = options.device;
    this.#firewall = options.firewall;
    this.#cni = options.cni;
    this.#addon = options.addon;
    this.#socket = new NetlinkSocket({ protocol: NETLINK_ROUTE, addon: options.addon });
    this.#pathMtus = new PathMtus({
      socket: this.#socket,
      names: this.#links,
      clock: systemClock,
      onChange: () => this.#notify("routes"),
    });
  }

  get mutations(): number {
    return this.#socket.mutations + this.#driverCalls;
  }

  async read(): Promise<HostState> {
    // An unreadable firewall or CNI file counts as missing. Rewriting it either repairs it or reports the
    // reason, and everything else still converges.
    const [device, firewall, cni] = await Promise.all([
      this.#device.read(),
      this.#readFirewall(),
      this.#cni?.read().catch(() => undefined),
    ]);
    const links = LinksByRole.read(this.#socket, this.#links);
    const addresses = listAddresses(this.#socket);
    this.#events?.resetAddresses(addresses);
    for (const link of links) this.#events?.expectLink(link);
    const routes = await new Slices(systemClock).run(this.#readRoutes(links));
    const tunnel = links.owned("tunnel");
    const vxlan = links.get("vxlan");
    const added = readHostAddresses(addresses, links);
    return {
      ...(vxlan && { vxlan: { up: vxlan.up, mtu: vxlan.mtu } }),
      ...(added.length > 0 && { addresses: added }),
      mesh: readMesh(links.get("mesh"), device, addresses),
      tunnel: tunnel === undefined ? undefined : { ...readLink(tunnel, addresses), local: tunnel.local },
      routes,
      rules: readOwnRules(this.#socket, this.#links),
      firewall,
      cni: cni && withBridgeMtu(this.#socket, cni),
    };
  }

  readDevice(): Promise<DeviceStatus | undefined> {
    return this.#device.read();
  }

  async facts(): Promise<HostFacts> {
    const earlierCniFile = await this.#cni?.earlierFile?.();
    return { ...readFacts(this.#socket, this.#links), ...(earlierCniFile && { earlierCniFile }) };
  }

  pathMtus(addresses: readonly Address[]): readonly (PathMtu | undefined)[] {
    return this.#pathMtus.lookUp(addresses);
  }

  learnedMtu(target: Address, source: Address | undefined, port: number): number | undefined {
    return lookUpRoute(this.#socket, target, source, port).learnedMtu;
  }

  foreignForwardDrops(packets?: readonly ForwardedPacket[]): Promise<readonly string[]> {
    return this.#firewall.foreignForwardDrops(packets);
  }

  forwardsPackets(): Promise<boolean> {
    return forwardsPackets();
  }

  enableIPv6Forwarding(): string | undefined {
    return enableIPv6Forwarding(this.#socket, this.#links.nameOf("private"));
  }

  watchForwarding(listener: () => void): () => void {
    const unwatch = this.#firewall.watchForeign(listener);
    this.#forwardingListeners.add(listener);
    this.#startEvents();
    return () => {
      unwatch();
      this.#forwardingListeners.delete(listener);
    };
  }

  setPrivateLink(name: string | undefined): void {
    this.#links.set("private", name);
  }

  async apply(changes: HostChanges, signal: AbortSignal): Promise<readonly ApplyFailure[]> {
    signal.throwIfAborted();
    const failures: ApplyFailure[] = [];
    const socket = this.#socket;
    // A socket error fails one step, but not the following ones.
    const collect = (part: Part, step: () => ApplyFailure[]): void => {
      try {
        failures.push(...step());
      } catch (error) {
        failures.push(failureOf(part, "netlink", error));
      }
    };
    await applyInOrder(
      changes,
      {
        changeMesh: (part) => this.#applyMesh(part, failures, signal),
        changeTunnel: (change) => this.#applyTunnel(change, failures),
        changeVxlan: (change) =>
          failures.push(...changeVxlan(socket, change, (link) => this.#events?.expectLink(link))),
        setAddresses: (addresses) =>
          collect(
            "address",
            () => setHostAddresses(socket, addresses, LinksByRole.read(socket, this.#links)).failures,
          ),
        setRoutes: (routes, hasMesh) =>
          collect("route", () =>
            changes.replacesOwnRoutes
              ? replaceRoutes(socket, LinksByRole.read(socket, this.#links), routes)
              : this.#setRoutes(routes, hasMesh),
          ),
        addRules: (rules) => collect("rule", () => addRules(socket, this.#links, rules)),
        changeFirewall: (change) => this.#applyFirewall(change, failures, signal),
        removeRoutes: (routes) =>
          collect("route", () => removeRoutes(socket, LinksByRole.read(socket, this.#links), routes)),
        removeRules: (rules) => collect("rule", () => removeRules(socket, this.#links, rules)),
        writeCni: (state) => this.#writeCni(state, failures, signal),
      },
      signal,
    );
    return failures;
  }

  watch(listener: (event: DriftEvent) => void): () => void {
    this.#listeners.add(listener);
    this.#startEvents();
    return () => this.#listeners.delete(listener);
  }

  async removeEverything(): Promise<Removal> {
    return await removeEverything({
      socket: this.#socket,
      links: this.#links,
      device: this.#device,
      firewall: this.#firewall,
    });
  }

  close(): void {
    this.#listeners.clear();
    this.#forwardingListeners.clear();
    this.#unwatchFirewall?.();
    this.#unwatchFirewall = undefined;
    this.#events?.close();
    this.#events = undefined;
    this.#pathMtus.close();
    this.#firewall.close();
    this.#socket.close();
  }

  /**
   * Creates the link, configures the device, and only then sets the link up, so that nothing is sent through
   * a device without keys. If configuration fails, the link keeps its current state.
   */
  async #applyMesh(changes: MeshChanges, failures: ApplyFailure[], signal: AbortSignal): Promise<MeshResult> {
    const { mesh, device } = changes;
    const name = this.#links.nameOf("mesh") ?? "mesh";
    if (mesh?.create === true) {
      const created = await this.#attempt(failures, "mesh", name, signal, () => this.#device.ensure(signal));
      if (!created) return "missing";
      this.#driverCalls++;
    }
    const job = mesh === undefined ? undefined : this.#linkJob("mesh", mesh, failures);
    const link = job === undefined ? undefined : findForChange(job, this.#links);
    if (job !== undefined && link !== undefined) {
      if (job.change.create) job.expect(link);
      prepareLink(job, link);
    }
    const configured = device === undefined || (await this.#configure(device, name, failures, signal));
    const result = configured || isPortTaken(failures.at(-1)) ? "configured" : "unconfigured";
    if (job !== undefined && link !== undefined) finishLink(configured ? job : withoutUp(job), link);
    return result;
  }

  /** Resolves to whether the whole change was applied. If the listen port is taken, still sets the peers. */
  async #configure(
    change: DeviceChange,
    name: string,
    failures: ApplyFailure[],
    signal: AbortSignal,
  ): Promise<boolean> {
    if (isEmptyDeviceChange(change)) return true;
    const configured = await this.#attempt(failures, "device", name, signal, async () => {
      await this.#device.apply(change, signal);
      this.#driverCalls++;
    });
    if (!configured && isPortTaken(failures.at(-1)))
      await this.#configure({ ...change, listenPort: undefined }, name, failures, signal);
    return configured;
  }

  *#readRoutes(links: LinksByRole): Steps<Route[]> {
    const routes = yield* readOwnRoutes(this.#socket, links);
    const keys = new Set(yield* mapInSteps(routes, routeKey));
    this.#ownRouteKeys = keys;
    this.#pendingRouteKeys = new Set([...this.#pendingRouteKeys].filter((key) => !keys.has(key)));
    yield;
    this.#events?.expectRoutes(routes);
    return routes;
  }

  async #readFirewall(): Promise<Firewall | undefined> {
    this.#readCrash = undefined;
    try {
      return await this.#firewall.read();
    } catch (error) {
      const failure = failureOf("firewall", "read", error);
      if (failure.code === "FIREWALL_CRASHED") this.#readCrash = failure;
      return undefined;
    }
  }

  #applyFirewall(change: FirewallChange, failures: ApplyFailure[], signal: AbortSignal): Promise<boolean> {
    if (this.#readCrash !== undefined) failures.push(this.#readCrash);
    return this.#attempt(failures, "firewall", change.kind, signal, async () => {
      await this.#firewall.apply(change, signal);
      this.#driverCalls++;
    });
  }

  #applyTunnel(change: LinkChange, failures: ApplyFailure[]): void {
    const job = this.#linkJob("tunnel", change, failures);
    if (!createTunnel(job, IPIP_LINK)) return;
    const link = findForChange(job, this.#links);
    if (link === undefined) return;
    if (change.create) job.expect(link);
    prepareLink(job, link);
    finishLink(job, link);
  }

  #linkJob(role: LinkJob["role"], change: LinkChange, failures: ApplyFailure[]): LinkJob {
    const expect = (link: Link): void => this.#events?.expectLink(link);
    return { socket: this.#socket, role, change, failures, expect };
  }

  #setRoutes(routes: readonly Route[], hasMesh: boolean): ApplyFailure[] {
    this.#pendingRouteKeys = new Set(routes.map(routeKey));
    this.#events?.expectRoutes(routes);
    const links = LinksByRole.read(this.#socket, this.#links);
    // Another program's link may have the same name. Packets routed through it could leave unencrypted.
    if (!hasMesh) links.exclude("mesh");
    return setRoutes(this.#socket, links, routes);
  }

  async #writeCni(state: CniState, failures: ApplyFailure[], signal: AbortSignal): Promise<void> {
    const file = this.#cni;
    if (file === undefined) return;
    await this.#attempt(failures, "cni", "CNI file", signal, () => file.write(state));
    const { bridgeMtu } = state;
    if (bridgeMtu === undefined) return;
    await this.#attempt(failures, "cni", "pod bridge", signal, async () =>
      setBridgeMtu(this.#socket, bridgeMtu),
    );
  }

  /** Records a failure and resolves to false if `action` throws. Throws only if the signal is aborted. */
  async #attempt(
    failures: ApplyFailure[],
    part: Part,
    subject: string,
    signal: AbortSignal,
    action: () => Promise<unknown>,
  ): Promise<boolean> {
    signal.throwIfAborted();
    try {
      await action();
      return true;
    } catch (error) {
      signal.throwIfAborted();
      failures.push(failureOf(part, subject, error));
      return false;
    }
  }

  #notify(kind: DriftEvent["kind"]): void {
    for (const listener of this.#listeners) listener({ kind });
  }

  #startEvents(): void {
    if (this.#events !== undefined) return;
    const onDrift = (kind: DriftEvent["kind"]): void => {
      if (kind === "overrun") this.#pathMtus.invalidate();
      this.#notify(kind);
    };
    this.#events = new HostEvents({
      names: this.#links,
      ownPortId: this.#socket.portId,
      links: listLinks(this.#socket),
      addresses: listAddresses(this.#socket),
      addon: this.#addon,
      isWatched: (key) => this.#ownRouteKeys.has(key) || this.#pendingRouteKeys.has(key),
      onDrift,
      onForeign: (message) => this.#pathMtus.handle(message),
      onForwardingChange: () => {
        for (const listener of this.#forwardingListeners) listener();
      },
    });
    this.#unwatchFirewall = this.#firewall.watch(() => onDrift("firewall"));
  }
}

function withoutUp(job: LinkJob): LinkJob {
  return { ...job, change: { ...job.change, up: undefined } };
}

function readMesh(
  link: Link | undefined,
  device: DeviceStatus | undefined,
  addresses: readonly LinkAddress[],
): MeshLink | undefined {
  if (link === undefined || device === undefined) return undefined;
  return { ...readLink(link, addresses), device };
}

/** Omits link-local addresses, which the kernel assigns. */
function readLink(link: Link, addresses: readonly LinkAddress[]): LinkState {
  const own = addresses.filter((address) => address.link === link.index && !address.linkLocal);
  return { up: link.up, mtu: link.mtu, addresses: own.map((address) => address.cidr) };
}
