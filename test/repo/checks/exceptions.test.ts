/** Compares the exceptions in docs/reference/threat-model.md with the code. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { ADDRESS_EXCEPTIONS, PACKET_EXCEPTIONS } from "../../../src/mesh/index.ts";
import { read } from "./sources.ts";

it("the threat model lists exactly the barrier's exceptions, each with a reason", () => {
  const [, section = ""] = read("docs/reference/threat-model.md").split("### Exceptions of the barrier");
  const rows = [...(section.split("\n### ")[0] ?? "").matchAll(/^\| `([a-z-]+)` \|(?:[^|]+\|){3}$/gm)];
  assert.deepEqual(rows.map(([, name]) => name).sort(), [...ADDRESS_EXCEPTIONS, ...PACKET_EXCEPTIONS].sort());
});
