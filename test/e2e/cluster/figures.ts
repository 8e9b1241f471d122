/** Measurements that the cluster tests record for bench/cluster.ts. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";

/** `lostIn*` and `lostElsewhere` count pings over all streams; `*Silence` is an outage in seconds. */
export interface Figures {
  readonly lostInUpgrade: number;
  readonly lostInRollingUpdate: number;
  readonly lostInDrain: number;
  readonly lostInReinstallation: number;
  readonly tunnelSilence: number;
  readonly lostElsewhere: number;
  readonly packetsInClear: number;
  readonly tracesLeft: number;
  readonly secondsToJoin: number;
  readonly secondsToTest: number;
}

export const FIGURES_FILE = ".build/cluster.figures.json";

/** Call this before asserting on the value, so that a failing run records it too. */
export function recordFigure(name: keyof Figures, value: number): void {
  writeFileSync(FIGURES_FILE, `${JSON.stringify({ ...readFigures(), [name]: value })}\n`);
}

/** Returns the figures of the last run. A test that failed before measuring has none. */
export function readFigures(): Partial<Figures> {
  return existsSync(FIGURES_FILE) ? JSON.parse(readFileSync(FIGURES_FILE, "utf8")) : {};
}
