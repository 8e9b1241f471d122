/** Generates clusters together with what can go wrong around them, as plain data. */
import fc from "fast-check";
import { type Address, hostPrefix, type Prefix } from "../../../../src/ip/index.ts";
import { prefix } from "../../../../src/mesh/fixtures.test-kit.ts";
import { type Cluster, clusters, type SimulatedHost } from "../generators/clusters.ts";

export interface Scenario {
  /** Before the faults. Its agents have configured their hosts once. */
  readonly cluster: Cluster;
  readonly faults: readonly NodeFault[];
  readonly peers: readonly PeerDraft[];
  /** Whether the faulty Nodes and the Peers are older than all other Nodes. Otherwise they are newer. */
  readonly areIncumbents: boolean;
  /** Whether the agents have seen what the others published after the faults. */
  readonly isSettled: boolean;
  /** Whether the hosts have lost their earlier configuration, as in a reboot. Block lists are kept. */
  readonly hasRebooted: boolean;
  /** Whether the announced endpoints are still untried, have answered, or have failed. */
  readonly endpoints: "new" | "answered" | "failed";
  readonly apiServer: Address;
  /** The agents have not heard from it for so long that they try to reach it outside the mesh. */
  readonly isApiServerSilent: boolean;
  /** A gateway whose claim all agents have received directly. */
  readonly claimant: string | undefined;
  /** The names of the hosts on which other programs interfere. */
  readonly victims: readonly string[];
}

/** None changes a node's location, because the planner must trust that label. */
export type NodeFault = { readonly node: string } & (
  | { readonly kind: "deleted" | "stale" | "never started" }
  | { readonly kind: "cloned"; readonly original: string }
  | { readonly kind: "pod CIDR"; readonly range: Prefix }
  | { readonly kind: "allowed-location-ips"; readonly range: Prefix }
  | { readonly kind: "force-endpoint" | "force-internal-ip"; readonly address: Address | undefined }
  | { readonly kind: "granularity"; readonly granularity: "full" | "location" }
);

export interface PeerDraft {
  readonly allowedIPs: readonly Prefix[];
  readonly endpoint: Address | undefined;
  /** The node whose key it has, if it has none of its own. */
  readonly keyOf: string | undefined;
}

/** Each is given in both families, and named after what it collides with in `clusters`. */
const RANGES = {
  everything: ["0.0.0.0/0", "::/0"],
  privateNetworks: ["10.0.0.0/8", "fd00::/16"],
  allPods: ["10.244.0.0/16", "fd00:244::/32"],
  firstPods: ["10.244.0.0/24", "fd00:244::/64"],
  secondPods: ["10.244.1.0/24", "fd00:244:1::/64"],
  halfOfPods: ["10.244.1.0/25", "fd00:244:1::/65"],
  unusedPods: ["10.244.99.0/24", "fd00:244:99::/64"],
  pod: ["10.244.1.5/32", "fd00:244:1::5/128"],
  subnet: ["10.4.0.0/16", "fd00:4::/64"],
  tunnelAddress: ["10.4.0.1/32", "fd00:4::1/128"],
  publicIPs: ["203.0.113.0/24", "2001:db8::/64"],
  publicIP: ["203.0.113.1/32", "2001:db8::1/128"],
  lan: ["10.1.0.0/24", "fd00:1:1::/64"],
  internalIP: ["10.0.0.1/32", "fd00:1::1/128"],
  locationIPs: ["192.168.0.0/16", "fd00:192::/32"],
  offices: ["10.5.0.0/16", "fd00:5::/32"],
  office: ["10.5.0.0/24", "fd00:5::/64"],
  laptop: ["10.5.0.7/32", "fd00:5::7/128"],
  datacenter: ["10.9.0.0/16", "fd00:9::/32"],
  server: ["10.9.0.10/32", "fd00:9::10/128"],
  internet: ["198.51.100.50/32", "2001:db8:ff::50/128"],
} as const;

type RangeName = keyof typeof RANGES;

export function scenarios(): fc.Arbitrary<Scenario> {
  return tellingClusters().chain((plain) => {
    const { family } = plain.options.subnet;
    const range = (...names: RangeName[]) =>
      fc.constantFrom(...names.map((name) => prefix(RANGES[name][family === 4 ? 0 : 1])));
    const single = (...names: RangeName[]) => range(...names).map(({ base }) => base);
    const anyRange = range(...(Object.keys(RANGES) as RangeName[]));
    const names = plain.hosts.map(({ name }) => name);
    const node = fc.constantFrom(...names);
    const rarely = <T>(value: fc.Arbitrary<T>) =>
      fc.oneof(fc.constant(undefined), fc.constant(undefined), value);
    const fault = fc.oneof<fc.Arbitrary<NodeFault>[]>(
      fc.record({ node, kind: fc.constantFrom("deleted", "stale", "stale", "never started") }),
      fc.record({ node, kind: fc.constant("cloned"), original: node }),
      fc.record({
        node,
        kind: fc.constant("pod CIDR"),
        range: range("unusedPods", "firstPods", "secondPods", "halfOfPods", "allPods"),
      }),
      fc.record({ node, kind: fc.constant("allowed-location-ips"), range: anyRange }),
      fc.record({
        node,
        kind: fc.constantFrom("force-endpoint", "force-internal-ip"),
        address: fc.option(single("publicIP", "internalIP", "pod", "tunnelAddress", "server"), {
          nil: undefined,
        }),
      }),
      fc.record({ node, kind: fc.constant("granularity"), granularity: fc.constantFrom("full", "location") }),
    );
    const peer = fc.record({
      allowedIPs: fc.array(fc.oneof(range("laptop", "office"), anyRange), { minLength: 1, maxLength: 2 }),
      endpoint: rarely(single("internet", "publicIP", "laptop")),
      keyOf: rarely(node),
    });
    const internalIPs = plain.hosts.flatMap(({ internalIP }) => internalIP?.address ?? []);
    const gateways = plain.hosts.filter(({ publicIP }) => publicIP !== undefined).map(({ name }) => name);
    const foreign = fc.record({
      routed: rarely(range("datacenter", "datacenter", "office", "halfOfPods", "privateNetworks")),
      rule: rarely(fc.constantFrom("all", "pods", "node")),
      priority: fc.constantFrom(100, 30_400),
    });
    const cluster = foreign.map(({ routed, rule, priority }) => ({
      ...plain,
      hosts: plain.hosts.map((host): SimulatedHost => {
        const node = host.internalIP?.address ?? host.publicIP;
        const from = rule && { all: undefined, pods: host.podCIDR, node: node && hostPrefix(node) }[rule];
        return { ...host, routed: routed && [routed], foreignRule: rule && { priority, from } };
      }),
    }));
    return fc.record({
      cluster,
      faults: fc.array(fault, { maxLength: 4 }),
      peers: fc.array(peer, { maxLength: 2 }),
      areIncumbents: fc.constantFrom(false, false, true),
      isSettled: fc.boolean(),
      hasRebooted: fc.boolean(),
      endpoints: fc.constantFrom("answered", "answered", "new", "new", "failed"),
      apiServer: fc.oneof(
        single("internet", "server"),
        ...internalIPs.slice(0, 2).map((ip) => fc.constant(ip)),
      ),
      isApiServerSilent: fc.constantFrom(false, false, true),
      claimant: rarely(fc.constantFrom(...gateways)),
      victims: fc.subarray(names, { minLength: 1 }),
    });
  });
}

/** Favours the clusters of which the most is required: several nodes, no Kilo agent, and no other CNI. */
function tellingClusters(): fc.Arbitrary<Cluster> {
  const isTelling = ({ hosts, options }: Cluster) => options.local && !hosts.some(({ kilo }) => kilo);
  const larger = clusters().filter(({ hosts }) => hosts.length >= 3);
  return fc.oneof(larger.filter(isTelling), larger);
}

/** The hosts as they really are after the faults. */
export function hostsAfter({ cluster, faults }: Scenario): SimulatedHost[] {
  const changeOf = (fault: NodeFault): Partial<SimulatedHost> => {
    if (fault.kind === "pod CIDR") return { podCIDR: fault.range };
    if (fault.kind === "allowed-location-ips") return { locationIP: fault.range };
    const original = cluster.hosts.find(({ name }) => fault.kind === "cloned" && name === fault.original);
    return original === undefined ? {} : { publicKey: original.publicKey };
  };
  return cluster.hosts.map((host) =>
    Object.assign({}, host, ...faults.filter(({ node }) => node === host.name).map(changeOf)),
  );
}

/** Whether the node has one of these faults, or any fault if none is given. */
export function hasFault(
  { faults }: Scenario,
  { name }: SimulatedHost,
  ...kinds: NodeFault["kind"][]
): boolean {
  return faults.some(({ node, kind }) => node === name && (kinds.length === 0 || kinds.includes(kind)));
}

/** Whether the host's agent sees the faults. One whose Node is deleted leaves its host as it is. */
export function hasAgent(scenario: Scenario, host: SimulatedHost): boolean {
  return !hasFault(scenario, host, "deleted", "stale", "never started");
}
