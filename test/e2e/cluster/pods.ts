/** Probe pods, one per node. Each serves its node's name over HTTP and is a source of pings. */
import { type ExecTarget, execute, run } from "../../../src/lab/hosts/command.ts";
import type { LabHost } from "../../../src/lab/index.ts";
import { type RealCluster, until } from "./cluster.ts";
import { BUSYBOX } from "./node-files.ts";

export interface ProbePod {
  readonly name: string;
  readonly node: string;
  readonly address: string;
  /** Runs commands in the pod's network namespace, with the host's file system. */
  readonly target: ExecTarget;
}

const LABELS = { app: "probe" };
const PROBE_PORT = 8080;

const PROBES = {
  apiVersion: "apps/v1",
  kind: "DaemonSet",
  metadata: { name: "probe", namespace: "default" },
  spec: {
    selector: { matchLabels: LABELS },
    template: {
      metadata: { labels: LABELS },
      spec: {
        tolerations: [{ operator: "Exists" }],
        terminationGracePeriodSeconds: 1,
        containers: [
          {
            name: "probe",
            image: BUSYBOX,
            imagePullPolicy: "Never",
            command: ["sh", "-c", `echo $NODE >/www/index.html; exec httpd -f -p ${PROBE_PORT} -h /www`],
            env: [{ name: "NODE", valueFrom: { fieldRef: { fieldPath: "spec.nodeName" } } }],
          },
        ],
      },
    },
  },
};

interface PodObject {
  readonly metadata: { readonly name: string };
  readonly spec: { readonly nodeName: string };
  readonly status: {
    readonly podIP?: string;
    readonly containerStatuses?: readonly { readonly ready: boolean; readonly containerID?: string }[];
  };
}

const SERVICE = {
  apiVersion: "v1",
  kind: "Service",
  metadata: { name: "probe", namespace: "default" },
  spec: { selector: LABELS, ports: [{ port: 80, targetPort: PROBE_PORT }] },
};

/** Creates the probe pods and their Service if needed, and waits until one pod runs on each node. */
export async function startProbes(cluster: RealCluster): Promise<readonly ProbePod[]> {
  await cluster.apply(PROBES, SERVICE);
  let probes: readonly ProbePod[] = [];
  await until("a pod runs on each node", async () => {
    const found = await Promise.all((await readyPods(cluster)).map((pod) => probeOf(cluster, pod)));
    probes = found.filter((probe) => probe !== undefined);
    return probes.length === cluster.hosts.length;
  });
  return probes;
}

export async function removeProbes(cluster: RealCluster): Promise<void> {
  await cluster.kubectl(["delete", "daemonset,service", "probe", "--cascade=foreground", "--wait"]);
}

async function readyPods({ kubernetes }: RealCluster): Promise<readonly PodObject[]> {
  const path = "/api/v1/namespaces/default/pods?labelSelector=app%3Dprobe";
  const { items } = (await kubernetes.expect("GET", path)) as { items: readonly PodObject[] };
  return items.filter((pod) => pod.status.containerStatuses?.every(({ ready }) => ready));
}

/** Returns undefined if the container is not running. After a reboot, the Pod status is stale for a while. */
async function probeOf(cluster: RealCluster, pod: PodObject): Promise<ProbePod | undefined> {
  const node = pod.spec.nodeName;
  const id = pod.status.containerStatuses?.[0]?.containerID?.replace("containerd://", "") ?? "";
  const target = await enterPodNetwork(cluster, cluster.lab.host(node), id);
  return target && { name: pod.metadata.name, node, address: pod.status.podIP ?? "", target };
}

/** Starts a process that enters only the container's network namespace, so the host's tools stay usable. */
async function enterPodNetwork(
  { programs }: RealCluster,
  host: LabHost,
  container: string,
): Promise<ExecTarget | undefined> {
  const tasks = await host.run([`${programs.containerd}/ctr`, "-n", "k8s.io", "tasks", "ls"]);
  const inner = new RegExp(`^${container}\\s+(\\d+)\\s+RUNNING`, "m").exec(tasks)?.[1];
  if (inner === undefined) return undefined;
  const holder = await host.startDaemon("probe", ["nsenter", "-t", inner, "-n", "--", "sleep", "infinity"]);
  return { name: `a pod on ${host.name}`, pid: holder.pid, wrappers: host.target.wrappers };
}

/** Whether a single ping from a pod or host is answered within two seconds. */
export async function pings({ target }: Pick<ProbePod, "target">, address: string): Promise<boolean> {
  return (await execute(target, ["ping", "-c", "1", "-W", "2", address])).status === 0;
}

/** Whether a TCP connection from a pod to the probe pod at this address opens within two seconds. */
export async function connects({ target }: ProbePod, address: string): Promise<boolean> {
  const connect = `exec 3<>/dev/tcp/${address}/${PROBE_PORT}`;
  return (await execute(target, ["timeout", "2", "bash", "-c", connect])).status === 0;
}

/** Enough that random balancing over a handful of endpoints misses one in about a million runs. */
const REQUESTS = 60;

/** Opens a connection per request, because kube-proxy picks an endpoint per connection. */
const CLIENT_SCRIPT = `for (let i = 0; i < ${REQUESTS}; i += 1)
  require("node:http").get(process.argv[1], { agent: false, timeout: 5000 }, (reply) => reply.pipe(process.stdout))
    .on("timeout", function () { this.destroy(); })
    .on("error", (error) => console.log(error.message));`;

/** Returns the distinct response bodies and error messages that a pod or host gets from a URL, sorted. */
export async function responsesFrom(
  { target }: Pick<ProbePod, "target">,
  url: string,
): Promise<readonly string[]> {
  const lines = (await run(target, [process.execPath, "-e", CLIENT_SCRIPT, url])).trim().split("\n");
  return [...new Set(lines)].sort();
}
