/** Random events for an agent: object changes, host drift, API server outages and restarts. */
import fc from "fast-check";
import {
  type FakeNodeOptions,
  keyOf,
  nodeOf,
  peerOf,
} from "../../../../src/agent/testing/fake-cluster.test-kit.ts";
import type { AgentHarness } from "../../../../src/agent/testing/harness.test-kit.ts";
import type { MemoryHost } from "../../../../src/linux/testing/index.ts";
import { prefix } from "../../../../src/mesh/fixtures.test-kit.ts";
import { ANNOTATIONS, ROUTE_PROTOCOL, routeKey } from "../../../../src/mesh/index.ts";

export interface AgentEvent {
  /** Shown in the report of a counterexample. */
  readonly description: string;
  readonly apply: (harness: AgentHarness) => Promise<void> | void;
}

/** Generates one event. The waits range from milliseconds to longer than a session or liveness timeout. */
export function agentEvents(): fc.Arbitrary<AgentEvent> {
  return fc.oneof(
    { weight: 6, arbitrary: nodeChanges() },
    { weight: 3, arbitrary: peerChanges() },
    { weight: 4, arbitrary: fc.constantFrom(...DRIFT) },
    { weight: 3, arbitrary: connections() },
    { weight: 2, arbitrary: fc.constantFrom(...AGENT_FAULTS) },
    { weight: 4, arbitrary: waiting() },
  );
}

/** Ends every injected fault, so that the agent can converge. */
export async function heal(harness: AgentHarness): Promise<void> {
  harness.host.failWhen(undefined);
  harness.host.losePeersOnRead = false;
  harness.silentPeers.clear();
  harness.peersAnswer = true;
  harness.cluster.othersLive = true;
  harness.cluster.othersAhead = 0;
  harness.cluster.synced = true;
  harness.cluster.setNode(nodeOf({ ...OWN, podCIDR: "10.244.0.0/24" }));
  await harness.reconnect();
  harness.cluster.checkInOthers();
}

const OWN = { name: "a1", location: "A" };

function nodeChanges(): fc.Arbitrary<AgentEvent> {
  const sketch: fc.Arbitrary<FakeNodeOptions> = fc
    .record({
      name: fc.constantFrom("a0", "a2", "b1", "b2", "c1"),
      location: fc.constantFrom("A", "B", "C"),
      podCIDR: fc.constantFrom(
        "10.244.1.0/24",
        "10.244.2.0/24",
        "10.244.3.0/24",
        "10.244.4.0/24",
        undefined,
        "x",
      ),
      number: fc.integer({ min: 1, max: 6 }),
      endpoint: fc.constantFrom(
        "203.0.113.1:51820",
        "203.0.113.2:51820",
        "10.0.1.2:51820",
        "node.example:51820",
        "",
      ),
      internalIP: fc.constantFrom("10.0.1.2/24", "10.0.1.3/24", "10.0.2.1/24", "10.0.1.1/24", ""),
      keepalive: fc.constantFrom(undefined, 10),
      locationIPs: fc.constantFrom("", "192.168.1.0/24", "10.0.0.0/8", "no prefix"),
    })
    .map(({ number, locationIPs, ...rest }) => ({
      ...rest,
      key: keyOf(number),
      annotations: { "allowed-location-ips": locationIPs },
    }));
  const set = sketch.map((drawn) =>
    agentEvent(`node ${JSON.stringify(drawn)}`, ({ cluster }) => cluster.setNode(nodeOf(drawn))),
  );
  const gone = fc
    .constantFrom("a2", "b1", "b2")
    .map((name) => agentEvent(`node ${name} is deleted`, ({ cluster }) => cluster.removeNode(name)));
  const annotation = fc
    .tuple(
      fc.constantFrom("a1", "a2", "b1"),
      fc.constantFrom<readonly [string, string | undefined]>(
        [ANNOTATIONS.forceEndpoint, "203.0.113.77:4000"],
        [ANNOTATIONS.forceEndpoint, "bad"],
        [ANNOTATIONS.forceEndpoint, undefined],
        [ANNOTATIONS.leader, ""],
        [ANNOTATIONS.leader, undefined],
        [ANNOTATIONS.key, "bad"],
        [ANNOTATIONS.location, "B"],
        [ANNOTATIONS.persistentKeepalive, "10"],
        ["kilomesh.io/agent", undefined],
      ),
    )
    .map(([name, [annotation, text]]) => {
      return agentEvent(`${name}: ${annotation} is ${text}`, ({ cluster }) =>
        cluster.annotate(name, { [annotation]: text }),
      );
    });
  const own = fc
    .constantFrom("10.244.0.0/24", "10.244.9.0/24", undefined)
    .map((podCIDR) =>
      agentEvent(`own pod CIDR ${podCIDR}`, ({ cluster }) => cluster.setNode(nodeOf({ ...OWN, podCIDR }))),
    );
  return fc.oneof(set, set, gone, annotation, own);
}

function peerChanges(): fc.Arbitrary<AgentEvent> {
  const set = fc
    .record({
      name: fc.constantFrom("lap", "office"),
      number: fc.integer({ min: 4, max: 9 }),
      allowedIPs: fc.subarray([
        "10.5.0.1/32",
        "10.5.0.0/24",
        "10.244.2.0/24",
        "203.0.113.0/24",
        "0.0.0.0/0",
        "bad",
      ]),
      persistentKeepalive: fc.constantFrom(0, 25),
      ip: fc.constantFrom(undefined, "203.0.113.7"),
    })
    .map(({ name, number, ip, ...spec }) => {
      const endpoint = ip === undefined ? {} : { endpoint: { dnsOrIP: { ip }, port: 51820 } };
      const object = peerOf(name, { ...spec, publicKey: keyOf(number), ...endpoint });
      return agentEvent(`Peer ${JSON.stringify(object)}`, ({ cluster }) => cluster.setPeer(object));
    });
  const gone = fc
    .constantFrom("lap", "office")
    .map((name) => agentEvent(`Peer ${name} is deleted`, ({ cluster }) => cluster.removePeer(name)));
  return fc.oneof(set, set, gone);
}

/** Changes that other programs make to the host. Each also has a variant without a kernel notification. */
const DRIFT: readonly AgentEvent[] = [
  drift("the mesh link is deleted", "links", (host) => {
    if (!host.kernel.links.has("mesh")) return;
    host.kernel.removeLink("mesh");
    host.device = undefined;
  }),
  drift("the mesh link is set down", "links", ({ kernel }) => {
    const link = kernel.links.get("mesh");
    if (link !== undefined) kernel.setUp("mesh", link, false);
  }),
  drift("the mesh link has another MTU and no address", "links", ({ kernel }) => {
    const link = kernel.links.get("mesh");
    if (link === undefined) return;
    link.mtu = 1280;
    for (const on of [...link.addresses]) kernel.removeAddress("mesh", link, on);
  }),
  drift("every other route is deleted", "routes", ({ kernel }) => {
    [...kernel.routes.keys()].forEach((key, i) => {
      if (i % 2 === 0) kernel.routes.delete(key);
    });
  }),
  drift("a crashed agent left a route behind", "overrun", ({ kernel }) => {
    const route = {
      kind: "unreachable",
      destination: prefix("10.99.0.0/16"),
      table: 254,
      metric: 7,
    } as const;
    kernel.routes.set(routeKey(route), { route, protocol: ROUTE_PROTOCOL });
  }),
  drift("a foreign route replaces one of ours", "routes", ({ kernel }) => {
    const route = {
      kind: "unicast",
      link: "private",
      destination: prefix("10.244.2.0/24"),
      table: 254,
      metric: 0,
    } as const;
    kernel.routes.set(routeKey(route), { route, protocol: 4 });
  }),
  drift("the foreign route is gone", "routes", ({ kernel }) => {
    for (const [key, { protocol }] of [...kernel.routes]) if (protocol === 4) kernel.routes.delete(key);
  }),
  drift("the rules are flushed, and an unknown one is added", "rules", ({ kernel }) => {
    kernel.rules = [{ priority: 1, to: prefix("10.98.0.0/16"), table: 1107 }];
  }),
  drift("the firewall is flushed", "firewall", (host) => {
    host.firewall = undefined;
  }),
  drift("a set of the firewall is emptied", "firewall", (host) => {
    const { firewall } = host;
    if (firewall !== undefined) host.firewall = { ...firewall, sets: { ...firewall.sets, keep_source: [] } };
  }),
  drift("a peer is removed by hand", "overrun", (host) => {
    const { device } = host;
    if (device !== undefined) host.device = { ...device, peers: device.peers.slice(1) };
  }),
  drift("a peer has other allowed IPs and another keepalive", "overrun", (host) => {
    const { device } = host;
    if (device === undefined) return;
    const peers = device.peers.map((peer, i) =>
      i === 0 ? { ...peer, allowedIPs: [], persistentKeepalive: 99 } : peer,
    );
    host.device = { ...device, peers };
  }),
  drift("the CNI file is gone", "overrun", (host) => {
    host.cni = undefined;
  }),
].flat();

function drift(
  description: string,
  kind: Parameters<MemoryHost["changeExternally"]>[0],
  work: (host: MemoryHost) => void,
): AgentEvent[] {
  return [
    agentEvent(description, ({ host }) => host.changeExternally(kind, () => work(host))),
    agentEvent(`${description}, without a notification`, ({ host }) => {
      const { mutations, fault } = host.kernel;
      host.kernel.fault = undefined;
      work(host);
      host.kernel.fault = fault;
      host.kernel.mutations = mutations;
    }),
  ];
}

function connections(): fc.Arbitrary<AgentEvent> {
  return fc
    .constantFrom("up" as const, "down" as const, "watch-down" as const, "writes-down" as const)
    .map((connection) => {
      return agentEvent(`the API server is ${connection}`, async (harness) => {
        if (connection === "up") await harness.reconnect();
        else harness.cluster.connection = connection;
      });
    });
}

const AGENT_FAULTS: readonly AgentEvent[] = [
  agentEvent("a restart", (harness) => harness.restart()),
  agentEvent("a restart before the first list completes", restartWithoutLists),
  agentEvent("the other agents stop", ({ cluster }) => {
    cluster.othersLive = false;
  }),
  agentEvent("the other agents start again", ({ cluster }) => {
    cluster.othersLive = true;
  }),
  agentEvent("the other nodes' clocks are ahead", ({ cluster }) => {
    cluster.othersAhead = 500;
  }),
  agentEvent("peers do not answer", (harness) => {
    harness.peersAnswer = false;
  }),
  agentEvent("peers answer again", (harness) => {
    harness.peersAnswer = true;
  }),
  agentEvent("b1 sends a handshake from a new address", (harness) => {
    if (harness.host.device?.peers.some(({ publicKey }) => publicKey === keyOf(3)))
      harness.receiveHandshake(keyOf(3), "198.51.100.9:7");
  }),
  agentEvent("the device reads back without peers", ({ host }) => {
    host.losePeersOnRead = true;
  }),
  agentEvent("every third call fails", ({ host }) => {
    host.failWhen((operation, number) =>
      number % 3 === 0 ? new Error(`cannot ${operation}: refused by the test`) : undefined,
    );
  }),
  agentEvent("calls succeed again", ({ host }) => host.failWhen(undefined)),
];

/** An agent must not change the host before it has listed all objects. */
async function restartWithoutLists(harness: AgentHarness): Promise<void> {
  harness.cluster.synced = false;
  const before = [...harness.cluster.nodes];
  harness.cluster.nodes.clear();
  await harness.restart();
  const { mutations } = harness.host;
  await harness.advance(3_000, 250);
  if (harness.host.mutations !== mutations)
    throw new Error("the host was changed before the first complete list");
  harness.cluster.synced = true;
  for (const [name, node] of before) harness.cluster.nodes.set(name, node);
  harness.agent.requestReconcile("nodes");
}

function waiting(): fc.Arbitrary<AgentEvent> {
  return fc.constantFrom(60, 400, 3_000, 20_000, 70_000, 200_000).map((milliseconds) => {
    return agentEvent(`${milliseconds} ms pass`, (harness) =>
      harness.advance(milliseconds, milliseconds > 5_000 ? 500 : 50),
    );
  });
}

function agentEvent(description: string, apply: AgentEvent["apply"]): AgentEvent {
  return { description, apply };
}
