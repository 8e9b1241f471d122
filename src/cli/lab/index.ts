/**
 * The command line of `lab`. Every action imports its code lazily, because a lab starts many helper processes
 * from this same program and each must start quickly.
 */
import { Argument, type Command, InvalidArgumentError, Option } from "commander";
import { createProgram, onRun, runCommander } from "../framework/commander.ts";
import { EXIT } from "../framework/errors.ts";
import type { Io } from "../framework/io.ts";
import { linesOf } from "../framework/lines.ts";

const DEMO_HELP = `
The demo prints the address of its dashboard, suggests commands to try, and runs until Ctrl-C.
It always removes what it created.

Exit codes: 0 if all checks passed, 1 if not, 2 for invalid flags, 130 if interrupted during startup.`;

const RUN_HELP = `
Builds the scenario in network namespaces with real kg processes, and checks every path once the
mesh has converged. It then injects the faults one by one, checks the paths again, and compares the
results with the file's expectations. The report goes to stdout and progress to stderr. It always
removes what it created.

See docs/development/lab.md for the file format, and docs/examples/lab for examples.

Exit codes: 0 if all expectations are met, 1 if not, 2 for an invalid file or flags, 3 if the
scenario cannot be built or a fault cannot be injected on this machine, 130 if interrupted.`;

const FILE_HELP = "Scenario file in YAML or JSON, or - for standard input";

/** The processes that a lab starts in its namespaces, as hidden commands. */
const HELPERS: Readonly<Record<string, (args: string[]) => Promise<void>>> = {
  prober: async () => (await import("../../lab/probes/prober/index.ts")).runProber(),
  apiserver: async ([file = ""]) => (await import("../../lab/control-plane/fake/index.ts")).serveApi(file),
  relay: async (args) => (await import("../../lab/network/relay/index.ts")).serveRelays(args),
  links: async (args) => (await import("../../lab/meshmesh/link-reader/index.ts")).printLinks(args),
  dns: async (args) => (await import("../../lab/network/dns/index.ts")).serveDns(args),
  delay: async (args) => (await import("../../lab/network/delay/index.ts")).serveDelay(args),
};

/** Returns the exit code. */
export function runLab(args: readonly string[], io: Io): Promise<number> {
  const program = createProgram("lab", "Run Kilomesh networks on one machine, in network namespaces", io);
  addDemo(program, io);
  addScenarioCommands(program, io);
  addReferenceCommands(program, io);
  for (const [name, serve] of Object.entries(HELPERS)) {
    program.command(name, { hidden: true }).argument("[args...]").action(serve);
  }
  return runCommander(program, args, io);
}

function addDemo(program: Command, io: Io): void {
  const demo = program
    .command("demo")
    .description("Build a mesh of two clouds, a node behind NAT and a laptop, and check it (needs root)")
    .option("--clusters", "Build three clusters instead, and join them with a ClusterMesh")
    .addOption(
      new Option(
        "--meshmesh",
        "Build three Cilium-like clusters instead, which kg meshmesh connects",
      ).conflicts(["clusters", "wireguard", "api"]),
    )
    .addOption(
      new Option("--failover", "After the checks, unplug a gateway and print the outage").conflicts([
        "clusters",
        "meshmesh",
      ]),
    )
    .addOption(
      new Option("--relay", "After the checks, block a direct path and show its relay").conflicts([
        "clusters",
        "meshmesh",
        "failover",
      ]),
    )
    .option("--once", 'Exit after the checks, printing a summary such as "demo: N/N paths ok"')
    .addOption(wireguardOption("auto"))
    .addOption(apiOption("$LAB_API, or embedded"))
    .addHelpText("after", DEMO_HELP);
  onRun(demo, async () => (await import("./actions.ts")).demo(demo.opts(), io));
}

function addScenarioCommands(program: Command, io: Io): void {
  const run = program
    .command("run")
    .description("Run a scenario file and report whether its expectations are met (needs root)")
    .argument("<file>", FILE_HELP)
    .addOption(choice("-o, --output", ["text", "json"], "Report format (default: text)"))
    .option("--keep", "Keep the lab running after the report, until Ctrl-C")
    .option("--dry-run", "Only validate the file, like lab check")
    .addOption(agentOption())
    .addOption(wireguardOption("from the file, or auto"))
    .addOption(apiOption("from the file, $LAB_API, or embedded"))
    .addHelpText("after", RUN_HELP);
  onRun(run, async () => (await import("./actions.ts")).run(run.processedArgs[0], run.opts(), io));

  const check = program
    .command("check")
    .description("Validate a scenario file without building anything")
    .argument("<file>", FILE_HELP)
    .addOption(agentOption());
  onRun(check, async () => (await import("./actions.ts")).check(check.processedArgs[0], check.opts(), io));
}

function addReferenceCommands(program: Command, io: Io): void {
  const faults = program.command("faults").description("List the available faults and their parameters");
  onRun(faults, async () => {
    io.print(linesOf((await import("../../lab/faults/index.ts")).describeFaults()));
    return EXIT.ok;
  });

  const schema = program
    .command("schema")
    .description("Print the JSON schema of scenario files, or of the report of lab run -o json")
    .addArgument(
      new Argument("[name]", "Schema to print").choices(["scenario", "report"]).default("scenario"),
    );
  onRun(schema, async () => (await import("./actions.ts")).schema(schema.processedArgs[0], io));
}

function agentOption(): Option {
  const help = "Path of a program in the file's agents, such as Kilo; can be repeated";
  return new Option("--agent <name=path>", help).argParser((value, earlier?: ReadonlyMap<string, string>) => {
    const [, name, path] = /^([^=]+)=(.+)$/s.exec(value) ?? [];
    if (name !== undefined && path !== undefined) return new Map(earlier).set(name, path);
    throw new InvalidArgumentError("It must be a name and a path, such as kilo=/opt/bin/kg.");
  });
}

function wireguardOption(fallback: string): Option {
  const help = "WireGuard implementation; auto uses the kernel's if available, and otherwise wireguard-go";
  return choice("--wireguard", ["auto", "userspace", "kernel"], `${help} (default: ${fallback})`);
}

function apiOption(fallback: string): Option {
  const help = "API server: the lab's in-memory one, or kube-apiserver and etcd from scripts/kubernetes.sh";
  return choice("--api", ["embedded", "real"], `${help} (default: ${fallback})`);
}

/** Unlike `Option.choices`, this lists the values in the flag's syntax and not after its description. */
function choice(flags: string, values: readonly string[], help: string): Option {
  return new Option(`${flags} <${values.join("|")}>`, help).argParser((value) => {
    if (values.includes(value)) return value;
    throw new InvalidArgumentError(`It must be one of ${values.join(", ")}.`);
  });
}
