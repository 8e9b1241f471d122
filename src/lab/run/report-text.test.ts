import assert from "node:assert/strict";
import { test } from "node:test";
import type { Report } from "./report-schema.ts";
import { reportText } from "./report-text.ts";

const REPORT: Report = {
  version: 1,
  scenario: "two clouds",
  ok: false,
  failures: [{ what: "path a -> b before", expected: "ok", seen: "ping: no answer" }],
  wireguard: "userspace",
  api: "embedded",
  duration: 12_345,
  looks: [
    {
      stage: "before",
      ok: 1,
      took: 100,
      paths: [
        { from: "a", to: "b", ok: false, lost: 7, reason: "ping: no answer" },
        { from: "b", to: "a", ok: true, rtt: 0.25, lost: 0 },
      ],
    },
  ],
  faults: [
    {
      fault: "kill",
      parameters: { host: "a", process: "wireguard-go" },
      lasted: 2000,
      still: 0,
      streams: [
        { from: "b", to: "a", sent: 500, lost: 13, longestOutage: 145, recovered: true, recoveredAfter: 147 },
        { from: "c", to: "a", sent: 500, lost: 400, longestOutage: 4000, recovered: false },
        { from: "a", to: "c", sent: 0, lost: 0, longestOutage: 0, recovered: false },
      ],
    },
    { fault: "annotate-node", parameters: { annotations: { a: "1" } }, streams: [] },
  ],
  hosts: [
    {
      name: "a",
      kind: "node",
      alive: true,
      agent: "running",
      links: [],
      wireguard: [
        {
          link: "kilo0",
          publicKey: "A=",
          port: 51820,
          peers: [
            { publicKey: "B=", name: "b", allowedIPs: [], persistentKeepalive: 0, received: 0, sent: 0 },
            { publicKey: "C=", allowedIPs: [], persistentKeepalive: 0, received: 0, sent: 0 },
          ],
        },
      ],
      routes: [{ destination: "default" }],
      rules: [],
      sets: [],
      pods: [],
    },
  ],
  problems: [{ object: "Peer p", reason: "peer-without-key", message: "has no key", hosts: ["a"] }],
  warnings: [
    { host: "a", message: "cannot apply", count: 2, over: false },
    { host: "a", message: "node-without-key", object: "Node/b", count: 1, over: true },
  ],
  inClear: { packets: 1, first: ["IP 10.244.1.2 > 10.244.2.2: ICMP"] },
  applies: 0,
};

const TEXT = `Paths (round-trip time in ms): 1/2 paths ok

from \\ to     a     b
a             ·  FAIL
b          0.25     ·
  a -> b: ping: no answer

Impact of each fault (100 pings a second):

fault                                stream  lost          longest outage  recovered after
kill host=a process=wireguard-go     b -> a  13 of 500     0.14 s          0.15 s
                                     c -> a  400 of 500    4.00 s          never
                                     a -> c  not measured
annotate-node annotations={"a":"1"}  (none)

Final state of each host (details with -o json):

host  kg       routes  rules  sets  WireGuard peers
a     running  1       0      0     2: b, C=

Problems reported by kg plan:
  Peer p: has no key (peer-without-key)
Warnings logged by kg:
  a: cannot apply, 2 times

Unencrypted mesh packets between sites: 1
  IP 10.244.1.2 > 10.244.2.2: ICMP

Failed expectations:
  path a -> b before: expected ok, got ping: no answer

two clouds: failed, 1 expectation not met (userspace WireGuard, embedded API server, 12.3 s)
`;

test("formats a full report", () => {
  assert.equal(`${reportText(REPORT).join("\n")}\n`, TEXT);
});

test("a passing report is one line, and an incomplete run shows its error", () => {
  const empty = { ...REPORT, looks: [], faults: [], hosts: [], problems: [], warnings: [], failures: [] };
  const clear = { packets: 0, first: [] };
  assert.deepEqual(reportText({ ...empty, inClear: clear, ok: true }), [
    "two clouds: passed (userspace WireGuard, embedded API server, 12.3 s)",
  ]);
  assert.deepEqual(reportText({ ...empty, inClear: clear, error: "cannot build a lab: no root" }), [
    "two clouds: cannot build a lab: no root",
  ]);
});
