import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { checkFault } from "../../../../src/lab/faults/index.ts";
import { tryRule } from "../../../../src/lab/faults/kernel-checks.ts";
import { type FaultSpec, LabError } from "../../../../src/lab/index.ts";

describe("the requirements of faults", () => {
  test("are met on this machine", () => {
    const specs: FaultSpec[] = [
      { fault: "loss", from: "a", percent: 1 },
      { fault: "loss", from: "a", percent: 1, way: "lan" },
      { fault: "delay", from: "a", milliseconds: 1 },
      { fault: "clock", host: "a", seconds: 1 },
      { fault: "nat-kind", place: "home", kind: "full-cone" },
    ];
    for (const spec of specs) checkFault(spec);
  });

  test("name the missing kernel option when the kernel rejects a rule", () => {
    assert.throws(
      () => tryRule("do that", "ip", "nonsense drop", "CONFIG_NFT_NONSENSE"),
      (error) =>
        error instanceof LabError &&
        error.code === "missing" &&
        /^cannot do that: the kernel rejects "nonsense drop": .*needs CONFIG_NFT_NONSENSE/.test(
          error.message,
        ),
    );
  });
});
