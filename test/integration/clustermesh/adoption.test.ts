/** How the specs of Peers written by kilo-clustermesh-operator change when the controller adopts them. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type NodeOptions, node } from "../../../src/clustermesh/plan/plan.test-kit.ts";
import type { ApiObject, JsonMap } from "../../../src/lab/control-plane/fake/index.ts";
import type { NodeObject } from "../../../src/mesh/index.ts";
import { type Hub, keyOf, until } from "./clusters.ts";
import { useMeshFixture } from "./fixture.ts";
import { oldPeers } from "./old-operator.ts";

interface Case {
  readonly networks: readonly string[];
  /** By node number. kilo-clustermesh-operator uses the first node as the anchor. */
  readonly nodes: Readonly<Record<number, Partial<NodeOptions>>>;
  /** The expected differences, by their reason. */
  readonly changes: Readonly<Record<string, readonly string[]>>;
}

const NETWORKS = ["10.2.0.0/16", "100.64.2.0/24", "10.102.0.0/16"];

const FULL: Case = {
  networks: [...NETWORKS, "fd00:2::/48", "192.168.12.0/24", "10.22.0.0/16"],
  nodes: {
    1: {},
    2: { external: [], annotations: { endpoint: "203.0.113.2:51820" } },
    3: { external: [] },
    4: { external: [], annotations: { "force-endpoint": "192.168.2.4:51820" } },
    5: { pods: ["10.2.5.0/24", "fd00:2:0:5::/64"] },
    6: { internal: ["192.168.12.6"] },
    7: { internal: ["10.1.1.9"] },
    8: { annotations: { "clustermesh-endpoint": "node-8.example.org:51820" } },
    9: { annotations: { "internal-ip": "192.168.2.99/24" } },
    10: { internal: ["192.168.2.200"] },
    11: { internal: ["192.168.2.200"] },
    12: { key: "", pods: ["10.22.1.0/24"] },
  },
  changes: {
    "a Peer does not carry its own endpoint address": ["b-4 -192.168.2.4/32"],
    "an internal IP in another cluster's network is not exported": ["b-7 -10.1.1.9/32"],
    "the anchor carries a network even if a node has an address in it": ["b-1 +192.168.12.0/24"],
    "a configured endpoint takes precedence over a discovered one": [
      "b-8 -endpoint 198.51.100.42:51820",
      "b-8 +endpoint node-8.example.org:51820",
    ],
    "a node without an endpoint gets a keepalive": ["b-3 +keepalive 25"],
    "every pod CIDR of a dual-stack node is exported": ["b-1 -fd00:2::/48", "b-5 +fd00:2:0:5::/64"],
    "the endpoint that an agent detected is used": ["b-2 +endpoint 203.0.113.2:51820", "b-2 +keepalive 25"],
    "the internal IP that an agent chose is exported": ["b-9 +192.168.2.99/32"],
    "an address of two nodes goes to only one": ["b-11 -192.168.2.200/32"],
    "the pod network of a skipped node does not go to the anchor": ["b-1 -10.22.0.0/16"],
  },
};

const LOCATION: Case = {
  networks: NETWORKS,
  nodes: { 1: { granularity: "location" }, 2: { granularity: "location", wireguardIP: "" } },
  changes: { "a leader carries the networks of its location": ["b-1 +10.2.2.0/24", "b-1 +192.168.2.2/32"] },
};

describe("adopting the Peers of kilo-clustermesh-operator", () => {
  const { startMesh, run } = useMeshFixture();

  const adopted = async ({ networks, nodes: sketches }: Case) => {
    const { hub, b } = await startMesh(1, 1);
    const nodes = Object.entries(sketches).map(([number, sketch]) => sourceNode(Number(number), sketch));
    b.removeNode("b-1");
    for (const each of nodes) b.api.put(json({ apiVersion: "v1", kind: "Node", ...each }));
    const discovered = JSON.stringify({ [keyOf("b-8")]: { IP: "198.51.100.42", Port: 51820, Zone: "" } });
    hub.addNode("a-1", { "discovered-endpoints": discovered });
    allow(hub, "b", networks);
    const targetNodes = hub.api.list("v1", "Node") as unknown as NodeObject[];
    const old = oldPeers({ mesh: "m", source: "b", allowedNetworks: networks, nodes, targetNodes });
    for (const peer of old) hub.api.put(json(peer));
    const before = hub.peers().map((name) => [name, hub.peer(name)] as const);
    run(hub);
    const owners = () => hub.peers().map((name) => hub.peer(name)?.metadata.labels?.["kilomesh.io/owner"]);
    await until("owners", owners, (found) => found.every((owner) => owner !== undefined));
    assert.deepEqual(
      hub.peers().map((name) => hub.peer(name)?.metadata.uid),
      before.map(([, peer]) => peer?.metadata.uid),
    );
    return before.flatMap(([name, peer]) => {
      const changed = changes(specOf(peer), specOf(hub.peer(name)));
      return changed.map((change) => `${name.replace("m--b--", "")} ${change}`);
    });
  };

  for (const [granularity, each] of Object.entries({ full: FULL, location: LOCATION })) {
    it(`keeps their UIDs and makes only the expected changes, with granularity ${granularity}`, async () => {
      assert.deepEqual((await adopted(each)).sort(), Object.values(each.changes).flat().sort());
    });
  }
});

interface Spec {
  readonly allowedIPs: readonly string[];
  readonly endpoint?: {
    readonly dnsOrIP: { readonly dns?: string; readonly ip?: string };
    readonly port: number;
  };
  readonly persistentKeepalive?: number;
  readonly publicKey: string;
}

function specOf(peer: ApiObject | undefined): Spec {
  return peer?.spec as unknown as Spec;
}

function changes(before: Spec, after: Spec): string[] {
  const [old, now] = [itemsOf(before), itemsOf(after)];
  return [
    ...old.filter((item) => !now.includes(item)).map((item) => `-${item}`),
    ...now.filter((item) => !old.includes(item)).map((item) => `+${item}`),
  ];
}

/** Flattens a spec into comparable items. A keepalive of 0 equals none. */
function itemsOf({ allowedIPs, endpoint, persistentKeepalive = 0, publicKey, ...more }: Spec): string[] {
  const { dnsOrIP = {}, port } = endpoint ?? {};
  return [
    ...allowedIPs,
    ...(endpoint === undefined ? [] : [`endpoint ${dnsOrIP.dns ?? dnsOrIP.ip}:${port}`]),
    ...(persistentKeepalive === 0 ? [] : [`keepalive ${persistentKeepalive}`]),
    publicKey,
    ...Object.keys(more),
  ];
}

function sourceNode(number: number, { annotations, ...sketch }: Partial<NodeOptions>): NodeObject {
  const name = `b-${number}`;
  return node({
    name,
    key: keyOf(name),
    pods: [`10.2.${number}.0/24`],
    wireguardIP: `100.64.2.${number}/24`,
    internal: [`192.168.2.${number}`],
    external: [`198.51.2.${number}`],
    granularity: "full",
    annotations: { "last-seen": String(Math.floor(Date.now() / 1000)), ...annotations },
    ...sketch,
  });
}

function allow(hub: Hub, entry: string, allowedNetworks: readonly string[]): void {
  const mesh = hub.mesh("m");
  const clusters = mesh?.spec?.clusters.map((each) =>
    each.name === entry ? { ...each, allowedNetworks } : each,
  );
  hub.api.put(json({ ...mesh, spec: { clusters } }));
}

/** Drops undefined fields, as serialization does. */
function json(value: unknown): JsonMap {
  return JSON.parse(JSON.stringify(value));
}
