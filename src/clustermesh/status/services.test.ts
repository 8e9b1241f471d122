import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ClusterMeshStatus } from "../api/types.ts";
import { meshEvents } from "./events.ts";
import type { ConditionState } from "./input.ts";
import { meshStatus } from "./mesh-status.ts";
import { conditionText, NOW, statusInput } from "./status.test-kit.ts";

const SYNCED: ConditionState = { status: "True", reason: "ServicesSynced", message: "up to date" };
const UNCHECKED: ConditionState = { status: "Unknown", reason: "NotCheckedYet", message: "not yet" };
const DENIED: ConditionState = { status: "False", reason: "ServicesForbidden", message: "denied" };

describe("the ServicesReady conditions", () => {
  const statusWith = (states: ConditionState[], status?: ClusterMeshStatus, generation = 1) =>
    meshStatus({
      ...statusInput({ status, mesh: { generation }, now: status === undefined ? NOW : NOW + 60 }),
      services: new Map(states.map((state, index) => ["abc".charAt(index), state])),
    });
  const synced = statusWith([SYNCED, SYNCED, SYNCED]);

  it("report the first problem for the mesh, with one Event per cluster, and leave Ready alone", () => {
    const status = statusWith([UNCHECKED, DENIED, DENIED], synced);
    assert.equal(
      conditionText(status, "ServicesReady"),
      "False ServicesForbidden: b: denied (and 1 more of 3 clusters)",
    );
    assert.equal(conditionText(status, "Ready"), conditionText(synced, "Ready"));
    const eventsAfter = (before: ClusterMeshStatus) =>
      meshEvents(statusInput({ status: before }).mesh, status).map(({ message }) => message);
    assert.deepEqual(
      [eventsAfter(synced), eventsAfter(status)],
      [["cluster b: denied", "cluster c: denied"], []],
    );
  });

  it("stay as they are after a restart, unless the spec has changed", () => {
    const unchecked = [UNCHECKED, UNCHECKED, UNCHECKED];
    assert.deepEqual(statusWith(unchecked, synced), synced);
    assert.equal(
      conditionText(statusWith(unchecked, synced, 2), "ServicesReady"),
      "Unknown NotCheckedYet: a: not yet",
    );
  });

  it("disappear with the Services", () => {
    assert.deepEqual(meshStatus(statusInput({ status: synced })), meshStatus(statusInput()));
  });
});
