/** The lab itself: a scenario made real, and everything that can be done to it. */

import { type ApiKind, apiOfEnvironment } from "./control-plane/api-server.ts";
import { Cluster } from "./control-plane/cluster.ts";
import { ControlPlane } from "./control-plane/control-plane.ts";
import { HUB_USER } from "./control-plane/hub-permissions.ts";
import { LabError } from "./errors.ts";
import type { Site } from "./hosts/command.ts";
import { LabHost } from "./hosts/host.ts";
import type { Pod } from "./hosts/pod.ts";
import { NameServer } from "./network/dns/name-server.ts";
import { Underlay } from "./network/underlay.ts";
import { checkMachine, requireProgram } from "./preflight.ts";
import { Capture, leakFilter } from "./probes/capture.ts";
import type { PathEnd } from "./probes/paths.ts";
import { PingStream } from "./probes/stream.ts";
import type { PlacedHost } from "./scenario/addressing.ts";
import { INTERNET } from "./scenario/blueprint.ts";
import type { Scenario } from "./scenario/scenario.ts";
import { StateFolder } from "./state-folder.ts";

export interface LabOptions {
  /** Path of the built `lab` program; its hidden verbs run inside the lab. */
  readonly program: string;
  /** Command line of `kg` without flags. */
  readonly kg: readonly string[];
  /** Who serves WireGuard on external peers; `kernel` needs the module. @default "userspace" */
  readonly wireguard?: "userspace" | "kernel" | undefined;
  /** Which API server the control plane is. @default what the environment variable LAB_API says, else the embedded one */
  readonly api?: ApiKind | undefined;
  /** Ends the start of the lab, which rejects then and leaves nothing; a lab that has started does not mind it. */
  readonly signal?: AbortSignal | undefined;
  /** Hears what is being done, in a few words. */
  readonly report?: ((step: string) => void) | undefined;
}

/** MTU of pods and of the mesh link, where the lab has to know it before there is a pod: 1500 less 80 for WireGuard (kilo.md §9.3). */
const MESH_MTU = 1420;

export class Lab {
  readonly scenario: Scenario;
  readonly underlay: Underlay;
  readonly state: StateFolder;
  readonly options: LabOptions;
  /** All hosts, in the order of the scenario. */
  readonly hosts: readonly LabHost[];
  /** In the order of the scenario; one where it names none. */
  readonly clusters: readonly Cluster[];
  #nameServer: Promise<NameServer> | undefined;
  #files = 0;
  #stopped: Promise<void> | undefined;

  private constructor(scenario: Scenario, options: LabOptions, state: StateFolder) {
    this.scenario = scenario;
    this.options = options;
    this.state = state;
    this.underlay = new Underlay(scenario, state);
    this.hosts = this.underlay.blueprint.hosts.map((placed) => this.#makeHost(placed));
    const specs = scenario.clusters ?? [{ name: undefined, kg: [] }];
    this.clusters = specs.map(({ name, kg }) => new Cluster(name, this.#hostsOf(name), kg));
  }

  /**
   * Builds a scenario: namespaces, links, and the control plane with its Node and Peer objects where the scenario has one. No `kg` runs yet.
   * @throws LabError, ScenarioError; nothing is left then
   */
  static async start(scenario: Scenario, options: LabOptions): Promise<Lab> {
    const { signal } = options;
    const kind = options.api ?? apiOfEnvironment(process.env);
    checkMachine(options.wireguard ?? "userspace");
    signal?.throwIfAborted();
    const state = StateFolder.create();
    let lab: Lab | undefined;
    try {
      lab = new Lab(scenario, options, state);
      options.report?.("network namespaces, cables and routers");
      await lab.underlay.build();
      signal?.throwIfAborted();
      if (lab.clusters.some((cluster) => cluster.controlPlaneHost !== undefined)) {
        const servers = kind === "real" ? "etcd and kube-apiserver" : "API server";
        const each = lab.clusters.length > 1 ? " of each cluster" : "";
        options.report?.(`${servers}${each} with Node and Peer objects`);
        await lab.#startControlPlanes(kind);
      }
      return lab;
    } catch (error) {
      await lab?.stop();
      state.remove();
      throw error;
    }
  }

  /** @throws LabError `missing` */
  host(name: string): LabHost {
    const host = this.hosts.find((candidate) => candidate.name === name);
    if (host === undefined) throw new LabError("missing", `cannot find host: none is called ${name}`);
    return host;
  }

  /** Hosts that are Kubernetes nodes, of all clusters. */
  get nodes(): LabHost[] {
    return this.clusters.flatMap((cluster) => cluster.nodes);
  }

  /** Hosts that are external peers, of all clusters. */
  get peers(): LabHost[] {
    return this.clusters.flatMap((cluster) => cluster.peers);
  }

  /** One of several clusters. @throws LabError `missing` */
  cluster(name: string): Cluster {
    const cluster = this.clusters.find((candidate) => candidate.name === name);
    if (cluster === undefined) throw new LabError("missing", `cannot find cluster: none is called ${name}`);
    return cluster;
  }

  /** Of the only cluster. @throws LabError `missing` in a scenario without one, and where there are several clusters */
  get controlPlane(): ControlPlane {
    const [cluster, ...others] = this.clusters;
    if (cluster === undefined || others.length > 0) {
      const reason = `scenario ${this.scenario.name} has ${this.clusters.length} clusters`;
      throw new LabError("missing", `cannot tell which control plane is meant: ${reason}`);
    }
    return cluster.controlPlane;
  }

  /** The name server of all hosts, started on first use. Until then no name resolves on any host. */
  nameServer(): Promise<NameServer> {
    this.#nameServer ??= NameServer.start({
      site: this.underlay.namespace(INTERNET),
      program: this.options.program,
      zoneFile: this.file("zone"),
      log: this.file("dns"),
    });
    return this.#nameServer;
  }

  /** Starts `kg` on all nodes at once, with the same flags. */
  async startKg(flags: readonly string[]): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.startKg({ flags })));
  }

  /** A pod on every node, called `pod-` and the node's name, as ends of paths. @param timeout milliseconds to wait for CNI configurations */
  async addPodOnEveryNode(timeout = 30_000, signal?: AbortSignal): Promise<Pod[]> {
    return Promise.all(this.nodes.map((node) => node.addPod(`pod-${node.name}`, timeout, signal)));
  }

  /** A host itself as an end of paths, by the address its place knows it by, or by another one of its addresses. */
  async hostEnd(host: LabHost, address = host.address, mtu = MESH_MTU): Promise<PathEnd> {
    return { name: host.name, address, mtu, prober: await host.prober() };
  }

  /** Starts a stream of 100 pings a second. */
  stream(from: { readonly site: Site }, to: string): Promise<PingStream> {
    return PingStream.start(from.site, to, this.file("ping"));
  }

  /** Captures on the links of a namespace: a host's, a place's, or `internet`. */
  async capture(namespace: string, filter?: string, link?: string): Promise<Capture> {
    requireProgram("tcpdump", "capture packets");
    return Capture.start({
      site: this.underlay.namespace(namespace),
      filter,
      link,
      log: this.file("capture"),
    });
  }

  /** Captures what must never be seen between places (see `leakFilter`). A lab without leaks captures nothing. */
  captureLeaks(meshPrefixes: readonly string[]): Promise<Capture> {
    return this.capture(INTERNET, leakFilter(meshPrefixes, [ControlPlane.PORT]));
  }

  /** Path for a new file in the lab's folder. */
  file(name: string): string {
    this.#files += 1;
    return `${this.state.folder("files")}/${name}.${this.#files}`;
  }

  /** Ends everything and removes every trace. Idempotent. */
  stop(): Promise<void> {
    this.#stopped ??= this.#takeDown();
    return this.#stopped;
  }

  async #takeDown(): Promise<void> {
    await Promise.all(this.clusters.map((cluster) => cluster.close()));
    await this.underlay.destroy();
    this.state.remove();
  }

  /** One that fails does not end before the others: what they start would outlive the lab. */
  async #startControlPlanes(kind: ApiKind): Promise<void> {
    const { program, signal } = this.options;
    const starts = this.clusters.map(async (cluster) => {
      const host = cluster.controlPlaneHost;
      if (host === undefined) return;
      const state = cluster.name === undefined ? this.state : this.state.part(`cluster-${cluster.name}`);
      const { hosts } = cluster;
      const guests = cluster.name === undefined ? [] : [HUB_USER];
      const options = { kind, host, hosts, underlay: this.underlay, state, program, guests, signal };
      cluster.serveBy(await ControlPlane.start(options));
    });
    for (const result of await Promise.allSettled(starts)) {
      if (result.status === "rejected") throw result.reason;
    }
  }

  #hostsOf(cluster: string | undefined): LabHost[] {
    return this.hosts.filter(({ placed: { spec } }) => spec.role !== undefined && spec.cluster === cluster);
  }

  #makeHost(placed: PlacedHost): LabHost {
    return new LabHost(placed, {
      underlay: this.underlay,
      program: this.options.program,
      kg: this.options.kg,
      file: (name) => `${this.state.folder("hosts", placed.name)}/${name}`,
    });
  }
}
