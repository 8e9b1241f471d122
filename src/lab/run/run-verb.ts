/** The verb `lab run`: flags, signals, exit status. */
import { realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { type ApiKind, apiOfEnvironment, isApiKind } from "../control-plane/api-server.ts";
import { terminalSteps } from "../demo/terminal/steps.ts";
import { LabError } from "../errors.ts";
import { wireguardOfThisMachine } from "../preflight.ts";
import { keepAfterReport } from "./keep.ts";
import { readPlan } from "./read-plan.ts";
import { reportText } from "./report-text.ts";
import { runScenario } from "./run.ts";

/** Exit statuses. 130 is that of shells after Ctrl-C: 128 + SIGINT. */
const STATUS = { ok: 0, failed: 1, usage: 2, impossible: 3, interrupted: 130 } as const;

const RUN_HELP = `Usage:
  lab run FILE [-o text|json] [--keep] [--dry-run] [--wireguard=auto|userspace|kernel]
      [--api=embedded|real]

builds the scenario of a file (YAML or JSON, - for standard input) on this machine, in network namespaces,
with real kg processes; waits until it is still, looks at every path, makes the faults of the file one
after the other, looks again, and judges all of it by what the file expects (root)

docs/lab.md tells what stands in a file, docs/examples/lab has some. Nothing is left behind, however it
ends. Exit code 0 when all that the file expects holds, 1 when not, 2 when file or flags are wrong, 3 when
the scenario cannot be built or a fault cannot be made here, 130 after Ctrl-C.

Flags:
  -o, --output text|json
        form of the report on standard output; what goes on is told on standard error (default text)
  --keep
        stay up after the report, until Ctrl-C
  --dry-run
        read and judge the file only, as lab check does; no root
  --wireguard auto|userspace|kernel
        who serves WireGuard, instead of what the file says
  --api embedded|real
        the lab's own API server, in memory, or kube-apiserver on etcd, which scripts/kubernetes.sh
        provides; instead of what the file says (which says it instead of LAB_API)
`;

/** Runs a scenario file. Resolves to the exit status. */
export async function runVerb(args: readonly string[]): Promise<number> {
  const flags = readFlags(args);
  if (typeof flags === "string") {
    console.error(`lab: cannot run: ${flags} (lab run --help tells the flags)`);
    return STATUS.usage;
  }
  if (flags.help) {
    process.stdout.write(RUN_HELP);
    return STATUS.ok;
  }
  if (flags.dryRun) return checkVerb([flags.file]);
  return runFile(flags);
}

const CHECK_HELP = `Usage:
  lab check FILE

reads a scenario file and says all that is wrong in it; no root, nothing is built
`;

/** Reads a scenario file and says what is wrong in it. Resolves to the exit status. */
export async function checkVerb(args: readonly string[]): Promise<number> {
  const [file] = args;
  if (file === "--help" || file === "-h") {
    process.stdout.write(CHECK_HELP);
    return STATUS.ok;
  }
  if (file === undefined || args.length > 1) {
    console.error(`lab: cannot check: one file is wanted\n${CHECK_HELP}`);
    return STATUS.usage;
  }
  const plan = await readPlan(file).catch(refusal);
  if (plan === undefined) return STATUS.usage;
  const { scenario, faults } = plan;
  const hosts = [...(scenario.places ?? []).flatMap((place) => place.hosts), ...(scenario.hosts ?? [])]
    .length;
  console.log(`${file}: ${scenario.name} can be used (${hosts} hosts, ${faults.length} faults)`);
  return STATUS.ok;
}

async function runFile(flags: Flags): Promise<number> {
  const plan = await readPlan(flags.file).catch(refusal);
  if (plan === undefined) return STATUS.usage;
  const ended = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => ended.abort());

  const api = flags.api ?? plan.api ?? apiAskedFor();
  if (api === undefined) return STATUS.usage;
  const served = flags.wireguard ?? plan.wireguard;
  // The bundle stands in dist/, the other programs beside it.
  // npm installs the program as a symbolic link.
  const program = realpathSync(process.argv[1] ?? "");
  const toTerminal = (text: string): void => void process.stderr.write(text);
  try {
    const report = await runScenario(plan, {
      program,
      kg: [join(dirname(program), "../bin/kg")],
      api,
      wireguard: served === "auto" ? wireguardOfThisMachine() : served,
      steps: terminalSteps(toTerminal, process.stderr.isTTY ?? false, () => performance.now()),
      signal: ended.signal,
      show: async (shown, lab) => {
        const isJson = flags.output === "json";
        process.stdout.write(isJson ? `${JSON.stringify(shown, undefined, 2)}\n` : reportText(shown));
        if (flags.keep && lab !== undefined) await keepAfterReport(lab, plan, ended.signal);
      },
    });
    if (report.error !== undefined) return STATUS.impossible;
    return report.ok ? STATUS.ok : STATUS.failed;
  } catch (error) {
    if (ended.signal.aborted) {
      console.error("lab: stopped; nothing is left");
      return STATUS.interrupted;
    }
    // Not 1, which is a verdict on the mesh.
    console.error(error);
    return STATUS.impossible;
  }
}

function apiAskedFor(): ApiKind | undefined {
  try {
    return apiOfEnvironment(process.env);
  } catch (error) {
    return refusal(error);
  }
}

function refusal(error: unknown): undefined {
  if (!(error instanceof LabError)) throw error;
  console.error(`lab: ${error.message}`);
}

interface Flags {
  readonly file: string;
  readonly output: "text" | "json";
  readonly keep: boolean;
  readonly dryRun: boolean;
  readonly wireguard: "auto" | "userspace" | "kernel" | undefined;
  readonly api: ApiKind | undefined;
  readonly help: boolean;
}

/** The flags, or what is wrong with them. */
function readFlags(args: readonly string[]): Flags | string {
  try {
    const { values, positionals } = parseArgs({
      args: [...args],
      allowPositionals: true,
      options: {
        output: { type: "string", short: "o", default: "text" },
        keep: { type: "boolean", default: false },
        "dry-run": { type: "boolean", default: false },
        wireguard: { type: "string" },
        api: { type: "string" },
        help: { type: "boolean", short: "h", default: false },
      },
    });
    const { output, wireguard, api, keep = false, help = false } = values;
    const [file = ""] = positionals;
    if (positionals.length !== 1 && !help) return `one file is wanted, not ${positionals.length}`;
    if (output !== "text" && output !== "json") return `the report is text or json, not ${output}`;
    if (!isWireguard(wireguard))
      return `WireGuard is served by auto, userspace or kernel, not by ${wireguard}`;
    if (api !== undefined && !isApiKind(api)) return `the API server is embedded or real, not ${api}`;
    return { file, output, keep, dryRun: values["dry-run"] ?? false, wireguard, api, help };
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

function isWireguard(word: string | undefined): word is Flags["wireguard"] {
  return word === undefined || ["auto", "userspace", "kernel"].includes(word);
}
