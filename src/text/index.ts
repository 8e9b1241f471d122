/** Escapes that make terminals, files and shells treat text from clusters as data, and the format of times. */

/** Control characters, line and paragraph separators, bidirectional controls and unpaired surrogates. */
const UNPRINTABLE = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}\p{Cs}]/gu;

/**
 * Spells out the characters that could start a line, command a terminal or reorder what it shows. Their form,
 * `\u001b`, has the same value inside a JSON string or a double-quoted YAML string.
 */
export function printable(text: string): string {
  return text.replace(UNPRINTABLE, unicodeEscape);
}

/** @param character one UTF-16 code unit */
export function unicodeEscape(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

/** Makes the text one word of a POSIX shell command. Ordinary names and paths are unchanged. */
export function shellQuote(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

/** RFC 3339 in whole seconds, as Kubernetes writes a Time. */
export function timeText(unixMs: number): string {
  return new Date(unixMs).toISOString().replace(/\.\d+Z$/, "Z");
}
