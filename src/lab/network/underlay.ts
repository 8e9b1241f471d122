/** Builds a blueprint's namespaces, links and routers. It is independent of Kubernetes and WireGuard. */
import { createHash } from "node:crypto";
import { Semaphore } from "../../runtime/index.ts";
import { LabError } from "../errors.ts";
import { run, runIp, runIpIsolated } from "../hosts/command.ts";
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
import { internetRoutes, type PathMtu } from "./internet.ts";
import { DISK_FOLDERS, NAMESPACE_INIT, Namespace } from "./namespace.ts";
import { natRules } from "./nat.ts";

/** Path MTU tables are numbered from here, above the reserved and commonly used routing tables. */
const FIRST_TABLE = 10_000;

export class Underlay {
  readonly blueprint: Blueprint;
  readonly #state: StateFolder;
  readonly #namespaces = new Map<string, Namespace>();
  /** The blueprint's links, with later address changes applied. */
  #links: readonly LinkPlan[];
  /** By site name. */
  readonly #nats = new Map<string, Nat>();
  /** The near ends of links that are cut. */
  readonly #cutLinks = new Set<string>();
  readonly #pathMtus = new Map<string, PathMtu>();
  /** Routing the internet names every uplink, and fails if one of them is being replaced, cut or restored. */
  readonly #rewiring = new Semaphore(1);
  #lastTable = FIRST_TABLE;
  #destroyed = false;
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

  /** @throws LabError, after which the caller must call `destroy` */
  async build(): Promise<void> {
    const { namespaces } = this.blueprint;
    const results = await Promise.allSettled(namespaces.map((plan) => this.#createNamespace(plan)));
    for (const result of results) {
      if (result.status === "rejected") throw result.reason;
    }
    await this.#createLinks(this.#links);
    await Promise.all(namespaces.map((plan) => this.#configure(plan)));
  }

  /** The namespace of a host, a site's router, or the internet. */
  namespace(name: string): Namespace {
    const namespace = this.#namespaces.get(name);
    if (namespace === undefined) throw new LabError("missing", `cannot find namespace ${name}`);
    return namespace;
  }

  /** The links that have an end in the namespace. */
  linksOf(name: string): LinkPlan[] {
    return this.#links.filter((link) => link.near.namespace === name || link.far.namespace === name);
  }

  /** The public IPv4 address on the uplink of a host or a site's router. */
  publicAddress(name: string): string | undefined {
    return this.#uplinkOf(name)?.addresses[0];
  }

  /**
   * Simulates an unplugged cable: the far end loses its carrier but keeps its addresses and routes. The link
   * stays down across reboots.
   */
  async cut({ near }: LinkPlan): Promise<void> {
    await this.#rewiring.run(async () => {
      this.#cutLinks.add(keyOf(near));
      await runIp(this.namespace(near.namespace), [`link set dev ${near.link} down`]);
    });
  }

  /** Undoes `cut`. */
  async restore({ near }: LinkPlan): Promise<void> {
    await this.#rewiring.run(async () => {
      this.#cutLinks.delete(keyOf(near));
      // Look the link up again, because its addresses may have changed.
      const link = this.#links.find((candidate) => keyOf(candidate.near) === keyOf(near));
      await runIp(this.namespace(near.namespace), link?.near.commands ?? []);
    });
    await this.#routeInternet();
  }

  /**
   * Replaces the first public IPv4 address of an uplink, as an ISP might. The change survives reboots.
   * @throws LabError `missing` if there is no such uplink, or `scenario` if the address is in use
   */
  async changeAddress(name: string, address: string): Promise<void> {
    const old = this.#uplinkOf(name);
    const before = old?.addresses[0];
    if (old === undefined || before === undefined)
      throw new LabError("missing", `cannot change the address of ${name}: it has no IPv4 uplink`);
    if (before === address) return;
    if (this.#links.some((link) => link.addresses.includes(address)))
      throw new LabError("scenario", `cannot change the address of ${name}: ${address} is in use`);
    const link = uplink(name, old.far.link, [address, ...old.addresses.slice(1)], old.mtu, old.ipv6);
    this.#links = this.#links.map((candidate) => (candidate === old ? link : candidate));
    await runIp(this.namespace(name), [`addr del ${before}/32 dev ${link.far.link}`, ...link.far.commands]);
    await run(this.namespace(INTERNET), ["ip", "route", "flush", "table", "all", "exact", `${before}/32`]);
    await this.#routeInternet();
  }

  /**
   * Limits the size of IPv4 packets to and from an uplink. `undefined` removes the limit.
   * @returns the previous limit
   * @throws LabError `missing` if there is no such uplink
   */
  async setPathMtu(name: string, bytes: number | undefined): Promise<number | undefined> {
    if (this.#uplinkOf(name) === undefined)
      throw new LabError("missing", `cannot set the path MTU of ${name}: it has no uplink of its own`);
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
      this.#lastTable += 1;
      this.#pathMtus.set(name, { bytes, table: this.#lastTable });
      await runIp(internet, [`rule add iif ${name} lookup ${this.#lastTable}`]);
    }
    await this.#routeInternet();
    return before?.bytes;
  }

  /** The current NAT configuration of a site. @throws LabError `missing` if it has none */
  natOf(site: string): Nat {
    const nat = this.#nats.get(site);
    if (nat === undefined)
      throw new LabError("missing", `cannot find the NAT of ${site}: it is not a site with a NAT`);
    return nat;
  }

  /** Changes a site's NAT rules and public address. All mappings are lost, as if the router were replaced. */
  async setNat(name: string, nat: Nat): Promise<void> {
    const site = this.blueprint.scenario.places?.find((candidate) => candidate.name === name);
    if (site === undefined) throw new LabError("missing", `cannot find site ${name}`);
    const rules = natRules(site, nat, this.blueprint.hosts);
    const router = this.namespace(name);
    await this.changeAddress(name, nat.address);
    await run(router, ["nft", "-f", "-"], { input: rules });
    await run(router, ["conntrack", "-F"]);
    this.#nats.set(name, nat);
  }

  /** Power-cycles a host. Only its links and its disk survive. */
  async reboot(name: string): Promise<void> {
    const plan = this.blueprint.namespaces.find((candidate) => candidate.name === name);
    if (plan === undefined) throw new LabError("missing", `cannot reboot ${name}: no such host`);
    await this.#rewiring.run(() => this.#rebuild(plan));
    await this.#routeInternet();
  }

  async #rebuild(plan: NamespacePlan): Promise<void> {
    const { name } = plan;
    await this.namespace(name).destroy();
    await this.#createNamespace(plan);
    const links = this.linksOf(name);
    await this.#removeStaleLinks(name, links);
    await this.#createLinks(links);
    await this.#configure(plan);
    for (const link of links) {
      const other = link.near.namespace === name ? link.far : link.near;
      if (!this.#cutLinks.has(keyOf(other))) await runIp(this.namespace(other.namespace), other.commands);
    }
  }

  /** The path on the machine of one of a host's `DISK_FOLDERS`. */
  diskFolder(host: string, folder: string): string {
    return this.#state.folder("hosts", host, folder);
  }

  /** Idempotent. */
  async destroy(): Promise<void> {
    this.#destroyed = true;
    await Promise.all([...this.#namespaces.values()].map((namespace) => namespace.destroy()));
  }

  #uplinkOf(name: string): LinkPlan | undefined {
    return this.#links.find((link) => link.near.namespace === INTERNET && link.far.namespace === name);
  }

  #routeInternet(): Promise<void> {
    return this.#rewiring.run(async () => {
      const uplinks = this.#links
        .filter((link) => link.near.namespace === INTERNET)
        .filter((link) => !this.#cutLinks.has(keyOf(link.near)));
      await runIp(this.namespace(INTERNET), internetRoutes(uplinks, this.#pathMtus));
    });
  }

  async #createNamespace(plan: NamespacePlan): Promise<void> {
    const disk = plan.kind === "host" ? this.#makeDisk(plan.name) : undefined;
    const namespace = await Namespace.create({
      name: plan.name,
      sysctls: plan.sysctls,
      init: this.#init,
      disk,
    });
    this.#namespaces.set(plan.name, namespace);
    if (!this.#destroyed) return;
    // A reboot raced with `destroy`, which did not see this namespace.
    await namespace.destroy();
    throw new LabError("missing", `cannot start ${plan.name}: the lab is being removed`);
  }

  #makeDisk(host: string): string {
    for (const folder of Object.values(DISK_FOLDERS)) this.diskFolder(host, folder);
    this.#state.write(`hosts/${host}/etc-hosts`, "127.0.0.1 localhost\n::1 localhost\n");
    return this.#state.folder("hosts", host);
  }

  /** Deletes the peers of a dead host's veth links. The kernel would do so too, but only asynchronously. */
  async #removeStaleLinks(name: string, links: readonly LinkPlan[]): Promise<void> {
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

  async #createLinks(links: readonly LinkPlan[]): Promise<void> {
    const lines = links.map(({ near, far, mtu }) => {
      const nearPid = this.namespace(near.namespace).pid;
      const farPid = this.namespace(far.namespace).pid;
      const [nearEnd, farEnd] = [near, far].map(
        (end) => `name ${end.link} address ${macAddress(end)} mtu ${mtu}`,
      );
      return `link add ${nearEnd} netns ${nearPid} type veth peer ${farEnd} netns ${farPid}`;
    });
    await runIpIsolated(lines);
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
 * A locally administered unicast MAC address that is stable across reboots. With a new address, neighbours
 * would send to their stale ARP entry for about 30 s.
 */
function macAddress({ namespace, link }: LinkEnd): string {
  const digest = createHash("sha256").update(`${namespace} ${link}`).digest();
  return ["02", ...(digest.toString("hex", 0, 5).match(/../g) ?? [])].join(":");
}
