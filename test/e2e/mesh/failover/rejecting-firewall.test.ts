/** ../failover-long has other networks, versions and firewalls. The tests run in order. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { assertReplaced, dropForwardedIcmp, REJECT_ALL } from "./rejecting-firewall.ts";
import { FailoverMesh, NO_FAILBACK } from "./support.ts";

describe("a leader whose firewall resets forwarded connections", () => {
  let mesh: FailoverMesh;
  before(async () => {
    mesh = await FailoverMesh.start({ sizes: { a: 3, b: 1 }, flags: [NO_FAILBACK] });
  });
  after(() => mesh?.stop());

  test("is replaced", () => assertReplaced(mesh, REJECT_ALL));

  test("is replaced where leaders drop ICMP, which alone causes no failover", async () => {
    await mesh.settle();
    const takeovers = await mesh.takeovers();
    await dropForwardedIcmp(mesh.lab.nodes);
    assert.equal(await mesh.takeovers(), takeovers);
    await assertReplaced(mesh, REJECT_ALL);
  });
});
