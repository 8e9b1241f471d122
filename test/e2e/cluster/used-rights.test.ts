/** The accounts of the charts, after all that the other files of this folder did with them: nothing was refused, and nothing is granted in vain. */
import assert from "node:assert/strict";
import { before, describe, it } from "node:test";
import type { AuditEvent } from "../../integration/kube/real/audit.ts";
import { keptLogs } from "./lab.ts";
import { readAudits, refused, unused } from "./rights.ts";

/** Needed, and not in the logs. */
const UNSEEN = [
  // To name the nodes that do not report: here all do.
  "kube-system:kilomesh-clean-up: list pods in kube-system",
  // Who applies an object that may not be there yet must be allowed to create it, and the log calls both a patch.
  "kilo-system:clustermesh: create peers.kilo.squat.ai",
  "kilo-system:clustermesh: create customresourcedefinitions.apiextensions.k8s.io",
  // A server without WatchList is asked for lists; this one, of the newest minor, has it.
  "kube-system:clustermesh-clusters: list nodes",
  "kube-system:clustermesh-clusters: list peers.kilo.squat.ai",
  "kube-system:clustermesh-clusters: create peers.kilo.squat.ai",
];

describe("the rights of the charts' accounts", () => {
  let events: readonly AuditEvent[];
  before(() => {
    assert.equal(keptLogs.length, 2, "it needs the whole suite: node scripts/suites.mjs cluster");
    events = readAudits(keptLogs);
  });

  it("were enough: no API server refused a call", () => {
    assert.ok(events.length > 0);
    assert.deepEqual(refused(events), []);
  });

  it("were needed: each verb was used", () => {
    const inVain = unused(events).filter((grant) => !UNSEEN.includes(grant));
    assert.deepEqual(inVain, []);
  });
});
