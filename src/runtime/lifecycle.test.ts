import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createLogger } from "../telemetry/index.ts";
import { withResources } from "./lifecycle.ts";

describe("withResources", () => {
  it("releases in reverse order after a failed start, even if a release fails", async () => {
    const lines: string[] = [];
    const released: string[] = [];
    const log = createLogger({ write: (line) => void lines.push(line) });
    const run = withResources(log, async (resources) => {
      resources.push(() => void released.push("first"));
      resources.push(() => {
        throw new Error("stuck at once");
      });
      resources.push(() => Promise.reject(new Error("stuck later")));
      resources.push(async () => void released.push("last"));
      throw new Error("no start");
    });
    await assert.rejects(run, /no start/);
    assert.deepEqual(released, ["last", "first"]);
    assert.match(lines.join(""), /cannot release.*stuck later.*cannot release.*stuck at once/s);
  });
});
