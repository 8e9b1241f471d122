/** Includes the ReconcilePeers cases of kilo-clustermesh-operator. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parsePrefix } from "../../../ip/index.ts";
import type { DesiredPeer, ObservedPeer } from "../model.ts";
import { A1, A2, B, key, type NodeOptions, node, pair, planInput, summarizePeer } from "../plan.test-kit.ts";
import { diffPeers, type PeerDiffInput } from "./diff.ts";
import { allowedIPsOf, parseObservedPeer, peerText } from "./manifest.ts";
import { releaseClaimedPrefixes } from "./removal.ts";

const MESH = { name: "mesh", uid: "uid-1" };

interface PeerOptions {
  readonly ips?: readonly string[];
  readonly key?: number;
  readonly mesh?: string | undefined;
  readonly source?: string | undefined;
  readonly owner?: string | undefined;
}

function desired(name: string, options: PeerOptions = {}): DesiredPeer {
  const publicKey = key(options.key ?? name.charCodeAt(0));
  const text = peerText({
    name,
    mesh: "mesh",
    source: "a",
    owner: MESH.uid,
    ...options,
    allowedIPs: options.ips ?? [`10.0.${name.charCodeAt(0)}.0/24`],
    persistentKeepalive: 0,
    publicKey,
  });
  return { name, publicKey, text };
}

function observed(name: string, options: PeerOptions = {}): ObservedPeer {
  return parseObservedPeer(JSON.parse(desired(name, options).text));
}

function changes(
  desiredPeers: readonly DesiredPeer[],
  observedPeers: readonly ObservedPeer[],
  overrides: Partial<PeerDiffInput> = {},
) {
  return diffPeers({
    mesh: MESH,
    source: "a",
    adopts: true,
    desired: new Map(desiredPeers.map((peer) => [peer.name, peer])),
    observed: observedPeers,
    removeAtOnce: false,
    listedAt: 1000,
    now: 1000,
    ...overrides,
  });
}

function names({ apply, remove, heldBack, conflicts }: ReturnType<typeof diffPeers>) {
  const all = { apply, remove, heldBack };
  const found = Object.entries(all).flatMap(([kind, peers]) =>
    peers.length > 0 ? [[kind, peers.map(({ name }) => name)]] : [],
  );
  return { ...Object.fromEntries(found), ...(conflicts.length > 0 ? { conflicts: conflicts.length } : {}) };
}

const MANY = [..."abcdefgh"];

describe("the Peer diff", () => {
  it("is empty if no Peers are desired or observed", () => assert.deepEqual(names(changes([], [])), {}));

  it("applies missing and outdated Peers, and leaves the others alone", () => {
    assert.deepEqual(names(changes([desired("x"), desired("y")], [])), { apply: ["x", "y"] });
    assert.deepEqual(
      names(changes([desired("x"), desired("y")], [observed("x"), observed("y", { ips: ["10.9.0.0/16"] })])),
      { apply: ["y"] },
    );
  });

  it("removes Peers that are no longer desired", () => {
    const result = changes([desired("x"), desired("z")], [observed("x"), observed("y")]);
    assert.deepEqual(names(result), { apply: ["z"], remove: ["y"] });
  });

  it("updates a Peer with a new key in place", () => {
    assert.deepEqual(names(changes([desired("x", { key: 7 })], [observed("x", { key: 8 })])), {
      apply: ["x"],
    });
  });

  it("immediately removes a Peer whose key moves to another name", () => {
    assert.deepEqual(names(changes([desired("x", { key: 7 })], [observed("y", { key: 7 })])), {
      apply: ["x"],
      remove: ["y"],
    });
  });

  it("orders key handovers so that no key is on two Peers, and recreates a Peer to break a cycle", () => {
    const desiredPeers = [desired("x", { key: 2 }), desired("y", { key: 3 }), desired("z", { key: 4 })];
    const observedPeers = [observed("x", { key: 1 }), observed("y", { key: 2 }), observed("z", { key: 3 })];
    assert.deepEqual(names(changes(desiredPeers, observedPeers)), { apply: ["z", "y", "x"] });
    const swap = [observed("x", { key: 3 }), observed("y", { key: 2 })];
    assert.deepEqual(names(changes(desiredPeers.slice(0, 2), swap)), { apply: ["y", "x"], remove: ["x"] });
  });

  it("writes the Peer that releases a prefix before the Peer that takes it", () => {
    const desiredPeers = [
      desired("x", { ips: ["10.1.0.0/24"] }),
      desired("y", { ips: ["10.2.0.0/24"] }),
      desired("z", { ips: ["10.3.0.0/24"] }),
    ];
    const observedPeers = [
      observed("x", { ips: ["10.9.0.0/24"] }),
      observed("y", { ips: ["10.1.0.0/24"] }),
      observed("z", { ips: ["10.2.0.0/24"] }),
    ];
    assert.deepEqual(names(changes(desiredPeers, observedPeers)), { apply: ["z", "y", "x"] });
    const swap = [observed("x", { ips: ["10.2.0.0/24"] }), observed("y", { ips: ["10.1.0.0/24"] })];
    assert.deepEqual(names(changes(desiredPeers.slice(0, 2), swap)), { apply: ["y", "x"] });
  });
});

describe("Peer ownership", () => {
  it("adopts a Peer that has the mesh and source labels but no owner", () => {
    assert.deepEqual(names(changes([desired("x")], [observed("x", { owner: undefined })])), { apply: ["x"] });
    assert.deepEqual(names(changes([desired("x")], [observed("x"), observed("y", { owner: undefined })])), {
      remove: ["y"],
    });
  });

  it("never changes a Peer of another mesh, another source or no mesh, and reports a name conflict", () => {
    const others = [
      { owner: "uid-2" },
      { mesh: undefined, source: undefined, owner: undefined },
      { source: "b" },
      { mesh: "other", owner: undefined },
    ];
    for (const other of others) {
      const result = changes([desired("x")], [observed("x", other), observed("y", other)], {
        removeAtOnce: true,
      });
      assert.deepEqual(names(result), { conflicts: 1 }, JSON.stringify(other));
      assert.equal(result.conflicts[0]?.reason, "Conflict");
    }
  });
});

describe("a key that is on a Peer of another source", () => {
  it("is not written again, but an existing Peer with that key is still updated", () => {
    const others = [observed("old", { source: "b", key: 1 }), observed("older", { source: "b", key: 2 })];
    const desiredPeers = [
      desired("x", { key: 1 }),
      desired("y", { key: 2, ips: ["10.9.0.0/24"] }),
      desired("z"),
    ];
    const result = changes(desiredPeers, [...others, observed("y", { key: 2 })]);
    assert.deepEqual(names(result), { apply: ["y", "z"], conflicts: 1 });
    assert.match(result.conflicts[0]?.message ?? "", /"old".*key of "x"/);
    const rekeyed = changes([desired("x", { key: 1 })], [...others, observed("x", { key: 3 })]);
    assert.deepEqual(names(rekeyed), { conflicts: 1 });
  });
});

describe("the shrink guard", () => {
  const existing = MANY.map((name) => observed(name));
  const keep = (count: number) => MANY.slice(0, count).map((name) => desired(name));

  it("postpones removing all Peers, or more than three that are also more than half", () => {
    assert.deepEqual(names(changes([], existing)), { heldBack: MANY });
    assert.deepEqual(names(changes(keep(3), existing)), { heldBack: MANY.slice(3) });
    assert.deepEqual(names(changes(keep(4), existing)), { remove: MANY.slice(4) });
    assert.deepEqual(names(changes([], [observed("x")])), { heldBack: ["x"] });
    assert.deepEqual(names(changes(keep(1), existing.slice(0, 4))), { remove: ["b", "c", "d"] });
  });

  it("releases the Peers once a list taken a minute later confirms the removal", () => {
    const first = changes([], existing);
    assert.deepEqual(names(changes([], existing, { guard: first.guard, listedAt: 1000 })), {
      heldBack: MANY,
    });
    const soon = changes([], existing, { guard: first.guard, listedAt: 1059 });
    assert.deepEqual(soon.guard, first.guard);
    assert.deepEqual(names(changes([], existing, { guard: soon.guard, listedAt: 1060 })), { remove: MANY });
  });

  it("is not released by an immediate relist, however old the previous list is", () => {
    const first = changes([], existing, { listedAt: 1000, now: 9000 });
    const next = { guard: first.guard, listedAt: 9001, now: 9001 };
    assert.deepEqual(names(changes([], existing, next)), { heldBack: MANY });
  });

  it("resets when the nodes return, and starts a new delay for a further removal", () => {
    const first = changes(keep(3), existing);
    assert.equal(changes(keep(8), existing, { guard: first.guard, listedAt: 1030 }).guard, undefined);
    const worse = changes([], existing, { guard: first.guard, listedAt: 1060 });
    assert.deepEqual(names(worse), { remove: MANY.slice(3), heldBack: MANY.slice(0, 3) });
  });

  it("keeps protecting nodes that are still missing after most have returned", () => {
    const first = changes([], existing);
    const later = changes(keep(6), existing, { guard: first.guard, listedAt: 1030 });
    assert.deepEqual(names(later), { heldBack: ["g", "h"] });
    const end = changes(keep(7), existing, { guard: later.guard, listedAt: 1060 });
    assert.deepEqual(names(end), { remove: ["h"] });
  });

  it("keeps Peers in a mismatched entry's networks indefinitely, and removes those outside them", () => {
    const mismatchedNetworks = [parsePrefix("10.0.0.0/16")].flatMap((each) => each ?? []);
    const first = changes([], [observed("x"), observed("y", { ips: ["10.9.1.0/24"] })], {
      mismatchedNetworks,
    });
    assert.deepEqual(names(first), { heldBack: ["x"], remove: ["y"] });
    assert.deepEqual(
      names(changes([], [observed("x")], { mismatchedNetworks, guard: first.guard, listedAt: 9000 })),
      {
        heldBack: ["x"],
      },
    );
    assert.deepEqual(names(changes([], [observed("x")], { mismatchedNetworks, removeAtOnce: true })), {
      remove: ["x"],
    });
  });

  it("is bypassed by removeAtOnce", () => {
    assert.deepEqual(names(changes([], existing, { removeAtOnce: true })), { remove: MANY });
  });

  it("strips postponed Peers of prefixes that desired Peers claim, and removes those left with none", () => {
    const observedPeers = [
      observed("x", { ips: ["10.1.1.0/24", "10.1.9.1/32"] }),
      observed("y", { ips: ["10.1.2.0/24"] }),
    ];
    const result = changes([desired("z", { ips: ["10.1.1.0/24", "10.1.2.0/23"] })], observedPeers);
    assert.deepEqual(names(result), { apply: ["x", "z"], remove: ["y"], heldBack: ["x"] });
    assert.deepEqual(
      result.apply.map((peer) => summarizePeer(peer).allowedIPs),
      [["10.1.9.1/32"], ["10.1.1.0/24", "10.1.2.0/23"]],
    );
    const again = parseObservedPeer(JSON.parse(result.apply[0]?.text ?? ""));
    assert.deepEqual(
      names(
        changes([desired("z", { ips: ["10.1.1.0/24"] })], [again, observed("z", { ips: ["10.1.1.0/24"] })]),
      ),
      { remove: ["x"] },
    );
  });
});

describe("an observed Peer", () => {
  it("has the applied text, regardless of order, omitted defaults and an added preshared key", () => {
    const { text } = desired("x", { ips: ["10.1.0.0/24", "10.2.0.0/24"] });
    const { metadata, spec } = JSON.parse(text);
    const stored = {
      spec: { presharedKey: "secret", publicKey: spec.publicKey, allowedIPs: ["10.2.0.0/24", "10.1.0.0/24"] },
      metadata: { uid: "1", labels: { extra: "label", ...metadata.labels }, name: "x" },
    };
    assert.equal(parseObservedPeer(stored).text, text);
  });

  it("is parsed from any malformed spec", () => {
    for (const spec of [
      undefined,
      null,
      7,
      [],
      { allowedIPs: 7, endpoint: "x", publicKey: {}, persistentKeepalive: "a" },
      { endpoint: { dnsOrIP: 3 } },
    ]) {
      assert.equal(parseObservedPeer({ metadata: { name: "x" }, spec }).publicKey, undefined);
    }
  });
});

describe("a Peer whose removal is postponed", () => {
  it("keeps its pod CIDR when an incomplete node list turns the enclosing network into a shared one", () => {
    const networks = ["10.1.1.0/24", "10.1.2.0/23", "10.1.255.0/24"];
    const peersFor = (...nodeOptions: NodeOptions[]) => {
      const nodes = nodeOptions.map((options) => node({ ...options, granularity: "full" }));
      return pair(planInput({ a: { networks, nodes }, b: B }), "a", "b").peers;
    };
    const whole = peersFor(A1, A2);
    const observed = [...whole.values()].filter(({ name }) => name.endsWith("a2"));
    const desired = peersFor(A1);
    assert.ok(allowedIPsOf([...desired.values()][0]?.text ?? "").includes("10.1.2.0/23"));
    assert.deepEqual(
      releaseClaimedPrefixes(observed, desired, "uid").map(({ isChanged }) => isChanged),
      [false],
    );
  });
});
