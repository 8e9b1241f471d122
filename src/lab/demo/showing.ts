/** What all demos have in common: a lab that is built before one's eyes, shown, and taken down again, however it ends. */
import { LabError } from "../errors.ts";
import { Lab, type LabOptions } from "../lab.ts";
import type { Scenario } from "../scenario/scenario.ts";
import { type Steps, stepsUntil } from "../steps.ts";
import { unlessAborted } from "../unless-aborted.ts";

export interface DemoOptions extends LabOptions {
  /** Ends when everything is shown, instead of staying up. */
  readonly once: boolean;
  readonly steps: Steps;
  /** Prints a text to standard output. */
  readonly print: (text: string) => void;
  /** Columns of the terminal. */
  readonly width: number;
  /** Ends the demo, e.g. on Ctrl-C; everything is removed then. */
  readonly signal: AbortSignal;
}

export interface Demo<Shown extends Verdict> {
  readonly scenario: Scenario;
  /** What is going to be built. */
  readonly introduction: string;
  /** Brings everything up in a lab that has just started, and shows it. */
  readonly show: (lab: Lab, options: DemoOptions) => Promise<Shown>;
  /** Stays until the signal; resolves to a text that says why it could not. */
  readonly stay: (lab: Lab, options: DemoOptions, shown: Shown) => Promise<string | undefined>;
}

export interface Verdict {
  readonly ok: boolean;
  /** For the closing line. */
  readonly summary: string;
}

/** Who serves WireGuard, as a demo says it. */
const SERVED = {
  kernel: "WireGuard is the kernel's.",
  userspace: "WireGuard is a wireguard-go on each host.",
} as const;

/**
 * Runs a demo; nothing is left behind, however it ends. Resolves to whether all was ok and it ended because it was told to.
 * @throws what stopped it before it was up; the signal's reason after Ctrl-C
 */
export async function runShowing<Shown extends Verdict>(
  demo: Demo<Shown>,
  options: DemoOptions,
): Promise<boolean> {
  const { signal, print } = options;
  print(`${demo.introduction}${SERVED[options.wireguard ?? "userspace"]}\n`);
  // Said at once: what is under way may take a moment to notice.
  signal.addEventListener("abort", () => options.steps.begin("removing everything"), { once: true });
  const steps = stepsUntil(signal, options.steps);
  let lab: Lab | undefined;
  try {
    lab = await Lab.start(demo.scenario, { ...options, report: (step) => steps.begin(step) });
    const shown = await unlessAborted(signal, demo.show(lab, { ...options, steps }));
    const trouble = options.once ? undefined : await demo.stay(lab, options, shown);
    if (trouble !== undefined) print(trouble);
    steps.begin("removing everything");
    await lab.stop();
    options.steps.end();
    if (options.once) print(`demo: ${shown.summary}`);
    return shown.ok && trouble === undefined;
  } catch (error) {
    throw signal.aborted ? error : namingDeadHosts(lab, error);
  } finally {
    await lab?.stop();
    options.steps.end();
  }
}

/** A host that was killed while the demo started is the reason for whatever failed then. */
function namingDeadHosts(lab: Lab | undefined, error: unknown): unknown {
  const dead = lab?.hosts.filter((host) => !host.alive).map((host) => host.name) ?? [];
  if (dead.length === 0 || !(error instanceof LabError)) return error;
  const what = `first process of ${dead.join(", ")} has ended`;
  return new LabError("process", `cannot go on: ${what} (${error.message})`, { cause: error });
}
