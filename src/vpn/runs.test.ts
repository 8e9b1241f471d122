import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it, type TestContext } from "node:test";
import { Run, type RunOptions, type RunRecord } from "./runs.ts";

const RECORD: RunRecord = {
  server: "https://cluster.example",
  peer: "laptop",
  interface: "kilo0",
  publicKey: "first",
  isKept: false,
  hasKeyFile: false,
};

/** Whether a second run deletes the Peer of a first one that ended without cleaning up. */
async function deletesPeer(
  t: TestContext,
  first: Partial<RunRecord>,
  { second = {}, isAlive = false, isRecreated = false } = {},
): Promise<boolean> {
  const folder = await mkdtemp(join(tmpdir(), "runs-"));
  t.after(() => rm(folder, { recursive: true }));
  let isDeleted = false;
  const client = {
    get: async () => ({ metadata: { annotations: isRecreated ? {} : earlier.annotations } }),
    async delete() {
      isDeleted = true;
    },
  } as unknown as RunOptions["client"];
  const options = { client, folder, report: () => {} };
  const earlier: Run = new Run({ ...RECORD, ...first }, options);
  await earlier.record();
  if (!isAlive) earlier.close();
  await new Run({ ...RECORD, publicKey: "second", ...second }, options).deleteLeftovers(t.signal);
  earlier.close();
  return isDeleted;
}

describe("Run.deleteLeftovers", () => {
  it("deletes the Peer of a crashed run, but not of a live one, or one that was created again", async (t) => {
    assert.equal(await deletesPeer(t, {}), true);
    assert.equal(await deletesPeer(t, {}, { isAlive: true }), false);
    assert.equal(await deletesPeer(t, {}, { isRecreated: true }), false);
  });

  it("deletes a kept Peer only together with the only copy of its key", async (t) => {
    assert.equal(await deletesPeer(t, { isKept: true }), true);
    assert.equal(await deletesPeer(t, { isKept: true }, { second: { interface: "kilo1" } }), false);
    assert.equal(await deletesPeer(t, { isKept: true, hasKeyFile: true }), false);
  });
});
