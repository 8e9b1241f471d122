/** A user's shell with Helm, kubectl, and the kgctl of the npm package. */
import { execFileSync } from "node:child_process";
import { dirname } from "node:path";
import type { Lab, LabHost } from "../../../src/lab/index.ts";
import { installTarball } from "../release/package/checkout.ts";

export const IMAGE = "kilomesh.local/kilomesh:test";

let folders: string | undefined;

/** Returns a function that runs a script on the host, and gives both of its streams as `output`. */
export function userShell(lab: Lab, host: LabHost, kubeconfig: string) {
  folders ??= [
    installTarball(`${process.cwd()}/.build/install-package`),
    dirname(execFileSync("scripts/helm.sh", { encoding: "utf8" })),
  ].join(":");
  const environment = {
    KUBECONFIG: lab.state.write("user.conf", kubeconfig),
    HOME: lab.state.folder("home"),
  };
  return async (script: string) => {
    const command = ["timeout", "8m", "sh", "-ec", `exec 2>&1; PATH=${folders}:$PATH\n${script}`];
    const { status, stdout } = await host.execute(command, { environment });
    return { status, output: stdout };
  };
}
