/** `kgctl meshmesh doctor`: gathers evidence and prints its diagnosis. */
import { diagnose, gatherEvidence, type Report } from "../../../inspection/meshmesh/index.ts";
import type { Problem } from "../../../meshmesh/model/index.ts";
import { defineAction } from "../../framework/command.ts";
import { EXIT } from "../../framework/errors.ts";
import { type Palette, palette, withProgress } from "../../output/terminal.ts";
import { count, jsonLines, paragraphs, table } from "../../output/text.ts";
import { EXIT_INCOMPLETE, REPORT_FLAGS } from "../doctor/index.ts";
import { labelled } from "../doctor/text.ts";
import { deployedOptions, FLAGS, KEY_SECRET_FLAG, withMeshmesh } from "./flags.ts";

export const doctor = defineAction({
  usage: "[FLAGS]",
  description:
    "Shows the pod's problems with their fixes, and checks what a pod that does not run cannot report: its objects, the gossip keys, the allow-list and Cilium. For each other cluster it names the first broken step of record, admission, entry and link. It changes nothing. Exit codes: 0 if no problem reaches --fail-on and everything was checked; 1 if one does; 2 for invalid flags; 3 if none does, but something could not be checked.",
  flags: { ...REPORT_FLAGS, keySecret: KEY_SECRET_FLAG, ...FLAGS },
  async run(values, io) {
    const evidence = await withMeshmesh(values, (installation) =>
      withProgress(io, "Reading the cluster", () =>
        gatherEvidence(installation, values.keySecret, deployedOptions),
      ),
    );
    const report = diagnose(evidence, values.ignore);
    io.print(values.output === "json" ? jsonLines(report) : reportText(report, palette(io)));
    if (report.result === "error" || report.result === values.failOn) return EXIT.failed;
    return report.unchecked.length > 0 ? EXIT_INCOMPLETE : EXIT.ok;
  },
});

function reportText({ result, problems, peers, unchecked }: Report, colours: Palette): string[] {
  const errors = problems.filter(({ severity }) => severity === "error").length;
  const found = `Found ${count(errors, "error")} and ${count(problems.length - errors, "warning")}.`;
  const verdict = {
    healthy: colours.green("The mesh is healthy."),
    incomplete: colours.yellow("Found no problems, but some checks could not run."),
    warning: colours.yellow(found),
    error: colours.red(found),
  }[result];
  const failing = peers.filter(({ state }) => state === "broken");
  const rows = failing.map(({ name, step = "", reason = "" }) => [name, step, reason]);
  const connected = peers.filter(({ state }) => state === "connected").length;
  const summary = peers.length > 0 ? ` Connected to ${connected} of ${count(peers.length, "cluster")}.` : "";
  const blocks = [
    ...problems.map((problem) => problemLines(problem, colours)),
    rows.length > 0 ? table([["CLUSTER", "FIRST BROKEN STEP", "REASON"], ...rows]) : [],
    unchecked.length > 0
      ? [colours.yellow("Not checked:"), ...unchecked.flatMap((text) => labelled("- ", text))]
      : [],
    [verdict + summary],
  ];
  return paragraphs(blocks);
}

export function problemLines({ severity, code, cluster, message, fix }: Problem, colours: Palette): string[] {
  const label = severity === "error" ? colours.red("error") : colours.yellow("warning");
  return [
    `${label} ${colours.bold(code)}${cluster ? `: cluster ${cluster}` : ""}`,
    ...labelled("Cause: ", message),
    ...labelled("Fix:   ", fix),
  ];
}
