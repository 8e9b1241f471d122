import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { describe, it } from "node:test";
import { kg, MISTAKES, TWO_LOCATIONS } from "./program.test-kit.ts";

describe("kg plan --against", () => {
  it("reports no changes against the same file", async () => {
    const { status, stdout } = await kg(["plan", "-f", MISTAKES, "--hostname=b", "--against", MISTAKES]);
    assert.equal(status, 0);
    assert.match(stdout, /\n\nNothing changes\.\n\nProblems \(\+ new, - gone\):\n/);
    assert.doesNotMatch(stdout, /^ {2}[+-] /m);
  });

  it("reports an endpoint that became an unresolved name, although nothing changes", async () => {
    const named = (await readFile(TWO_LOCATIONS, "utf8")).replace(
      "203.0.113.1:51820",
      "b1.example.com:51820",
    );
    const args = ["plan", "--hostname=a1", "--encapsulate=never", "-f"];
    const { stdout } = await kg([...args, "-", "--against", TWO_LOCATIONS], named);
    assert.match(stdout, /\n\nNothing changes\.\n/);
    assert.match(stdout, /\n {2}\+ b1\.example\.com: endpoint of Node b1 \(pass --resolve /);
    const json = JSON.parse((await kg([...args, "-", "--against", TWO_LOCATIONS, "-o=json"], named)).stdout);
    assert.deepEqual(
      json.unresolved.map((one: { name: string; new: boolean }) => [one.name, one.new]),
      [["b1.example.com", true]],
    );
    const back = await kg([...args, TWO_LOCATIONS, "--against", "-"], named);
    assert.match(back.stdout, /\n {2}- b1\.example\.com: endpoint of Node b1/);
  });

  it("reports new and resolved problems, and the previous leader", async () => {
    const stale = (await readFile(TWO_LOCATIONS, "utf8")).replace(
      'last-seen: "1700000000"',
      'last-seen: "1600000000"',
    );
    const args = ["plan", "--hostname=a2", "--encapsulate=never", "-f"];
    const { stdout } = await kg([...args, "-", "--against", TWO_LOCATIONS], stale);
    assert.match(stdout, /^Node a2 is the leader and only node of location:A\n/);
    assert.match(
      stdout,
      /\nIn docs\/examples\/two-places\.yaml it is in location:A, and reaches other locations through its\s+leader\s+a1\s/,
    );
    assert.match(stdout, /\n {2}\+ Node a1: [^+]*\(node-stale\)\n/);
    const json = JSON.parse((await kg([...args, TWO_LOCATIONS, "--against", "-", "-o=json"], stale)).stdout);
    assert.deepEqual(json.problems, []);
    assert.deepEqual(
      json.against.problems.map((one: { reason: string; gone: boolean }) => [one.reason, one.gone]),
      [["node-stale", true]],
    );
  });

  it("plans the old objects at their own time, even with --now", async () => {
    const later = (await readFile(TWO_LOCATIONS, "utf8")).replaceAll("1700000000", "1700086400");
    const args = ["plan", "--hostname=a1", "-f", "-", "--against", TWO_LOCATIONS];
    for (const now of [[], ["--now=1700086410"]]) {
      const { stdout } = await kg([...args, ...now], later);
      assert.match(stdout, /\n\nNothing changes\.\n\n.*:\n {2}\(none\)\n$/);
    }
  });
});
