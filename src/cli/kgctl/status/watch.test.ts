import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { PEER_CRD } from "../../../api/index.ts";
import { startApiServer } from "../../../lab/control-plane/fake/index.ts";
import { twoLocations } from "../../../mesh/fixtures.test-kit.ts";
import { capturedIo } from "../../framework/io.test-kit.ts";
import { encodeLines, type Lines } from "../../framework/lines.ts";
import { runKgctl } from "../index.ts";

it("status --watch redraws a terminal, follows changes across an API outage, and ends with its reader", async (context) => {
  const seen = { lastSeen: Math.floor(Date.now() / 1_000) };
  const nodes = twoLocations({ a1: seen, a2: seen, b1: seen }).map((node) => ({
    apiVersion: "v1",
    kind: "Node",
    ...node,
  }));
  const api = await startApiServer({ objects: JSON.parse(JSON.stringify([PEER_CRD, ...nodes])) });
  const folder = mkdtempSync(join(tmpdir(), "kilomesh-status."));
  context.after(() => api.close().then(() => rmSync(folder, { recursive: true })));
  const kubeconfig = join(folder, "kubeconfig");
  const contexts = [{ name: "a", context: { cluster: "a" } }];
  writeFileSync(
    kubeconfig,
    JSON.stringify({
      clusters: [{ name: "a", cluster: { server: api.url } }],
      contexts,
      "current-context": "a",
    }),
  );

  // Each action runs once a page matches.
  const steps: [RegExp, () => Promise<void>][] = [
    [/3 nodes.*unknown \(no-pod\)/s, () => api.pause()],
    [
      /3 nodes.*unknown \(unreachable\)/s,
      () => {
        api.delete({ apiVersion: "v1", kind: "Node", name: "b1" });
        return api.resume();
      },
    ],
    [/2 nodes.*unknown \(no-pod\)/s, () => Promise.reject(new Error("closed", { cause: { code: "EPIPE" } }))],
  ];
  const pages: string[] = [];
  const printConfirmed = async (lines: Lines) => {
    const page = encodeLines(lines);
    pages.push(page);
    if (steps[0]?.[0].test(page)) await steps.shift()?.[1]();
  };
  const io = { ...capturedIo({ isTerminal: true }).io, printConfirmed };
  const { TERM = "" } = process.env;
  process.env.TERM = "xterm";
  context.after(() => Object.assign(process.env, { TERM }));
  assert.equal(await runKgctl(["status", "-w", "--interval=20ms", `--kubeconfig=${kubeconfig}`], io), 0);
  assert.deepEqual(steps, []);
  assert.ok(pages.every((page) => page.startsWith("\x1b[H\x1b[J")));
});
