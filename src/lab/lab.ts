/** A running scenario: its network, hosts and clusters. */

import { type ApiKind, apiKindFromEnvironment } from "./control-plane/api-server.ts";
import { Cluster } from "./control-plane/cluster.ts";
import { ControlPlane } from "./control-plane/control-plane.ts";
import { HUB_USER } from "./control-plane/rbac.ts";
import { LabError } from "./errors.ts";
import type { ExecTarget } from "./hosts/command.ts";
import { LabHost } from "./hosts/host.ts";
import type { Pod } from "./hosts/pod.ts";
import { NameServer } from "./network/dns/name-server.ts";
import { Underlay } from "./network/underlay.ts";
import { checkMachine, requireProgram } from "./preflight.ts";
import { Capture, leakFilter } from "./probes/capture.ts";
import type { PathEnd } from "./probes/paths.ts";
import { PingStream } from "./probes/stream.ts";
import type { ResolvedHost } from "./scenario/addressing.ts";
import { INTERNET } from "./scenario/blueprint.ts";
import type { Scenario } from "./scenario/scenario.ts";
import { StateFolder } from "./state-folder.ts";

export interface LabOptions {
  /** Path of the built `lab` program, whose hidden subcommands run the helper processes. */
  readonly program: string;
  /** The `kg` command, without flags. */
  readonly kg: readonly string[];
  /** The WireGuard implementation of external peers. `kernel` needs the module. @default "userspace" */
  readonly wireguard?: "userspace" | "kernel" | undefined;
  /** @default the LAB_API environment variable, or "embedded" */
  readonly api?: ApiKind | undefined;
  /** Cancels `Lab.start`, which then cleans up and rejects. It has no effect on a started lab. */
  readonly signal?: AbortSignal | undefined;
  /** Receives a short description of each startup step. */
  readonly report?: ((step: string) => void) | undefined;
}

/** The default MTU of pods and the mesh link: 1500 minus 80 bytes of WireGuard overhead. */
const MESH_MTU = 1420;

export class Lab {
  readonly scenario: Scenario;
  readonly underlay: Underlay;
  readonly state: StateFolder;
  readonly options: LabOptions;
  /** In scenario order. */
  readonly hosts: readonly LabHost[];
  /** In scenario order. A scenario that declares no clusters has one unnamed cluster. */
  readonly clusters: readonly Cluster[];
  #nameServer: Promise<NameServer> | undefined;
  readonly #cleanups: (() => Promise<void>)[] = [];
  #fileCount = 0;
  #stopped: Promise<void> | undefined;

  private constructor(scenario: Scenario, options: LabOptions, state: StateFolder) {
    this.scenario = scenario;
    this.options = options;
    this.state = state;
    this.underlay = new Underlay(scenario, state);
    this.hosts = this.underlay.blueprint.hosts.map((resolved) => this.#makeHost(resolved));
    const specs = scenario.clusters ?? [{ name: undefined, kg: [] }];
    this.clusters = specs.map(({ name, kg }) => new Cluster(name, this.#hostsOf(name), kg));
  }

  /**
   * Builds the namespaces and links, and starts any control planes with their Node and Peer objects. It does
   * not start `kg`.
   * @throws LabError after removing everything that was built
   */
  static async start(scenario: Scenario, options: LabOptions): Promise<Lab> {
    const { signal } = options;
    const kind = options.api ?? apiKindFromEnvironment(process.env);
    checkMachine(options.wireguard ?? "userspace");
    signal?.throwIfAborted();
    const state = StateFolder.create();
    let lab: Lab | undefined;
    try {
      lab = new Lab(scenario, options, state);
      options.report?.("network namespaces, links and routers");
      await lab.underlay.build();
      signal?.throwIfAborted();
      if (lab.clusters.some((cluster) => cluster.controlPlaneHost !== undefined)) {
        const servers = kind === "real" ? "etcd and kube-apiserver" : "API server";
        const suffix = lab.clusters.length > 1 ? " of each cluster" : "";
        options.report?.(`${servers}${suffix} with Node and Peer objects`);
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
    if (host === undefined) throw new LabError("missing", `cannot find host ${name}`);
    return host;
  }

  /** The Kubernetes nodes of all clusters. */
  get nodes(): LabHost[] {
    return this.clusters.flatMap((cluster) => cluster.nodes);
  }

  /** The external peers of all clusters. */
  get peers(): LabHost[] {
    return this.clusters.flatMap((cluster) => cluster.peers);
  }

  /** @throws LabError `missing` */
  cluster(name: string): Cluster {
    const cluster = this.clusters.find((candidate) => candidate.name === name);
    if (cluster === undefined) throw new LabError("missing", `cannot find cluster ${name}`);
    return cluster;
  }

  /** @throws LabError `missing` unless the scenario has exactly one cluster, with a control plane */
  get controlPlane(): ControlPlane {
    const [cluster, ...others] = this.clusters;
    if (cluster === undefined || others.length > 0) {
      const reason = `scenario ${this.scenario.name} has ${this.clusters.length} clusters`;
      throw new LabError("missing", `cannot choose a control plane: ${reason}`);
    }
    return cluster.controlPlane;
  }

  /** The DNS server of all hosts. It starts on first use, and no name resolves before that. */
  nameServer(): Promise<NameServer> {
    this.#nameServer ??= NameServer.start({
      target: this.underlay.namespace(INTERNET),
      program: this.options.program,
      zoneFile: this.file("zone"),
      log: this.file("dns"),
    });
    return this.#nameServer;
  }

  /** Starts `kg` on all nodes concurrently. */
  async startKg(flags: readonly string[]): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.startKg({ flags })));
  }

  /** Lets kgctl find and reach the agents of all clusters. See `Cluster.publishAgents`. */
  async publishAgents(): Promise<void> {
    await Promise.all(this.clusters.map((cluster) => cluster.publishAgents()));
  }

  /**
   * Adds a pod named `pod-NODE` to every node.
   * @param timeout how long to wait for each CNI configuration, in milliseconds
   */
  async addPodOnEveryNode(timeout = 30_000, signal?: AbortSignal): Promise<Pod[]> {
    return Promise.all(this.nodes.map((node) => node.addPod(`pod-${node.name}`, timeout, signal)));
  }

  /** The host itself as a probe endpoint. */
  async hostPathEnd(host: LabHost, address = host.address, mtu = meshMtuOf(host)): Promise<PathEnd> {
    const addresses = address === host.address ? host.addresses : [address];
    return { name: host.name, address, addresses, mtu, prober: await host.prober() };
  }

  /** Starts a stream of 100 pings a second. */
  stream(from: { readonly target: ExecTarget }, to: string): Promise<PingStream> {
    return PingStream.start(from.target, to, this.file("ping"));
  }

  /** Captures packets in the namespace of a host, a site's router, or `internet`. */
  async capture(namespace: string, filter?: string, link?: string): Promise<Capture> {
    requireProgram("tcpdump", "capture packets");
    return Capture.start({
      target: this.underlay.namespace(namespace),
      filter,
      link,
      log: this.file("capture"),
    });
  }

  /** Captures mesh traffic that crosses the internet unencrypted (see `leakFilter`). */
  captureLeaks(meshPrefixes: readonly string[]): Promise<Capture> {
    return this.capture(INTERNET, leakFilter(meshPrefixes, [ControlPlane.PORT]));
  }

  /** Returns a unique path in the lab's state folder. */
  file(name: string): string {
    this.#fileCount += 1;
    return `${this.state.folder("files")}/${name}.${this.#fileCount}`;
  }

  /** Registers the release of something outside the namespaces. It runs at once if the lab has stopped. */
  onStop(cleanup: () => Promise<void>): void {
    if (this.#stopped === undefined) this.#cleanups.push(cleanup);
    else void cleanup();
  }

  /** Stops all processes and removes the namespaces and the state folder. Idempotent. */
  stop(): Promise<void> {
    this.#stopped ??= this.#tearDown();
    return this.#stopped;
  }

  async #tearDown(): Promise<void> {
    await Promise.all(this.#cleanups.map((cleanup) => cleanup()));
    await Promise.all(this.clusters.map((cluster) => cluster.close()));
    await this.underlay.destroy();
    this.state.remove();
  }

  /** Waits for all starts even if one fails. Otherwise the others could outlive the lab. */
  async #startControlPlanes(kind: ApiKind): Promise<void> {
    const { program, signal } = this.options;
    const starts = this.clusters.map(async (cluster) => {
      const host = cluster.controlPlaneHost;
      if (host === undefined) return;
      const state = cluster.name === undefined ? this.state : this.state.subfolder(`cluster-${cluster.name}`);
      const { hosts } = cluster;
      const extraUsers = cluster.name === undefined ? [] : [HUB_USER];
      const options = {
        kind,
        host,
        hosts,
        underlay: this.underlay,
        state,
        program,
        extraUsers,
        signal,
      };
      cluster.setControlPlane(await ControlPlane.start(options));
    });
    for (const result of await Promise.allSettled(starts)) {
      if (result.status === "rejected") throw result.reason;
    }
  }

  #hostsOf(cluster: string | undefined): LabHost[] {
    return this.hosts.filter(({ resolved: { spec } }) => spec.role !== undefined && spec.cluster === cluster);
  }

  #makeHost(resolved: ResolvedHost): LabHost {
    return new LabHost(resolved, {
      underlay: this.underlay,
      program: this.options.program,
      kg: this.options.kg,
      file: (name) => `${this.state.folder("hosts", resolved.name)}/${name}`,
    });
  }
}

/** On a small uplink, the agent lowers the mesh link and the pods alike. */
function meshMtuOf({ pods }: LabHost): number {
  return Math.min(MESH_MTU, pods[0]?.mtu || MESH_MTU);
}
