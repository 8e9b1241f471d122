/** Numbers and names as text. An absent number is unknown, never zero. */

export const UNKNOWN = "unknown";

/** Shows the controls that reorder bidirectional text, with which one name could pass for another. */
export function printable(text: string): string {
  return text.replace(/\p{Bidi_Control}/gu, escaped);
}

/** Parses JSON, and makes every string in it printable. `JSON.stringify` leaves these controls unescaped. */
export function parsePrintable(json: string): unknown {
  return JSON.parse(json.replace(/\p{Bidi_Control}/gu, (control) => `\\${escaped(control)}`));
}

function escaped(control: string): string {
  return `\\u${control.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

export function locationText(name: string): string {
  return name === "" ? "(default)" : printable(name);
}

const NUMBER = new Intl.NumberFormat("en-US");

export function numberText(number: number): string {
  return NUMBER.format(number);
}

/** `1 node`, `5,000 nodes`. */
export function countText(count: number, noun: string): string {
  return `${numberText(count)} ${noun}${count === 1 ? "" : "s"}`;
}

const BYTE_UNITS = ["KiB", "MiB", "GiB", "TiB", "PiB"];

/** Binary units, as in `wg show`. */
export function bytesText(bytes: number | undefined): string {
  if (bytes === undefined) return UNKNOWN;
  const index = BYTE_UNITS.findLastIndex((_unit, each) => bytes >= 1024 ** (each + 1));
  if (index >= 0) return `${(bytes / 1024 ** (index + 1)).toFixed(1)} ${BYTE_UNITS[index]}`;
  return bytes > 0 && bytes < 1 ? "<1 B" : `${Math.round(bytes)} B`;
}

export function rateText(bytesPerSecond: number | undefined): string {
  return bytesPerSecond === undefined ? UNKNOWN : `${bytesText(bytesPerSecond)}/s`;
}

/** @param ageSeconds set if the measurement is old */
export function rttText(ms: number | undefined, ageSeconds?: number): string {
  if (ms === undefined) return UNKNOWN;
  const text = ms < 0.1 ? "<0.1 ms" : `${ms.toFixed(ms < 10 ? 1 : 0)} ms`;
  return ageSeconds === undefined ? text : `${text}, ${agoText(ageSeconds)}`;
}

const DURATION_UNITS = [
  ["d", 86_400],
  ["h", 3_600],
  ["min", 60],
] as const;

export function durationText(seconds: number | undefined): string {
  if (seconds === undefined) return UNKNOWN;
  const [unit, length] = DURATION_UNITS.find(([, each]) => seconds >= 2 * each) ?? ["s", 1];
  return `${Math.floor(Math.max(0, seconds) / length)} ${unit}`;
}

export function agoText(seconds: number | undefined): string {
  return seconds === undefined ? UNKNOWN : `${durationText(seconds)} ago`;
}

/** @param isUnknown whether an end did not report, and so may have had a handshake */
export function handshakeText(ageSeconds: number | undefined, isUnknown: boolean): string {
  return ageSeconds === undefined && !isUnknown ? "never" : agoText(ageSeconds);
}
