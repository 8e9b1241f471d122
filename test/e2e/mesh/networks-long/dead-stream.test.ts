/** Deleting a Node blocks its pod CIDR, so the kernel refuses the pings and fping prints nothing for them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Report } from "../../../../src/lab/run/report-schema.ts";
import { lab } from "../lab/run-lab.ts";

const SCENARIO = `
name: deleted node
ends: [pods]
places:
  - { name: a, lan: 10.0.1.0/24, hosts: [{ name: a1, public: 198.51.100.1, pods: 2 }] }
  - { name: b, lan: 10.0.2.0/24, hosts: [{ name: b1, public: 203.0.113.1 }] }
faults:
  - fault: delete-node
    host: b1
    for: forever
    settle: 20s
    streams: ["pod-a1 -> pod-b1"]
    expect: { recovered: false, minLost: 1 }
expect: { after: { reachable: ["pod-a1* -> pod-a1*"], unreachable: ["pod-a1 -> pod-b1"] } }
`;

test("lab run reports a stream to a deleted Node as lost and not recovered", async () => {
  const { status, stdout, stderr } = await lab(["run", "-", "-o", "json"], SCENARIO);
  assert.equal(status, 0, stdout + stderr);
  const stream = (JSON.parse(stdout) as Report).faults[0]?.streams[0] ?? assert.fail("no stream");
  assert.deepEqual([stream.recovered, stream.error], [false, undefined]);
  assert.ok(stream.lost > stream.sent / 2, `lost ${stream.lost} of ${stream.sent}`);
});
