import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { containsPrefix } from "../../ip/index.ts";
import {
  address,
  type InputSketch,
  K3,
  KP,
  key,
  laptopPeer,
  node,
  planInput,
  prefix,
  twoLocations,
  versionWithLevel,
} from "../fixtures.test-kit.ts";
import { meshGraph } from "../graph/model.ts";
import { CLUSTERMESH_LABELS } from "../names.ts";
import type { PeerObject } from "../objects.ts";
import { TracedMesh, tracePath } from "../trace/index.ts";
import { allowedIPs, drops, plan, problems, routes } from "./plan.test-kit.ts";

const NAMES = ["a1", "a2", "a3", "a4", "b1", "b2"];

/** a1 to a3 and both nodes of b are gateways. a1 and b1 are elected. */
function mesh(sketch: InputSketch = {}, claimant?: string): InputSketch {
  const nodes = NAMES.map((name, i) =>
    node({
      name,
      location: name.charAt(0),
      key: key(i + 1),
      endpoint: `203.0.113.${i + 1}:51820`,
      internalIP: `10.0.${name < "b" ? 1 : 2}.${name.charAt(1)}/24`,
      podCIDR: `10.244.${i}.0/24`,
      version: versionWithLevel("test"),
    }),
  );
  return { nodes, claims: new Map(claimant ? [[claimant, 1]] : []), ...sketch };
}

function withMetadata(peer: PeerObject, metadata: Partial<PeerObject["metadata"]>): PeerObject {
  return { ...peer, metadata: { ...peer.metadata, ...metadata } };
}

function probeAddressOf(name: string, sketch = mesh()): string {
  const gateways = plan(name, sketch).topology.own?.gateways ?? [];
  return `${gateways.find(({ node }) => node.name === name)?.probeAddress.text}/32`;
}

it("sends nothing through a gateway that has lost its state, not even for its static Peers and its pods", () => {
  for (const name of ["a2", "a4"]) {
    const planned = (lostGateways: string[]) =>
      plan(name, mesh({ peers: [laptopPeer()], own: { lostGateways } }, "a2"));
    const [healthy, lost] = [planned([]), planned(["a1"])];
    for (const to of ["10.5.0.1", "10.244.0.9"]) {
      const verdicts = [healthy, lost].map((each) => drops(each, "pod", to, "private", "10.0.1.1"));
      assert.deepEqual(verdicts, [false, true], `${name} to ${to}`);
    }
    assert.equal(drops(lost, "pod", "10.244.2.9", "private", "10.0.1.3"), false);
    const withdrawn = routes(healthy).filter((route) => !routes(lost).includes(route));
    assert.deepEqual(withdrawn, ["10.5.0.1/32 via 10.0.1.1 private"], "in case the firewall is flushed too");
    assert.deepEqual(problems(lost), ["Node a1: gateway-lost-state"]);
  }
});

describe("after a failover from a1 to a2", () => {
  const sketch = mesh({ peers: [laptopPeer()] }, "a2");

  it("both hold the tunnel address, and only a1 announces it", () => {
    const held = (name: string) => plan(name, sketch).state.mesh?.addresses.map(({ text }) => text);
    assert.deepEqual(["a1", "a2", "a3", "a4"].map(held), [
      ["10.4.0.1/16", probeAddressOf("a1")],
      ["10.4.0.1/16", probeAddressOf("a2")],
      [probeAddressOf("a3")],
      [],
    ]);
    const announcing = NAMES.filter((name) => plan(name, sketch).published.wireguardIP !== undefined);
    assert.deepEqual(announcing, ["a1", "b1"]);
  });

  it("a remote standby allows the location's prefixes from a2, and only the probe address from a1", () => {
    const allowed = allowedIPs(plan("b2", sketch));
    assert.deepEqual(allowed[key(1)], [probeAddressOf("a1")]);
    for (const text of [probeAddressOf("a2"), "10.4.0.1/32", "10.244.0.0/24"])
      assert.ok(allowed[key(2)]?.includes(text), text);
  });

  it("a trace passes a2 towards the other location, and a1 towards a Peer", () => {
    const traced = new TracedMesh(planInput("", sketch));
    const passed = (to: string) => {
      const [pod, target] = ["10.244.3.5", to].map((text) => traced.addressTerminal(address(text)));
      const trace = pod && target && tracePath(traced, pod, target);
      assert.equal(trace?.reachable, true);
      return trace.request.hops.slice(1).map(({ from }) => from.name);
    };
    assert.deepEqual(passed("10.244.5.5"), ["a4", "a2", "b1", "b2"]);
    assert.deepEqual(passed("10.5.0.1"), ["a4", "a1"]);
  });

  it("a trace may route a Peer through a1, but not through a follower", () => {
    const traced = new TracedMesh(planInput("", sketch));
    assert.deepEqual([traced.hasTunnels("a1"), traced.hasTunnels("a4")], [true, false]);
  });

  it("the graph marks the standbys, and links a Peer to its gateways", () => {
    const { groups, links } = meshGraph(plan("a4", sketch).topology);
    const standbys = groups.flatMap(({ nodes }) => nodes).filter(({ standby }) => standby);
    assert.deepEqual(
      standbys.map(({ name }) => name),
      ["a1", "a3", "b2"],
    );
    assert.deepEqual(
      links.filter(({ type }) => type !== "local").map(({ from, to }) => `${from} ${to}`),
      ["a2 b1", "a1 lap", "b1 lap"],
    );
  });
});

describe("a Peer", () => {
  const laptop = laptopPeer({ persistentKeepalive: 25 });
  const keepalives = (peer: PeerObject) =>
    ["a1", "a2", "a3"].map((name) => {
      const { peers = [] } = plan(name, mesh({ peers: [peer] }, "a2")).state.mesh?.device ?? {};
      return peers.find(({ publicKey }) => publicKey === KP)?.persistentKeepalive;
    });

  it("gets keepalives only from the gateway that serves it, unless it is of a joined cluster", () => {
    const naming = (gateways: string) =>
      withMetadata(laptop, { annotations: { "kilomesh.io/gateways": gateways } });
    assert.deepEqual(keepalives(laptop), [25, 0, 0]);
    assert.deepEqual(keepalives(naming("b2,a3")), [0, 0, 25]);
    assert.deepEqual(keepalives(naming("a4")), [25, 0, 0]);
    assert.deepEqual(
      keepalives(withMetadata(laptop, { labels: { [CLUSTERMESH_LABELS.source]: "c" } })),
      [25, 25, 25],
    );
  });

  it("keeps an address that a gateway would use as its probe address", () => {
    const taken = probeAddressOf("b2");
    const sketch = mesh({ peers: [laptopPeer({ allowedIPs: [taken] })] });
    const a1 = plan("a1", sketch);
    assert.deepEqual(allowedIPs(a1)[KP], [taken]);
    assert.deepEqual(allowedIPs(a1)[key(6)], [probeAddressOf("b2", sketch)]);
    assert.ok(routes(plan("a4", sketch)).includes(`${taken} via 10.0.1.1 private`));
  });
});

describe("a gateway's firewall", () => {
  it("forwards to another location over the mesh link or a gateway, and through no other next hop", () => {
    const a2 = plan("a2", mesh());
    const passes = (hop: string) => !drops(a2, "pod", "10.0.2.2", "private", hop);
    assert.equal(drops(a2, "pod", "10.0.2.2", "mesh"), false);
    assert.deepEqual(["10.0.1.1", "10.0.1.3", "10.0.1.4", "10.0.1.254"].filter(passes), [
      "10.0.1.1",
      "10.0.1.3",
    ]);
  });

  it("keeps traffic to the pods of its own location off the default route", () => {
    for (const name of ["a1", "a2"]) {
      const dropsVia = (hop: string) => drops(plan(name, mesh()), "pod", "10.244.3.5", "private", hop);
      assert.deepEqual([dropsVia("10.0.1.4"), dropsVia("10.0.1.254")], [false, true]);
    }
  });

  it("does not allow a neighbour that is the default gateway as a way to other locations", () => {
    const a1 = plan("a1", mesh({ own: { gateway: address("10.0.1.4") } }));
    const dropsTo = (to: string) => drops(a1, "pod", to, "private", "10.0.1.4");
    assert.deepEqual([dropsTo("10.244.3.5"), dropsTo("10.244.5.5")], [false, true]);
  });

  it("tracks the connections of the gateway's own pods in full", () => {
    const transit = plan("a2", mesh()).state.firewall?.sets.transit?.map(({ text }) => text);
    assert.deepEqual(transit, [
      "10.0.1.1/32",
      "10.0.1.3/32",
      "10.0.1.4/32",
      "10.244.0.0/24",
      "10.244.2.0/23",
    ]);
  });

  it("is checked for foreign rules that would drop the followers' packets after a takeover", () => {
    const samples = plan("a2", mesh()).forwarded.filter(({ output }) => output === "mesh");
    assert.deepEqual(
      samples.map(({ from, to }) => `${from.text} ${to.text}`),
      ["10.0.1.1 10.0.2.1"],
    );
  });
});

it("reports a subnet that is too small for standbys, and keeps the elected leaders", () => {
  const a2 = plan("a2", mesh({ options: { subnet: prefix("10.4.0.0/30") } }, "a2"));
  assert.deepEqual(problems(a2), ["Option subnet: standby-address-missing"]);
  assert.deepEqual([a2.topology.own?.leader.name, a2.state.mesh?.up], ["a1", false]);
});

it("does not blame the subnet if a duplicate key leaves a location without a standby", () => {
  const version = versionWithLevel("test");
  const nodes = twoLocations({ a1: { version }, a2: { version, key: K3 }, b1: { version } });
  const a1 = plan("a1", { nodes });
  assert.deepEqual([a1.topology.own?.gateways, problems(a1)], [[], ["Node a2: duplicate-key"]]);
});

it("keeps the probe addresses of the others when a gateway leaves, also beside a Peer's network", () => {
  const peers = [laptopPeer({ allowedIPs: ["10.4.128.0/18", "10.4.192.0/19"] })];
  const all = mesh({ peers });
  const withoutFirst = { ...all, nodes: (all.nodes ?? []).slice(1) };
  const others = ["a2", "a3", "b1", "b2"];
  const before = others.map((name) => probeAddressOf(name, all));
  for (const text of before) assert.ok(containsPrefix(prefix("10.4.224.0/19"), prefix(text)), text);
  assert.deepEqual(
    others.map((name) => probeAddressOf(name, withoutFirst)),
    before,
  );
});
