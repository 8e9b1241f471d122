/** Who keeps a key that a Peer of ours and one of somebody else have. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, it } from "node:test";
import { PEER_LABELS } from "../api/names.ts";
import { type HeldPeer, readHeldPeer } from "../plan/index.ts";
import { foreignKeys } from "./foreign-keys.ts";
import { Owners } from "./owners.ts";

const OWNERS = new Owners([{ metadata: { name: "m", uid: "ours" } }]);

function peer(name: string, owner?: string): HeldPeer {
  const labels = owner === undefined ? {} : { [PEER_LABELS.mesh]: "m", [PEER_LABELS.owner]: owner };
  const publicKey = createHash("sha256").update("key").digest("base64");
  return readHeldPeer({ metadata: { name, labels }, spec: { allowedIPs: ["10.1.0.0/16"], publicKey } });
}

function found(...peers: readonly HeldPeer[]) {
  const keys = foreignKeys(peers, OWNERS, "local");
  return { foreign: [...keys.foreignKeys.values()], shared: [...(keys.sharedKeys ?? []).values()] };
}

describe("a key of a Peer that is not ours", () => {
  it("is theirs while we have none with it", () => {
    assert.deepEqual(found(peer("laptop")), { foreign: ["laptop"], shared: [] });
    assert.deepEqual(found(peer("m--a--a1", "ours")), { foreign: [], shared: [] });
  });

  it("takes nothing from ours that stands, unless agents would take the other one", () => {
    assert.deepEqual(found(peer("m--a--a1", "ours"), peer("zoe")), { foreign: [], shared: ["zoe"] });
    assert.deepEqual(found(peer("anna"), peer("m--a--a1", "ours")), { foreign: ["anna"], shared: [] });
  });

  it("stays with one of two hubs that wrote at the same moment", () => {
    const [first, second] = [peer("m1--a--a1", "ours"), peer("m2--a--a1", "theirs")];
    assert.deepEqual(found(first, second), { foreign: [], shared: ["m2--a--a1"] });
    const theirs = foreignKeys(
      [first, second],
      new Owners([{ metadata: { name: "m", uid: "theirs" } }]),
      "local",
    );
    assert.deepEqual([...theirs.foreignKeys.values()], ["m1--a--a1"]);
  });
});
