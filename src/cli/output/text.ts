/** Layout of terminal output. */
import { stripVTControlCharacters } from "node:util";
import { encodeLines, linesOf } from "../framework/lines.ts";

export const WIDTH = 100;

/** Breaks text at spaces. A word longer than `width` stays whole. */
export function wrap(text: string, width = WIDTH): string[] {
  const lines: string[] = [];
  for (const word of text.split(" ")) {
    const last = lines.at(-1);
    if (last === undefined || last.length + 1 + word.length > width) lines.push(word);
    else lines[lines.length - 1] = `${last} ${word}`;
  }
  return lines;
}

/** A title and its indented lines. An empty section shows `(none)`. */
export function section(title: string, lines: readonly string[]): string[] {
  const body = lines.length === 0 ? ["(none)"] : lines;
  return [`${title}:`, ...body.map((line) => (line === "" ? "" : `  ${line}`))];
}

/** Puts a blank line between the blocks that are not empty. */
export function paragraphs(blocks: readonly (readonly string[])[]): string[] {
  return blocks.flatMap((lines) => (lines.length === 0 ? [] : ["", ...lines])).slice(1);
}

export function jsonLines(value: unknown): string[] {
  return linesOf(JSON.stringify(value, undefined, 2));
}

/** Wraps text to fit in a section, with a hanging indent. */
export function hanging(text: string, indent = 2): string[] {
  const [first = "", ...more] = wrap(text, WIDTH - 2 - indent);
  return [first, ...more.map((line) => `${" ".repeat(indent)}${line}`)];
}

/** `1 node`, `2 nodes`. */
export function count(number: number, noun: string): string {
  return `${number} ${noun}${number === 1 ? "" : "s"}`;
}

/** Aligns columns as kubectl does. Cells may be coloured. Returns the lines. */
export function table(rows: readonly (readonly string[])[]): string[] {
  const width = (cell: string) => stripVTControlCharacters(encodeLines(cell, "")).length;
  const widths: number[] = [];
  for (const row of rows)
    for (const [column, cell] of row.entries()) widths[column] = Math.max(widths[column] ?? 0, width(cell));
  return rows.map((row) =>
    row
      .map((cell, column) => cell + " ".repeat((widths[column] ?? 0) - width(cell)))
      .join("   ")
      .trimEnd(),
  );
}
