/** Checks from the audit logs of the other tests in this folder that RBAC is sufficient and minimal. */
import assert from "node:assert/strict";
import { before, describe, it } from "node:test";
import type { AuditEvent } from "../../integration/kube/real/audit.ts";
import { savedLogs } from "./lab.ts";
import { deniedRequests, readAudits, unusedPermissions } from "./rbac.ts";

/** Permissions that are needed but do not appear in these audit logs. */
const NOT_AUDITED = [
  // Used only to name the nodes that do not report their clean-up, and here all do.
  "kube-system:kilomesh-clean-up: list pods in kube-system",
  // Server-side apply needs "create" for a new object, but is audited as "patch".
  "kilo-system:clustermesh: create peers.kilo.squat.ai",
  "kilo-system:clustermesh: create customresourcedefinitions.apiextensions.k8s.io",
  // "list" is needed only on servers without WatchList, and this member cluster has it.
  "kube-system:clustermesh-clusters: list nodes",
  "kube-system:clustermesh-clusters: list peers.kilo.squat.ai",
  "kube-system:clustermesh-clusters: create peers.kilo.squat.ai",
];

describe("the permissions of the charts' service accounts", () => {
  let events: readonly AuditEvent[];
  before(() => {
    assert.equal(savedLogs.length, 2, "this test needs the whole suite: node scripts/suites.mjs cluster");
    events = readAudits(savedLogs);
  });

  it("are sufficient: no request was denied", () => {
    assert.ok(events.length > 0);
    assert.deepEqual(deniedRequests(events), []);
  });

  it("are minimal: every verb was used", () => {
    const excess = unusedPermissions(events).filter((grant) => !NOT_AUDITED.includes(grant));
    assert.deepEqual(excess, []);
  });
});
