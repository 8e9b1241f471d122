/**
 * cli: the command lines of `kg` and `kgctl`. One file a verb; flags, checks and help come from one table; rendering stands apart from logic.
 *
 * Promises: what is not understood or not served is refused with one line that says what and what to do, exit code 2; what fails
 * for other reasons ends with exit code 1; a plan for a host or Peer that takes no part ends with 3. Nothing is ignored. No secret is
 * printed.
 */
import { cleanUp } from "./clean-up.ts";
import { clustermesh } from "./clustermesh.ts";
import { clustermeshPlan } from "./clustermesh-plan.ts";
import { installCni } from "./install-cni.ts";
import type { Io } from "./io.ts";
import { check } from "./kgctl/check.ts";
import { cleanUpCluster } from "./kgctl/clean-up.ts";
import { join } from "./kgctl/join.ts";
import { leave } from "./kgctl/leave.ts";
import { status } from "./kgctl/status.ts";
import { plan } from "./plan.ts";
import { runProgram } from "./program.ts";
import { run } from "./run.ts";
import { tunnel } from "./tunnel.ts";
import type { Program } from "./verb.ts";
import { version } from "./version.ts";
import { webhook } from "./webhook.ts";

export { type Io, processIo } from "./io.ts";

/** The agent's program. docs/reference/kg.md is made of it. */
export const KG: Program = {
  name: "kg",
  verbs: [run, plan, cleanUp, tunnel, installCni, clustermesh, clustermeshPlan, webhook, version],
  nameOfUnnamed: "agent",
};

/** The administrator's program. docs/reference/kgctl.md is made of it. */
export const KGCTL: Program = {
  name: "kgctl",
  verbs: [join, leave, status, check, cleanUpCluster, version],
  instead: {
    connect: "`kg plan --peer NAME -o conf` makes a file for wg-quick",
    graph: "`kg plan --hostname NAME` shows the tunnels of a node",
    showconf: "`kg plan` shows it: with --hostname NAME for a node, with --peer NAME -o conf for a Peer",
  },
};

/** Runs `kg` with these arguments (without the program's own name). Resolves to the exit code; never rejects for what `CliError` covers. */
export function main(args: readonly string[], io: Io): Promise<number> {
  return runProgram(KG, args, io);
}

/** Runs `kgctl`, as `main` does `kg`. */
export function kgctl(args: readonly string[], io: Io): Promise<number> {
  return runProgram(KGCTL, args, io);
}
