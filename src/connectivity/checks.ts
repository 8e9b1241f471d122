/** Chooses the nodes for the test pods, and the checks between those pods. Pure. */
import { parseAddress } from "../ip/index.ts";
import { groupBy } from "../mesh/index.ts";
import { ECHO_PORT, type Task } from "./pod/index.ts";

export interface TestNode {
  readonly name: string;
  readonly location: string;
  /** The node that holds its tunnels. Undefined if it is excluded from the mesh. */
  readonly leader: string | undefined;
  readonly isStandby: boolean;
  readonly addresses: readonly string[];
  readonly kubeletPort: number;
}

export interface TestPod {
  /** Also that of its Service. Unique among all clusters. */
  readonly name: string;
  readonly cluster: string;
  readonly namespace: string;
  readonly node: TestNode;
  readonly addresses: readonly string[];
  readonly clusterIPs: readonly string[];
  /** Undefined if the cluster allows no NodePorts. */
  readonly nodePorts: Readonly<Record<Protocol, number>> | undefined;
  /** False with `--route-internal-ip=false`. */
  readonly reachesRemoteNodes: boolean;
  /** Set if its Service is exported: the ClusterSetIPs by cluster, or why it could not be exported. */
  readonly imports?: ReadonlyMap<string, readonly string[]> | string | undefined;
}

export type Protocol = "tcp" | "udp";

export const CHECK_KINDS = [
  "pod",
  "transfer",
  "node",
  "cluster-ip",
  "node-port",
  "api-server",
  "dns",
  "exported-service",
] as const;

export interface Check {
  readonly kind: (typeof CHECK_KINDS)[number];
  readonly protocol: Protocol;
  readonly from: TestPod;
  /** Undefined if the destination is not one of the test's. */
  readonly to?: TestPod | undefined;
  /** What the pod does, or the outcome if it need not be asked. */
  readonly task: Task | { readonly result: "failed" | "skipped"; readonly reason: string };
}

/** A cluster of this size is tested completely, and a pod sends to at most this many others. */
const SMALL = 8;

/** An idle tunnel may need a second handshake attempt, which comes after 5 s. */
const PATIENCE_MS = 6_000;

/** kube-proxy and DNS learn of a new Service some time after its pod is ready. */
const SERVICE_PATIENCE_MS = 15_000;

/** The datagram is fragmented on any usual link. */
const LARGE_BYTES = { tcp: 1_000_000, udp: 4_000 };

const PROTOCOLS = ["tcp", "udp"] as const;

/** In a large cluster, a leader and another node of each location. A plain follower tests more than a standby. */
export function chooseNodes(nodes: readonly TestNode[]): TestNode[] {
  if (nodes.length <= SMALL) return [...nodes];
  const rank = ({ name, leader, isStandby }: TestNode) => (name === leader ? 0 : isStandby ? 2 : 1);
  return [...groupBy(nodes, ({ location }) => location).values()].flatMap((members) =>
    members.toSorted((a, b) => rank(a) - rank(b)).slice(0, 2),
  );
}

export function planChecks(pods: readonly TestPod[]): Check[] {
  return pods.flatMap((from, index) => {
    const targets = targetsOf(pods, index);
    const local = targets.filter(({ cluster }) => cluster === from.cluster);
    const [next] = local;
    const checks: Omit<Check, "from">[] = [
      ...targets.flatMap((to) => echoes("pod", from, to, to.addresses)),
      ...[from, ...local].flatMap((to) => nodeChecks(from, to)),
      ...[from, ...local].flatMap((to) => echoes("cluster-ip", from, to, to.clusterIPs)),
      ...local.flatMap((to) => nodePortChecks(from, to, to.node)),
      ...(next ? nodePortChecks(from, next, from.node) : []),
      { kind: "api-server", protocol: "tcp", task: { action: "api-server", patienceMs: PATIENCE_MS } },
      ...resolves("dns", `${from.name}.${from.namespace}.svc`, from.clusterIPs[0] ?? ""),
      { kind: "dns", protocol: "tcp", task: { action: "connect-to-dns", patienceMs: PATIENCE_MS } },
      ...pods.filter(({ cluster }) => cluster !== from.cluster).flatMap((to) => importChecks(from, to)),
      ...targets.flatMap((to) => echoes("transfer", from, to, to.addresses)),
    ];
    return checks.map((check) => ({ ...check, from }));
  });
}

/** The next and the previous pod, which usually include one of the same location, and others spread between. */
function targetsOf(pods: readonly TestPod[], index: number): TestPod[] {
  const others = pods.length - 1;
  const count = Math.min(others, SMALL);
  const step = (others - 1) / Math.max(1, count - 1);
  return Array.from(
    { length: count },
    (_, i) => pods[(index + 1 + Math.round(i * step)) % pods.length] ?? [],
  ).flat();
}

function echoes(
  kind: Check["kind"],
  from: TestPod,
  to: TestPod,
  addresses: readonly string[],
  ports: Readonly<Record<Protocol, number>> = { tcp: ECHO_PORT, udp: ECHO_PORT },
): Omit<Check, "from">[] {
  const isDirect = kind === "pod" || kind === "transfer";
  return addresses.flatMap((address) => {
    const source = sourceFor(from, address);
    return (source === undefined ? [] : PROTOCOLS).map((protocol) => ({
      kind,
      protocol,
      to,
      task: {
        action: protocol,
        address,
        port: ports[protocol],
        bytes: kind === "transfer" ? LARGE_BYTES[protocol] : 1,
        name: to.name,
        source: kind === "pod" ? source : undefined,
        patienceMs: isDirect ? PATIENCE_MS : SERVICE_PATIENCE_MS,
      },
    }));
  });
}

function sourceFor({ addresses }: TestPod, target: string): string | undefined {
  return addresses.find((own) => parseAddress(own)?.family === parseAddress(target)?.family);
}

function nodeAddresses(from: TestPod, { location, addresses }: TestNode): string[] {
  const isRouted = from.reachesRemoteNodes || location === from.node.location;
  return addresses.filter((address) => isRouted && sourceFor(from, address));
}

/** The kubelet's is the one port on which every node listens. */
function nodeChecks(from: TestPod, to: TestPod): Omit<Check, "from">[] {
  return nodeAddresses(from, to.node).map((address) => ({
    kind: "node",
    protocol: "tcp",
    to,
    task: { action: "connect", address, port: to.node.kubeletPort, patienceMs: PATIENCE_MS },
  }));
}

function nodePortChecks(from: TestPod, to: TestPod, entry: TestNode): Omit<Check, "from">[] {
  if (to.nodePorts === undefined) {
    const task = { result: "skipped", reason: "the cluster refused a Service of type NodePort" } as const;
    return [{ kind: "node-port", protocol: "tcp", to, task }];
  }
  const families = to.clusterIPs.map((address) => parseAddress(address)?.family);
  const addresses = nodeAddresses(from, entry).filter((each) =>
    families.includes(parseAddress(each)?.family),
  );
  return echoes("node-port", from, to, addresses, to.nodePorts);
}

function resolves(kind: Check["kind"], name: string, address: string): Omit<Check, "from">[] {
  return [
    { kind, protocol: "udp", task: { action: "resolve", name, address, patienceMs: SERVICE_PATIENCE_MS } },
  ];
}

function importChecks(from: TestPod, to: TestPod): Omit<Check, "from">[] {
  const check = { kind: "exported-service", protocol: "tcp", to } as const;
  if (to.imports === undefined) return [];
  if (typeof to.imports === "string") return [{ ...check, task: { result: "skipped", reason: to.imports } }];
  const addresses = to.imports.get(from.cluster) ?? [];
  if (addresses[0] === undefined)
    return [{ ...check, task: { result: "failed", reason: "the Service was exported, but not imported" } }];
  return [
    ...echoes(check.kind, from, to, addresses),
    ...resolves(check.kind, `${to.name}.${to.namespace}.svc.clusterset.local.`, addresses[0]),
  ];
}
