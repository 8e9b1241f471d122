import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import {
  type DeviceConfig,
  type DeviceStatus,
  EMPTY_DEVICE,
  isEmptyDeviceChange,
  type PeerChange,
  type PeerConfig,
  type PeerStatus,
} from "./device.ts";
import { diffDevice } from "./diff.ts";
import { sameEndpoint } from "./endpoint.ts";
import { config, endpoint, key, NOW, peer, prefixes, secret, status } from "./fixtures.test-kit.ts";
import { nonZeroKey, type PublicKey } from "./key.ts";
import { applyDeviceChange } from "./model.ts";

describe("applyDeviceChange", () => {
  it("moves a prefix away from its previous peer", () => {
    const device = status([peer(1, ["10.0.0.0/24", "10.0.1.0/24"]), peer(2, [])]);
    const after = applyDeviceChange(device, {
      peers: [{ kind: "update", publicKey: key(2), allowedIPs: prefixes("10.0.1.0/24") }],
    });
    assert.deepEqual(lists(after), [["10.0.0.0/24"], ["10.0.1.0/24"]]);
    assert.deepEqual(lists(device), [["10.0.0.0/24", "10.0.1.0/24"], []]);
  });

  it("creates a peer on add but not on update, and ignores the removal of an unknown peer", () => {
    const publicKey = key(1);
    assert.deepEqual(
      applyDeviceChange(EMPTY_DEVICE, {
        peers: [
          { kind: "update", publicKey, persistentKeepalive: 5 },
          { kind: "remove", publicKey },
        ],
      }).peers,
      [],
    );
    const made = applyDeviceChange(EMPTY_DEVICE, { peers: [{ kind: "add", publicKey }] }).peers[0];
    assert.equal(made?.latestHandshake, 0);
    assert.deepEqual(made?.allowedIPs, []);
  });

  it("keeps the session, counters and endpoint unless the change sets them", () => {
    const device = status([peer(1, ["10.0.0.0/24"], { endpoint: endpoint("192.0.2.1:1") }), peer(2, [])]);
    const after = applyDeviceChange(device, {
      listenPort: 4,
      peers: [{ kind: "update", publicKey: key(1), persistentKeepalive: 9 }],
    });
    assert.equal(after.listenPort, 4);
    assert.deepEqual(after.peers[0], { ...device.peers[0], persistentKeepalive: 9, presharedKey: undefined });
    assert.deepEqual(after.peers[1], device.peers[1]);
  });

  it("drops the prefixes and the session of a removed peer", () => {
    const device = status([peer(1, ["10.0.0.0/24"])]);
    const after = applyDeviceChange(device, {
      peers: [
        { kind: "remove", publicKey: key(1) },
        { kind: "add", publicKey: key(1) },
      ],
    });
    assert.deepEqual(lists(after), [[]]);
    assert.equal(after.peers[0]?.latestHandshake, 0);
  });

  it("clamps private keys and treats the all-zero key as absent", () => {
    const after = applyDeviceChange(EMPTY_DEVICE, { privateKey: secret(7), peers: [] });
    assert.equal(after.privateKey?.equals(secret(7).clamped()), true);
    assert.equal(applyDeviceChange(after, { privateKey: secret(0), peers: [] }).privateKey, undefined);
  });
});

describe("the diff of arbitrary configurations", () => {
  it("reaches the desired state, after which the diff is empty", () => {
    forAny(({ desired, actual, previous }) => {
      const after = applyDeviceChange(actual, diffDevice(desired, actual, { now: NOW, previous }));
      assertConverged(after, desired, actual);
      for (const context of [{ now: NOW, previous }, { now: NOW, previous: desired }, { now: NOW }]) {
        assert.ok(isEmptyDeviceChange(diffDevice(desired, after, context)));
      }
    });
  });

  it("lists each peer at most once and omits unchanged peers", () => {
    forAny(({ desired, actual, previous }) => {
      const named = diffDevice(desired, actual, { now: NOW, previous }).peers.map((p) => p.publicKey);
      assert.equal(new Set(named).size, named.length);
      for (const each of desired.peers) {
        const now = actual.peers.find((p) => p.publicKey === each.publicKey);
        if (now !== undefined && matches(now, each)) assert.ok(!named.includes(each.publicKey));
      }
    });
  });

  it("keeps a moving prefix on its old or its new peer at every step", () => {
    forAny(({ desired, actual, previous }) => {
      const before = ownersOf(actual.peers);
      const goal = ownersOf(desired.peers);
      let device = actual;
      for (const step of diffDevice(desired, actual, { now: NOW, previous }).peers) {
        device = applyDeviceChange(device, { peers: [step] });
        const owners = ownersOf(device.peers);
        for (const [text, owner] of before) {
          if (!goal.has(text)) continue;
          const holder = owners.get(text);
          assert.ok(holder === owner || holder === goal.get(text), `${text} on ${holder}`);
        }
      }
    });
  });

  it("keeps the session of every peer that stays", () => {
    forAny(({ desired, actual, previous }) => {
      const after = applyDeviceChange(actual, diffDevice(desired, actual, { now: NOW, previous }));
      for (const earlier of actual.peers) {
        const current = after.peers.find((p) => p.publicKey === earlier.publicKey);
        if (current === undefined) continue;
        assert.deepEqual(
          [current.latestHandshake, current.receivedBytes, current.sentBytes],
          [earlier.latestHandshake, earlier.receivedBytes, earlier.sentBytes],
        );
      }
    });
  });

  it("touches only the changed peer when no prefix moves", () => {
    forAny(({ actual }) => {
      const settled: DeviceConfig = { listenPort: actual.listenPort, peers: actual.peers };
      for (const [i, changed] of settled.peers.entries()) {
        const peers = settled.peers.with(i, { ...changed, persistentKeepalive: 77 });
        const change: readonly PeerChange[] = diffDevice({ ...settled, peers }, actual, { now: NOW }).peers;
        assert.deepEqual(change, [{ kind: "update", publicKey: changed.publicKey, persistentKeepalive: 77 }]);
      }
    });
  });
});

interface Case {
  readonly desired: DeviceConfig;
  readonly actual: DeviceStatus;
  readonly previous: DeviceConfig | undefined;
}

/** Draws from few keys, prefixes and endpoints, so that prefixes often move between peers. */
function forAny(check: (given: Case) => void): void {
  const seen = fc.record({
    latestHandshake: fc.constantFrom(0, NOW - 5, NOW - 179, NOW - 180, NOW - 9999, NOW + 60, NOW + 9999),
    receivedBytes: fc.nat({ max: 9 }),
    sentBytes: fc.nat({ max: 9 }),
  });
  const anyCase = fc.record<Case>({
    desired: anyConfig(),
    actual: fc.tuple(anyConfig(), fc.array(seen, { minLength: 6, maxLength: 6 })).map(([given, list]) => {
      const read = { ...given, privateKey: nonZeroKey(given.privateKey)?.clamped() };
      return { ...read, peers: status(given.peers, list).peers };
    }),
    previous: fc.option(anyConfig(), { nil: undefined }),
  });
  fc.assert(fc.property(anyCase, check), { numRuns: 500 });
}

function anyConfig(): fc.Arbitrary<DeviceConfig> {
  const settings = fc.record({
    present: fc.boolean(),
    presharedKey: fc.constantFrom(undefined, secret(0), secret(1), secret(2)),
    endpoint: fc.constantFrom(
      undefined,
      endpoint("192.0.2.1:1"),
      endpoint("192.0.2.2:2"),
      endpoint("[fd00::1]:1"),
    ),
    persistentKeepalive: fc.constantFrom(0, 10, 25),
  });
  // The peer number that owns each of eight prefixes. 0 or an absent peer leaves the prefix unassigned.
  const assignment = fc.array(fc.nat({ max: 6 }), { minLength: 8, maxLength: 8 });
  return fc
    .record({
      privateKey: fc.constantFrom(undefined, secret(0), secret(1), secret(2)),
      listenPort: fc.constantFrom(0, 1, 51820),
      peers: fc.array(settings, { minLength: 6, maxLength: 6 }),
      assignment,
    })
    .map(({ privateKey, listenPort, peers, assignment: owners }) => ({
      privateKey,
      listenPort,
      peers: peers.flatMap(({ present, ...rest }, i) => {
        const list = owners.flatMap((owner, n) => (owner === i + 1 ? [`10.0.${n}.0/24`] : []));
        return present ? [peer(i + 1, list, rest)] : [];
      }),
    }));
}

function assertConverged(after: DeviceStatus, desired: DeviceConfig, before: DeviceStatus): void {
  assert.deepEqual(after.peers.map((p) => p.publicKey).sort(), desired.peers.map((p) => p.publicKey).sort());
  assert.equal(after.listenPort, desired.listenPort === 0 ? before.listenPort : desired.listenPort);
  const privateKey = (nonZeroKey(desired.privateKey) ?? before.privateKey)?.clamped();
  assert.equal(after.privateKey?.revealText(), privateKey?.revealText());
  for (const each of desired.peers) {
    const current = after.peers.find((p) => p.publicKey === each.publicKey);
    const earlier = before.peers.find((p) => p.publicKey === each.publicKey);
    assert.ok(current !== undefined);
    assert.ok(matches({ ...current, endpoint: each.endpoint }, each));
    const kept = earlier?.endpoint !== undefined && sameEndpoint(current.endpoint, earlier.endpoint);
    assert.ok(kept || sameEndpoint(current.endpoint, each.endpoint));
  }
}

function matches(actual: PeerConfig, desired: PeerConfig): boolean {
  return (
    texts(actual).join() === texts(desired).join() &&
    actual.persistentKeepalive === desired.persistentKeepalive &&
    nonZeroKey(actual.presharedKey)?.revealText() === nonZeroKey(desired.presharedKey)?.revealText() &&
    sameEndpoint(actual.endpoint, desired.endpoint)
  );
}

function ownersOf(peers: readonly PeerConfig[]): Map<string, PublicKey> {
  return new Map(peers.flatMap((p) => texts(p).map((text) => [text, p.publicKey] as const)));
}

function lists(device: DeviceStatus): string[][] {
  return device.peers.map(texts);
}

function texts(of: PeerConfig | PeerStatus): string[] {
  return of.allowedIPs.map((prefix) => prefix.text);
}

it("a config without peers empties a device", () => {
  const device = status([peer(1, ["10.0.0.0/24"]), peer(2, ["10.0.1.0/24"])]);
  const change = diffDevice(config(), device, { now: NOW });
  assert.deepEqual(applyDeviceChange(device, change).peers, []);
});
