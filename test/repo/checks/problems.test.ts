/** Compares docs/reference/problems.md with the code. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { EVENTS_LEASE, EVENTS_LEASE_NAMESPACE, PROBLEM_REASONS } from "../../../src/mesh/index.ts";
import { eventReason } from "../../../src/status/index.ts";
import { read } from "./sources.ts";

const DOCUMENT = "docs/reference/problems.md";

/** These have no Event: they concern no Node or Peer, or only `kg plan --peer` reports them. */
const WITHOUT_EVENT = [
  "block-list-file",
  "block-list-full",
  "endpoint-hidden",
  "host-left-out",
  "host-unknown",
  "internal-cidr-unmatched",
  "mss-clamp-unsupported",
  "option-refused",
  "peer-without-family",
  "standby-failed",
  "subnet-exhausted",
  "subnet-overlaps",
  "kilo-running",
  "kilo-state-kept",
  "cni-compatibility-unset",
  "cni-link-missing",
  "cni-mtu-too-large",
  "cni-unsupported",
  "underlay-mtu-too-small",
  "vxlan-unanswered",
  "vxlan-unavailable",
  "standby-address-missing",
];

describe("the list of problems", () => {
  it("has every reason with its Event and meaning, in order", () => {
    const expected = Object.entries(PROBLEM_REASONS).map(([reason, meaning]) => {
      const hasEvent = !WITHOUT_EVENT.includes(reason);
      return [
        `\`${reason}\``,
        hasEvent ? `\`${eventReason(reason as keyof typeof PROBLEM_REASONS)}\`` : "—",
        meaning,
      ];
    });
    assert.deepEqual(
      rows().map((cells) => cells.slice(0, 3)),
      expected.sort(([a = ""], [b = ""]) => (a < b ? -1 : 1)),
    );
  });

  it("shows a Role in the namespace of the Lease", () => {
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
