/** Peers of the old operator that ours takes over: each change of a spec, and what it is for. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import { type NodeSketch, node } from "../../../src/clustermesh/plan/plan.test-kit.ts";
import type { ApiObject, JsonMap } from "../../../src/lab/control-plane/fake/index.ts";
import type { NodeObject } from "../../../src/mesh/index.ts";
import { type Hub, keyOf, until } from "./clusters.ts";
import { joining } from "./joining.ts";
import { oldPeers } from "./old-operator.ts";

/** A source cluster, and what is other than before in its Peers, by the row of the differences page that says why. */
interface Case {
  readonly networks: readonly string[];
  /** By their numbers. The old operator's anchor is the first. */
  readonly nodes: Readonly<Record<number, Partial<NodeSketch>>>;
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
    W1: ["b-4 -192.168.2.4/32"],
    W2: ["b-7 -10.1.1.9/32"],
    W4: ["b-1 +192.168.12.0/24"],
    W6: ["b-8 -endpoint 198.51.100.42:51820", "b-8 +endpoint node-8.example.org:51820"],
    W9: ["b-3 +keepalive 25"],
    W13: ["b-1 -fd00:2::/48", "b-5 +fd00:2:0:5::/64"],
    "An endpoint that an agent found": ["b-2 +endpoint 203.0.113.2:51820", "b-2 +keepalive 25"],
    "An internal IP that an agent chose": ["b-9 +192.168.2.99/32"],
    "An address that two nodes have": ["b-11 -192.168.2.200/32"],
    "Networks of nodes that are left out": ["b-1 -10.22.0.0/16"],
  },
};

const LOCATION: Case = {
  networks: NETWORKS,
  nodes: { 1: { granularity: "location" }, 2: { granularity: "location", wireguardIP: "" } },
  changes: { W3: ["b-1 +10.2.2.0/24", "b-1 +192.168.2.2/32"] },
};

describe("Peers of the old operator", () => {
  const { joined, run } = joining();

  const adopted = async ({ networks, nodes: sketches }: Case) => {
    const { hub, b } = await joined(1, 1);
    const nodes = Object.entries(sketches).map(([number, sketch]) => sourceNode(Number(number), sketch));
    b.removeNode("b-1");
    for (const each of nodes) b.api.put(json({ apiVersion: "v1", kind: "Node", ...each }));
    const heard = JSON.stringify({ [keyOf("b-8")]: { IP: "198.51.100.42", Port: 51820, Zone: "" } });
    hub.addNode("a-1", { "discovered-endpoints": heard });
    allow(hub, "b", networks);
    const hearing = hub.api.list("v1", "Node") as unknown as NodeObject[];
    const old = oldPeers({ mesh: "m", source: "b", allowedNetworks: networks, nodes, hearing });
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
    it(`change only where the differences page says why, with granularity ${granularity}`, async () => {
      const page = readFileSync("docs/clustermesh-differences.md", "utf8");
      for (const row of Object.keys(each.changes)) assert.ok(page.includes(`\n| ${row} | `), row);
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
  const [old, now] = [wordsOf(before), wordsOf(after)];
  return [
    ...old.filter((word) => !now.includes(word)).map((word) => `-${word}`),
    ...now.filter((word) => !old.includes(word)).map((word) => `+${word}`),
  ];
}

/** All that a spec says. A keepalive of 0 is none. */
function wordsOf({ allowedIPs, endpoint, persistentKeepalive = 0, publicKey, ...more }: Spec): string[] {
  const { dnsOrIP = {}, port } = endpoint ?? {};
  return [
    ...allowedIPs,
    ...(endpoint === undefined ? [] : [`endpoint ${dnsOrIP.dns ?? dnsOrIP.ip}:${port}`]),
    ...(persistentKeepalive === 0 ? [] : [`keepalive ${persistentKeepalive}`]),
    publicKey,
    ...Object.keys(more),
  ];
}

function sourceNode(number: number, { annotations, ...sketch }: Partial<NodeSketch>): NodeObject {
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

/** As it goes over the wire: without what is undefined. */
function json(value: unknown): JsonMap {
  return JSON.parse(JSON.stringify(value));
}
