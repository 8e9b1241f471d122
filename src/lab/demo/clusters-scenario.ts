/** The scenario of `lab demo --clusters`: three clusters with different networks and granularities. */
import type { ClusterRanges } from "../control-plane/objects.ts";
import type { HostSpec, Scenario } from "../scenario/scenario.ts";

/** Seconds, for nodes behind NAT. Routers expire idle UDP flows after 30 s. */
const KEEPALIVE = 10;

/** Joined clusters cannot share the default tunnel subnet, so each has its own. */
export const CLUSTER_RANGES = {
  one: {
    name: "one",
    pods: "10.11.0.0/16",
    services: "10.21.0.0/16",
    tunnels: "10.31.0.0/16",
    granularity: "location",
  },
  two: {
    name: "two",
    pods: "10.12.0.0/16",
    services: "10.22.0.0/16",
    tunnels: "10.32.0.0/16",
    granularity: "full",
    keepalive: KEEPALIVE,
  },
  three: {
    name: "three",
    pods: "10.13.0.0/16",
    services: "10.23.0.0/16",
    tunnels: "10.33.0.0/16",
    granularity: "cross",
  },
} as const satisfies Readonly<Record<string, ClusterRanges & { granularity: string }>>;

type ClusterName = keyof typeof CLUSTER_RANGES;

export const CLUSTERS: Scenario = {
  name: "clusters",
  clusters: Object.values(CLUSTER_RANGES).map(({ name, ...ranges }) => ({ name, kg: kgFlags(ranges) })),
  places: [
    {
      name: "one-cloud",
      lan: "10.1.0.0/24",
      hosts: [
        node("one", 1, { public: "203.0.113.11", public6: "2001:db8:1::11" }),
        node("one", 2, { public: "203.0.113.12", public6: "2001:db8:1::12" }),
      ],
    },
    {
      name: "two-home",
      lan: "192.168.2.0/24",
      nat: { address: "198.51.100.7" },
      hosts: [node("two", 1, { public6: "2001:db8:2::11" }), node("two", 2, { public6: "2001:db8:2::12" })],
    },
    {
      name: "three-east",
      lan: "10.3.1.0/24",
      hosts: [
        node("three", 1, { public6: "2001:db8:3::11" }),
        node("three", 2, { public6: "2001:db8:3::12" }),
      ],
    },
    {
      name: "three-west",
      lan: "10.3.2.0/24",
      hosts: [node("three", 3, { public6: "2001:db8:3::13" })],
    },
  ],
  hosts: [
    controlPlane("one", { public: "203.0.113.2", public6: "2001:db8:1::2" }),
    controlPlane("two", { public: "198.51.100.2" }),
    controlPlane("three", { public6: "2001:db8:3::2" }),
  ],
};

function kgFlags({ granularity, tunnels, services }: Omit<(typeof CLUSTER_RANGES)[ClusterName], "name">) {
  const topology = [`--mesh-granularity=${granularity}`, `--subnet=${tunnels}`];
  return ["--encapsulate=never", ...topology, `--service-cidr=${services}`];
}

/** The Nth node of a cluster gets the Nth /24 of its pod range. */
function node(cluster: ClusterName, number: number, addresses: Partial<HostSpec>): HostSpec {
  const podCIDR = CLUSTER_RANGES[cluster].pods.replace("0.0/16", `${number}.0/24`);
  const { keepalive }: ClusterRanges = CLUSTER_RANGES[cluster];
  const annotations =
    keepalive === undefined ? {} : { "kilo.squat.ai/persistent-keepalive": String(keepalive) };
  return {
    name: `${cluster}-${number}`,
    cluster,
    ...addresses,
    role: { kind: "node", podCIDR, annotations },
  };
}

function controlPlane(cluster: ClusterName, addresses: Partial<HostSpec>): HostSpec {
  return { name: `api-${cluster}`, cluster, ...addresses, role: { kind: "control-plane" } };
}
