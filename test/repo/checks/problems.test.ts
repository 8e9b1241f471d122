/** Compares docs/reference/problems.md with the code, and regenerates its table on request. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { describe, it } from "node:test";
import {
  EVENTS_LEASE,
  EVENTS_LEASE_NAMESPACE,
  PROBLEM_REASONS,
  type ProblemReason,
} from "../../../src/mesh/index.ts";
import { PROBLEM_FIXES } from "../../../src/status/doctor/problem-fixes.ts";
import { eventReason } from "../../../src/status/index.ts";
import { code, table } from "./reference/markdown.ts";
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
  it("ends with the table of all reasons, which UPDATE_GOLDEN=1 regenerates", () => {
    const rows = (Object.keys(PROBLEM_REASONS) as ProblemReason[])
      .sort()
      .map((reason) => [
        code(reason),
        WITHOUT_EVENT.includes(reason) ? "—" : code(eventReason(reason)),
        PROBLEM_REASONS[reason],
        PROBLEM_FIXES[reason].fix,
      ]);
    const [introduction] = read(DOCUMENT).split("| Code | Event reason |");
    const text = `${introduction}${table(["Code", "Event reason", "Meaning", "What to do"], rows)}\n`;
    if (process.env.UPDATE_GOLDEN !== undefined) writeFileSync(DOCUMENT, text);
    assert.equal(readFileSync(DOCUMENT, "utf8"), text);
  });

  it("shows a Role in the namespace of the Lease", () => {
    assert.ok(read(DOCUMENT).includes(`{name: ${EVENTS_LEASE}, namespace: ${EVENTS_LEASE_NAMESPACE}}`));
  });
});
