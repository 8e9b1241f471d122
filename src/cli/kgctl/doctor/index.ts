/** `kgctl doctor`: gathers evidence and prints its diagnosis. */
import { inspectCluster } from "../../../inspection/doctor/index.ts";
import {
  type DoctorReport,
  diagnose,
  FINDING_CODES,
  PROBLEM_FIXES,
  type Severity,
} from "../../../status/doctor/index.ts";
import { defineAction } from "../../framework/command.ts";
import { EXIT } from "../../framework/errors.ts";
import { choiceFlag, OUTPUT_FLAG, repeatedFlag } from "../../framework/flag-types.ts";
import { flagError } from "../../framework/flags.ts";
import { palette, withProgress } from "../../output/terminal.ts";
import { jsonLines } from "../../output/text.ts";
import { withInstallation } from "../clients.ts";
import { MESH_FLAGS, meshSelection } from "../mesh-flags.ts";
import { reportText } from "./text.ts";

export const REPORT_FLAGS = {
  output: OUTPUT_FLAG,
  failOn: choiceFlag({
    name: "fail-on",
    choices: ["error", "warning"],
    default: "error",
    help: "Lowest severity that gives exit code 1",
  }),
  ignore: repeatedFlag({
    name: "ignore",
    value: "CODE",
    help: "Leave out the findings with this code; may be repeated",
  }),
} as const;

const FLAGS = { ...REPORT_FLAGS, ...MESH_FLAGS } as const;

export const EXIT_INCOMPLETE = 3;

export const doctor = defineAction({
  usage: "[FLAGS]",
  description:
    "Checks the Nodes, Peers, agents, permissions, credentials and multi-cluster Services, and has the agents ping each other. It changes nothing. Each finding has a code, a cause and a fix. Exit codes: 0 if no finding reaches --fail-on and everything was checked; 1 if one does; 2 for invalid flags; 3 if none does, but something could not be checked.",
  flags: FLAGS,
  async run(values, io) {
    const known: readonly string[] = [...FINDING_CODES, ...Object.keys(PROBLEM_FIXES)];
    const unknown = values.ignore.find((code) => !known.includes(code));
    if (unknown !== undefined) throw flagError(FLAGS.ignore, `no finding has this code (${unknown})`);
    const evidence = await withInstallation(values, (client) =>
      withProgress(io, "Reading the cluster", (showProgress) =>
        inspectCluster(client, meshSelection(values), showProgress),
      ),
    );
    const report = diagnose(evidence, values.ignore);
    io.print(values.output === "json" ? jsonLines(report) : reportText(report, palette(io)));
    return exitCode(report, values.failOn);
  },
});

export function exitCode({ result, unchecked }: DoctorReport, failOn: Severity): number {
  if (result === "error" || result === failOn) return EXIT.failed;
  return unchecked.length > 0 ? EXIT_INCOMPLETE : EXIT.ok;
}
