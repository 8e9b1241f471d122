import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import { createFakeListWatch } from "../../kube/cache/fake-list-watch.test-kit.ts";
import { key } from "../../mesh/fixtures.test-kit.ts";
import { createLogger } from "../../telemetry/index.ts";
import { KeyOwners } from "./key-owners.ts";
import { PEER_REVIEWERS, withPeerCheck } from "./peer-reviewer.ts";
import { reviewRequest } from "./review.ts";

const peer = (name: string, publicKey: string) => ({
  metadata: { name },
  spec: { publicKey, allowedIPs: ["10.5.0.1/32"] },
});

function start(t: TestContext) {
  const fake = createFakeListWatch();
  const keys = new KeyOwners(fake, createLogger({ level: "none" }));
  t.after(() => keys.stop());
  keys.start();
  const reviewers = withPeerCheck(PEER_REVIEWERS, (object) => keys.review(object));
  const kind = { group: "kilo.squat.ai", kind: "Peer" };
  const warnings = (name: string, publicKey: string) => {
    const response = reviewRequest(
      { uid: "u", operation: "CREATE", kind, object: peer(name, publicKey) },
      reviewers,
    );
    assert.equal(response.allowed, true);
    return response.warnings?.join();
  };
  return { fake, warnings };
}

test("a Peer with the key of a Node or of another Peer is admitted with a warning", async (t) => {
  const { fake, warnings } = start(t);
  fake.lists[0]?.respond([{ metadata: { name: "a1", annotations: { "kilo.squat.ai/key": key(1) } } }], "1");
  fake.lists[1]?.respond([peer("lap", key(2))], "1");
  await settle();
  assert.match(warnings("new", key(1)) ?? "", /^spec\.publicKey: Node a1 has the same public key/);
  assert.match(warnings("new", key(2)) ?? "", /^spec\.publicKey: Peer lap has the same public key/);
  assert.deepEqual([warnings("lap", key(2)), warnings("new", key(3))], [undefined, undefined]);
});

test("Peers are admitted before the keys are known", (t) => {
  assert.equal(start(t).warnings("new", key(1)), undefined);
});
