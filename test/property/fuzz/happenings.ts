/** What can happen to an agent, in any order: objects change, somebody else changes the host, the API server goes, the agent is restarted. */
import fc from "fast-check";
import { keyOf, type NodeSketch, nodeOf, peerOf } from "../../../src/agent/testing/fake-cluster.test-kit.ts";
import type { Stage } from "../../../src/agent/testing/harness.test-kit.ts";
import type { MemoryHost } from "../../../src/linux/testing/index.ts";
import { prefix } from "../../../src/mesh/fixtures.test-kit.ts";
import { ANNOTATIONS, ROUTE_PROTOCOL, routeKey } from "../../../src/mesh/index.ts";

export interface Happening {
  /** For the report of a counterexample. */
  readonly what: string;
  readonly happen: (stage: Stage) => Promise<void> | void;
}

/** One happening. Times pass between two of them, from nothing to longer than any session or freshness lasts. */
export function happenings(): fc.Arbitrary<Happening> {
  return fc.oneof(
    { weight: 6, arbitrary: nodeChanges() },
    { weight: 3, arbitrary: peerChanges() },
    { weight: 4, arbitrary: fc.constantFrom(...DRIFT) },
    { weight: 3, arbitrary: connections() },
    { weight: 2, arbitrary: fc.constantFrom(...LIFE) },
    { weight: 4, arbitrary: waiting() },
  );
}

/** Puts an end to all that keeps an agent from its plan: whoever was away is back, and nothing fails any more. */
export async function heal(stage: Stage): Promise<void> {
  stage.host.failWhen(undefined);
  stage.host.losePeersOnRead = false;
  stage.mute.clear();
  stage.peersAnswer = true;
  stage.cluster.othersLive = true;
  stage.cluster.othersAhead = 0;
  stage.cluster.synced = true;
  stage.cluster.setNode(nodeOf({ ...OWN, podCIDR: "10.244.0.0/24" }));
  await stage.reconnect();
  stage.cluster.checkInOthers();
}

const OWN = { name: "a1", location: "A" };

function nodeChanges(): fc.Arbitrary<Happening> {
  const sketch: fc.Arbitrary<NodeSketch> = fc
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
    happening(`node ${JSON.stringify(drawn)}`, ({ cluster }) => cluster.setNode(nodeOf(drawn))),
  );
  const gone = fc
    .constantFrom("a2", "b1", "b2")
    .map((name) => happening(`node ${name} is deleted`, ({ cluster }) => cluster.removeNode(name)));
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
      return happening(`${name}: ${annotation} is ${text}`, ({ cluster }) =>
        cluster.annotate(name, { [annotation]: text }),
      );
    });
  const own = fc
    .constantFrom("10.244.0.0/24", "10.244.9.0/24", undefined)
    .map((podCIDR) =>
      happening(`own pod CIDR ${podCIDR}`, ({ cluster }) => cluster.setNode(nodeOf({ ...OWN, podCIDR }))),
    );
  return fc.oneof(set, set, gone, annotation, own);
}

function peerChanges(): fc.Arbitrary<Happening> {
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
      return happening(`Peer ${JSON.stringify(object)}`, ({ cluster }) => cluster.setPeer(object));
    });
  const gone = fc
    .constantFrom("lap", "office")
    .map((name) => happening(`Peer ${name} is deleted`, ({ cluster }) => cluster.removePeer(name)));
  return fc.oneof(set, set, gone);
}

/** What others do to the host. Half of it is not even told: the kernel says nothing, or its queue ran over. */
const DRIFT: readonly Happening[] = [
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
    [...kernel.routes.keys()].forEach((place, i) => {
      if (i % 2 === 0) kernel.routes.delete(place);
    });
  }),
  drift("a route of an agent that crashed is there", "overrun", ({ kernel }) => {
    const route = {
      kind: "unreachable",
      destination: prefix("10.99.0.0/16"),
      table: 254,
      metric: 7,
    } as const;
    kernel.routes.set(routeKey(route), { route, protocol: ROUTE_PROTOCOL });
  }),
  drift("a foreign route has the place of one of ours", "routes", ({ kernel }) => {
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
    for (const [place, { protocol }] of [...kernel.routes]) if (protocol === 4) kernel.routes.delete(place);
  }),
  drift("the rules are flushed, and a strange one is there", "rules", ({ kernel }) => {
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
  what: string,
  kind: Parameters<MemoryHost["changedByOthers"]>[0],
  work: (host: MemoryHost) => void,
): Happening[] {
  return [
    happening(what, ({ host }) => host.changedByOthers(kind, () => work(host))),
    happening(`${what}, unseen`, ({ host }) => {
      const { mutations, fault } = host.kernel;
      host.kernel.fault = undefined;
      work(host);
      host.kernel.fault = fault;
      host.kernel.mutations = mutations;
    }),
  ];
}

function connections(): fc.Arbitrary<Happening> {
  return fc
    .constantFrom("up" as const, "away" as const, "deaf" as const, "mute" as const)
    .map((connection) => {
      return happening(`the API server is ${connection}`, async (stage) => {
        if (connection === "up") await stage.reconnect();
        else stage.cluster.connection = connection;
      });
    });
}

const LIFE: readonly Happening[] = [
  happening("a restart", (stage) => stage.restart()),
  happening("a restart while no list is complete", restartWithoutLists),
  happening("others' agents stop", ({ cluster }) => {
    cluster.othersLive = false;
  }),
  happening("others' agents start again", ({ cluster }) => {
    cluster.othersLive = true;
  }),
  happening("others' clocks are ahead", ({ cluster }) => {
    cluster.othersAhead = 500;
  }),
  happening("peers do not answer", (stage) => {
    stage.peersAnswer = false;
  }),
  happening("peers answer again", (stage) => {
    stage.peersAnswer = true;
  }),
  happening("b1 is heard from elsewhere", (stage) => {
    if (stage.host.device?.peers.some(({ publicKey }) => publicKey === keyOf(3)))
      stage.hear(keyOf(3), "198.51.100.9:7");
  }),
  happening("the device reads back without peers", ({ host }) => {
    host.losePeersOnRead = true;
  }),
  happening("every third call fails", ({ host }) => {
    host.failWhen((operation, number) =>
      number % 3 === 0 ? new Error(`cannot ${operation}: refused by the test`) : undefined,
    );
  }),
  happening("calls succeed again", ({ host }) => host.failWhen(undefined)),
];

/** Promise 3: an agent that has not seen all objects takes nothing away. */
async function restartWithoutLists(stage: Stage): Promise<void> {
  stage.cluster.synced = false;
  const before = [...stage.cluster.nodes];
  stage.cluster.nodes.clear();
  await stage.restart();
  const { mutations } = stage.host;
  await stage.advance(3_000, 250);
  if (stage.host.mutations !== mutations)
    throw new Error("the host was changed before the first complete list");
  stage.cluster.synced = true;
  for (const [name, node] of before) stage.cluster.nodes.set(name, node);
  stage.agent.changed("nodes");
}

function waiting(): fc.Arbitrary<Happening> {
  return fc.constantFrom(60, 400, 3_000, 20_000, 70_000, 200_000).map((milliseconds) => {
    return happening(`${milliseconds} ms pass`, (stage) =>
      stage.advance(milliseconds, milliseconds > 5_000 ? 500 : 50),
    );
  });
}

function happening(what: string, happen: Happening["happen"]): Happening {
  return { what, happen };
}
