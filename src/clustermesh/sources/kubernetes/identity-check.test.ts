import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createFakeClock } from "../../../runtime/fake-clock.test-kit.ts";
import { IdentityCheck } from "./identity-check.ts";

const NODE = { metadata: { name: "a-1", uid: "ours" } };
const OTHER_NODE = { metadata: { name: "a-1", uid: "theirs" } };

describe("IdentityCheck", () => {
  it("stays pending and retries every second until the server responds", async () => {
    const { check, clock, requests, results } = setUp();
    check.start(NODE);
    assert.ok(check.isPending);
    await clock.advance(0);
    requests[0]?.reject(new Error("unreachable"));
    await clock.advance(999);
    assert.deepEqual([requests.length, String(check.error)], [1, "Error: unreachable"]);
    await clock.advance(1);
    requests[1]?.resolve({ items: [NODE] });
    await clock.settle();
    assert.deepEqual([results, check.isPending, check.error], [[true], false, undefined]);
  });

  it("ignores the response for a superseded credential, and keeps comparing with the original node", async () => {
    const { check, clock, requests, results } = setUp();
    check.start(NODE);
    await clock.advance(0);
    check.start(OTHER_NODE);
    requests[0]?.resolve({ items: [NODE] });
    await clock.advance(0);
    assert.deepEqual([results, check.isPending], [[], true]);
    requests[1]?.resolve({ items: [OTHER_NODE] });
    await clock.settle();
    assert.deepEqual(results, [false]);
  });
});

function setUp() {
  const clock = createFakeClock();
  const requests: { resolve(page: unknown): void; reject(error: Error): void }[] = [];
  const results: boolean[] = [];
  const listPage = () => new Promise((resolve, reject) => requests.push({ resolve, reject })) as never;
  const check = new IdentityCheck({ listPage }, clock, (isSame) => results.push(isSame));
  return { check, clock, requests, results };
}
