/**
 * Everything that a command prints is a list of lines, and every line is escaped on its way out. So text from
 * a cluster or a file can neither add a line nor command the terminal, and commands need not escape it.
 */
import { printable } from "../../text/index.ts";

/** A string is one line: a line break in it is shown as `\u000a`. */
export type Lines = string | readonly string[];

/** Stands for a control character of our own. It is random and never printed, so that input cannot contain it. */
const MARK = `<${Math.random().toString(36).slice(2)}>`;
const MARKED = new RegExp(`${MARK}(..)`, "g");

/** Lets a control sequence pass the escape. The result may be part of any line. Pass only constants. */
export function control(sequence: string): string {
  return sequence.replace(/\p{Cc}/gu, (found) => MARK + found.charCodeAt(0).toString(16).padStart(2, "0"));
}

export const TAB = control("\t");

/** Splits a document, and keeps its tabs. Its writer, such as that of JSON, must have escaped its values. */
export function linesOf(document: string): string[] {
  if (document === "") return [];
  return document.replace(/\n$/, "").replaceAll("\t", TAB).split("\n");
}

/** The text that is written for these lines. @param end follows the last one */
export function encodeLines(lines: Lines, end = "\n"): string {
  const all = typeof lines === "string" ? [lines] : lines;
  if (all.length === 0) return "";
  const text = all.map(printable).join("\n");
  return text.replace(MARKED, (_, code) => String.fromCharCode(Number.parseInt(code, 16))) + end;
}
