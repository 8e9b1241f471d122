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

/** Bounds the characters that are parsed again after indenting a line. */
const MAX_REPARSED = 50_000_000;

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
    try {
      return { source, events: parseEvents(source, {}) };
    } catch (error) {
      if (!(error instanceof YAMLException)) throw error;
      const { line = 0, position = 0 } = error.mark ?? {};
      if (error.reason !== "deficient indentation" || reparsed > MAX_REPARSED) {
        if (line > runEnd + 1) throw new YamlError(firstLine + line, explain(error.reason, source, line));
        throw new YamlError(firstLine + runStart, "a quote or bracket before this line is not closed");
      }
      if (line > runEnd + 1) runStart = line;
      runEnd = line;
      source = `${source.slice(0, position)}${" ".repeat(32)}${source.slice(position)}`;
    }
  }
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

function explain(reason: string, source: string, line: number): string {
  if (reason.startsWith("null byte")) return "a null byte; save the file as UTF-8";
  // The parser often notices a fault one line late.
  const found = describeFalseSpace(
    source
      .split("\n", line + 1)
      .slice(-2)
      .join(""),
  );
  // These reasons quote a tag, which may be a password that starts with "!".
  const cause = /^(tag name|undeclared tag|there is a previously)/.test(reason) ? "invalid tag" : reason;
  return found === undefined ? cause : `${cause}; replace ${found} in or before this line with a space`;
}
