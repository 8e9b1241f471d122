/** `lab run`: exit codes, reports and signals. */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { describe, test } from "node:test";
import { lab, report, TWO_HOSTS } from "./run-lab.ts";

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

  test("exits with 1 and lists the expectations that were not met", async () => {
    const { status, stdout } = await lab(
      ["run", "-"],
      `${TWO_HOSTS}ends: [pods]\nexpect:\n  unreachable: ["pod-a -> pod-b"]\n  hosts: { a: { wireguardPeers: 7 } }\n`,
    );
    assert.equal(status, 1, stdout);
    assert.match(stdout, /path pod-a -> pod-b before: expected not ok, got ok/);
    assert.match(stdout, /WireGuard peers of a: expected 7, got 1/);
    assert.match(stdout, /two: failed, 2 expectations not met/);
  });

  test("exits with 2 for an invalid file, shows the line of the error, and builds nothing", async () => {
    const { status, stdout, stderr } = await lab(["run", "-"], `${TWO_HOSTS}fault: []\n`);
    assert.deepEqual([status, stdout], [2, ""]);
    assert.match(stderr, /\n {2}-:6: fault is not a known key \(did you mean faults\?\)/);
    assert.doesNotMatch(stderr, /network namespaces/);
  });

  test("keeps running with --keep until Ctrl-C, then cleans up", async () => {
    const child = spawn(process.execPath, ["dist/lab.cjs", "run", "-", "--keep"]);
    child.stdin.end(`${TWO_HOSTS}ends: [pods]\n`);
    let stderr = "";
    let interrupted = false;
    child.stderr.on("data", (data: Buffer) => {
      stderr += data.toString();
      if (interrupted || !/logs: /.test(stderr)) return;
      interrupted = true;
      child.kill("SIGINT");
    });
    const [status] = (await once(child, "close")) as [number | null];
    assert.equal(status, 0, stderr);
    assert.match(stderr, /a {5}nsenter -t \d+ -a {2}pod-a 10\.244\.1\.2/);
    assert.deepEqual(
      readdirSync(tmpdir()).filter((name) => name.startsWith(`kilomesh-lab.${child.pid}.`)),
      [],
    );
  });

  test("stops promptly on Ctrl-C during a fault", async () => {
    const child = spawn(process.execPath, ["dist/lab.cjs", "run", "-"]);
    child.stdin.end(`${TWO_HOSTS}ends: [pods]\nfaults: [{ fault: cut, host: a, for: 10m }]\n`);
    let stderr = "";
    let interrupted = 0;
    child.stderr.on("data", (data: Buffer) => {
      stderr += data.toString();
      // A step is printed when it ends, so the fault is the current step.
      if (interrupted > 0 || !/checking every path/.test(stderr)) return;
      interrupted = Date.now();
      child.kill("SIGINT");
    });
    const [status] = (await once(child, "close")) as [number | null];
    assert.equal(status, 130, stderr);
    assert.ok(Date.now() - interrupted < 15_000, `${Date.now() - interrupted} ms`);
    assert.match(stderr, /removing the lab.*\nlab: interrupted; the lab was removed\n$/);
  });
});
