/** Clock skew for a single agent, injected with libfaketime. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { VALIDITY } from "../control-plane/certificates.ts";
import { LabError } from "../errors.ts";
import { type FaultDefinition, HOST, healOnce } from "./fault.ts";

export interface ClockFault {
  readonly fault: "clock";
  readonly host: string;
  /** Positive is ahead of the other hosts, and negative is behind. */
  readonly seconds: number;
}

/** Debian installs it under /usr/lib/<multiarch triplet>. */
const LIBRARY = "faketime/libfaketimeMT.so.1";

export const CLOCK: FaultDefinition<ClockFault> = {
  description:
    "Restarts kg with its wall clock shifted. Its monotonic clock is unaffected. Healing restarts it with the correct time.",
  lasting: true,
  parameters: {
    host: HOST,
    seconds: {
      type: "integer",
      description: "The offset: positive is ahead of the other hosts, and negative is behind.",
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
      throw new LabError("missing", `cannot shift the clock of kg on ${name}: it is not running`);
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

/**
 * An agent that rejects the API server's certificate changes nothing, so the scenario would pass untested.
 */
function checkOffset(seconds: number): void {
  const { from, until } = VALIDITY;
  const moved = Date.now() + seconds * 1000;
  if (moved > from.getTime() && moved < until.getTime()) return;
  const years = `${from.getUTCFullYear()} to ${until.getUTCFullYear()}`;
  throw new LabError(
    "scenario",
    `cannot shift a clock by ${seconds} s: the agent would reject the API server's certificate, valid from ${years}`,
  );
}

function findLibrary(): string {
  const triplets = existsSync("/usr/lib") ? readdirSync("/usr/lib") : [];
  const found = triplets
    .map((triplet) => join("/usr/lib", triplet, LIBRARY))
    .find((path) => existsSync(path));
  if (found !== undefined) return found;
  throw new LabError(
    "missing",
    "cannot shift a clock: libfaketimeMT.so.1 is missing (apt-get install faketime)",
  );
}
