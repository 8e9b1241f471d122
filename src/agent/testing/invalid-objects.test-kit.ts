/** Plans a small valid mesh with one invalid object added, and compares the results. */
import assert from "node:assert/strict";
import { projectNode, projectPeer } from "../../api/index.ts";
import { type Prefix, subtractPrefixes } from "../../ip/index.ts";
import type { RawObject } from "../../kube/index.ts";
import {
  AGENT_ANNOTATION,
  type HostState,
  type MeshOptions,
  type NodeObject,
  type PeerObject,
  type Plan,
  type PlanInput,
  type ProblemReason,
  planHost,
} from "../../mesh/index.ts";
import { keyOf, nodeOf, prefixOf } from "./fake-cluster.test-kit.ts";

const REGION = "topology.kubernetes.io/region";

/** The valid nodes. */
const HOSTS = ["a1", "a2", "b1"] as const;

/** The invalid object's name. It sorts last, so that it does not renumber the other locations. */
export const BAD = "z9";

export const GOOD_KEYS = [keyOf(1), keyOf(2), keyOf(3), keyOf(4)] as const;

/** A JSON value, as an API server might send it. */
type Fields = Readonly<Record<string, unknown>>;

/** A valid Node with overrides. Annotations use short names, and `undefined` removes a field. */
export function badNode(
  change: { annotations?: Fields; labels?: Fields; spec?: Fields; status?: Fields } = {},
): RawObject {
  const node = nodeOf({
    name: BAD,
    location: "Z",
    key: keyOf(9),
    endpoint: "192.0.2.9:51820",
    internalIP: "10.0.9.1/24",
    podCIDR: "10.244.9.0/24",
  });
  const annotations = Object.entries(change.annotations ?? {}).map(([name, value]) => [
    `kilo.squat.ai/${name}`,
    value,
  ]);
  return {
    metadata: {
      name: BAD,
      labels: { ...node.metadata.labels, ...change.labels } as Record<string, string>,
      annotations: { ...node.metadata.annotations, ...Object.fromEntries(annotations) },
    },
    spec: { ...node.spec, ...change.spec },
    status: change.status,
  };
}

/** A valid Peer with overrides. A value that is not an object replaces the whole spec. */
export function badPeer(spec: unknown): RawObject {
  const good = {
    publicKey: keyOf(9),
    allowedIPs: ["10.9.0.0/24"],
    endpoint: { dnsOrIP: { ip: "192.0.2.9" }, port: 51820 },
    persistentKeepalive: 25,
  };
  const isObject = typeof spec === "object" && spec !== null && !Array.isArray(spec);
  return { metadata: { name: BAD }, spec: isObject ? { ...good, ...spec } : spec };
}

/** The plan of each valid node when the given object is added. With `mixed`, b1 runs Kilo. */
export function plansWith(
  bad: { node?: RawObject; peer?: RawObject; mixed?: boolean } = {},
): Map<string, Plan> {
  const good = goodNodes().map((node) =>
    bad.mixed && node.metadata.name === "b1" ? withoutOurAgent(node) : node,
  );
  const nodes = [...good, ...(bad.node === undefined ? [] : [projectNode(REGION)(bad.node)])];
  const peers = [...goodPeers(), ...(bad.peer === undefined ? [] : [projectPeer(bad.peer)])];
  return new Map(HOSTS.map((hostname) => [hostname, planHost(inputOf(hostname, nodes, peers))]));
}

/** The problems reported for the invalid object, sorted. */
export function reasonsOf(plan: Plan): ProblemReason[] {
  const own = plan.problems.filter(({ object }) => object.name === BAD);
  return [...new Set(own.map(({ reason }) => reason))].sort();
}

/** Asserts that only the invalid object is reported, and that the messages are short. */
export function assertOnlyBadReported(plans: ReadonlyMap<string, Plan>): void {
  const reported = [...plans.values()].map(({ problems }) => problems);
  for (const { object, message } of reported.flat()) {
    assert.equal(object.name, BAD, `${object.kind}/${object.name}: ${message}`);
    assert.ok(message.length < 500, `${message.length} characters`);
  }
}

/** Asserts that every host has the same desired state in both sets of plans. */
export function assertSamePlans(
  actual: ReadonlyMap<string, Plan>,
  expected: ReadonlyMap<string, Plan>,
  what: string,
): void {
  for (const [hostname, plan] of actual) {
    assert.equal(textOf(plan.state), textOf(expected.get(hostname)?.state), `${what} on ${hostname}`);
  }
}

/** Asserts that adding the invalid object removes or changes nothing on any host. */
export function assertUnaffected(
  actual: ReadonlyMap<string, Plan>,
  without: ReadonlyMap<string, Plan>,
  what: string,
): void {
  for (const [hostname, { state, ready }] of actual) {
    const before = without.get(hostname);
    assert.ok(before);
    assert.equal(ready, before.ready, `${what}: ${hostname} is a member`);
    const has = new Set(entriesOf(state));
    const lost = entriesOf(before.state).filter((entry) => !has.has(entry));
    assert.deepEqual(
      [...lost, ...uncovered(before.state, state)],
      [],
      `${what}: entries lost on ${hostname}`,
    );
  }
}

/** One text for each peer, route, rule and setting. */
function entriesOf({ mesh, tunnel, routes, rules, cni }: HostState): string[] {
  const { device, ...link } = mesh ?? {};
  const { peers = [], ...settings } = device ?? {};
  return [link, settings, tunnel, cni, ...peers, ...routes, ...rules].map(textOf);
}

/** Firewall set elements that are no longer covered. Adjacent prefixes may have been merged. */
function uncovered(before: HostState, after: HostState): string[] {
  const sets: Readonly<Record<string, readonly Prefix[]>> = { ...after.firewall?.sets };
  return Object.entries({ ...before.firewall?.sets }).flatMap(([set, prefixes]) => {
    const missing = prefixes.flatMap((prefix) => subtractPrefixes(prefix, sets[set] ?? []));
    return missing.map(({ text }) => `${set}: ${text}`);
  });
}

function textOf(value: unknown): string {
  return JSON.stringify(value, (_, field) => (typeof field === "bigint" ? `${field}` : field)) ?? "";
}

function goodNodes(): NodeObject[] {
  const sketches = [
    { name: "a1", location: "A", endpoint: "198.51.100.1:51820", internalIP: "10.0.1.1/24" },
    { name: "a2", location: "A", endpoint: "10.0.1.2:51820", internalIP: "10.0.1.2/24" },
    { name: "b1", location: "B", endpoint: "203.0.113.1:51820", internalIP: "10.0.2.1/24" },
  ];
  return sketches.map((sketch, i) => nodeOf({ ...sketch, podCIDR: `10.244.${i}.0/24`, key: keyOf(i + 1) }));
}

function withoutOurAgent({ metadata, ...node }: NodeObject): NodeObject {
  const { [AGENT_ANNOTATION]: _, ...annotations } = metadata.annotations ?? {};
  return { ...node, metadata: { ...metadata, annotations } };
}

function goodPeers(): PeerObject[] {
  return [{ metadata: { name: "lap" }, spec: { publicKey: GOOD_KEYS[3], allowedIPs: ["10.5.0.1/32"] } }];
}

function inputOf(hostname: string, nodes: readonly NodeObject[], peers: readonly PeerObject[]): PlanInput {
  const now = Math.floor(Date.now() / 1000);
  return {
    hostname,
    now,
    nodes,
    peers,
    options: OPTIONS,
    own: { mtu: 1420, learned: [] },
    resolve: () => undefined,
  };
}

const OPTIONS: MeshOptions = {
  subnet: prefixOf("10.4.0.0/16"),
  granularity: "location",
  encapsulate: "never",
  compatibility: "none",
  local: true,
  topologyLabel: REGION,
  port: 51820,
  serviceCIDRs: [],
  cni: true,
  routeInternalIP: true,
};
