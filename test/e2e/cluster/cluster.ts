/**
 * A real Kubernetes cluster on lab hosts. The first host runs etcd, the API server, the controller manager
 * and the scheduler; every host runs containerd, the kubelet and kube-proxy. No pod network is installed, so
 * the nodes start NotReady.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type Kubernetes, startKubernetes } from "../../../src/lab/control-plane/real/index.ts";
import { type Lab, type LabHost, scaledTimeout } from "../../../src/lab/index.ts";
import { startRelays } from "../../../src/lab/network/relay/launch.ts";
import type { Folder } from "../../../src/lab/state-folder.ts";
import { cgroupOf, removeCgroups, removeStaleCgroups } from "./cgroups.ts";
import { kubeconfigOf } from "./kubeconfig.ts";
import { nodeFiles } from "./node-files.ts";
import { type ClusterPrograms, clusterPrograms } from "./programs.ts";
import { auditFlags } from "./rbac.ts";

export interface ClusterOptions {
  readonly lab: Lab;
  /** The nodes. The first also runs the control plane, is tainted, and needs a public address. */
  readonly hosts: readonly LabHost[];
  /** An IPv4 /16, from which each node gets a /24 for its pods. For dual-stack, append `,` and an IPv6 /56. */
  readonly podRange: string;
  /** @default 10.96.0.0/12, as with kubeadm */
  readonly serviceRange?: string | undefined;
  /** Gives each Node its host's IPv6 address as a second InternalIP. @default false */
  readonly dualStackNodes?: boolean | undefined;
  /** The name server of pods. The caller installs it. @default none */
  readonly clusterDns?: string | undefined;
  /** Paths of further Docker archives that the nodes preload. @default none */
  readonly images?: readonly string[] | undefined;
  /** Nodes whose kube-proxy runs in iptables mode instead of nftables mode. @default none */
  readonly iptables?: readonly string[] | undefined;
  /** Sets the Nodes' addresses as a cloud controller does, with these ExternalIPs by name, but no region label. */
  readonly externalIPs?: Readonly<Record<string, string>> | undefined;
  /** Run the default Kubernetes on etcd 3.4, whichever versions the suite selects. @default false */
  readonly older?: boolean | undefined;
}

/**
 * Some commands can hang, such as `kubectl delete` for a pod whose node is gone. The limit is longer than
 * Helm's own timeout of 5 minutes.
 */
const WITH_TIMEOUT = ["timeout", "6m"];

const PORTS = { api: 6443, etcd: 2379, etcdPeer: 2380 };

const ADMIN = "admin";
const PROXY = "system:kube-proxy";
const MANAGER = "system:kube-controller-manager";
const SCHEDULER = "system:kube-scheduler";
const KUBELET_CLIENT = "kube-apiserver-kubelet-client";

export class RealCluster {
  readonly lab: Lab;
  readonly hosts: readonly LabHost[];
  readonly controlPlane: LabHost;
  readonly kubernetes: Kubernetes;
  readonly programs: ClusterPrograms;
  readonly #options: ClusterOptions;
  readonly #state: Folder;
  readonly #adminFile: string;

  private constructor(
    options: ClusterOptions,
    state: Folder,
    kubernetes: Kubernetes,
    programs: ClusterPrograms,
  ) {
    this.lab = options.lab;
    this.hosts = options.hosts;
    this.controlPlane = controlPlaneOf(options);
    this.kubernetes = kubernetes;
    this.programs = programs;
    this.#options = options;
    this.#state = state;
    this.#adminFile = state.write("admin.conf", kubeconfigOf(kubernetes, ADMIN));
  }

  /** Resolves when all nodes have registered. The cluster stops with its lab. */
  static async start(options: ClusterOptions): Promise<RealCluster> {
    await removeStaleCgroups();
    const programs = await clusterPrograms(options.older);
    const state = options.lab.state.subfolder(`cluster-${controlPlaneOf(options).name}`);
    const kubernetes = await startServers(options, state, programs);
    const cluster = new RealCluster(options, state, kubernetes, programs);
    await cluster.#startControllers();
    await Promise.all(options.hosts.map((host) => cluster.#startNode(host)));
    return cluster;
  }

  /** The folder of the control plane's files, including the audit log. */
  get statePath(): string {
    return this.#state.path;
  }

  /** Runs kubectl as administrator on the control plane host and returns its output. */
  kubectl(args: readonly string[], input?: string): Promise<string> {
    const command = [...WITH_TIMEOUT, "kubectl", `--kubeconfig=${this.#adminFile}`, ...args];
    return this.controlPlane.run(command, { input });
  }

  /** Like `kubectl`, for another program that accepts --kubeconfig, such as Helm. */
  run(program: string, args: readonly string[]): Promise<string> {
    const environment = { HOME: this.#state.folder("home") };
    const command = [...WITH_TIMEOUT, program, `--kubeconfig=${this.#adminFile}`, ...args];
    return this.controlPlane.run(command, { environment });
  }

  async apply(...items: readonly object[]): Promise<void> {
    await this.kubectl(["apply", "-f", "-"], JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  }

  /** Simulates a power failure. */
  async kill(host: LabHost): Promise<void> {
    await this.lab.underlay.namespace(host.name).destroy();
  }

  /** Boots the host with only its disk and links preserved. A running host is power-cycled. */
  async boot(host: LabHost): Promise<void> {
    await this.lab.underlay.reboot(host.name);
    await this.#startNode(host);
  }

  /** Starts the node's daemons and waits for its Node object. */
  async #startNode(host: LabHost): Promise<void> {
    const { lab, kubernetes, programs } = this;
    const { name } = host;
    const { podRange, clusterDns, images = [], iptables = [], externalIPs, dualStackNodes } = this.#options;
    const { privateAddress6, publicAddress6 } = host.resolved;
    const folder = lab.underlay.diskFolder(name, "node");
    const files = nodeFiles({
      name,
      folder,
      podRange,
      clusterDns,
      address: host.address,
      address6: dualStackNodes ? (privateAddress6?.split("/")[0] ?? publicAddress6) : undefined,
      location: externalIPs ? undefined : (host.resolved.site?.name ?? name),
      isControlPlane: host === this.controlPlane,
      proxyMode: iptables.includes(name) ? "iptables" : "nftables",
      kubelet: kubeconfigOf(kubernetes, `system:node:${name}`),
      kubeProxy: kubeconfigOf(kubernetes, PROXY),
      ca: kubernetes.ca,
    });
    for (const [file, text] of Object.entries(files)) lab.state.write(`hosts/${name}/node/${file}`, text);
    const cgroup = cgroupOf(lab, host);
    // A reboot would clear the cgroups. A kubelet that finds those of old pods waits for each of them.
    await removeCgroups(cgroup);
    const script = `${process.cwd()}/test/e2e/cluster/node.sh`;
    const paths = [folder, cgroup, programs.containerd, programs.kube, programs.images];
    const node = await host.startDaemon("node", ["bash", script, ...paths, ...images]);
    await until(`node ${name} has registered`, async () => {
      if (!node.running) throw new Error(`cannot start node ${name}: node.sh exited\n${node.tail()}`);
      return (await kubernetes.send("GET", `/api/v1/nodes/${name}`)).status === 200;
    });
    if (externalIPs === undefined) return;
    const addresses = Object.entries({ InternalIP: host.address, ExternalIP: externalIPs[name] }).flatMap(
      ([type, address]) => (address ? { type, address } : []),
    );
    await this.kubectl([
      "patch",
      "node",
      name,
      "--subresource=status",
      "--type=merge",
      `--patch=${JSON.stringify({ status: { addresses } })}`,
    ]);
    await this.kubectl(["taint", "node", name, "node.cloudprovider.kubernetes.io/uninitialized-"]);
  }

  async #startControllers(): Promise<void> {
    const { kube } = this.programs;
    const folder = this.#state.folder("kubernetes");
    const start = async (program: string, user: string, flags: readonly string[]): Promise<void> => {
      const file = this.#state.write(`${program}.conf`, kubeconfigOf(this.kubernetes, user));
      const command = [`${kube}/${program}`, `--kubeconfig=${file}`, "--leader-elect=false", ...flags];
      await this.controlPlane.startDaemon(program, command);
    };
    await start("kube-scheduler", SCHEDULER, []);
    await start("kube-controller-manager", MANAGER, [
      "--use-service-account-credentials",
      `--service-account-private-key-file=${folder}/service-account.key`,
      `--root-ca-file=${folder}/pki/ca.crt`,
      "--allocate-node-cidrs",
      `--cluster-cidr=${this.#options.podRange}`,
    ]);
  }
}

async function startServers(
  options: ClusterOptions,
  state: Folder,
  { apiServer, etcd }: ClusterPrograms,
): Promise<Kubernetes> {
  const host = controlPlaneOf(options);
  const { address } = host;
  const { program } = options.lab.options;
  const socketOf = await startRelays({ host, address, ports: [PORTS.api, PORTS.etcd], state, program });
  const folder = state.folder("kubernetes");
  const kubeletClient = `${folder}/pki/client-${KUBELET_CLIENT}`;
  return startKubernetes({
    programs: { apiServer, etcd },
    folder,
    address,
    ports: PORTS,
    clients: [
      { name: KUBELET_CLIENT, groups: ["system:masters"] },
      ...[PROXY, MANAGER, SCHEDULER].map((name) => ({ name })),
      ...options.hosts.map(({ name }) => ({ name: `system:node:${name}`, groups: ["system:nodes"] })),
    ],
    flags: [
      `--kubelet-client-certificate=${kubeletClient}.crt`,
      `--kubelet-client-key=${kubeletClient}.key`,
      "--kubelet-preferred-address-types=InternalIP",
      ...auditFlags(state),
      ...(options.serviceRange === undefined ? [] : [`--service-cluster-ip-range=${options.serviceRange}`]),
    ],
    start: (name, command) => host.startDaemon(name, command),
    connectOptions: (port) => ({ path: socketOf(port) }),
  });
}

function controlPlaneOf({ hosts: [first] }: ClusterOptions): LabHost {
  if (first === undefined) throw new Error("cannot start a cluster: it has no hosts");
  return first;
}

/** Milliseconds. The awaited conditions take a few seconds on an idle machine. */
const LIMIT = 120_000;

/** Polls until the condition holds. @param limit milliseconds */
export async function until(what: string, condition: () => Promise<boolean>, limit = LIMIT): Promise<void> {
  const deadline = Date.now() + scaledTimeout(limit);
  while (!(await condition())) {
    if (Date.now() > deadline) throw new Error(`timed out after ${limit / 1000} s waiting until ${what}`);
    await sleep(200);
  }
}
