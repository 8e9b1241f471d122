import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, it } from "node:test";
import { PEER_LABELS } from "../api/names.ts";
import { type ObservedPeer, parseObservedPeer } from "../plan/index.ts";
import { foreignKeys, Owners } from "./ownership.ts";

const OWNERS = new Owners([{ metadata: { name: "m", uid: "ours" } }]);

function peer(name: string, owner?: string): ObservedPeer {
  const labels = owner === undefined ? {} : { [PEER_LABELS.mesh]: "m", [PEER_LABELS.owner]: owner };
  const publicKey = createHash("sha256").update("key").digest("base64");
  return parseObservedPeer({ metadata: { name, labels }, spec: { allowedIPs: ["10.1.0.0/16"], publicKey } });
}

function classify(...peers: readonly ObservedPeer[]) {
  const keys = foreignKeys(peers, OWNERS, "local");
  return { foreign: [...keys.foreignKeys.values()], shared: [...(keys.sharedKeys ?? []).values()] };
}

describe("the public key of a foreign Peer", () => {
  it("is reported as foreign while none of our Peers has it", () => {
    assert.deepEqual(classify(peer("laptop")), { foreign: ["laptop"], shared: [] });
    assert.deepEqual(classify(peer("m--a--a1", "ours")), { foreign: [], shared: [] });
  });

  it("stays with our existing Peer, unless the foreign name sorts first", () => {
    assert.deepEqual(classify(peer("m--a--a1", "ours"), peer("zoe")), { foreign: [], shared: ["zoe"] });
    assert.deepEqual(classify(peer("anna"), peer("m--a--a1", "ours")), { foreign: ["anna"], shared: [] });
  });

  it("goes to exactly one of two hubs that wrote it at the same time", () => {
    const [first, second] = [peer("m1--a--a1", "ours"), peer("m2--a--a1", "theirs")];
    assert.deepEqual(classify(first, second), { foreign: [], shared: ["m2--a--a1"] });
    const theirs = foreignKeys(
      [first, second],
      new Owners([{ metadata: { name: "m", uid: "theirs" } }]),
      "local",
    );
    assert.deepEqual([...theirs.foreignKeys.values()], ["m1--a--a1"]);
  });
});
