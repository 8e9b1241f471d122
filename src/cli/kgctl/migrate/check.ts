/** `kgctl migrate check`: the preflight check, and the chart values for Kilo's configuration. */

import { readMesh } from "../../../inspection/index.ts";
import type { KubeClient } from "../../../kube/index.ts";
import {
  type Installations,
  type PreflightFinding,
  type PreflightReport,
  preflight,
  readCniSettings,
  readInstallations,
  translate,
} from "../../../migration/index.ts";
import { InputError } from "../../../runtime/index.ts";
import { defineAction } from "../../framework/command.ts";
import { EXIT } from "../../framework/errors.ts";
import { choiceFlag } from "../../framework/flag-types.ts";
import type { FlagValues } from "../../framework/flags.ts";
import { count, jsonLines, section } from "../../output/text.ts";
import { yamlLines } from "../../output/yaml.ts";
import { INSTALLATION_FLAGS, withInstallation } from "../clients.ts";
import { REPORT_FLAGS } from "../doctor/index.ts";
import { labelled } from "../doctor/text.ts";
import { meshSelection } from "../mesh-flags.ts";

export const CHECK_FLAGS = { ...INSTALLATION_FLAGS, ignore: REPORT_FLAGS.ignore } as const;

export const check = defineAction({
  usage: "[FLAGS]",
  description:
    "Finds Kilo's DaemonSets, translates them to chart values, compares those with an installed Kilomesh, and reports what a migration would interrupt or change in meaning. It changes nothing. Exits with 1 if a finding is an error.",
  flags: {
    output: choiceFlag({
      name: "output",
      short: "o",
      choices: ["text", "json", "values"],
      default: "text",
      help: "Output format; values prints a values file for Helm, and the findings on standard error",
    }),
    ...CHECK_FLAGS,
  },
  run: (values, io) =>
    withInstallation(values, async (client) => {
      const report = await runPreflight(client, await findKilo(client, values), values);
      if (values.output === "json") io.print(jsonLines(report));
      if (values.output === "text") io.print(reportText(report));
      if (values.output === "values") {
        io.print(yamlLines(report.values));
        io.printError(findingsText(report.findings));
      }
      return report.findings.some(isError) ? EXIT.failed : EXIT.ok;
    }),
});

/** @throws InputError if Kilo is not installed */
export async function findKilo(
  client: KubeClient,
  { namespace, daemonSet }: FlagValues<typeof INSTALLATION_FLAGS>,
): Promise<Installations> {
  const installations = await readInstallations(client, namespace, daemonSet);
  if (installations.kilo.length > 0) return installations;
  throw new InputError("cannot find Kilo: no DaemonSet has a container or an image named kilo");
}

export async function runPreflight(
  client: KubeClient,
  installations: Installations,
  values: FlagValues<typeof CHECK_FLAGS>,
): Promise<PreflightReport> {
  const [topologyLabel] = installations.kilo.map((each) =>
    String(translate(each).values["mesh.topologyLabel"]),
  );
  // Kilomesh need not be installed yet.
  const daemonSet = installations.agent?.metadata.name ?? INSTALLATION_FLAGS.daemonSet.default;
  const { input } = await readMesh(client, meshSelection({ ...values, daemonSet, topologyLabel }));
  const report = preflight({ installations, mesh: input, ...(await readCniSettings(client)) });
  return { ...report, findings: report.findings.filter(({ code }) => !values.ignore.includes(code)) };
}

export function isError({ severity }: PreflightFinding): boolean {
  return severity === "error";
}

export function findingsText(findings: readonly PreflightFinding[]): string[] {
  return findings.flatMap(({ severity, code, object, cause, fix }) => [
    `${severity} ${code}: ${object}`,
    ...labelled("Cause: ", cause),
    ...labelled("Fix:   ", fix),
    "",
  ]);
}

function reportText({ kilo, values, nodes, findings }: PreflightReport): string[] {
  const errors = findings.filter(isError).length;
  const found = `${count(errors, "error")} and ${count(findings.length - errors, "warning")}`;
  const agents = `Kilo runs on ${count(nodes.kilo.length, "node")}, and Kilomesh on ${nodes.kilomesh.length}`;
  const chart = section(`Chart values for ${kilo.join(" and ")}`, yamlLines(values));
  return [...chart, "", ...findingsText(findings), `Found ${found}. ${agents}.`];
}
