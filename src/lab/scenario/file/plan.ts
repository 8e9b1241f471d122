/** What a scenario file stands for: the scenario with all defaults worked out, and how it is run. Pure. */
import type { HostRole, HostSpec, Place, Scenario } from "../scenario.ts";
import type { Expect } from "./expect-schema.ts";
import type { FaultStep } from "./fault-schema.ts";
import { milliseconds } from "./parts.ts";
import type { ScenarioFile } from "./schema.ts";
import type { FileHost, FilePlace } from "./topology-schema.ts";

export interface RunPlan {
  readonly scenario: Scenario;
  readonly wireguard: "auto" | "userspace" | "kernel";
  /** Undefined: what the environment says (LAB_API), else the embedded one. */
  readonly api: "embedded" | "real" | undefined;
  /** Flags of `kg` on every node. */
  readonly kgFlags: readonly string[];
  /** Further ones of single nodes, by name. */
  readonly ownFlags: ReadonlyMap<string, readonly string[]>;
  /** How many pods a node has, by its name. */
  readonly pods: ReadonlyMap<string, number>;
  readonly objects: NonNullable<ScenarioFile["objects"]>;
  readonly ends: ReadonlySet<"pods" | "nodes" | "peers">;
  /** Milliseconds that paths may take to come up. */
  readonly patience: number;
  readonly faults: readonly FaultStep[];
  readonly expect: Expect;
}

/** Kilo's defaults but for the encapsulation: a place of the lab is one LAN, and this kernel may lack IPIP. */
const KG_FLAGS = ["--encapsulate=never"];

/** From TEST-NET-1 (RFC 5737), as the internet's own address is. */
const DEFAULT_CONTROL_PLANE: HostSpec = {
  name: "api",
  public: "192.0.2.2",
  role: { kind: "control-plane" },
};

/** Seconds between keepalives of a peer: below the 30 s after which routers forget UDP flows. */
const KEEPALIVE = 10;

export function planOf(file: ScenarioFile): RunPlan {
  const nodes = hostsOf(file).filter(isNode);
  return {
    scenario: scenarioOf(file),
    wireguard: file.wireguard ?? "auto",
    api: file.api,
    kgFlags: file.kg ?? KG_FLAGS,
    ownFlags: new Map(nodes.map((node) => [node.name, node.kg ?? []])),
    pods: new Map(nodes.map((node) => [node.name, node.pods ?? 1])),
    objects: file.objects ?? [],
    ends: new Set(file.ends ?? ["pods", "nodes", "peers"]),
    patience: milliseconds(file.patience ?? "30s"),
    faults: file.faults ?? [],
    expect: file.expect ?? {},
  };
}

/** All hosts of a file, in its order. */
export function hostsOf(file: ScenarioFile): FileHost[] {
  return [...(file.places ?? []).flatMap((place) => place.hosts), ...(file.hosts ?? [])];
}

type FileNode = Extract<FileHost, { pods?: number }>;

export function isNode(host: FileHost): host is FileNode {
  return host.kind === undefined || host.kind === "node";
}

/** Names of a node's pods, the first one called after it alone. */
export function podNames(node: string, pods: number): string[] {
  return Array.from({ length: pods }, (_, index) =>
    index === 0 ? `pod-${node}` : `pod-${node}-${index + 1}`,
  );
}

function scenarioOf(file: ScenarioFile): Scenario {
  const roles = new Roles(hostsOf(file));
  const places = (file.places ?? []).map((place) => toPlace(place, roles));
  const hosts = (file.hosts ?? []).map((host) => toHost(host, roles));
  const hasControlPlane = hostsOf(file).some((host) => host.kind === "control-plane");
  return { name: file.name, places, hosts: hasControlPlane ? hosts : [...hosts, DEFAULT_CONTROL_PLANE] };
}

function toPlace(place: FilePlace, roles: Roles): Place {
  const { hosts, ...rest } = place;
  return { ...rest, hosts: hosts.map((host) => toHost(host, roles)) };
}

function toHost(host: FileHost, roles: Roles): HostSpec {
  const role = roles.of(host);
  return {
    name: host.name,
    ...(host.public !== undefined && { public: host.public }),
    ...("private" in host && { private: host.private }),
    ...("mtu" in host && { mtu: host.mtu }),
    ...(role !== undefined && { role }),
  };
}

/** Gives hosts their roles, and what files leave open of them: pod CIDRs, addresses of peers. */
class Roles {
  readonly #nodes: readonly FileHost[];
  readonly #peers: readonly FileHost[];

  constructor(hosts: readonly FileHost[]) {
    this.#nodes = hosts.filter(isNode);
    this.#peers = hosts.filter((host) => host.kind === "peer");
  }

  of(host: FileHost): HostRole | undefined {
    if (isNode(host)) {
      const { podCIDR = `10.244.${this.#nodes.indexOf(host) + 1}.0/24`, labels, annotations } = host;
      return { kind: "node", podCIDR, ...(labels && { labels }), ...(annotations && { annotations }) };
    }
    if (host.kind === "peer") {
      const allowedIPs = host.allowedIPs ?? [`10.5.0.${this.#peers.indexOf(host) + 1}/32`];
      return { kind: "peer", allowedIPs, persistentKeepalive: host.persistentKeepalive ?? KEEPALIVE };
    }
    return host.kind === "control-plane" ? { kind: "control-plane" } : undefined;
  }
}
