/**
 * A real cluster on hosts of a lab: etcd, API server, controller manager and scheduler on the first of them, and containerd, kubelet and
 * kube-proxy on all. What is not there yet is a network for pods, so its nodes are not ready.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type Kubernetes, startKubernetes } from "../../../src/lab/control-plane/real/index.ts";
import { type Lab, type LabHost, patient } from "../../../src/lab/index.ts";
import { startRelays } from "../../../src/lab/network/relay/launch.ts";
import type { Folder } from "../../../src/lab/state-folder.ts";
import { cgroupOf, removeCgroups, removeStaleCgroups } from "./cgroups.ts";
import { kubeconfigOf } from "./kubeconfig.ts";
import { nodeFiles } from "./node-files.ts";
import { type ClusterPrograms, clusterPrograms } from "./programs.ts";
import { auditFlags } from "./rights.ts";

export interface ClusterOptions {
  readonly lab: Lab;
  /** Its nodes. The first one runs the control plane too and is tainted; it has a public address. */
  readonly hosts: readonly LabHost[];
  /** IPv4 prefix of 16 bits, of which each node gets one of 24 bits for its pods. */
  readonly podRange: string;
  /** Of its services. @default kubeadm's: 10.96.0.0/12 */
  readonly serviceRange?: string | undefined;
  /** Names of nodes whose kube-proxy writes iptables instead of nftables. @default none */
  readonly iptables?: readonly string[] | undefined;
  /** Run the default Kubernetes on etcd 3.4, whichever versions the suite selects. @default false */
  readonly older?: boolean | undefined;
}

/** Ends a command with status 124 that would wait for ever, as `kubectl delete` does for a pod whose node is gone. Helm gives up after 5 minutes itself. */
const LIMITED = ["timeout", "6m"];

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

  /** Starts everything; resolves when all nodes have registered. It ends with its lab. */
  static async start(options: ClusterOptions): Promise<RealCluster> {
    await removeStaleCgroups();
    const programs = await clusterPrograms(options.older);
    const state = options.lab.state.part(`cluster-${controlPlaneOf(options).name}`);
    const kubernetes = await startServers(options, state, programs);
    const cluster = new RealCluster(options, state, kubernetes, programs);
    await cluster.#startControllers();
    await Promise.all(options.hosts.map((host) => cluster.#startNode(host)));
    return cluster;
  }

  /** Runs kubectl as administrator, on the control plane's host, and gives what it printed. */
  kubectl(args: readonly string[], input?: string): Promise<string> {
    const command = [...LIMITED, "kubectl", `--kubeconfig=${this.#adminFile}`, ...args];
    return this.controlPlane.run(command, { input });
  }

  /** Runs another program there that takes a kubeconfig by its flag, e.g. helm. */
  run(program: string, args: readonly string[]): Promise<string> {
    const environment = { HOME: this.#state.folder("home") };
    const command = [...LIMITED, program, `--kubeconfig=${this.#adminFile}`, ...args];
    return this.controlPlane.run(command, { environment });
  }

  /** Applies objects as `kubectl apply` does. */
  async apply(...items: readonly object[]): Promise<void> {
    await this.kubectl(["apply", "-f", "-"], JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  }

  /** The machine dies: all at once, without a word. */
  async kill(host: LabHost): Promise<void> {
    await this.lab.underlay.namespace(host.name).destroy();
  }

  /** The machine starts again, after a power cut where it still runs: with the same disk and cables, and nothing else. */
  async boot(host: LabHost): Promise<void> {
    await this.lab.underlay.reboot(host.name);
    await this.#startNode(host);
  }

  /** Starts what a node runs, and waits for its Node object. */
  async #startNode(host: LabHost): Promise<void> {
    const { lab, kubernetes, programs } = this;
    const { name } = host;
    const { podRange, iptables = [] } = this.#options;
    const folder = lab.underlay.diskFolder(name, "node");
    const files = nodeFiles({
      name,
      folder,
      podRange,
      address: host.address,
      location: host.placed.place?.name ?? name,
      isControlPlane: host === this.controlPlane,
      proxyMode: iptables.includes(name) ? "iptables" : "nftables",
      kubelet: kubeconfigOf(kubernetes, `system:node:${name}`),
      kubeProxy: kubeconfigOf(kubernetes, PROXY),
      ca: kubernetes.ca,
    });
    for (const [file, text] of Object.entries(files)) lab.state.write(`hosts/${name}/node/${file}`, text);
    const cgroup = cgroupOf(lab, host);
    // As after a reboot: a kubelet that finds those of old pods waits for each of them.
    await removeCgroups(cgroup);
    const script = `${process.cwd()}/test/e2e/cluster/node.sh`;
    const paths = [folder, cgroup, programs.containerd, programs.kube, programs.images];
    const node = await host.startDaemon("node", ["bash", script, ...paths]);
    await until(`node ${name} has registered`, async () => {
      if (!node.running) throw new Error(`cannot start node ${name}: it ended\n${node.tail()}`);
      return (await kubernetes.send("GET", `/api/v1/nodes/${name}`)).status === 200;
    });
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
    reach: (port) => ({ path: socketOf(port) }),
  });
}

function controlPlaneOf({ hosts: [first] }: ClusterOptions): LabHost {
  if (first === undefined) throw new Error("cannot start a cluster: it has no hosts");
  return first;
}

/** Milliseconds for what takes some seconds on a machine with nothing else to do. */
const LIMIT = 120_000;

/** Asks until it is so. @param limit milliseconds @throws Error that says what was waited for in vain */
export async function until(what: string, isSo: () => Promise<boolean>, limit = LIMIT): Promise<void> {
  const deadline = Date.now() + patient(limit);
  while (!(await isSo())) {
    if (Date.now() > deadline) throw new Error(`waited ${limit / 1000} s in vain: ${what}`);
    await sleep(200);
  }
}
