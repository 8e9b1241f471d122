/** Generates planner input: malformed objects, random options and random local facts. */
import fc from "fast-check";
import { projectNode, projectPeer } from "../../../../src/api/index.ts";
import { evaluateLiveness, type Observations } from "../../../../src/health/index.ts";
import { type Address, parseAddress } from "../../../../src/ip/index.ts";
import type { RawObject } from "../../../../src/kube/objects.ts";
import { address, key, learned, meshOptions, NOW, prefix } from "../../../../src/mesh/fixtures.test-kit.ts";
import {
  AGENT_ANNOTATION,
  ANNOTATIONS,
  agentAnnotation,
  type HostState,
  type MeshOptions,
  type Plan,
  type PlanInput,
  planHost,
} from "../../../../src/mesh/index.ts";
import { rawNodes, rawPeers } from "./objects.ts";

export interface FuzzMesh {
  readonly nodes: readonly RawObject[];
  readonly peers: readonly RawObject[];
  readonly options: Partial<MeshOptions>;
  /** The local facts, shared by all hosts of the mesh. */
  readonly facts: Pick<PlanInput, "own"> & Pick<Observations, "outage" | "lastContact" | "receivedAt">;
}

export interface FuzzMeshLimits {
  /** @default 7 */
  readonly nodes?: number;
  /** @default 4 */
  readonly peers?: number;
}

const REGION = "topology.kubernetes.io/region";

/** Generates meshes. In half of them, every node runs a Kilomesh agent. */
export function fuzzMeshes(limits: FuzzMeshLimits = {}): fc.Arbitrary<FuzzMesh> {
  return fc
    .record({
      nodes: rawNodes(limits.nodes ?? 7),
      peers: rawPeers(limits.peers ?? 4),
      allKilomesh: fc.boolean(),
      options: fuzzOptions(),
      facts: ownFacts(),
    })
    .map(({ allKilomesh, nodes, ...mesh }) => ({
      ...mesh,
      nodes: allKilomesh ? nodes.map(withKilomeshAgent) : nodes,
    }));
}

/** Projects the objects as the agent's cache does, and returns the planner's input for one host. */
export function inputOf(mesh: FuzzMesh, hostname: string): PlanInput {
  return {
    hostname,
    now: NOW,
    nodes: mesh.nodes.map(projectNode(REGION)),
    peers: mesh.peers.map(projectPeer),
    options: meshOptions(mesh.options),
    resolve: resolveFuzzName,
    own: mesh.facts.own,
    apiServerLastContact: mesh.facts.lastContact,
    liveness: evaluateLiveness({ ...mesh.facts, now: NOW }),
  };
}

export function planOf(mesh: FuzzMesh, hostname: string): Plan {
  return planHost(inputOf(mesh, hostname));
}

/** Returns every node's name, plus one host without a Node object. */
export function hostnames({ nodes }: FuzzMesh): string[] {
  return [...nodes.map(({ metadata }) => metadata.name), "unknown-host"];
}

export const EMPTY_HOST: HostState = { routes: [], rules: [] };

const NAMES: Readonly<Record<string, readonly string[]>> = {
  "node.example": ["203.0.113.9"],
  "many.example": ["203.0.113.21", "203.0.113.20", "2001:db8::20"],
  "peer.example": ["10.0.0.2"],
};

function resolveFuzzName(name: string): readonly Address[] | undefined {
  return NAMES[name]?.map(parseAddress).filter((found) => found !== undefined);
}

function fuzzOptions(): fc.Arbitrary<Partial<MeshOptions>> {
  const subnet = fc.constantFrom(
    "10.4.0.0/16",
    "10.4.0.0/16",
    "10.4.0.0/30",
    "10.4.0.0/32",
    "10.244.0.0/16",
    "fd00:4::/64",
  );
  return fc.record({
    subnet: subnet.map(prefix),
    granularity: fc.constantFrom("location", "full", "cross"),
    encapsulate: fc.constantFrom("never", "crosssubnet", "always"),
    compatibility: fc.constantFrom("none", "none", "flannel", "cilium"),
    local: fc.boolean(),
    cni: fc.boolean(),
    routeInternalIP: fc.boolean(),
    serviceCIDRs: fc
      .subarray(["10.96.0.0/12", "10.4.0.0/24", "fd00:96::/112"])
      .map((texts) => texts.map(prefix)),
  });
}

function ownFacts(): fc.Arbitrary<FuzzMesh["facts"]> {
  const sources = fc.constantFrom(
    "10.244.1.9:7",
    "192.168.1.7:7",
    "10.5.0.9:7",
    "203.0.113.30:7",
    "[2001:db8::9]:7",
  );
  const session = fc
    .record({
      number: fc.integer({ min: 1, max: 13 }),
      from: sources,
      age: fc.constantFrom(5, 100, 500, -5, -500),
    })
    .map(({ number, from, age }) => learned(key(number), from, age));
  const own = fc.record(
    {
      mtu: fc.constant(1420),
      learned: fc.uniqueArray(session, { maxLength: 4, selector: ({ publicKey }) => publicKey }),
      addresses: fc
        .subarray(["10.0.0.1", "10.0.0.2", "203.0.113.1", "fd00:1::1"])
        .map((texts) => texts.map(address)),
      connected: fc
        .subarray(["10.0.0.0/24", "203.0.113.0/24", "10.5.0.0/24", "10.4.0.0/16", "fd00:1::/64"])
        .map((texts) => texts.map(prefix)),
      apiServer: fc
        .subarray(["10.0.0.1", "203.0.113.99", "10.5.0.5", "10.244.0.5"])
        .map((texts) => texts.map(address)),
    },
    { requiredKeys: ["mtu", "learned"], noNullPrototype: true },
  );
  const outage = fc.record({
    start: fc.constantFrom(NOW - 600, NOW - 70, NOW),
    end: fc.constantFrom(NOW, NOW - 59, NOW - 61),
  });
  const checkIn = fc.tuple(
    fc.constantFrom("n0", "n1", "n10", "N3"),
    fc.constantFrom(NOW, NOW - 59, NOW - 61, NOW + 500),
  );
  return fc.record(
    {
      own,
      outage,
      lastContact: fc.constantFrom(NOW, NOW - 30, NOW - 3600, NOW + 60),
      receivedAt: fc.array(checkIn, { maxLength: 4 }).map((entries) => new Map(entries)),
    },
    { requiredKeys: ["own"], noNullPrototype: true },
  );
}

/** Marks the node's last check-in as made by a Kilomesh agent. */
function withKilomeshAgent(node: RawObject): RawObject {
  const annotations = node.metadata.annotations ?? {};
  const lastSeen = Number(annotations[ANNOTATIONS.lastSeen] ?? NOW);
  const marked = { ...annotations, [AGENT_ANNOTATION]: agentAnnotation("1.0.0", lastSeen) };
  return { ...node, metadata: { ...node.metadata, annotations: marked } };
}
