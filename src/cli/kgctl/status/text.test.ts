import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { answer, fullMesh, report, statusOf, tunnelTo } from "../../../status/cluster/fixtures.test-kit.ts";
import { noAnswer } from "../../../status/cluster/index.ts";
import { encodeLines } from "../../framework/lines.ts";
import { palette } from "../../output/terminal.ts";
import { statusText } from "./text.ts";

const colors = palette({ isTerminal: () => false });

function textOf(size: number, all = false): string {
  const input = fullMesh(size);
  const tunnels = input.nodes.map(({ metadata }) => tunnelTo(metadata.name));
  const status = statusOf(input, (name) =>
    name === "n99" ? noAnswer("timeout", "no \x1b[2J response") : answer(report(name, { tunnels })),
  );
  return encodeLines(statusText(status, { colors, all }));
}

describe("the text of kgctl status", () => {
  it("shortens long tables, and keeps what needs attention", () => {
    const text = textOf(100);
    assert.ok(text.split("\n").length < 70, text);
    assert.match(text, /^Agents: +99 ready, 1 unknown\nTunnels: +4950 active$/m);
    assert.match(text, /^NODE .*\nn99 +l9 +leader +unknown +\S+ +99 active +\? +\?$/m);
    assert.match(text, /^n0 +n1 +192\.0\.2\.1:51820 +active +5s ago +100 B +2\.0 KiB$/m);
    assert.match(text, /^\.\.\. and 4930 more /m);
    assert.match(text, /^n99: unknown \(timeout\): no \\u001b\[2J response$/m);
  });

  it("shows a broken tunnel whose session is still active, with the fix", () => {
    const input = fullMesh(3);
    const tunnels = input.nodes.map(({ metadata }) => tunnelTo(metadata.name));
    const to = { kind: "Node", name: "n0" } as const;
    const path = {
      kind: "tunnel",
      to,
      since: 0,
      cause: "udp-blocked",
      message: "n0 is silent",
      fix: "Open it.",
    } as const;
    const status = statusOf(input, (name) =>
      answer(report(name, { tunnels, paths: { broken: name === "n0" ? [] : [path], omitted: 0 } })),
    );
    const text = encodeLines(statusText(status, { colors, all: false }));
    assert.match(text, /^Paths: +2 broken$/m);
    assert.match(text, /^n0 +n1 +\S+ +broken .*\nn0 +n2 +\S+ +broken .*\nn1 +n2 +\S+ +active /m);
    assert.match(text, /^n1, n2: broken path \(tunnel\): n0 is silent\n {2}Fix: Open it\.$/m);
  });

  it("lists everything on request", () => {
    assert.equal(textOf(100, true).match(/ ago /g)?.length, 4_950);
  });

  it("explains how to see tunnels that are too many to list", () => {
    assert.match(textOf(300), /44850 active\n.*too many tunnels.*--node/s);
  });
});
