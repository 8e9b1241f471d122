/** Clocks that are wrong: of an agent alone, by a library that is loaded before it. The agent knows nothing of it. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { VALIDITY } from "../apiserver/certificates.ts";
import { LabError } from "../errors.ts";
import { type FaultKind, HOST, healOnce } from "./fault.ts";

export interface ClockFault {
  readonly fault: "clock";
  readonly host: string;
  /** By which the agent's clock is before the others'; negative: behind. */
  readonly seconds: number;
}

/** Where Debian's package has the library, below the folder of the machine's kind. */
const LIBRARY = "faketime/libfaketimeMT.so.1";

export const CLOCK: FaultKind<ClockFault> = {
  about:
    "Stops kg and starts it again with a clock that is wrong by some seconds and goes on from there; how long things take it still measures right. Healing starts it with the right clock.",
  lasts: true,
  parameters: {
    host: HOST,
    seconds: {
      type: "integer",
      description: "By which its clock is before the others'; negative: behind.",
    },
  },
  required: ["host", "seconds"],
  check: ({ seconds }) => {
    checkOffset(seconds);
    findLibrary();
  },
  apply: async (lab, { host: name, seconds }) => {
    const host = lab.host(name);
    const library = findLibrary();
    if (host.kg?.running !== true)
      throw new LabError("missing", `cannot move the clock of kg on ${name}: it does not run`);
    const { environment } = host.kgOptions;
    await host.stopKg();
    await host.startKg({
      ...host.kgOptions,
      environment: {
        ...environment,
        LD_PRELOAD: library,
        FAKETIME: `${seconds < 0 ? "" : "+"}${seconds}`,
        FAKETIME_DONT_FAKE_MONOTONIC: "1",
      },
    });
    return healOnce(async () => {
      await host.stopKg();
      await host.startKg({ ...host.kgOptions, environment });
    });
  },
};

/** An agent that rejects the API server's certificate changes nothing, so the scenario would pass untested. */
function checkOffset(seconds: number): void {
  const { from, until } = VALIDITY;
  const moved = Date.now() + seconds * 1000;
  if (moved > from.getTime() && moved < until.getTime()) return;
  const years = `${from.getUTCFullYear()} to ${until.getUTCFullYear()}`;
  throw new LabError(
    "scenario",
    `cannot move a clock by ${seconds} s: the agent would reject the API server's certificate, valid from ${years}`,
  );
}

function findLibrary(): string {
  const kinds = existsSync("/usr/lib") ? readdirSync("/usr/lib") : [];
  const found = kinds.map((kind) => join("/usr/lib", kind, LIBRARY)).find((path) => existsSync(path));
  if (found !== undefined) return found;
  throw new LabError(
    "missing",
    "cannot move a clock: libfaketimeMT.so.1 is missing (apt-get install faketime)",
  );
}
