/** A newer Node or Peer never takes the traffic of an incumbent, and is named in a problem. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ANNOTATIONS } from "../facts/annotations.ts";
import { nodeFacts } from "../facts/node.ts";
import { withAnnotations } from "../facts/own-annotations.ts";
import {
  K1,
  K2,
  K3,
  KP,
  key,
  laptopPeer,
  NOW,
  type NodeSketch,
  node,
  peer,
  planInput,
  twoLocations,
  versionWithLevel,
} from "../fixtures.test-kit.ts";
import type { NodeObject, PeerObject } from "../objects.ts";
import { finish } from "../steps.ts";
import { segmentLeaders } from "../topology/leader.ts";
import { planMember } from "./clone.ts";
import { allowedIPs, drops, endpointOf, plan, problems, routes, set, unreachable } from "./plan.test-kit.ts";
import type { Plan } from "./plan.ts";

const KN = key(9);
const OF_B1 = ["10.0.2.1/32", "10.4.0.2/32", "10.244.2.0/24"];

function created<Created extends NodeObject | PeerObject>(year: number, object: Created): Created {
  return { ...object, metadata: { ...object.metadata, creationTimestamp: `${year}-01-01T00:00:00Z` } };
}

const holding = (address: string) => ({ "wireguard-ip": `${address}/16` });

/** Two running locations, and the newcomer a0, whose name and location sort first. */
function cluster(
  newcomer?: Partial<NodeSketch>,
  b1: Partial<NodeSketch> = {},
  all: Partial<NodeSketch> = {},
) {
  const running = twoLocations({
    a1: { ...all, annotations: holding("10.4.0.1") },
    a2: all,
    b1: { ...all, ...b1, annotations: { ...holding("10.4.0.2"), ...b1.annotations } },
  }).map((object) => created(2020, object));
  if (newcomer === undefined) return running;
  const addresses = { endpoint: "192.0.2.1:51820", internalIP: "10.0.3.1/24", podCIDR: "10.244.3.0/24" };
  return [
    ...running,
    created(2023, node({ name: "a0", location: "0", key: KN, ...addresses, ...all, ...newcomer })),
  ];
}

/** Plans a1, and checks that the order of the objects does not matter. */
function onA1(nodes: NodeObject[], peers: PeerObject[] = []): Plan {
  const planned = plan("a1", { nodes, peers });
  const reversed = plan("a1", { nodes: nodes.toReversed(), peers: peers.toReversed() });
  assert.deepEqual([reversed.state, reversed.problems], [planned.state, planned.problems]);
  return planned;
}

const leaders = ({ topology }: Plan) => topology.segments.map(({ leader }) => leader.name);

describe("a clone", () => {
  const CLONES: Record<string, Partial<NodeSketch>> = {
    "in another location": { key: K3 },
    "that has announced a tunnel address": { key: K3, annotations: holding("10.4.0.3") },
    "in the same location": { key: K3, location: "B" },
    "with all annotations copied": {
      key: K3,
      location: "B",
      internalIP: "10.0.2.1/24",
      annotations: holding("10.4.0.2"),
    },
    "that would lead a third location": { key: K3, location: "A" },
    "of a follower": { key: K2 },
    "of the planning host": { key: K1 },
  };
  for (const [name, clone] of Object.entries(CLONES)) {
    it(`${name} is left out and named`, () => {
      const planned = onA1(cluster(clone));
      assert.deepEqual(planned.state.mesh, onA1(cluster()).state.mesh);
      assert.deepEqual(routes(planned), routes(onA1(cluster())));
      assert.ok(unreachable(planned).includes("10.244.3.0/24"));
      assert.deepEqual(problems(planned), ["Node a0: duplicate-key"]);
    });

    it(`${name} withholds its key and has no tunnels`, () => {
      const { plan: planned, keyAnnotation } = finish(planMember(planInput("a0", { nodes: cluster(clone) })));
      assert.equal(keyAnnotation, `duplicate:${clone.key}`);
      assert.deepEqual([planned.ready, planned.state.mesh?.up, allowedIPs(planned)], [false, false, {}]);
      assert.deepEqual(problems(planned), ["Host a0: host-left-out", "Node a0: duplicate-key"]);
      for (const incumbent of ["a1", "a2", "b1"])
        assert.equal(
          finish(planMember(planInput(incumbent, { nodes: cluster(clone) }))).keyAnnotation,
          undefined,
        );
    });

    it(`${name} does not change the predicted leaders of the others`, () => {
      const nodes = cluster(clone);
      const facts = nodes.map((object) => nodeFacts(object, { mode: "kilomesh", topologyLabel: "" }).facts);
      const predicted = segmentLeaders(facts, { mode: "kilomesh", granularity: "location" }, new Set());
      assert.deepEqual(
        predicted.map(({ leader }) => leader),
        leaders(onA1(nodes)),
      );
    });
  }

  it("that withholds its key is reported with the incumbent", () => {
    const planned = onA1(cluster({ annotations: { key: `duplicate:${K3}` } }));
    assert.deepEqual(
      planned.problems.map(({ object, message }) => `${object.name} ${message}`),
      ["a0 has the same public key as Node b1 and is excluded from the mesh"],
    );
  });

  it("joins once the older Node is stale, as after a host was renamed", () => {
    const nodes = cluster({ key: K3 }, { lastSeen: NOW - 61 });
    const { plan: planned, keyAnnotation } = finish(planMember(planInput("a0", { nodes })));
    assert.deepEqual([planned.ready, keyAnnotation], [true, undefined]);
    assert.equal(endpointOf(onA1(nodes), K3), "192.0.2.1:51820");
  });

  it("that already leads stays the leader, as older agents elect it", () => {
    const clone = { key: K3, location: "B", annotations: holding("10.4.0.2") };
    const nodes = cluster(clone, { annotations: { "wireguard-ip": "" } });
    assert.deepEqual(leaders(onA1(nodes)), ["a1", "a0"]);
    assert.equal(endpointOf(onA1(nodes), K3), "192.0.2.1:51820");
    assert.equal(finish(planMember(planInput("a0", { nodes }))).keyAnnotation, undefined);
  });

  it("is a follower if it would not lead, or if all agents pass it over", () => {
    const clone = { key: K3, location: "B" };
    for (const nodes of [
      cluster({ ...clone, name: "z" }),
      cluster(clone, {}, { version: versionWithLevel("test") }),
    ]) {
      const planned = onA1(nodes);
      assert.deepEqual(leaders(planned), ["a1", "b1"]);
      assert.ok(allowedIPs(planned)[K3]?.includes("10.244.3.0/24"));
      assert.match(planned.problems[0]?.message ?? "", /as Node b1 and cannot lead/);
    }
  });

  it("that is a follower reaches the location of the incumbent", () => {
    const nodes = cluster({ name: "z", key: K3, location: "A", internalIP: "10.0.1.3/24" });
    assert.ok(routes(plan("z", { nodes })).includes("10.244.2.0/24 via 10.0.1.1 private"));
  });

  it("that leads a location causes the same problems on every host", () => {
    const nodes = cluster({ key: K3, podCIDR: "10.244.0.0/23", annotations: holding("10.4.0.3") });
    for (const host of ["a0", "a1", "a2", "b1"])
      assert.deepEqual(problems(plan(host, { nodes })), ["Node a0: duplicate-key"], host);
  });

  it("stays out beside Kilo too, unless it already leads", () => {
    const withheld = (annotations: NodeSketch["annotations"] = {}) =>
      finish(planMember(planInput("a0", { nodes: cluster({ key: K3, annotations }, { kilo: true }) })))
        .keyAnnotation;
    assert.deepEqual([withheld(), withheld(holding("10.4.0.1"))], [`duplicate:${K3}`, undefined]);
  });

  it("created in the same second loses against the node with a tunnel address", () => {
    const nodes = cluster({ key: K3 }).map((object) => created(2020, object));
    assert.deepEqual(allowedIPs(onA1(nodes)), { [K3]: OF_B1 });
  });

  it("of an older Peer is left out, and a newer Peer loses against both", () => {
    const peers = [
      created(2021, laptopPeer()),
      created(2024, peer("a", { publicKey: KP, allowedIPs: ["10.5.0.2/32"] })),
    ];
    const planned = onA1(cluster({ key: KP }), peers);
    assert.deepEqual(allowedIPs(planned), { [K3]: OF_B1, [KP]: ["10.5.0.1/32"] });
    assert.deepEqual(problems(planned), ["Node a0: duplicate-key", "Peer a: duplicate-key"]);
  });
});

describe("an older Peer", () => {
  it("that is given a running leader's key gets no tunnel, and the leader stays", () => {
    const peers = [created(2019, laptopPeer({ publicKey: K3 }))];
    const planned = onA1(cluster(), peers);
    assert.deepEqual(allowedIPs(planned), { [K3]: OF_B1 });
    assert.deepEqual(problems(planned), ["Peer lap: duplicate-key"]);
    const member = finish(planMember(planInput("b1", { nodes: cluster(), peers })));
    assert.deepEqual([member.keyAnnotation, member.plan.leader], [undefined, true]);
  });

  it("with a supernet leaves the nodes their internal IPs after all of them have been replaced", () => {
    const planned = onA1(cluster(), [created(2019, laptopPeer({ allowedIPs: ["10.0.0.0/16"] }))]);
    assert.deepEqual(allowedIPs(planned)[K3], OF_B1);
    assert.deepEqual(problems(planned), ["Peer lap: peer-overlaps-mesh"]);
  });
});

describe("a newer node", () => {
  const CLAIMS: Record<string, readonly [Partial<NodeSketch>, string]> = {
    "the same internal IP": [{ internalIP: "10.0.2.1/24" }, "10.0.2.1/32"],
    "the same pod CIDR": [{ podCIDR: "10.244.2.0/24" }, "10.244.2.0/24"],
    "an internal IP inside a pod CIDR": [{ internalIP: "10.244.2.5/24" }, "10.244.2.5/32"],
    "a pod CIDR inside a pod CIDR": [{ podCIDR: "10.244.2.128/25" }, "10.244.2.128/25"],
    "a tunnel address as its internal IP": [{ internalIP: "10.4.0.2/24" }, "10.4.0.2/32"],
  };
  for (const [name, [newcomer, claimed]] of Object.entries(CLAIMS)) {
    it(`with ${name} does not get it`, () => {
      const planned = onA1(cluster(newcomer));
      assert.deepEqual(allowedIPs(planned)[K3], OF_B1);
      assert.equal(allowedIPs(planned)[KN]?.includes(claimed), false);
      assert.ok(!routes(planned).some((route) => route.startsWith(`${claimed} via 10.4.0.3`)));
      assert.ok(problems(planned).includes("Node a0: duplicate-prefix"));
      assert.ok(planned.problems.every(({ object }) => object.kind !== "Node" || object.name === "a0"));
    });
  }

  it("does not lead a location in which it duplicates an address, once all agents agree on that", () => {
    const elected = (newcomer: Partial<NodeSketch>, version: string) => {
      const nodes = cluster({ location: "B", ...newcomer }, {}, { version });
      const facts = nodes.map((object) => nodeFacts(object, { mode: "kilomesh", topologyLabel: "" }).facts);
      const predicted = segmentLeaders(facts, { mode: "kilomesh", granularity: "location" }, new Set());
      assert.deepEqual(
        predicted.map(({ leader }) => leader),
        leaders(onA1(nodes)),
      );
      return predicted[1]?.leader;
    };
    const current = versionWithLevel("test");
    for (const [newcomer, claimed] of Object.values(CLAIMS).slice(0, 4))
      assert.deepEqual([elected(newcomer, current), elected(newcomer, "test")], ["b1", "a0"], claimed);
    assert.equal(elected({}, current), "a0");
  });

  it("is reported if its endpoint lies inside an incumbent's pod CIDR", () => {
    const planned = onA1(cluster({ endpoint: "10.244.2.5:51820" }));
    assert.deepEqual(allowedIPs(planned)[K3], OF_B1);
    assert.deepEqual(problems(planned), ["Node a0: duplicate-prefix"]);
  });

  it("blocks no part of an incumbent's pod CIDR, even while it is not ready", () => {
    for (const lastSeen of [NOW, NOW - 3600]) {
      const nodes = cluster({ internalIP: "10.244.2.5/24", podCIDR: "10.244.2.128/25", lastSeen });
      for (const host of ["a1", "a2", "b1"]) {
        const planned = plan(host, { nodes });
        assert.ok(!unreachable(planned).includes("10.244.2.128/25"), host);
        for (const name of ["remote_internal", "absent_internal"] as const)
          assert.ok(!set(planned, name).some((text) => /^10\.244\.2\.(5|128)\//.test(text)), host);
      }
    }
  });

  it("gets no packets from another CNI if its pod CIDR lies inside one that the CNI routes", () => {
    for (const lastSeen of [NOW, NOW - 3600]) {
      const nodes = cluster({ podCIDR: "10.244.1.128/25", lastSeen });
      const planned = plan("a1", { nodes, options: { local: false, compatibility: "flannel" } });
      const isDropped = (pod: string) => drops(planned, "pod", pod, "private", "10.0.1.254");
      assert.deepEqual([isDropped("10.244.1.5"), isDropped("10.244.1.200")], [false, true]);
    }
  });

  it("keeps a pod CIDR that contains older ones, which win by the longest match", () => {
    const planned = onA1(cluster({ podCIDR: "10.244.2.0/23" }));
    assert.deepEqual(allowedIPs(planned)[K3], OF_B1);
    assert.ok(allowedIPs(planned)[KN]?.includes("10.244.2.0/23"));
    assert.deepEqual(problems(planned), ["Node a0: prefix-nested"]);
  });

  it("gets another tunnel address if it announces an incumbent's", () => {
    const planned = onA1(cluster({ annotations: holding("10.4.0.2") }));
    assert.deepEqual(allowedIPs(planned)[K3], OF_B1);
    assert.ok(allowedIPs(planned)[KN]?.includes("10.4.0.3/32"));
    assert.deepEqual(problems(planned), ["Node a0: duplicate-tunnel-address"]);
  });

  it("is not reported for a tunnel address that it picked at the same moment as another", () => {
    const announcing = (lastSeen: number) =>
      problems(
        onA1(
          cluster({ annotations: holding("10.4.0.2"), lastSeen }, {}, { version: versionWithLevel("test") }),
        ),
      );
    assert.deepEqual([announcing(NOW), announcing(NOW - 30)], [[], ["Node a0: duplicate-tunnel-address"]]);
  });

  it("is not assigned a tunnel address that an older Peer uses", () => {
    const planned = onA1(cluster({}), [created(2021, laptopPeer({ allowedIPs: ["10.4.0.3/32"] }))]);
    assert.deepEqual(allowedIPs(planned)[KP], ["10.4.0.3/32"]);
    assert.ok(allowedIPs(planned)[KN]?.includes("10.4.0.4/32"));
  });

  it("takes no address of an older Peer", () => {
    for (const network of ["10.0.3.0/24", "10.0.3.1/32"]) {
      const planned = onA1(cluster({}), [created(2021, laptopPeer({ allowedIPs: [network] }))]);
      assert.deepEqual(allowedIPs(planned)[KP], [network]);
      assert.deepEqual(allowedIPs(planned)[KN], ["10.4.0.3/32", "10.244.3.0/24"]);
      assert.deepEqual(problems(planned), ["Node a0: duplicate-prefix"]);
    }
  });

  it("keeps its internal IP inside a Peer's supernet of older nodes, and its pod CIDR against any Peer", () => {
    const peers = [created(2021, laptopPeer({ allowedIPs: ["10.0.2.0/23", "10.244.3.0/24"] }))];
    assert.deepEqual(allowedIPs(onA1(cluster({}), peers))[KN], [
      "10.0.3.1/32",
      "10.4.0.3/32",
      "10.244.3.0/24",
    ]);
  });
});

describe("a newer Peer", () => {
  it("takes no part of a pod CIDR, and no prefix of an older Peer", () => {
    const newer = peer("a", { publicKey: KN, allowedIPs: ["10.244.2.5/32", "10.5.0.1/32"] });
    const planned = onA1(cluster(), [created(2021, laptopPeer()), created(2023, newer)]);
    assert.deepEqual(allowedIPs(planned), { [K3]: OF_B1, [KP]: ["10.5.0.1/32"], [KN]: [] });
    assert.ok(!unreachable(planned).includes("10.244.2.5/32"));
    assert.deepEqual(problems(planned), ["Peer a: duplicate-prefix", "Peer a: duplicate-prefix"]);
  });

  it("is reported if it overlaps an older Peer, except within one joined cluster", () => {
    const peers = [
      created(2021, laptopPeer()),
      created(2023, peer("a", { publicKey: KN, allowedIPs: ["10.5.0.0/24"] })),
    ];
    assert.deepEqual(problems(onA1(cluster(), peers)), ["Peer a: prefix-nested"]);
    const labels = { "kilo-clustermesh.io/source-cluster": "b" };
    const joined = peers.map((object) => ({ ...object, metadata: { ...object.metadata, labels } }));
    assert.deepEqual(problems(onA1(cluster(), joined)), []);
  });
});

describe("allowed-location-ips", () => {
  const listing = (prefixes: string) => ({ annotations: { "allowed-location-ips": prefixes } });

  it("that are nested are both routed, and the newcomer is reported", () => {
    for (const [older, newer] of [
      ["192.168.0.0/16", "192.168.7.0/24"],
      ["192.168.7.0/24", "192.168.0.0/16"],
    ] as const) {
      const planned = onA1(cluster(listing(newer), listing(older)));
      assert.ok(routes(planned).includes(`${older} via 10.4.0.2 mesh src 10.0.1.1`));
      assert.ok(routes(planned).includes(`${newer} via 10.4.0.3 mesh src 10.0.1.1`));
      assert.ok(allowedIPs(planned)[K3]?.includes(older) && allowedIPs(planned)[KN]?.includes(newer));
      assert.deepEqual(problems(planned), ["Node a0: prefix-nested"]);
    }
  });

  it("that contain pod CIDRs are routed, whichever address they start at", () => {
    for (const range of ["10.244.0.0/16", "10.240.0.0/12"]) {
      const planned = onA1(cluster(listing(range)));
      assert.ok(routes(planned).includes(`${range} via 10.4.0.3 mesh src 10.0.1.1`));
      assert.ok(routes(planned).includes("10.244.2.0/24 via 10.4.0.2 mesh src 10.0.1.1"));
      assert.deepEqual(new Set(problems(planned)), new Set(["Node a0: prefix-nested"]));
    }
  });

  it("that are nested follow Kilo's rules in a mixed mesh", () => {
    const planned = onA1(cluster(listing("192.168.7.0/24"), { ...listing("192.168.0.0/16"), kilo: true }));
    assert.ok(!routes(planned).some((route) => route.startsWith("192.168.7.0/24")));
    assert.deepEqual(problems(planned), ["Node a0: location-ip-left-out"]);
  });

  it("that are equal stay with the incumbent, in either order of locations", () => {
    for (const location of ["0", "Z"]) {
      const planned = onA1(cluster({ ...listing("192.168.7.0/24"), location }, listing("192.168.7.0/24")));
      assert.ok(allowedIPs(planned)[K3]?.includes("192.168.7.0/24"));
      assert.deepEqual(problems(planned), ["Node a0: location-ip-left-out"]);
    }
  });

  it("are not lost to an older Peer that has no tunnel", () => {
    const peers = [created(2019, laptopPeer({ publicKey: K1, allowedIPs: ["192.168.7.0/24"] }))];
    const planned = onA1(cluster(undefined, listing("192.168.7.0/24")), peers);
    assert.deepEqual(allowedIPs(planned), { [K3]: [...OF_B1, "192.168.7.0/24"] });
    assert.deepEqual(problems(planned), ["Peer lap: duplicate-key"]);
  });

  it("that are equal and of the same age go to the last location, as on older agents", () => {
    const nodes = cluster({ ...listing("192.168.7.0/24"), location: "Z" }, listing("192.168.7.0/24"));
    const tied = nodes.map((object) =>
      withAnnotations(created(2020, object), { [ANNOTATIONS.wireguardIP]: "" }),
    );
    const reversed = tied.map((object) =>
      object.metadata.name === "a0" ? withAnnotations(object, { [ANNOTATIONS.location]: "0" }) : object,
    );
    assert.ok(allowedIPs(onA1(tied))[KN]?.includes("192.168.7.0/24"));
    assert.ok(allowedIPs(onA1(reversed))[K3]?.includes("192.168.7.0/24"));
  });

  it("survive a newer Peer or node that overlaps them", () => {
    const nodes = cluster({ internalIP: "192.168.8.1/24" }, listing("192.168.7.0/24,192.168.8.1/32"));
    for (const prefix of ["192.168.7.0/24", "192.168.7.9/32", "192.168.6.0/23"]) {
      const planned = onA1(nodes, [created(2023, laptopPeer({ allowedIPs: [prefix] }))]);
      assert.deepEqual(allowedIPs(planned)[K3], [...OF_B1, "192.168.7.0/24", "192.168.8.1/32"]);
      assert.deepEqual(
        planned.problems.map(({ object }) => object.name),
        ["a0", "lap"],
      );
    }
  });
});
