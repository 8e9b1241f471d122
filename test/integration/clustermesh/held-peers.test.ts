/** What is known of a cluster's Peers while answers to writes and the watch overtake each other. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { HeldPeers } from "../../../src/clustermesh/controller/held-peers.ts";
import { readHeldPeer } from "../../../src/clustermesh/plan/index.ts";
import { createFakeListWatch } from "../../../src/kube/fake-list-watch.test-kit.ts";
import type { RawObject } from "../../../src/kube/index.ts";
import { systemClock } from "../../../src/runtime/index.ts";
import { keyOf } from "./clusters.ts";

function peer(name: string, allowedIP: string, publicKey = ""): RawObject {
  return { metadata: { name }, spec: { allowedIPs: [allowedIP], publicKey } };
}

/** All Peers of a cluster that has none yet. @param told names of each change that others hear of */
function watched(told: string[][] = []) {
  const client = createFakeListWatch();
  const held = new HeldPeers({
    ...{ client, clock: systemClock, random: Math.random },
    read: readHeldPeer,
    onChange: (peers = []) => void told.push(peers.map(({ name }) => name)),
    onStatus: () => {},
  });
  held.reflector.start();
  const [watch] = client.watches;
  assert.ok(watch);
  const annotations = { "k8s.io/initial-events-end": "true" };
  watch.send("BOOKMARK", { metadata: { name: "", annotations } }, "1");
  told.length = 0;
  return { held, watch };
}

it("what the watch says while a write is under way counts, not the answer to the write, which may be older", async () => {
  const { held, watch } = watched();
  const [ours, theirs] = [peer("x", "10.1.0.0/24"), peer("x", "10.9.0.0/24")];
  await held.write("x", async () => {
    watch.send("ADDED", ours, "2");
    watch.send("MODIFIED", theirs, "3");
    return readHeldPeer(ours);
  });
  assert.equal(held.get("x")?.text, readHeldPeer(theirs).text);
  await held.reflector.stop();
});

it("a Peer of ours that gives up its key is told of, as another cluster's node may wait for it", async () => {
  const told: string[][] = [];
  const { held, watch } = watched(told);
  const [first, second] = ["first", "second"].map((text) => peer("x", "10.1.0.0/24", keyOf(text)));
  assert.ok(first && second);
  for (const [version, object] of [first, first, second].entries()) {
    await held.write("x", async () => readHeldPeer(object));
    watch.send(version === 0 ? "ADDED" : "MODIFIED", object, String(version + 2));
  }
  assert.deepEqual(told, [["x", "x"]]);
  await held.reflector.stop();
});
