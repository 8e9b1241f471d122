/** Puts dangerous text into each field that a command reads, one field at a time, and checks what it prints. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { load } from "js-yaml";
import { capturedIo } from "./framework/io.test-kit.ts";
import { kg } from "./kg/program.test-kit.ts";
import { COMMANDS } from "./kgctl/commands.ts";
import { runKgctl } from "./kgctl/index.ts";
import { runLab } from "./lab/index.ts";
import { fieldNames, meshObjects, startServer, withText } from "./untrusted-text.test-kit.ts";

const TEXT = "$(id)\nFORGED\r\nFORGED\u2028\u2029\x1b[31m\x1b]0;x\x07\x9b2J\x85\x7f\b\t\u202e\u2066";

function assertHarmless(line: string, field: string, { stdout, stderr }: { stdout: string; stderr: string }) {
  const all = stdout + stderr;
  const context = `${line}, with text in ${field}:\n${JSON.stringify(all)}`;
  // DOT and completions have tabs of their own.
  const checked = /^(graph$|__complete)/.test(line) ? all.replaceAll(/(?<!\\u0008)\t/g, "") : all;
  assert.doesNotMatch(checked, /[^\P{Cc}\n]|[\u2028\u2029\u202a-\u202e\u2066-\u2069]/u, context);
  assert.doesNotMatch(all, /^\s*FORGED/m, context);
  assert.doesNotMatch(
    all.replaceAll(/\n +/g, " "),
    /(run: |[Rr]un `|See `)(kgctl|kubectl|sudo)[^'`;,\n]*\$\(id\)/,
    context,
  );
  if (line.includes("-o json") && stdout !== "") JSON.parse(stdout);
}

describe("kgctl, with dangerous text in the cluster", () => {
  const LINES = [
    "status",
    "status -o json",
    "doctor",
    "connectivity test --timeout=1ms",
    "trace east-1 peer/lap",
    "graph",
    "graph -o mermaid",
    "peer add new --dns-server=10.96.0.10 --service-cidr=10.96.0.0/12",
    "peer list",
    "peer remove lap",
    "showconf node east-2",
    "showconf peer lap",
    "showconf node east-2 --as-peer -o yaml",
    "blocked list",
    "blocked release --all",
    "clustermesh join --context=a --context=c --server=c=https://c.example --pods=c=10.246.0.0/16 --tunnels=c=10.6.0.0/16 --services=c=none --verify=false --dry-run",
    "clustermesh leave --context=a --context=b --gone=b --dry-run",
    "clustermesh status --context=a",
    "service export web --wait=false",
    "service unexport web --wait=false",
    "service list",
    "meshmesh status",
    "meshmesh doctor",
    "meshmesh plan",
    "meshmesh leave --timeout=1ms",
    "meshmesh evict b --timeout=1ms",
    "meshmesh keyring list",
    "migrate check",
    "migrate check -o values",
    "migrate nodes --all",
    "migrate back --all",
    "check",
    "clean-up --patience=1ms",
    "__complete showconf node",
  ];
  let server: Awaited<ReturnType<typeof startServer>>;
  before(async () => {
    server = await startServer();
  });
  after(() => server.close());

  async function kgctl(line: string, kubeconfig = server.kubeconfig) {
    const { io, output } = capturedIo();
    const current = line.startsWith("__complete") ? [""] : [];
    await runKgctl([...line.split(" "), `--kubeconfig=${kubeconfig}`, ...current], io);
    return output;
  }

  it("is tried with every command that reads a cluster and ends by itself", () => {
    // The first three need Helm.
    const untried = Object.keys(COMMANDS).filter(
      (name) => !LINES.some((line) => `${line} `.startsWith(`${name} `)),
    );
    assert.deepEqual(untried, [
      "install",
      "upgrade",
      "uninstall",
      "dashboard",
      "connect",
      "completion",
      "version",
    ]);
  });

  for (const line of LINES)
    it(line, async () => {
      const { state } = server;
      Object.assign(state, { sent: new Set(), change: (value: unknown) => value, failure: undefined });
      await kgctl(line);
      assert.ok(state.sent.size > 0, "the command read no object");
      for (const field of fieldNames([...state.sent])) {
        state.change = (value) => withText(value, field, TEXT);
        assertHarmless(line, field, await kgctl(line));
      }
      state.failure = TEXT;
      assertHarmless(line, "the server's error", await kgctl(line));
    });

  it("status, with dangerous text in the kubeconfig", async () => {
    const file = `${server.kubeconfig}-changed`;
    server.state.failure = "refused";
    for (const field of fieldNames(server.config)) {
      writeFileSync(file, JSON.stringify(withText(server.config, field, TEXT)));
      assertHarmless("status", field, await kgctl("status", file));
    }
  });
});

describe("kg, with dangerous text in a file", () => {
  const list = {
    apiVersion: "v1",
    kind: "List",
    items: [...meshObjects(), { apiVersion: "v1", kind: "Pod" }],
  };

  for (const line of [
    "plan --hostname east-2",
    "plan --hostname east-1 -o json",
    "plan --peer lap",
    "plan --peer lap -o conf",
    "clustermesh plan",
  ])
    it(line, async () => {
      for (const field of fieldNames(list)) {
        const input = JSON.stringify(withText(list, field, TEXT));
        assertHarmless(line, field, await kg([...line.split(" "), "-f", "-"], input));
      }
    });

  it("keeps the value in JSON", async () => {
    const input = JSON.stringify(withText(list, "kilo.squat.ai/location", TEXT));
    const { stdout } = await kg(["plan", "--hostname=east-1", "-o", "json", "-f", "-"], input);
    assert.ok(JSON.stringify(JSON.parse(stdout)).includes(JSON.stringify(`location:east${TEXT}`)));
  });
});

it("lab check, with dangerous text in a scenario", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "kilomesh-text-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "scenario.json");
  const scenario = load(readFileSync("docs/examples/lab/demo.yaml", "utf8")) as object;
  const changed = fieldNames(scenario).map((field) => [field, withText(scenario, field, TEXT)] as const);
  const others = [{ [TEXT]: 1 }, { agents: { other: { path: TEXT } } }].map(
    (more) => ["a key", { ...scenario, ...more }] as const,
  );
  for (const [field, value] of [...changed, ...others]) {
    const { io, output } = capturedIo();
    writeFileSync(file, JSON.stringify(value));
    await runLab(["check", file], io);
    assert.notEqual(output.all, "");
    assertHarmless("check", field, output);
  }
});
