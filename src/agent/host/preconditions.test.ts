import assert from "node:assert/strict";
import { it } from "node:test";
import { HostError, isLinkLocked, lockLink } from "./preconditions.ts";

it("lets one agent at a time lock a link, independently of other links", async () => {
  const link = `t${process.pid}`;
  assert.equal(await isLinkLocked(link), false);
  const release = await lockLink(link);
  assert.equal(await isLinkLocked(link), true);
  await assert.rejects(lockLink(link), (error) => error instanceof HostError && error.message.includes(link));
  const other = await lockLink(`${link}-2`);
  await other();
  await release();
  assert.equal(await isLinkLocked(link), false);
  await (await lockLink(link))();
});
