import assert from "node:assert/strict";
import { read } from "./sources.ts";

/** The body cells of the Markdown table whose header starts with `head`. */
export function tableAfter(document: string, head: string): string[][] {
  const [, rest] = read(document).split(`\n${head}`);
  assert.ok(rest !== undefined, `${document} has no table that begins with ${head}`);
  const [table = ""] = rest.split("\n\n");
  const lines = table.trimEnd().split("\n").slice(2);
  return lines.map((line) =>
    line
      .slice(1, -1)
      .split("|")
      .map((cell) => cell.trim()),
  );
}
