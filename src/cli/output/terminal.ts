/** Colour and progress, which appear only on a terminal. */
import type { Io } from "../framework/io.ts";
import { control } from "../framework/lines.ts";

/** Select Graphic Rendition codes that turn each style on and off (ECMA-48). */
const STYLES = { bold: [1, 22], dim: [2, 22], red: [31, 39], green: [32, 39], yellow: [33, 39] } as const;

export type Palette = Readonly<Record<keyof typeof STYLES, (text: string) => string>>;

/** Styles for standard output. They do nothing unless it is a terminal and `NO_COLOR` is unset. */
export function palette(io: Pick<Io, "isTerminal">, env = process.env): Palette {
  const enabled = io.isTerminal("stdout") && !env.NO_COLOR && env.TERM !== "dumb";
  const style =
    ([on, off]: readonly [number, number]) =>
    (text: string) =>
      enabled ? control(`\x1b[${on}m`) + text + control(`\x1b[${off}m`) : text;
  const { bold, dim, red, green, yellow } = STYLES;
  return { bold: style(bold), dim: style(dim), red: style(red), green: style(green), yellow: style(yellow) };
}

/** Faster work shows no progress, which would only flicker. */
const PROGRESS_DELAY_MS = 500;
const PROGRESS_INTERVAL_MS = 100;
export const CLEAR_LINE = control("\r\x1b[K");

/**
 * Shows `text` on standard error while slow work runs, if that is a terminal. `work` must not print.
 * @param work receives a function that replaces the text, for example with a count
 */
export async function withProgress<T>(
  io: Pick<Io, "isTerminal" | "printError">,
  text: string,
  work: (update: (text: string) => void) => Promise<T>,
): Promise<T> {
  if (!io.isTerminal("stderr") || process.env.TERM === "dumb") return work(() => {});
  let current = text;
  let ticks = 0;
  const isShown = () => ticks * PROGRESS_INTERVAL_MS >= PROGRESS_DELAY_MS;
  const timer = setInterval(() => {
    ticks += 1;
    if (isShown()) io.printError(`${CLEAR_LINE}${"|/-\\"[ticks % 4]} ${current}`, "");
  }, PROGRESS_INTERVAL_MS);
  try {
    return await work((next) => {
      current = next;
    });
  } finally {
    clearInterval(timer);
    if (isShown()) io.printError(CLEAR_LINE, "");
  }
}
