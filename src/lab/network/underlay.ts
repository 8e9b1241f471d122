/** Underlay: a blueprint made real. Namespaces, cables and routers; knows nothing of Kubernetes or WireGuard. */
import { createHash } from "node:crypto";
import { LabError } from "../errors.ts";
import { run, runIp, runIpApart } from "../hosts/command.ts";
import {
  type Blueprint,
  INTERNET,
  type LinkEnd,
  type LinkPlan,
  makeBlueprint,
  type NamespacePlan,
  uplink,
} from "../scenario/blueprint.ts";
import type { Nat, Scenario } from "../scenario/scenario.ts";
import type { StateFolder } from "../state-folder.ts";
import { internetRoutes, type PathMtu } from "./internet-routes.ts";
import { DISK_FOLDERS, NAMESPACE_INIT, Namespace } from "./namespace.ts";
import { natRules } from "./nat.ts";

/** Numbers of routing tables from here on: above those that Linux names and those that people use. */
const FIRST_TABLE = 10_000;

/** Builds, wires and ends the namespaces of a scenario. All of it is gone when the process that made it is. */
export class Underlay {
  readonly blueprint: Blueprint;
  readonly #state: StateFolder;
  readonly #namespaces = new Map<string, Namespace>();
  /** As the blueprint has them, but for addresses that were changed since. */
  #links: readonly LinkPlan[];
  /** By place. */
  readonly #nats = new Map<string, Nat>();
  /** The near ends of cables that are pulled. */
  readonly #pulled = new Set<string>();
  readonly #pathMtus = new Map<string, PathMtu>();
  #tables = FIRST_TABLE;
  #isEnded = false;
  readonly #init: string;

  constructor(scenario: Scenario, state: StateFolder) {
    this.blueprint = makeBlueprint(scenario);
    this.#links = this.blueprint.links;
    for (const { name, nat } of scenario.places ?? []) {
      if (nat !== undefined) this.#nats.set(name, nat);
    }
    this.#state = state;
    this.#init = state.write("init", NAMESPACE_INIT);
  }

  /** Builds everything. @throws LabError; then `destroy` removes what was built */
  async build(): Promise<void> {
    const { namespaces } = this.blueprint;
    const made = await Promise.allSettled(namespaces.map((plan) => this.#hold(plan)));
    for (const result of made) {
      if (result.status === "rejected") throw result.reason;
    }
    await this.#plug(this.#links);
    await Promise.all(namespaces.map((plan) => this.#configure(plan)));
  }

  /** The namespace of a host, a place's router, or the internet. */
  namespace(name: string): Namespace {
    const namespace = this.#namespaces.get(name);
    if (namespace === undefined)
      throw new LabError("missing", `cannot find namespace: none is called ${name}`);
    return namespace;
  }

  /** The links that a namespace has an end of. */
  linksOf(name: string): LinkPlan[] {
    return this.#links.filter((link) => link.near.namespace === name || link.far.namespace === name);
  }

  /** The public IPv4 address that a host has on its own uplink, or a place's router hides its LAN behind; undefined without one. */
  publicAddress(name: string): string | undefined {
    return this.#uplinkOf(name)?.addresses[0];
  }

  /** Pulls the cable: the far end loses its carrier and keeps addresses and routes, as a machine does. It stays pulled over a reboot. */
  async cut({ near }: LinkPlan): Promise<void> {
    this.#pulled.add(keyOf(near));
    await runIp(this.namespace(near.namespace), [`link set dev ${near.link} down`]);
  }

  /** Plugs the cable in again. */
  async restore({ near }: LinkPlan): Promise<void> {
    this.#pulled.delete(keyOf(near));
    // Its addresses may be others by now.
    const link = this.#links.find((candidate) => keyOf(candidate.near) === keyOf(near));
    await runIp(this.namespace(near.namespace), link?.near.commands ?? []);
    await this.#routeInternet();
  }

  /**
   * Gives an uplink another public address in place of the first one, as a provider does: routes and addresses on both sides, also over reboots.
   * @throws LabError `missing` without an uplink that has an IPv4 address, `scenario` when somebody has the new one
   */
  async readdress(name: string, address: string): Promise<void> {
    const old = this.#uplinkOf(name);
    const before = old?.addresses[0];
    if (old === undefined || before === undefined)
      throw new LabError("missing", `cannot give ${name} another address: it has none on an uplink`);
    if (before === address) return;
    if (this.#links.some((link) => link.addresses.includes(address)))
      throw new LabError("scenario", `cannot give ${name} the address ${address}: it is used`);
    const link = uplink(name, old.far.link, [address, ...old.addresses.slice(1)], old.mtu, old.ipv6);
    this.#links = this.#links.map((candidate) => (candidate === old ? link : candidate));
    await runIp(this.namespace(name), [`addr del ${before}/32 dev ${link.far.link}`, ...link.far.commands]);
    await run(this.namespace(INTERNET), ["ip", "route", "flush", "table", "all", "exact", `${before}/32`]);
    await this.#routeInternet();
  }

  /**
   * Lets only IPv4 packets of so many bytes pass the internet to and from an uplink; undefined: all again.
   * @returns what it was before
   * @throws LabError `missing` without an uplink
   */
  async setPathMtu(name: string, bytes: number | undefined): Promise<number | undefined> {
    if (this.#uplinkOf(name) === undefined)
      throw new LabError(
        "missing",
        `cannot lower the MTU on the way to ${name}: it has no uplink of its own`,
      );
    const before = this.#pathMtus.get(name);
    const internet = this.namespace(INTERNET);
    if (before !== undefined) {
      this.#pathMtus.delete(name);
      await runIp(internet, [
        `rule del iif ${name} lookup ${before.table}`,
        `route flush table ${before.table}`,
      ]);
    }
    if (bytes !== undefined) {
      this.#tables += 1;
      this.#pathMtus.set(name, { bytes, table: this.#tables });
      await runIp(internet, [`rule add iif ${name} lookup ${this.#tables}`]);
    }
    await this.#routeInternet();
    return before?.bytes;
  }

  /** How a place's router hides its LAN at present. @throws LabError `missing` without a NAT */
  natOf(place: string): Nat {
    const nat = this.#nats.get(place);
    if (nat === undefined)
      throw new LabError("missing", `cannot find the NAT of ${place}: no such place has one`);
    return nat;
  }

  /** Gives a place's router other rules and another public address. Like a new router it knows nothing of mappings that were there. */
  async setNat(name: string, nat: Nat): Promise<void> {
    const place = this.blueprint.scenario.places?.find((candidate) => candidate.name === name);
    if (place === undefined) throw new LabError("missing", `cannot find place: none is called ${name}`);
    const rules = natRules(place, nat, this.blueprint.hosts);
    const router = this.namespace(name);
    await this.readdress(name, nat.address);
    await run(router, ["nft", "-f", "-"], { input: rules });
    await run(router, ["conntrack", "-F"]);
    this.#nats.set(name, nat);
  }

  /** Ends a host as a power cut does, and starts it anew: same cables, same disk, nothing else. */
  async reboot(name: string): Promise<void> {
    const plan = this.blueprint.namespaces.find((candidate) => candidate.name === name);
    if (plan === undefined) throw new LabError("missing", `cannot reboot ${name}: no such host`);
    await this.namespace(name).destroy();
    await this.#hold(plan);
    const links = this.linksOf(name);
    await this.#removeHalves(name, links);
    await this.#plug(links);
    await this.#configure(plan);
    for (const link of links) {
      const other = link.near.namespace === name ? link.far : link.near;
      if (!this.#pulled.has(keyOf(other))) await runIp(this.namespace(other.namespace), other.commands);
    }
    await this.#routeInternet();
  }

  /** Folder of the files that a host finds below /etc/kubernetes. */
  diskFolder(host: string, folder: string): string {
    return this.#state.folder("hosts", host, folder);
  }

  /** Ends everything. Idempotent. */
  async destroy(): Promise<void> {
    this.#isEnded = true;
    await Promise.all([...this.#namespaces.values()].map((namespace) => namespace.destroy()));
  }

  #uplinkOf(name: string): LinkPlan | undefined {
    return this.#links.find((link) => link.near.namespace === INTERNET && link.far.namespace === name);
  }

  async #routeInternet(): Promise<void> {
    const uplinks = this.#links
      .filter((link) => link.near.namespace === INTERNET)
      .filter((link) => !this.#pulled.has(keyOf(link.near)));
    await runIp(this.namespace(INTERNET), internetRoutes(uplinks, this.#pathMtus));
  }

  async #hold(plan: NamespacePlan): Promise<void> {
    const disk = plan.kind === "host" ? this.#makeDisk(plan.name) : undefined;
    const namespace = await Namespace.create({
      name: plan.name,
      sysctls: plan.sysctls,
      init: this.#init,
      disk,
    });
    this.#namespaces.set(plan.name, namespace);
    if (!this.#isEnded) return;
    // It was made while all others were ended, as on a reboot: nobody else would end it.
    await namespace.destroy();
    throw new LabError("missing", `cannot start ${plan.name}: the lab is being removed`);
  }

  #makeDisk(host: string): string {
    for (const folder of Object.values(DISK_FOLDERS)) this.diskFolder(host, folder);
    this.#writeHostsFile(host);
    return this.#state.folder("hosts", host);
  }

  #writeHostsFile(host: string): void {
    this.#state.write(`hosts/${host}/etc-hosts`, "127.0.0.1 localhost\n::1 localhost\n");
  }

  /** The ends of a dead host's links go with its namespace, but a while after it: the kernel clears up in the background. */
  async #removeHalves(name: string, links: readonly LinkPlan[]): Promise<void> {
    for (const link of links) {
      const other = link.near.namespace === name ? link.far : link.near;
      await run({ ...this.namespace(other.namespace), enter: "network" }, [
        "sh",
        "-c",
        'ip link del dev "$1" 2>/dev/null; for try in 1 2 3 4 5 6 7 8 9; do ip link show dev "$1" >/dev/null 2>&1 || exit 0; sleep 0.02; done; exit 1',
        "lab-unplug",
        other.link,
      ]);
    }
  }

  async #plug(links: readonly LinkPlan[]): Promise<void> {
    const lines = links.map(({ near, far, mtu }) => {
      const nearPid = this.namespace(near.namespace).pid;
      const farPid = this.namespace(far.namespace).pid;
      const [nearEnd, farEnd] = [near, far].map(
        (end) => `name ${end.link} address ${hardwareAddress(end)} mtu ${mtu}`,
      );
      return `link add ${nearEnd} netns ${nearPid} type veth peer ${farEnd} netns ${farPid}`;
    });
    await runIpApart(lines);
  }

  async #configure(plan: NamespacePlan): Promise<void> {
    const namespace = this.namespace(plan.name);
    const ends = this.#links
      .flatMap((link) => [link.near, link.far])
      .filter((end) => end.namespace === plan.name);
    await runIp(namespace, [...plan.commands, ...ends.flatMap((end) => end.commands)]);
    if (plan.nftables !== undefined) await run(namespace, ["nft", "-f", "-"], { input: plan.nftables });
  }
}

function keyOf({ namespace, link }: LinkEnd): string {
  return `${namespace}/${link}`;
}

/**
 * The address on a network card does not change with a reboot, and neighbours rely on it: with another one they would send into the void for
 * half a minute. Locally administered, unicast (IEEE 802).
 */
function hardwareAddress({ namespace, link }: LinkEnd): string {
  const digest = createHash("sha256").update(`${namespace} ${link}`).digest();
  return ["02", ...(digest.toString("hex", 0, 5).match(/../g) ?? [])].join(":");
}
