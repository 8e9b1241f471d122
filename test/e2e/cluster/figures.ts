/** What these tests measure, kept for `make prove WHAT=cluster`. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";

/** Pings lost by all streams together, seconds of silence, or a number of things. */
export interface Figures {
  readonly lostInUpgrade: number;
  readonly lostInRollingUpdate: number;
  readonly lostInDrain: number;
  readonly lostInReinstallation: number;
  readonly tunnelSilence: number;
  readonly lostElsewhere: number;
  readonly packetsInClear: number;
  readonly leaderSilence: number;
  readonly tracesLeft: number;
  readonly secondsToJoin: number;
}

export const FIGURES_FILE = ".build/cluster.figures.json";

/** Adds a figure to the file, before it is judged. */
export function keepFigure(name: keyof Figures, value: number): void {
  writeFileSync(FIGURES_FILE, `${JSON.stringify({ ...readFigures(), [name]: value })}\n`);
}

/** Those of the last run; none of a test that failed before it had measured. */
export function readFigures(): Partial<Figures> {
  return existsSync(FIGURES_FILE) ? JSON.parse(readFileSync(FIGURES_FILE, "utf8")) : {};
}
