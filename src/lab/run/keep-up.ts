/** `lab run --keep`: keeps a scenario running after its report, for manual inspection. */

import { stayUp } from "../demo/stay-up.ts";
import type { LabHost } from "../host.ts";
import type { Lab } from "../lab.ts";
import type { RunPlan } from "../scenario/file/index.ts";
import { textTable } from "./text-table.ts";
import { subnetOf, topologyFlagsOf } from "./topology-flags.ts";

/** Supervises the lab until the signal aborts. Writes to stderr, because stdout carries the report. */
export async function keepUp(lab: Lab, { kgFlags }: RunPlan, signal: AbortSignal): Promise<void> {
  console.error(`\n${keptText(lab)}`);
  const trouble = await stayUp(lab, {
    print: (text) => console.error(text),
    width: process.stderr.columns ?? 100,
    topologyFlags: topologyFlagsOf(kgFlags),
    subnet: subnetOf(kgFlags),
    signal,
  });
  if (trouble !== undefined) console.error(trouble);
}

function keptText(lab: Lab): string {
  const rows = lab.hosts.map((host) => [host.name, enter(host), host.pods.map(podText).join(", ")]);
  return [
    "The lab keeps running until Ctrl-C. In another terminal:",
    "",
    `  export KUBECONFIG=${lab.controlPlane.kubeconfig}`,
    "",
    textTable(["host", "shell", "pods"], rows).replaceAll(/^/gm, "  "),
    "",
    `  logs: ${lab.state.path}/hosts/*/kg.log`,
    "",
  ].join("\n");
}

function enter(host: LabHost): string {
  return host.alive ? `nsenter -t ${host.site.pid} -a` : "(down)";
}

function podText({ name, address }: LabHost["pods"][number]): string {
  return `${name} ${address}`;
}
