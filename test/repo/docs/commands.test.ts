/**
 * Commands on the pages are run, as they stand there: blocks that are marked with `console run`. What stands behind a `$` is typed, at the root of the
 * checkout; the lines below it have to come back in that order, and where there is a `…` others may stand between.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { dirname, resolve } from "node:path";
import { before, describe, it } from "node:test";
import { commandsIn } from "../checks/reference/commands.ts";
import { filesBelow, read } from "../checks/sources.ts";

/** Flags of `helm install` and `helm upgrade` that say nothing of what is rendered. */
const OF_RELEASES = ["--reset-then-reuse-values", "--take-ownership", "--create-namespace"];

const BLOCK = /^ *```console run\n([\s\S]*?)^ *```/gm;

interface Dialogue {
  readonly command: string;
  readonly answer: readonly string[];
}

describe("commands on the pages", () => {
  const pages = filesBelow("docs", [".md"]).filter((page) => dialogues(page).length > 0);
  let path: string;

  before(() => {
    const helm = spawnSync("sh", ["scripts/helm.sh"], { encoding: "utf8" }).stdout.trim();
    path = [resolve("bin"), dirname(helm), process.env.PATH].join(":");
  });

  it("some are marked", () => assert.ok(pages.length >= 5, String(pages)));

  for (const page of pages) {
    for (const { command, answer } of dialogues(page)) {
      it(`${page}: ${command}`, () => {
        const options = { encoding: "utf8", env: { ...process.env, PATH: path } } as const;
        const { status, stdout, stderr } = spawnSync("sh", ["-c", command], options);
        assert.equal(status, 0, stderr);
        assert.equal(firstMissing(answer, stdout.split("\n")), undefined, stdout);
      });
    }
  }

  it("the charts render with what each `helm install` and `helm upgrade` gives them", () => {
    const commands = [...filesBelow("docs", [".md"]), "README.md"]
      .flatMap((page) => commandsIn(read(page)))
      .filter(
        ([name, verb = "", , chart = ""]) =>
          name === "helm" && /^(install|upgrade)$/.test(verb) && chart.startsWith("charts/"),
      );
    assert.ok(commands.length >= 5);
    for (const [, , ...rest] of commands) {
      const args = ["template", ...rest.filter((word) => !OF_RELEASES.includes(word))];
      const { status, stderr } = spawnSync("helm", args, {
        encoding: "utf8",
        env: { ...process.env, PATH: path },
      });
      assert.equal(status, 0, `helm ${args.join(" ")}: ${stderr}`);
    }
  });

  it("an answer that is another one would be noticed", () => {
    const lines = ["one", "two", "three"];
    assert.equal(firstMissing(["one", "…", "three"], lines), undefined);
    assert.equal(firstMissing(["one", "three"], lines), "three");
    assert.equal(firstMissing(["…", "three", "…", "one"], lines), "one");
  });
});

function dialogues(page: string): Dialogue[] {
  const blocks = [...read(page).matchAll(BLOCK)].map(([, text = ""]) => text.trimEnd());
  return blocks.flatMap((text) =>
    text
      .split(/^\$ /m)
      .slice(1)
      .map((one) => {
        const [command = "", ...answer] = one.trimEnd().split("\n");
        return { command, answer };
      }),
  );
}

/** The first line of an answer that did not come where it should; undefined when all did. */
function firstMissing(answer: readonly string[], lines: readonly string[]): string | undefined {
  let next = 0;
  let mayPass = false;
  for (const wanted of answer) {
    if (wanted.trim() === "…") {
      mayPass = true;
      continue;
    }
    const found = lines.indexOf(wanted, next);
    if (found < 0 || (!mayPass && found !== next)) return wanted;
    next = found + 1;
    mayPass = false;
  }
  return undefined;
}
