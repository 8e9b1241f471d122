/** `lab run` with faults that last, broken scenarios and rarer options. */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { describe, test } from "node:test";
import { detectWireguard } from "../../../../src/lab/index.ts";
import type { Report } from "../../../../src/lab/run/report-schema.ts";
import { lab, TWO_HOSTS } from "./run-lab.ts";

describe("lab run", () => {
  test("reports a path that stays dead as lost and not recovered, also at a lower ping rate", async () => {
    const scenario = `${TWO_HOSTS}ends: [pods]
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

  test("exits with 1 when a stream dies with its host, regardless of expectations", async () => {
    const fault =
      '{ fault: reboot, host: a, settle: 1s, streams: ["pod-a -> pod-b"], expect: { recovered: false } }';
    const { status, stdout } = await lab(["run", "-"], `${TWO_HOSTS}ends: [pods]\nfaults: [${fault}]\n`);
    assert.equal(status, 1, stdout);
    assert.match(stdout, /pod-a -> pod-b +not measured/);
    assert.match(stdout, /a stream that ended early: fping exited/);
  });

  test("exits with 3 for a clock at which the agent would reject the API server's certificate", async () => {
    const { status, stdout } = await lab(
      ["run", "-"],
      `${TWO_HOSTS}faults: [{ fault: clock, host: a, seconds: 4000000000 }]\n`,
    );
    assert.equal(status, 3, stdout);
    assert.match(stdout, /would reject the API server's certificate/);
  });

  test("applies additional objects and reports the problems that the agents find", async () => {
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
    const { status, stdout } = await lab(["run", "-", "-o", "json"], `${TWO_HOSTS}${objects}`);
    const { problems, failures } = JSON.parse(stdout) as Report;
    assert.deepEqual([status, failures], [0, []], stdout);
    assert.deepEqual([...new Set(problems.map(({ object }) => object))], ["Peer broken"]);
  });

  test("exits with 3 and reports the reason when the scenario cannot be built", async () => {
    const args = ["run", "-", "-o", "json"];
    const { status, stdout } = await lab(
      args,
      `${TWO_HOSTS}objects: [{ apiVersion: v1, kind: Nod, metadata: { name: x } }]\n`,
    );
    assert.equal(status, 3);
    assert.match((JSON.parse(stdout) as Report).error ?? "", /cannot create Nod x: the server has no v1 Nod/);
  });

  test("exits with 3 and reports the agent's output when an agent exits during startup", async () => {
    const { status, stdout } = await lab(
      ["run", "-", "-o", "json"],
      `${TWO_HOSTS}patience: 10m\nkg: [--encapsulate=never, --bogus]\n`,
    );
    assert.equal(status, 3);
    assert.match(
      (JSON.parse(stdout) as Report).error ?? "",
      /^kg on [ab] exited with status 2\nkg: unknown flag --bogus/,
    );
  });

  test("exits with 2 for an unknown LAB_API", async () => {
    const { status, stdout, stderr } = await lab(["run", "-"], TWO_HOSTS, { LAB_API: "fake" });
    assert.deepEqual([status, stdout], [2, ""]);
    assert.match(stderr, /cannot use LAB_API=fake: expected embedded or real\n$/);
  });

  test("finishes when stdout is closed, and reports a node's pods in order", async () => {
    const file = `${TWO_HOSTS.replace("name: a,", "name: a, pods: 3,")}ends: [pods]\n`;
    const child = spawn(process.execPath, ["dist/lab.cjs", "run", "-"]);
    child.stdin.end(file);
    child.stdout.destroy();
    let stderr = "";
    child.stderr.on("data", (data: Buffer) => {
      stderr += data.toString();
    });
    const [status] = (await once(child, "close")) as [number | null];
    assert.equal(status, 0, stderr);
    const { stdout } = await lab(["run", "-", "-o", "json"], file);
    const { hosts } = JSON.parse(stdout) as Report;
    assert.deepEqual(
      hosts[0]?.pods.map(({ name }) => name),
      ["pod-a", "pod-a-2", "pod-a-3"],
    );
  });

  test("refuses to reboot the API server's host, which would lose its objects", async () => {
    const { status, stdout } = await lab(
      ["run", "-", "-o", "json"],
      `${TWO_HOSTS}ends: [pods]\nfaults: [{ fault: reboot, host: api }]\n`,
    );
    assert.equal(status, 3);
    assert.match(
      (JSON.parse(stdout) as Report).error ?? "",
      /cannot inject fault 1 \(reboot\): cannot reboot api/,
    );
  });

  test("prefers --wireguard to the scenario's setting", async () => {
    const { status, stdout } = await lab(
      ["run", "-", "--wireguard=kernel", "-o", "json"],
      `${TWO_HOSTS}wireguard: userspace\n`,
    );
    const { wireguard, error } = JSON.parse(stdout) as Report;
    assert.equal(wireguard, "kernel");
    assert.deepEqual([status, error === undefined], detectWireguard() === "kernel" ? [0, true] : [3, false]);
  });
});
