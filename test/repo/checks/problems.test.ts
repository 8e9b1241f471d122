/** docs/problems.md says what the code says. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventReason } from "../../../src/agent/named-problems.ts";
import { EVENTS_LEASE, EVENTS_LEASE_NAMESPACE, PROBLEM_REASONS } from "../../../src/mesh/index.ts";
import { read } from "./sources.ts";

const DOCUMENT = "docs/problems.md";

/** What is never a Node's or a Peer's, or only what `kg plan --peer` tells: no Event. */
const WITHOUT_EVENT = [
  "endpoint-hidden",
  "host-left-out",
  "host-unknown",
  "option-refused",
  "subnet-exhausted",
  "subnet-overlaps",
];

describe("the list of problems", () => {
  it("has each reason with its meaning and its Event, in order", () => {
    const wanted = Object.entries(PROBLEM_REASONS).map(([reason, meaning]) => {
      const hasEvent = !WITHOUT_EVENT.includes(reason);
      return [
        `\`${reason}\``,
        hasEvent ? `\`${eventReason(reason as keyof typeof PROBLEM_REASONS)}\`` : "—",
        meaning,
      ];
    });
    assert.deepEqual(
      rows().map((cells) => cells.slice(0, 3)),
      wanted.sort(([a = ""], [b = ""]) => (a < b ? -1 : 1)),
    );
  });

  it("names the Lease's namespace in the Role that it gives", () => {
    assert.ok(read(DOCUMENT).includes(`{name: ${EVENTS_LEASE}, namespace: ${EVENTS_LEASE_NAMESPACE}}`));
  });
});

function rows(): string[][] {
  const [, table = ""] = read(DOCUMENT).split("|---|---|---|---|\n");
  return table
    .split("\n")
    .filter((line) => line.startsWith("|"))
    .map((line) =>
      line
        .slice(1, -1)
        .split("|")
        .map((cell) => cell.trim()),
    );
}
