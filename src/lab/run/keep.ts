/** `lab run --keep`: keeps a scenario running after its report, for manual inspection. */

import { errorMessage } from "../../runtime/index.ts";
import { superviseMesh } from "../demo/supervise.ts";
import { textTable } from "../demo/terminal/tables.ts";
import type { LabHost } from "../hosts/host.ts";
import type { Lab } from "../lab.ts";
import type { RunPlan } from "../scenario/file/index.ts";
import { subnetOf, topologyFlagsOf } from "./topology-flags.ts";

/** Supervises the lab until the signal aborts. */
export async function keepAfterReport(
  lab: Lab,
  { kgFlags }: RunPlan,
  print: (text: string) => void,
  signal: AbortSignal,
): Promise<void> {
  // A fault that lasts forever may have taken the API server away.
  await lab.publishAgents().catch((error) => print(`kgctl will find no agents: ${errorMessage(error)}`));
  print(`\n${instructions(lab)}`);
  const failure = await superviseMesh(lab, {
    print,
    width: process.stderr.columns ?? 100,
    topologyFlags: topologyFlagsOf(kgFlags),
    subnet: subnetOf(kgFlags),
    signal,
  });
  if (failure !== undefined) print(failure);
}

function instructions(lab: Lab): string {
  const rows = lab.hosts.map((host) => [host.name, shellCommand(host), host.pods.map(podText).join(", ")]);
  return [
    "The lab keeps running until Ctrl-C. In another terminal:",
    "",
    `  export KUBECONFIG=${lab.controlPlane.kubeconfig}`,
    "",
    textTable(["host", "shell", "pods"], rows).replaceAll(/^/gm, "  "),
    "",
    `  logs: ${lab.state.path}/hosts/*/kg.log`,
    "  Other programs on a host, such as another agent, log to the same directory.",
    "",
  ].join("\n");
}

function shellCommand(host: LabHost): string {
  return host.alive ? `nsenter -t ${host.target.pid} -a` : "(down)";
}

function podText({ name, address }: LabHost["pods"][number]): string {
  return `${name} ${address}`;
}
