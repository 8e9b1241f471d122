/** Compares the manual with the codes that the programs report but have no list of at run time. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { filesBelow, read } from "./sources.ts";
import { tableAfter } from "./tables.ts";

/** The distinct codes, in quotes or backticks, within all matches of `pattern`. */
function codesIn(text: string, pattern: RegExp): string[] {
  const matches = (text.match(pattern) ?? []).join("\n");
  return [...new Set(matches.match(/(?<=["`])[a-z][a-z\d-]*(?=["`])/g))].sort();
}

describe("the manual's tables of codes", () => {
  it("list exactly the causes of a broken path", () => {
    const rows = tableAfter("docs/operate/alerts.md", "| Kind | Cause |");
    const causes = codesIn(read("src/status/broken-paths.ts"), /type \w+Cause =[^;]+/g);
    assert.deepEqual(rows.map(([, cause = ""]) => cause.replaceAll("`", "")).sort(), causes);
  });

  it("list exactly the problems of meshmesh", () => {
    const source = ["src/meshmesh", "src/inspection/meshmesh"]
      .flatMap((folder) => filesBelow(folder, [".ts"]))
      .filter((file) => !file.includes(".test"))
      .map((file) => read(file))
      .join("\n");
    const fields = codesIn(source, /\bcode: [^,;\n]+/g);
    const calls = codesIn(source, /(?<![.\w])(error|warning|validate)\(\s*"[^"]+"/g);
    const links = codesIn(source, /type LinkStage =[^;]+/g).map((stage) => `link-${stage}`);
    // These keep a cluster out, but are reported under another code or are no problem.
    const internal = ["left", "no-allow-list", "reserved-id"];
    const reported = [...new Set([...fields, ...calls, ...links])].filter((code) => !internal.includes(code));
    assert.deepEqual(codesIn(read("docs/reference/meshmesh-problems.md"), /^\| `[^|]+/gm), reported.sort());
  });
});
