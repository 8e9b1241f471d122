/** Runs js-yaml's parser, and makes up for where it is stricter than kubectl's. */
import { type Event, parseEvents, YAMLException } from "js-yaml";

/** Never quotes the input, which may hold secrets. The message has the form `line 3: reason`. */
export class YamlError extends Error {
  /** Counted from 1. */
  readonly line: number;
  readonly reason: string;

  constructor(line: number, reason: string) {
    super(`line ${line}: ${reason}`);
    this.name = "YamlError";
    this.line = line;
    this.reason = reason;
  }
}

export const SLASH_COMMENT = "remove the comment; JSON has none, and those of YAML start with #";

/** Bounds the characters that are parsed again after a repair. */
const MAX_REPARSED = 10_000_000;

/**
 * YAML 1.2 wants the later lines of a bracketed or quoted value indented below its key, and kubectl does not.
 * Indentation has no meaning there, so such lines are indented and the text is parsed again.
 * @returns the events, and the text that their offsets refer to
 * @throws YamlError
 */
export function parseSyntax(text: string, firstLine: number): { source: string; events: Event[] } {
  let source = text;
  /** The latest run of consecutive lines that were indented. */
  let [runStart, runEnd] = [-1, -2];
  for (let reparsed = 0; ; reparsed += source.length) {
    const events = tryParse(source);
    if (Array.isArray(events)) return { source, events };
    const { reason, mark: { line = 0, column = 0, position = 0 } = {} } = events;
    const respelt = reparsed > MAX_REPARSED ? undefined : respell(source, position, reason);
    if (respelt !== undefined) {
      source = respelt;
      continue;
    }
    const before = source.slice(position - column, position);
    const isIndentation = before.trim() === "";
    const repaired = isIndentation ? before + " ".repeat(32) : withoutTabs(before);
    const startsRun = line > runEnd + 1;
    if (reason !== "deficient indentation" || repaired === before || reparsed > MAX_REPARSED) {
      if (startsRun) throw syntaxError(reason, source.split("\n", line + 1), firstLine);
      throw new YamlError(firstLine + runStart, "a quote or bracket before this line is not closed");
    }
    if (isIndentation) [runStart, runEnd] = [startsRun ? line : runStart, line];
    source = source.slice(0, position - column) + repaired + source.slice(position);
  }
}

function tryParse(source: string): Event[] | YAMLException {
  try {
    return parseEvents(source, {});
  } catch (error) {
    if (error instanceof YAMLException) return error;
    throw error;
  }
}

/** kubectl also takes a comment without a space before it, as in `"a"#b`, and a lone dash, as in `{a: -}`. */
function respell(source: string, position: number, reason: string): string | undefined {
  const [before, after] = [source.slice(0, position), source.slice(position)];
  if (after.startsWith("#") && /\S/.test(before.slice(-1))) return `${before} ${after}`;
  if (reason.startsWith("missed comma") && /^-[,\]}]/.test(after)) return `${before}"-"${after.slice(1)}`;
  return undefined;
}

/** js-yaml takes a tab between a key and its closing bracket for bad indentation. */
function withoutTabs(line: string): string {
  return line.replaceAll(/("(?:[^"\\]|\\.)*"|'[^']*')|\t/g, (_, quoted) => quoted ?? " ");
}

/** Web pages and chat programs put these in copied text. They look like spaces, but YAML reads them as letters. */
const FALSE_SPACE = /[\u00a0\u2000-\u200b\u202f\u2060\u3000\ufeff]/;

/** Names the first character that only looks like a space, if there is one. */
export function describeFalseSpace(text: string): string | undefined {
  const code = FALSE_SPACE.exec(text)?.[0].charCodeAt(0);
  if (code === undefined) return undefined;
  const name = code === 0xa0 || code === 0x202f ? "a non-breaking space" : "an invisible character";
  return `${name} (U+${code.toString(16).toUpperCase().padStart(4, "0")})`;
}

/** The part of a line in which spaces matter: the indentation, the key, and the character after its colon. */
const STRUCTURE = /^[^#:"']*(?::.?)?/;

function syntaxError(reason: string, lines: readonly string[], firstLine: number): YamlError {
  // The parser often notices a false space only some lines later.
  const suspect = lines.findLastIndex((line) => FALSE_SPACE.test(STRUCTURE.exec(line)?.[0] ?? ""));
  const found = describeFalseSpace(lines[suspect] ?? "");
  if (found !== undefined) return new YamlError(firstLine + suspect, `replace ${found} with a space`);
  const line = firstLine + lines.length - 1;
  if (lines.at(-1)?.startsWith("```")) return new YamlError(line, "remove the Markdown fence (```)");
  const comment = lines.findLastIndex((text) => /^\s*\/[/*] /.test(text));
  if (comment >= 0 && comment >= lines.length - 3) return new YamlError(firstLine + comment, SLASH_COMMENT);
  if (reason.startsWith("null byte")) return new YamlError(line, "a null byte; save the file as UTF-8");
  // These reasons quote a tag, which may be a password that starts with "!".
  return new YamlError(
    line,
    /^(tag name|undeclared tag|there is a previously)/.test(reason) ? "invalid tag" : reason,
  );
}
