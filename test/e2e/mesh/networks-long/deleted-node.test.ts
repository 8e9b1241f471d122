/** Clients may keep sending to a deleted Node's pods for any length of time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { lab } from "../lab/run-lab.ts";

const SCENARIO = `
name: deleted node
ends: [pods]
places:
  - { name: a, lan: 10.0.1.0/24, hosts: [{ name: a1, public: 198.51.100.1, pods: 2 }] }
  - { name: b, lan: 10.0.2.0/24, hosts: [{ name: b1, public: 203.0.113.1 }] }
faults:
  - { fault: delete-node, host: b1, for: 170s, settle: 20s, streams: ["pod-a1 -> pod-b1"] }
`;

test("nothing leaves unencrypted while a Node is deleted for minutes, and its pods are reached after it returns", async () => {
  const { status, stdout, stderr } = await lab(["run", "-", "-o", "json"], SCENARIO);
  assert.equal(status, 0, stdout + stderr);
});
