/** The Kubernetes objects of a simulated cluster. */
import { PEER_CRD } from "../../src/api/index.ts";
import type { JsonMap } from "../../src/lab/control-plane/fake/index.ts";
import { agentDaemonSet, agentPod } from "../../src/lab/control-plane/objects.ts";
import { CLUSTERMESH_LABELS, type Granularity } from "../../src/mesh/index.ts";
import { endpointOf, fleetNode, keysOf, type NodeIdentity } from "../agent/nodes.ts";
import { quantity } from "../harness.ts";

export interface Shape {
  readonly nodes: number;
  /** At least 3, with 2 to 240 nodes in the first. */
  readonly locations: number;
  readonly granularity: Granularity;
}

export const SHAPES = {
  "5": { nodes: 5, locations: 3, granularity: "location" },
  "100": { nodes: 100, locations: 10, granularity: "location" },
  "5000-50": { nodes: 5_000, locations: 50, granularity: "location" },
  "5000-1000": { nodes: 5_000, locations: 1_000, granularity: "location" },
  "5000-full": { nodes: 5_000, locations: 50, granularity: "full" },
} as const satisfies Record<string, Shape>;

export function describeShape({ nodes, locations, granularity }: Shape): string {
  const layout = granularity === "full" ? "as a full mesh" : `in ${quantity(locations)} locations`;
  return `${quantity(nodes)} nodes ${layout}`;
}

/** The Peer that has never connected. */
export const OFFLINE_PEER = "laptop-2";

const REGIONS = ["ap-south", "eu-central", "eu-west", "sa-east", "us-east", "us-west"];

/** An estimate of what a real pod has beyond the lab's: managedFields, volumes, tolerations and conditions. */
const POD_PADDING_BYTES = 6_000;

/** Above the indexes of all nodes. */
const FIRST_PEER_INDEX = 60_000;

export function identitiesOf({ nodes, locations }: Shape): NodeIdentity[] {
  return Array.from({ length: nodes }, (_, index) => {
    const [site, position] = [index % locations, Math.floor(index / locations)];
    const location = `${REGIONS[site % REGIONS.length]}-${Math.floor(site / REGIONS.length) + 1}`;
    return {
      index: index + 1,
      name: `${location}-node-${String(position + 1).padStart(3, "0")}`,
      location,
      internal: `172.${16 + (site >> 8)}.${site & 255}.${11 + position}`,
    };
  });
}

/** @param now Unix seconds */
export function clusterObjects(shape: Shape, now: number): JsonMap[] {
  const identities = identitiesOf(shape);
  const flags = [`--mesh-granularity=${shape.granularity}`];
  const annotations = { "bench/padding": "f:".repeat(POD_PADDING_BYTES / 2) };
  const pods = identities.map(({ name, internal }) => {
    const pod = agentPod(name, internal, flags);
    return { ...pod, metadata: { ...pod.metadata, annotations } };
  });
  return [
    PEER_CRD,
    ...identities.map((identity) => fleetNode(identity, { ...shape, now })),
    ...peers(shape),
    agentDaemonSet(flags, shape.nodes),
    ...pods,
  ] as unknown as JsonMap[];
}

/** Laptops, and the two gateways of a joined cluster. */
function peers({ nodes }: Shape) {
  const laptops = Array.from({ length: Math.min(20, 2 + Math.floor(nodes / 50)) }, (_, index) => ({
    metadata: { name: `laptop-${index + 1}` },
    spec: { allowedIPs: [`10.5.0.${index + 1}/32`], persistentKeepalive: 25 },
  }));
  const labels = { [CLUSTERMESH_LABELS.mesh]: "fleet", [CLUSTERMESH_LABELS.source]: "staging" };
  const gateways = [1, 2].map((number) => {
    const [ip, port] = endpointOf(FIRST_PEER_INDEX + number).split(":");
    return {
      metadata: { name: `fleet--staging--gateway-${number}`, labels },
      spec: {
        allowedIPs: [`10.128.${number}.0/24`, `10.6.0.${number}/32`],
        endpoint: { dnsOrIP: { ip }, port: Number(port) },
      },
    };
  });
  return [...laptops, ...gateways].map(({ metadata, spec }, index) => ({
    apiVersion: "kilo.squat.ai/v1alpha1",
    kind: "Peer",
    metadata,
    spec: { ...spec, publicKey: keysOf(FIRST_PEER_INDEX + index).publicKey },
  }));
}
