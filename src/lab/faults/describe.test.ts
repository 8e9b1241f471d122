import assert from "node:assert/strict";
import { test } from "node:test";
import { FAULTS } from "./catalogue.ts";
import { describeFaults } from "./describe.ts";

test("every fault has a paragraph, with a line for each parameter", () => {
  const paragraphs = describeFaults().split("\n\n");
  assert.equal(paragraphs.length, Object.keys(FAULTS).length);
  const loss = paragraphs.find((text) => text.startsWith("loss\n")) ?? "";
  assert.match(loss, /\n {4}percent: .*\(required\)\n?/);
  assert.match(loss, /\n {4}protocol: .*\(one of any, udp, tcp, icmp; default any\)/);
  assert.ok(paragraphs.some((text) => text.startsWith("reboot (one-shot)\n")));
});
