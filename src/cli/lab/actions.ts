/** What the `lab` commands do once their arguments are parsed. Each returns its exit code. */
import { realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import { runClustersDemo, runDemo, runMeshmeshDemo, terminalSteps } from "../../lab/demo/index.ts";
import { type ApiKind, apiKindFromEnvironment, detectWireguard, LabError } from "../../lab/index.ts";
import { keepAfterReport, REPORT_SCHEMA, readPlan, reportText, runScenario } from "../../lab/run/index.ts";
import { type RunPlan, SCENARIO_SCHEMA, scenarioHosts } from "../../lab/scenario/file/index.ts";
import { errorLines, errorStack, multilineError } from "../../runtime/index.ts";
import { EXIT, UsageError } from "../framework/errors.ts";
import type { Io } from "../framework/io.ts";
import { linesOf } from "../framework/lines.ts";
import { CLEAR_LINE } from "../output/terminal.ts";
import { jsonLines } from "../output/text.ts";

/** The run did not complete. This differs from 1, which means that the mesh failed an expectation. */
const EXIT_INCOMPLETE = 3;

/** 128 + SIGINT, as in shells. */
const EXIT_INTERRUPTED = 130;

type Wireguard = "auto" | "userspace" | "kernel";

interface LabFlags {
  readonly wireguard?: Wireguard;
  readonly api?: ApiKind;
}

interface DemoFlags extends LabFlags {
  readonly clusters?: boolean;
  readonly meshmesh?: boolean;
  readonly failover?: boolean;
  readonly relay?: boolean;
  readonly once?: boolean;
}

interface CheckFlags {
  /** Paths of other agents, by name. */
  readonly agent?: ReadonlyMap<string, string>;
}

interface RunFlags extends LabFlags, CheckFlags {
  readonly output?: "text" | "json";
  readonly keep?: boolean;
  readonly dryRun?: boolean;
}

export function demo(flags: DemoFlags, io: Io): Promise<number> {
  return interruptible(io, async (signal) => {
    const show = flags.meshmesh ? runMeshmeshDemo : flags.clusters ? runClustersDemo : runDemo;
    const ok = await show({
      ...labOptions(flags.wireguard ?? "auto", io, "stdout"),
      api: flags.api,
      failover: flags.failover,
      relay: flags.relay,
      once: flags.once ?? false,
      print: (text) => io.print(text.split("\n")),
      width: process.stdout.columns ?? 100,
      signal,
    });
    return ok ? EXIT.ok : EXIT.failed;
  });
}

export async function run(file: string, flags: RunFlags, io: Io): Promise<number> {
  if (flags.dryRun) return check(file, flags, io);
  const plan = await asUsageError(() => readPlan(file, flags.agent));
  const missing = missingAgentFlags(plan);
  if (missing !== "") throw new UsageError(`cannot run ${file}: an agent has no path; add ${missing}`);
  const api = flags.api ?? plan.api ?? (await asUsageError(() => apiKindFromEnvironment(process.env)));
  try {
    return await interruptible(io, async (signal) => {
      const { ok, error } = await runScenario(plan, {
        ...labOptions(flags.wireguard ?? plan.wireguard, io, "stderr"),
        api,
        signal,
        show: async (report, lab) => {
          io.print(flags.output === "json" ? jsonLines(report) : reportText(report));
          if (flags.keep && lab !== undefined)
            await keepAfterReport(lab, plan, (text) => io.printError(text.split("\n")), signal);
        },
      });
      if (error !== undefined) return EXIT_INCOMPLETE;
      return ok ? EXIT.ok : EXIT.failed;
    });
  } catch (error) {
    io.printError(linesOf(`lab: ${errorStack(error)}`));
    return EXIT_INCOMPLETE;
  }
}

export async function check(file: string, flags: CheckFlags, io: Io): Promise<number> {
  const plan = await asUsageError(() => readPlan(file, flags.agent));
  const { scenario, faults } = plan;
  const hosts = scenarioHosts(scenario).length;
  io.print(`${file}: scenario "${scenario.name}" is valid (hosts: ${hosts}, faults: ${faults.length})`);
  const missing = missingAgentFlags(plan);
  if (missing !== "") io.print(`To run it, add ${missing}`);
  return EXIT.ok;
}

function missingAgentFlags({ agents }: RunPlan): string {
  return [...agents]
    .flatMap(([name, { path }]) => (path === undefined ? `--agent ${name}=PATH` : []))
    .join(" ");
}

export function schema(name: "scenario" | "report", io: Io): number {
  io.print(jsonLines(name === "report" ? REPORT_SCHEMA : SCENARIO_SCHEMA));
  return EXIT.ok;
}

/** The options that `demo` and `run` share. Their steps are printed to `progress`. */
function labOptions(wireguard: Wireguard, io: Io, progress: "stdout" | "stderr") {
  // npm installs a symbolic link to the bundle, which is in dist/.
  const program = realpathSync(process.argv[1] ?? "");
  const print = progress === "stdout" ? io.print : io.printError;
  const isLive = io.isTerminal(progress);
  const show = (line: string, isFinal: boolean): void => {
    if (isLive) print(CLEAR_LINE + line, isFinal ? undefined : "");
    else if (isFinal) print(line);
  };
  return {
    program,
    kg: [join(dirname(program), "../bin/kg")],
    wireguard: wireguard === "auto" ? detectWireguard() : wireguard,
    steps: terminalSteps(show, () => performance.now()),
  };
}

/** Aborts `action` on a termination signal. Repeated signals are ignored, so that the lab can be removed. */
async function interruptible(io: Io, action: (signal: AbortSignal) => Promise<number>): Promise<number> {
  const interrupt = new AbortController();
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(name, () => interrupt.abort());
  try {
    return await action(interrupt.signal);
  } catch (error) {
    if (!interrupt.signal.aborted) throw error;
    io.printError("lab: interrupted; the lab was removed");
    return EXIT_INTERRUPTED;
  }
}

async function asUsageError<T>(read: () => T | Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (cause) {
    if (!(cause instanceof LabError)) throw cause;
    throw multilineError(errorLines(cause), (message) => new UsageError(message, { cause }));
  }
}
