/** Numbers and names as text. An absent number is unknown, never zero. */

export const UNKNOWN = "unknown";

/** Control characters other than a line break, and the controls that reorder bidirectional text. */
const CONTROLS = /[^\P{Cc}\n]|\p{Bidi_Control}/gu;

/** Makes controls visible, so that text from the cluster cannot reorder itself or the text around it. */
export function printable(text: string): string {
  return text.replace(CONTROLS, (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, "0")}`);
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

export function rttText(ms: number | undefined): string {
  if (ms === undefined) return UNKNOWN;
  return ms < 0.1 ? "<0.1 ms" : `${ms.toFixed(ms < 10 ? 1 : 0)} ms`;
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
