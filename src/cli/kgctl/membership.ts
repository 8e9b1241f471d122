/** What `join` and `leave` share: their flags, and showing, confirming and running a list of steps. */
import type { MembershipStep } from "../../clustermesh/index.ts";
import { ACCEPT_CONFIG_MAP, ACCEPT_NAMESPACE } from "../../mesh/index.ts";
import { errorLines, InputError, multilineError } from "../../runtime/index.ts";
import { EXIT } from "../framework/errors.ts";
import { booleanFlag, stringFlag } from "../framework/flag-types.ts";
import type { FlagValues } from "../framework/flags.ts";
import type { Io } from "../framework/io.ts";
import { withProgress } from "../output/terminal.ts";
import { CONTEXT_FLAGS } from "./clients.ts";
import { confirm, YES_FLAG } from "./confirm.ts";

export const MEMBERSHIP_FLAGS = {
  ...CONTEXT_FLAGS,
  name: stringFlag({ name: "name", value: "MESH", default: "clusters", help: "Name of the ClusterMesh" }),
  namespace: stringFlag({
    name: "namespace",
    short: "n",
    value: "NAMESPACE",
    default: "kilo-system",
    help: "Namespace on the hub for the ClusterMesh and the kubeconfig Secrets",
  }),
  kiloNamespace: stringFlag({
    name: "kilo-namespace",
    value: "NAMESPACE",
    default: ACCEPT_NAMESPACE,
    help: `Namespace in each cluster for the hub's service account and the ConfigMap ${ACCEPT_CONFIG_MAP}`,
  }),
  dryRun: booleanFlag({ name: "dry-run", default: false, help: "Show the steps without running them" }),
  yes: YES_FLAG,
} as const;

/** Lists the steps once: before asking, or with `--yes` as each is done. Returns the exit code. @throws InputError if a step fails */
export async function runSteps(
  steps: readonly MembershipStep[],
  { dryRun, yes }: FlagValues<typeof MEMBERSHIP_FLAGS>,
  io: Io,
): Promise<number> {
  if (dryRun || !yes)
    io.print([dryRun ? "Steps (dry run):" : "Steps:", ...steps.map(({ text }) => `  ${text}`)]);
  if (dryRun) return EXIT.ok;
  if (!yes && !(await confirm(io))) return EXIT.failed;
  for (const [index, step] of steps.entries()) {
    try {
      const note = await withProgress(io, `Step ${index + 1} of ${steps.length}`, () => step.run());
      if (yes || note !== undefined) io.print(`done  ${step.text}${note === undefined ? "" : `: ${note}`}`);
    } catch (cause) {
      const advice = "earlier steps are kept, and running the same command resumes";
      const lines = [...errorLines(cause), `(failed step: ${step.text}; ${advice})`];
      throw multilineError(lines, (message) => new InputError(message, { cause }));
    }
  }
  if (!yes) io.print("All steps are done.");
  return EXIT.ok;
}
