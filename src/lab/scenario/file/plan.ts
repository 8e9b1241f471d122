/** Applies the defaults to a scenario file. Pure. */
import {
  type FamilyName,
  type HostRole,
  type HostSpec,
  OWN_AGENT,
  type Scenario,
  type SiteSpec,
} from "../scenario.ts";
import type { Expect, FaultStep, FileHost, FileSite, OtherAgent, ScenarioFile } from "./schema.ts";
import { parseDuration } from "./schema-types.ts";

export interface RunPlan {
  readonly scenario: Scenario;
  readonly wireguard: "auto" | "userspace" | "kernel";
  /** If undefined, LAB_API decides, and the embedded server is the default. */
  readonly api: "embedded" | "real" | undefined;
  /** Flags of `kg` on every node. */
  readonly kgFlags: readonly string[];
  /** Additional flags, by node name. */
  readonly nodeFlags: ReadonlyMap<string, readonly string[]>;
  /** The programs besides `kg` that nodes can run, by name. */
  readonly agents: ReadonlyMap<string, OtherAgent>;
  /** The name of the agent that a node starts with, by node name. */
  readonly firstAgents: ReadonlyMap<string, string>;
  /** Number of pods, by node name. */
  readonly pods: ReadonlyMap<string, number>;
  readonly objects: NonNullable<ScenarioFile["objects"]>;
  readonly ends: ReadonlySet<"pods" | "nodes" | "peers">;
  /** Milliseconds that paths may take to come up. */
  readonly pathTimeout: number;
  readonly faults: readonly FaultStep[];
  readonly expect: Expect;
}

/** A site is a single LAN and needs no encapsulation, and the kernel may lack IPIP. */
const KG_FLAGS = ["--encapsulate=never"];

/** The address is from TEST-NET-1 (RFC 5737). */
const DEFAULT_CONTROL_PLANE: HostSpec = {
  name: "api",
  public: "192.0.2.2",
  role: { kind: "control-plane" },
};

/** The address is from the documentation prefix (RFC 3849). */
const IPV6_CONTROL_PLANE: HostSpec = {
  name: "api",
  public6: "2001:db8:ffff::2",
  role: { kind: "control-plane" },
};

/** Seconds. Routers expire idle UDP flows after 30 s. */
const KEEPALIVE = 10;

/** A kubelet sets this on its Node. Kilo crashes on a Node that has no annotation at all. */
const KUBELET_ANNOTATIONS = { "volumes.kubernetes.io/controller-managed-attach-detach": "true" };

export function planOf(file: ScenarioFile): RunPlan {
  const nodes = hostsOf(file).filter(isNode);
  return {
    scenario: scenarioOf(file),
    wireguard: file.wireguard ?? "auto",
    api: file.api,
    kgFlags: file.kg ?? KG_FLAGS,
    nodeFlags: new Map(nodes.map((node) => [node.name, node.kg ?? []])),
    agents: new Map(Object.entries(file.agents ?? {})),
    firstAgents: new Map(nodes.map((node) => [node.name, node.agent ?? file.agent ?? OWN_AGENT])),
    pods: new Map(nodes.map((node) => [node.name, node.pods ?? 1])),
    objects: file.objects ?? [],
    ends: new Set(file.ends ?? ["pods", "nodes", "peers"]),
    pathTimeout: parseDuration(file.patience ?? "30s"),
    faults: file.faults ?? [],
    expect: file.expect ?? {},
  };
}

/** The nodes that one of these steps adds to the cluster. They are absent until then. */
export function joiningNodes(steps: readonly FaultStep[]): string[] {
  return steps.flatMap((step) => (step.fault === "join" ? step.host : []));
}

/** All hosts, in file order. */
export function hostsOf(file: ScenarioFile): FileHost[] {
  return [...(file.places ?? []).flatMap((site) => site.hosts), ...(file.hosts ?? [])];
}

type FileNode = Extract<FileHost, { pods?: number }>;

export function isNode(host: FileHost): host is FileNode {
  return host.kind === undefined || host.kind === "node";
}

export function podNames(node: string, pods: number): string[] {
  return Array.from({ length: pods }, (_, index) =>
    index === 0 ? `pod-${node}` : `pod-${node}-${index + 1}`,
  );
}

function scenarioOf(file: ScenarioFile): Scenario {
  const roles = new Roles(hostsOf(file), file.podFamilies ?? ["IPv4"], file.agents && KUBELET_ANNOTATIONS);
  const places = (file.places ?? []).map((site) => toSite(site, roles));
  const hosts = (file.hosts ?? []).map((host) => toHost(host, roles));
  const hasControlPlane = hostsOf(file).some((host) => host.kind === "control-plane");
  const controlPlane = hasIPv6OnlyNode(file) ? IPV6_CONTROL_PLANE : DEFAULT_CONTROL_PLANE;
  return { name: file.name, places, hosts: hasControlPlane ? hosts : [...hosts, controlPlane] };
}

function hasIPv6OnlyNode({ places = [], hosts = [] }: ScenarioFile): boolean {
  const lacksIPv4 = (host: FileHost, site?: FileSite): boolean =>
    isNode(host) &&
    host.public === undefined &&
    (site?.nat === undefined ? host.public6 !== undefined : site.lan === undefined);
  return (
    hosts.some((host) => lacksIPv4(host)) ||
    places.some((site) => site.hosts.some((host) => lacksIPv4(host, site)))
  );
}

function toSite(site: FileSite, roles: Roles): SiteSpec {
  const { hosts, ...rest } = site;
  return { ...rest, hosts: hosts.map((host) => toHost(host, roles)) };
}

function toHost(host: FileHost, roles: Roles): HostSpec {
  const role = roles.of(host);
  return {
    name: host.name,
    ...(host.public !== undefined && { public: host.public }),
    ...(host.public6 !== undefined && { public6: host.public6 }),
    ...("private" in host && { private: host.private }),
    ...("private6" in host && { private6: host.private6 }),
    ...("mtu" in host && { mtu: host.mtu }),
    ...(role !== undefined && { role }),
  };
}

/** Builds host roles, with default pod CIDRs and peer addresses. */
class Roles {
  readonly #nodes: readonly FileHost[];
  readonly #peers: readonly FileHost[];
  readonly #families: readonly FamilyName[];
  readonly #annotations: Readonly<Record<string, string>> | undefined;

  /** @param annotations are added to every node */
  constructor(
    hosts: readonly FileHost[],
    families: readonly FamilyName[],
    annotations?: Readonly<Record<string, string>>,
  ) {
    this.#families = families;
    this.#annotations = annotations;
    this.#nodes = hosts.filter(isNode);
    this.#peers = hosts.filter((host) => host.kind === "peer");
  }

  of(host: FileHost): HostRole | undefined {
    if (isNode(host)) {
      const { labels, externalIP } = host;
      const [podCIDR = "", secondaryPodCIDR] = this.#podCIDRs(host);
      const annotations = this.#annotations
        ? { ...this.#annotations, ...host.annotations }
        : host.annotations;
      return {
        kind: "node",
        podCIDR,
        ...(secondaryPodCIDR && { secondaryPodCIDR }),
        ...(externalIP && { externalIP }),
        ...(labels && { labels }),
        ...(annotations && { annotations }),
      };
    }
    if (host.kind === "peer") {
      const number = this.#peers.indexOf(host) + 1;
      const defaults = { IPv4: `10.5.0.${number}/32`, IPv6: `fd00:5::${number}/128` };
      const allowedIPs = host.allowedIPs ?? this.#families.map((family) => defaults[family]);
      return { kind: "peer", allowedIPs, persistentKeepalive: host.persistentKeepalive ?? KEEPALIVE };
    }
    return host.kind === "control-plane" ? { kind: "control-plane" } : undefined;
  }

  /** An explicit CIDR counts even outside the scenario's families, so that nodes can differ. */
  #podCIDRs(node: FileNode): string[] {
    const number = this.#nodes.indexOf(node) + 1;
    const written = { IPv4: node.podCIDR, IPv6: node.podCIDR6 };
    const defaults = { IPv4: `10.244.${number}.0/24`, IPv6: `fd00:244:0:${number}::/64` };
    const others = (["IPv4", "IPv6"] as const).filter((family) => !this.#families.includes(family));
    return [
      ...this.#families.map((family) => written[family] ?? defaults[family]),
      ...others.flatMap((family) => written[family] ?? []),
    ];
  }
}
