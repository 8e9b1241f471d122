import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, it } from "node:test";
import { createFakeListWatch } from "../../../kube/cache/fake-list-watch.test-kit.ts";
import type { RawObject } from "../../../kube/index.ts";
import { systemClock } from "../../../runtime/index.ts";
import { parseObservedPeer } from "../../plan/index.ts";
import { PeerCache } from "./peer-cache.ts";

describe("PeerCache", () => {
  it("prefers a watch event that arrives during a write to the response, which may be older", async () => {
    const { cache, watch } = setUp();
    const [ours, theirs] = [peer("10.1.0.0/24"), peer("10.9.0.0/24")];
    await cache.write("x", async () => {
      watch.send("ADDED", ours, "2");
      watch.send("MODIFIED", theirs, "3");
      return ours;
    });
    assert.equal(cache.get("x")?.text, parseObservedPeer(theirs).text);
    await cache.reflector.stop();
  });

  it("reports our own write only if it releases a key, which another pair may be waiting for", async () => {
    const { cache, watch, changes } = setUp();
    const [first, second] = [peer("10.1.0.0/24", "first"), peer("10.1.0.0/24", "second")];
    for (const [index, object] of [first, first, second].entries()) {
      await cache.write("x", async () => object);
      watch.send(index === 0 ? "ADDED" : "MODIFIED", object, String(index + 2));
    }
    assert.deepEqual(changes, [["x", "x"]]);
    await cache.reflector.stop();
  });
});

function peer(allowedIP: string, keySeed = ""): RawObject {
  const publicKey = createHash("sha256").update(keySeed).digest("base64");
  return { metadata: { name: "x" }, spec: { allowedIPs: [allowedIP], publicKey } };
}

/** Returns an empty, synced cache. `changes` collects the Peer names of each notification. */
function setUp() {
  const client = createFakeListWatch();
  const changes: string[][] = [];
  const cache = new PeerCache({
    client,
    clock: systemClock,
    random: Math.random,
    read: parseObservedPeer,
    onChange: (peers = []) => void changes.push(peers.map(({ name }) => name)),
    onStatus: () => {},
  });
  cache.reflector.start();
  const [watch] = client.watches;
  assert.ok(watch);
  const annotations = { "k8s.io/initial-events-end": "true" };
  watch.send("BOOKMARK", { metadata: { name: "", annotations } }, "1");
  changes.length = 0;
  return { cache, watch, changes };
}
