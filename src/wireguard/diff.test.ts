import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  type DeviceConfig,
  type DeviceStatus,
  isEmptyDeviceChange,
  type PeerChange,
  type PeerConfig,
} from "./device.ts";
import { diffDevice } from "./diff.ts";
import { config, endpoint, key, NOW, peer, prefixes, secret, status } from "./fixtures.test-kit.ts";
import { SecretKey } from "./key.ts";

const CONFIGURED = endpoint("203.0.113.1:51820");
const LEARNED = endpoint("203.0.113.9:40001");

describe("the learned endpoint of a peer behind NAT", () => {
  const desired = config(peer(3, ["10.244.2.0/24"], { endpoint: CONFIGURED, persistentKeepalive: 10 }));
  const learned = (latestHandshake: number): DeviceStatus =>
    status(desired.peers, [{ endpoint: LEARNED, latestHandshake }]);

  it("is kept while the session is alive", () => {
    for (const age of [0, 5, 120, 179]) {
      assertNoChange(desired, learned(NOW - age), undefined);
      assertNoChange(desired, learned(NOW - age), desired);
    }
  });

  it("is kept when the clock is slightly behind the handshake time", () =>
    assertNoChange(desired, learned(NOW + 30)));

  it("is replaced by the configured endpoint when the session has expired", () => {
    for (const handshake of [0, NOW - 180, NOW - 86400, NOW + 86400]) {
      assert.deepEqual(peersOf(desired, learned(handshake)), [
        { kind: "update", publicKey: key(3), endpoint: CONFIGURED },
      ]);
    }
  });

  it("is replaced immediately when the configured endpoint changes", () => {
    const before = config(peer(3, ["10.244.2.0/24"], { endpoint: endpoint("203.0.113.77:51820") }));
    const undeclared = config(peer(3, ["10.244.2.0/24"]));
    for (const previous of [before, undeclared]) {
      assert.deepEqual(peersOf(desired, learned(NOW - 5), previous), [
        { kind: "update", publicKey: key(3), endpoint: CONFIGURED },
      ]);
    }
  });

  it("is kept when the peer is on the device but not in the previous configuration", () =>
    assertNoChange(desired, learned(NOW - 5), config()));

  it("is kept when no endpoint is configured any more", () =>
    assertNoChange(
      config(peer(3, ["10.244.2.0/24"], { persistentKeepalive: 10 })),
      learned(NOW - 1000),
      desired,
    ));

  it("is set from the configuration if the device has none, even during a session", () => {
    const withoutEndpoint = status(desired.peers, [{ endpoint: undefined, latestHandshake: NOW - 5 }]);
    assert.deepEqual(peersOf(desired, withoutEndpoint, desired), [
      { kind: "update", publicKey: key(3), endpoint: CONFIGURED },
    ]);
  });
});

it("a new address for a DNS name is written once", () => {
  const at = (address: string): DeviceConfig =>
    config(peer(1, ["10.5.0.1/32"], { endpoint: endpoint(address) }));
  const before = at("198.18.1.1:51820");
  const after = at("198.18.1.2:51820");
  assert.deepEqual(peersOf(after, status(before.peers), before), [
    { kind: "update", publicKey: key(1), endpoint: endpoint("198.18.1.2:51820") },
  ]);
  assertNoChange(after, status(after.peers), after);
});

it("adding a peer does not touch the other peers", () => {
  const three = [peer(1, ["10.244.1.0/24"]), peer(2, ["10.244.2.0/24"]), peer(3, ["10.244.3.0/24"])];
  const fourth = peer(4, ["10.244.4.0/24"], { endpoint: CONFIGURED });
  assert.deepEqual(peersOf(config(...three, fourth), status(three)), [
    {
      kind: "add",
      publicKey: key(4),
      allowedIPs: fourth.allowedIPs,
      persistentKeepalive: 0,
      endpoint: CONFIGURED,
    },
  ]);
});

describe("the private key", () => {
  const text = secret(7).revealText();
  const device: DeviceStatus = { ...status([]), privateKey: secret(7).clamped() };

  it("is the same with and without a trailing newline in the key file", () => {
    for (const file of [text, `${text}\n`, `${text}\r\n`]) {
      assertNoChange({ ...config(), privateKey: SecretKey.parse(file) }, device);
    }
  });

  it("is compared in clamped form, which is what the device reports", () => {
    assert.equal(secret(7).equals(secret(7).clamped()), false);
    assertNoChange({ ...config(), privateKey: secret(7) }, device);
  });

  it("is set when the device has a different key or none", () => {
    const desired: DeviceConfig = { ...config(), privateKey: secret(8) };
    for (const actual of [device, status([]), { ...status([]), privateKey: secret(0) }]) {
      const change = diffDevice(desired, actual, { now: NOW });
      assert.equal(change.privateKey?.equals(secret(8)), true);
      assert.equal(isEmptyDeviceChange(change), false);
    }
  });

  it("is left unchanged when the plan has no key", () => {
    assertNoChange(config(), device);
    assertNoChange({ ...config(), privateKey: secret(0) }, device);
  });
});

it("a changed keepalive interval is applied to an existing peer", () => {
  const before = [peer(1, ["10.5.0.1/32"]), peer(2, ["10.244.2.0/24"])];
  const after = [peer(1, ["10.5.0.1/32"], { persistentKeepalive: 25 }), before[1] ?? peer(2, [])];
  assert.deepEqual(peersOf(config(...after), status(before)), [
    { kind: "update", publicKey: key(1), persistentKeepalive: 25 },
  ]);
  assert.deepEqual(peersOf(config(...before), status(after)), [
    { kind: "update", publicKey: key(1), persistentKeepalive: 0 },
  ]);
});

it("drift is repaired in peers that follow a peer without an endpoint", () => {
  const desired = config(peer(1, ["10.5.0.1/32"]), peer(2, ["10.5.0.2/32", "10.5.0.3/32"]));
  const actual = status([peer(1, ["10.5.0.1/32"]), peer(2, ["10.5.0.2/32"])]);
  assert.deepEqual(peersOf(desired, actual), [
    { kind: "update", publicKey: key(2), allowedIPs: prefixes("10.5.0.2/32", "10.5.0.3/32"), onlyAdds: true },
  ]);
});

it("host bits in allowed IPs do not cause a rewrite", () => {
  assertNoChange(
    config(peer(1, ["10.5.0.1/24", "fd00:0::1/64"])),
    status([peer(1, ["fd00::/64", "10.5.0.0/24"])]),
  );
});

describe("preshared keys", () => {
  const none = peer(1, ["10.5.0.1/32"]);
  const zero = peer(1, ["10.5.0.1/32"], { presharedKey: secret(0) });
  const first = peer(1, ["10.5.0.1/32"], { presharedKey: secret(1) });
  const second = peer(1, ["10.5.0.1/32"], { presharedKey: secret(2) });

  it("are set, changed and removed", () => {
    for (const [desired, actual] of [
      [first, none],
      [first, zero],
      [first, second],
    ] as const) {
      const [change] = peersOf(config(desired), status([actual]));
      assert.ok(change?.kind === "update" && change.presharedKey?.equals(secret(1)) === true);
    }
    assert.deepEqual(peersOf(config(none), status([first])), [
      { kind: "update", publicKey: key(1), presharedKey: null },
    ]);
  });

  it("count as absent when all zero", () => {
    assertNoChange(config(none), status([zero]));
    assertNoChange(config(zero), status([none]));
    const added = diffDevice(config(zero), undefined, { now: NOW }).peers[0];
    assert.ok(added?.kind === "add" && added.presharedKey === undefined);
  });
});

describe("the port", () => {
  it("is set when it differs", () =>
    assert.equal(diffDevice(config(), { ...status([]), listenPort: 1 }, { now: NOW }).listenPort, 51820));
  it("is left unchanged when configured as 0", () =>
    assertNoChange({ listenPort: 0, peers: [] }, status([])));
});

it("a new device gets the whole configuration", () => {
  const desired: DeviceConfig = {
    privateKey: secret(9),
    ...config(peer(1, ["10.5.0.1/32"], { presharedKey: secret(1) }), peer(2, [])),
  };
  const change = diffDevice(desired, undefined, { now: NOW });
  assert.equal(change.listenPort, 51820);
  assert.equal(change.privateKey?.equals(secret(9)), true);
  assert.deepEqual(
    change.peers.map((p) => [p.kind, p.publicKey]),
    [
      ["add", key(1)],
      ["add", key(2)],
    ],
  );
});

describe("prefixes that move between peers", () => {
  it("a new leader is added before the old one is removed", () => {
    const segment = ["10.244.1.0/24", "10.244.2.0/24", "10.4.0.1/32"];
    const unaffected = peer(9, ["10.244.9.0/24"]);
    const change = peersOf(config(peer(2, segment), unaffected), status([peer(1, segment), unaffected]));
    assert.deepEqual(
      change.map((p) => [p.kind, p.publicKey]),
      [
        ["add", key(2)],
        ["remove", key(1)],
      ],
    );
  });

  it("only the gaining peer is updated, because WireGuard removes the prefix from the other", () => {
    const desired = config(peer(1, ["10.244.1.0/24"]), peer(2, ["10.244.2.0/24", "10.5.0.0/24"]));
    const actual = status([peer(1, ["10.244.1.0/24", "10.5.0.0/24"]), peer(2, ["10.244.2.0/24"])]);
    assert.deepEqual(peersOf(desired, actual), [
      {
        kind: "update",
        publicKey: key(2),
        allowedIPs: prefixes("10.244.2.0/24", "10.5.0.0/24"),
        onlyAdds: true,
      },
    ]);
  });

  it("a gaining peer is updated before the peer that it takes from", () => {
    const desired = config(peer(1, ["10.0.1.0/24", "10.0.9.0/24"]), peer(2, ["10.0.2.0/24"]));
    const actual = status([peer(1, ["10.0.1.0/24", "10.0.2.0/24"]), peer(2, [])]);
    assert.deepEqual(listsOf(peersOf(desired, actual)), [
      [key(2), ["10.0.2.0/24"]],
      [key(1), ["10.0.1.0/24", "10.0.9.0/24"]],
    ]);
  });

  it("renumbering updates each peer once and removes none", () => {
    const numbered = (offset: number): PeerConfig[] =>
      [1, 2, 3].map((n) => peer(n, [`10.244.${n}.0/24`, `10.4.0.${n + offset}/32`]));
    for (const [before, after] of [
      [0, 1],
      [1, 0],
    ] as const) {
      const change = peersOf(config(...numbered(after)), status(numbered(before)));
      assert.deepEqual(new Set(change.map((p) => p.kind)), new Set(["update"]));
      assert.equal(change.length, 3);
      for (const [owner, list] of listsOf(change))
        assert.equal(list.length, 2, `${owner} must not keep an old prefix`);
    }
  });

  it("a peer's list is extended in place, and replaced only when a prefix must be dropped", () => {
    const before = status([peer(1, ["10.0.1.0/24", "10.0.2.0/24"])]);
    const isAdded = (...texts: string[]) => {
      const [change] = peersOf(config(peer(1, texts)), before);
      return change?.kind === "update" && change.onlyAdds;
    };
    assert.equal(isAdded("10.0.1.0/24", "10.0.2.0/24", "10.0.3.0/24"), true);
    assert.equal(isAdded("10.0.1.0/24", "10.0.3.0/24"), undefined);
  });

  it("two peers can swap prefixes", () => {
    const desired = config(peer(1, ["10.0.2.0/24"]), peer(2, ["10.0.1.0/24"]));
    const actual = status([peer(1, ["10.0.1.0/24"]), peer(2, ["10.0.2.0/24"])]);
    assert.deepEqual(listsOf(peersOf(desired, actual)), [
      [key(2), ["10.0.1.0/24"]],
      [key(1), ["10.0.2.0/24"]],
    ]);
  });

  it("in a swap that replaces a list, the first peer keeps its prefix until the second takes it", () => {
    const desired = config(peer(1, ["10.0.2.0/24"]), peer(2, ["10.0.1.0/24"]));
    const actual = status([peer(1, ["10.0.1.0/24"]), peer(2, ["10.0.2.0/24", "10.0.9.0/24"])]);
    assert.deepEqual(listsOf(peersOf(desired, actual)), [
      [key(2), ["10.0.1.0/24", "10.0.2.0/24"]],
      [key(1), ["10.0.2.0/24"]],
    ]);
  });

  it("5,000 peers are renumbered by one", () => {
    const many = (offset: number): PeerConfig[] =>
      Array.from({ length: 5000 }, (_, n) => {
        const address = n + offset;
        return peer(n + 1, [`10.4.${address >> 8}.${address & 255}/32`]);
      });
    for (const [before, after] of [
      [0, 1],
      [1, 0],
    ] as const) {
      const change = peersOf(config(...many(after)), status(many(before)));
      assert.equal(change.length, 5000);
      for (const [, list] of listsOf(change)) assert.equal(list.length, 1);
    }
  });
});

function peersOf(
  desired: DeviceConfig,
  actual: DeviceStatus,
  previous?: DeviceConfig,
): readonly PeerChange[] {
  return diffDevice(desired, actual, { now: NOW, previous }).peers;
}

function listsOf(changes: readonly PeerChange[]): [string, string[]][] {
  return changes.map((change) => {
    assert.ok(change.kind !== "remove" && change.allowedIPs !== undefined);
    return [change.publicKey, change.allowedIPs.map((prefix) => prefix.text)];
  });
}

function assertNoChange(desired: DeviceConfig, actual: DeviceStatus, previous?: DeviceConfig): void {
  const change = diffDevice(desired, actual, { now: NOW, previous });
  assert.deepEqual(change, { peers: [] });
  assert.equal(isEmptyDeviceChange(change), true);
}
