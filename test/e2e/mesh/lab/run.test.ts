/** `lab run`: exit codes, reports and signals. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { describe, test } from "node:test";
import { wireguardOfThisMachine } from "../../../../src/lab/index.ts";
import type { Report } from "../../../../src/lab/run/report-schema.ts";
import { lab, report } from "./run-lab.ts";

const TWO = `
name: two
hosts:
  - { name: a, public: 203.0.113.1 }
  - { name: b, public: 203.0.113.2 }
`;

describe("lab run", () => {
  test("reports all paths of the demo example as ok, and peers by name", async () => {
    const { looks, hosts } = await report("demo");
    assert.deepEqual(
      looks.map(({ stage, ok, paths }) => [stage, ok, paths.length]),
      [["before", 110, 110]],
    );
    const home = hosts.find(({ name }) => name === "home-1");
    assert.deepEqual(
      home?.wireguard[0]?.peers.map(({ name }) => name),
      ["laptop", "north-1", "south-1"],
    );
    const north = home?.wireguard[0]?.peers.find(({ name }) => name === "north-1");
    assert.equal(north?.endpoint, "203.0.113.11:51820");
    assert.deepEqual(
      north?.allowedIPs.filter((prefix) => prefix.startsWith("10.244.")),
      ["10.244.1.0/24", "10.244.2.0/24"],
    );
    assert.ok(
      home?.routes.some(({ destination, link }) => destination === "10.244.4.0/24" && link === "kilo0"),
    );
    assert.ok(home?.sets.some(({ table }) => table === "inet kilomesh"));
  });

  test("ends with 1 when what is expected does not hold, and says what", async () => {
    const { status, stdout } = await lab(
      ["run", "-"],
      `${TWO}ends: [pods]\nexpect:\n  unreachable: ["pod-a -> pod-b"]\n  hosts: { a: { wireguardPeers: 7 } }\n`,
    );
    assert.equal(status, 1, stdout);
    assert.match(stdout, /path pod-a -> pod-b before: expected not ok, seen ok/);
    assert.match(stdout, /WireGuard peers of a: expected 7, seen 1/);
    assert.match(stdout, /two: 2 of what is expected does not hold/);
  });

  test("reports a path that stays dead as lost and not recovered, also at a lower ping rate", async () => {
    const scenario = `${TWO}ends: [pods]
faults:
  - { fault: delete-node, host: b, for: forever, settle: 12s, streams: ["pod-a -> pod-b"], expect: { recovered: false } }
expect: { after: { unreachable: ["* -> *"] } }
`;
    const { status, stdout } = await lab(["run", "-", "-o", "json"], scenario, {
      KILOMESH_LAB_PATIENCE: "2",
    });
    const { faults, failures } = JSON.parse(stdout) as Report;
    assert.deepEqual([failures, status], [[], 0]);
    const { lost, longestOutage } = faults[0]?.streams[0] ?? assert.fail(stdout);
    assert.ok(lost > 300 && longestOutage > 9000, `${lost} lost in ${longestOutage} ms`);
  });

  test("ends with 1 when a stream dies with its host, whatever is expected of it", async () => {
    const fault =
      '{ fault: reboot, host: a, settle: 1s, streams: ["pod-a -> pod-b"], expect: { recovered: false } }';
    const { status, stdout } = await lab(["run", "-"], `${TWO}ends: [pods]\nfaults: [${fault}]\n`);
    assert.equal(status, 1, stdout);
    assert.match(stdout, /pod-a -> pod-b +not measured/);
    assert.match(stdout, /it ended early: fping exited/);
  });

  test("ends with 3 for a clock at which the agent would reject the API server's certificate", async () => {
    const { status, stdout } = await lab(
      ["run", "-"],
      `${TWO}faults: [{ fault: clock, host: a, seconds: 4000000000 }]\n`,
    );
    assert.equal(status, 3, stdout);
    assert.match(stdout, /would reject the API server's certificate/);
  });

  test("reads further objects, and tells what kg names as wrong", async () => {
    const objects = `objects:
  - apiVersion: kilo.squat.ai/v1alpha1
    kind: Peer
    metadata: { name: broken }
    spec: { allowedIPs: [nowhere], publicKey: "hSDwCYkwp1R0i33ctD73Wg2/Og0mOBr066SpjqqbTmo=" }
  - apiVersion: v1
    kind: Node
    metadata: { name: a, labels: { topology.kubernetes.io/region: east } }
expect: { problems: ["Peer broken"] }
ends: [pods]
`;
    const { status, stdout } = await lab(["run", "-", "-o", "json"], `${TWO}${objects}`);
    const { problems, failures } = JSON.parse(stdout) as Report;
    assert.deepEqual([status, failures], [0, []], stdout);
    assert.deepEqual([...new Set(problems.map(({ object }) => object))], ["Peer broken"]);
  });

  test("ends with 2 for a file with mistakes, with each in its line, and builds nothing", async () => {
    const { status, stdout, stderr } = await lab(["run", "-"], `${TWO}fault: []\n`);
    assert.deepEqual([status, stdout], [2, ""]);
    assert.match(stderr, /\n {2}-:6: fault is not known here \(did you mean faults\?\)/);
    assert.doesNotMatch(stderr, /network namespaces/);
  });

  test("ends with 3 when the scenario cannot be built, with a report that says why", async () => {
    const args = ["run", "-", "-o", "json"];
    const { status, stdout } = await lab(
      args,
      `${TWO}objects: [{ apiVersion: v1, kind: Nod, metadata: { name: x } }]\n`,
    );
    assert.equal(status, 3);
    assert.match((JSON.parse(stdout) as Report).error ?? "", /cannot create Nod x: the server has no v1 Nod/);
  });

  test("ends with 3 when a kg ends before it has brought up its pods, with its last words", async () => {
    const { status, stdout } = await lab(
      ["run", "-", "-o", "json"],
      `${TWO}patience: 10m\nkg: [--encapsulate=never, --bogus]\n`,
    );
    assert.equal(status, 3);
    assert.match(
      (JSON.parse(stdout) as Report).error ?? "",
      /^cannot go on: kg on [ab] has ended with status 2\nkg: cannot use --bogus: there is no such flag/,
    );
  });

  test("ends with 2 when LAB_API asks for a server that there is not", async () => {
    const { status, stdout, stderr } = await lab(["run", "-"], TWO, { LAB_API: "fake" });
    assert.deepEqual([status, stdout], [2, ""]);
    assert.match(stderr, /cannot use LAB_API=fake: it is embedded or real\n$/);
  });

  test("comes to its verdict when nobody reads the report, and has the pods of a node in their order", async () => {
    const file = `${TWO.replace("name: a,", "name: a, pods: 3,")}ends: [pods]\n`;
    const child = spawn(process.execPath, ["dist/lab.cjs", "run", "-"]);
    child.stdin.end(file);
    child.stdout.destroy();
    let said = "";
    child.stderr.on("data", (data: Buffer) => {
      said += data.toString();
    });
    const [status] = (await once(child, "close")) as [number | null];
    assert.equal(status, 0, said);
    const { stdout } = await lab(["run", "-", "-o", "json"], file);
    const { hosts } = JSON.parse(stdout) as Report;
    assert.deepEqual(
      hosts[0]?.pods.map(({ name }) => name),
      ["pod-a", "pod-a-2", "pod-a-3"],
    );
  });

  test("refuses to reboot the API server's host, whose objects would be gone", async () => {
    const { status, stdout } = await lab(
      ["run", "-", "-o", "json"],
      `${TWO}ends: [pods]\nfaults: [{ fault: reboot, host: api }]\n`,
    );
    assert.equal(status, 3);
    assert.match(
      (JSON.parse(stdout) as Report).error ?? "",
      /cannot make fault 1 \(reboot\): cannot reboot api/,
    );
  });

  test("serves WireGuard by what the flag says, before what the file says", async () => {
    const { status, stdout } = await lab(
      ["run", "-", "--wireguard=kernel", "-o", "json"],
      `${TWO}wireguard: userspace\n`,
    );
    const { wireguard, error } = JSON.parse(stdout) as Report;
    assert.equal(wireguard, "kernel");
    assert.deepEqual(
      [status, error === undefined],
      wireguardOfThisMachine() === "kernel" ? [0, true] : [3, false],
    );
  });

  test("stays up with --keep until Ctrl-C, and leaves nothing then", async () => {
    const child = spawn(process.execPath, ["dist/lab.cjs", "run", "-", "--keep"]);
    child.stdin.end(`${TWO}ends: [pods]\n`);
    let said = "";
    let asked = false;
    child.stderr.on("data", (data: Buffer) => {
      said += data.toString();
      if (asked || !/logs: /.test(said)) return;
      asked = true;
      child.kill("SIGINT");
    });
    const [status] = (await once(child, "close")) as [number | null];
    assert.equal(status, 0, said);
    assert.match(said, /a {5}nsenter -t \d+ -a {2}pod-a 10\.244\.1\.2/);
    assert.deepEqual(
      readdirSync("/tmp").filter((name) => name.startsWith(`kilomesh-lab.${child.pid}.`)),
      [],
    );
  });

  test("is heeded at once by Ctrl-C while a fault lasts", async () => {
    const child = spawn(process.execPath, ["dist/lab.cjs", "run", "-"]);
    child.stdin.end(`${TWO}ends: [pods]\nfaults: [{ fault: cut, host: a, for: 10m }]\n`);
    let said = "";
    let asked = 0;
    child.stderr.on("data", (data: Buffer) => {
      said += data.toString();
      // A step is printed when it has ended: the fault goes on then.
      if (asked > 0 || !/every path at rest/.test(said)) return;
      asked = Date.now();
      child.kill("SIGINT");
    });
    const [status] = (await once(child, "close")) as [number | null];
    assert.equal(status, 130, said);
    assert.ok(Date.now() - asked < 15_000, `${Date.now() - asked} ms`);
    assert.match(said, /removing everything.*\nlab: stopped; nothing is left\n$/);
  });
});
