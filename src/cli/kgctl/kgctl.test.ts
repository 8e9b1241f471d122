import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { capturedIo } from "../framework/io.test-kit.ts";
import { runKgctl } from "./index.ts";

/** Returns the output, after checking the exit code. */
async function kgctl(args: readonly string[], exitCode: number): Promise<string> {
  const { io, output } = capturedIo();
  assert.equal(await runKgctl(args, io), exitCode, output.all);
  return output.all;
}

describe("kgctl", () => {
  it("prints help for itself, a group and a command", async () => {
    for (const [usage, lines] of Object.entries({
      "kgctl [options] [command]": ["", "help", "help help", "-h"],
      "kgctl clustermesh [options] [command]": [
        "clustermesh",
        "help clustermesh",
        "clustermesh help",
        "clustermesh -h",
      ],
      "kgctl clustermesh leave --context": ["help clustermesh leave", "clustermesh leave --help"],
    }))
      for (const line of lines)
        assert.ok((await kgctl(line.split(" ").filter(Boolean), 0)).startsWith(`Usage: ${usage}`), line);
  });

  it("succeeds with help whatever process.exitCode is, which any earlier failed test sets", async () => {
    const { exitCode } = process;
    process.exitCode = 1;
    try {
      await kgctl(["help"], 0);
      await kgctl(["peer", "--kubeconfig", "x"], 2);
    } finally {
      process.exitCode = exitCode;
    }
  });

  it("takes flags before the command and between its words", async () => {
    for (const line of [
      "--name=x clustermesh status --hub a",
      "clustermesh --hub a status",
      "--hub status clustermesh status",
    ])
      assert.match(await kgctl(line.split(" "), 2), /--context must name at least the hub\n/, line);
  });

  it("never succeeds without running a command", async () => {
    assert.match(await kgctl(["--", "doctor"], 2), /start with `kgctl doctor`/);
    assert.match(await kgctl(["peer", "--", "list"], 2), /start with `kgctl peer list`/);
    assert.match(await kgctl(["--kubeconfig", "x"], 2), /^Usage: kgctl \[options\] \[command\]/);
    assert.match(await kgctl(["peer", "--kubeconfig", "x"], 2), /^Usage: kgctl peer/);
  });

  it("completes without descriptions on request", async () => {
    assert.match(await kgctl(["completion", "zsh", "--no-descriptions"], 0), / __completeNoDesc /);
    assert.equal(await kgctl(["__completeNoDesc", "doc"], 0), "doctor\n:4\n");
  });

  it("prints its version", async () => {
    for (const args of [["version"], ["--version"], ["check", "--version"]])
      assert.equal(await kgctl(args, 0), "test\n");
  });
});

describe("kgctl clustermesh", () => {
  const table: readonly (readonly [args: readonly string[], message: RegExp])[] = [
    [["join", "--context=a"], /--context must name at least the hub and one other cluster/],
    [["leave", "--context=a", "--yes=true", "--dry-run=false"], /the hub and one other cluster/],
    [["leave", "--yes=maybe"], /--yes: expected true or false \(maybe\)/],
    [["leave", "--yes", "--yes=false"], /--yes: it is given more than once/],
    [["status", "--hub=a"], /--context must name at least the hub\n/],
    [["join", "--context=a", "--context", "a"], /two clusters are named a/],
    [["join", "--context=a", "--context=arn:aws:x/b"], /use --context NAME=arn:aws:x\/b/],
    [["join", "--context=a", "--context=b", "--hub=c"], /--hub: no --context has this name \(c\)/],
    [["join", "--pods=10.0.0.0/8"], /--pods: expected NAME=CIDR,\.\.\. \(10\.0\.0\.0\/8\)/],
    [["join", "--pods=a=10.0.0.0"], /--pods: expected a CIDR .*\(10\.0\.0\.0\)/],
    [["join", "--pods=a=none"], /--pods: expected a CIDR .*\(none\)/],
    [["join", "--pods=a=10.0.0.0/8", "--pods=a=11.0.0.0/8"], /--pods: it is given twice for a/],
    [["join", "--controller=x"], /--controller: expected NAMESPACE\/ACCOUNT \(x\)/],
    [["join", "--name"], /^kgctl: option '--name <MESH>' argument missing/],
    [["leave", "--yes", "--version"], /^kgctl: unknown option '--version'/],
    [["join", "a"], /^kgctl: too many arguments/],
    [["status", "--yes"], /^kgctl: unknown option '--yes'/],
    [["joni"], /^kgctl: unknown command 'joni'\n\(Did you mean join\?\)/],
  ];
  for (const [args, message] of table) {
    it(`rejects ${args.join(" ")}`, async () => {
      assert.match(await kgctl(["clustermesh", ...args], 2), message);
    });
  }
});

describe("the cluster that kgctl contacts", () => {
  const folder = mkdtempSync(join(tmpdir(), "kilomesh-kgctl-"));
  const file = join(folder, "config");
  const clusters = [{ name: "x", cluster: { server: "http://127.0.0.1:1" } }];
  const contexts = [{ name: "x", context: { cluster: "x" } }];
  writeFileSync(file, JSON.stringify({ "current-context": "x", clusters, contexts }));
  after(() => rmSync(folder, { recursive: true }));
  const kubeconfig = `--kubeconfig=${file}`;

  it("is the current context by default", async () => {
    assert.match(await kgctl(["clustermesh", "status", kubeconfig], 1), /http:\/\/127\.0\.0\.1:1/);
  });

  it("is that of --context or $KUBECONFIG, also in a pod", async () => {
    const before = { ...process.env };
    Object.assign(process.env, { KUBERNETES_SERVICE_HOST: "127.0.0.2", KUBECONFIG: file });
    try {
      for (const more of [[], ["--context=x"]])
        assert.match(await kgctl(["check", ...more], 1), /http:\/\/127\.0\.0\.1:1/);
    } finally {
      process.env = before;
    }
  });

  it("is only the hub if the leaving cluster and its context are gone", async () => {
    const leave = ["clustermesh", "leave", kubeconfig, "--context=x", "--context=b"];
    assert.match(await kgctl(leave, 1), /context.*"b"/);
    assert.match(await kgctl([...leave, "--gone=b"], 1), /http:\/\/127\.0\.0\.1:1/);
  });
});
