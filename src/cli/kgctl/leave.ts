/** `kgctl clustermesh leave`. */
import { planLeave } from "../../clustermesh/index.ts";
import { systemClock } from "../../runtime/index.ts";
import { EXIT, UsageError } from "../errors.ts";
import { periodFlag, repeatedFlag } from "../flag-kinds.ts";
import { parseFlagsOnly } from "../flags.ts";
import type { Io } from "../io.ts";
import { sayPlainly } from "../start-errors.ts";
import type { Verb } from "../verb.ts";
import { CONTEXT_FLAGS, withContexts } from "./contexts.ts";
import { MESH_FLAGS } from "./mesh-flags.ts";
import { carryOut } from "./steps.ts";

const FLAGS = {
  ...CONTEXT_FLAGS,
  ...MESH_FLAGS,
  gone: repeatedFlag({
    name: "gone",
    value: "NAME",
    help: "a leaving cluster that does not exist any more: only the hub is cleaned of it",
  }),
  patience: periodFlag({
    name: "patience",
    initial: "30s",
    help: "how long the controller has to remove its Peers, before kgctl removes them",
  }),
} as const;

export const leave: Verb = {
  name: "clustermesh leave",
  summary: "takes clusters out of a mesh, and removes what joining made",
  usage: "clustermesh leave --context HUB --context LEAVING... [FLAGS]",
  notes:
    "All clusters but the hub leave. The ClusterMesh goes too when fewer than two would be left in it. The ConfigMap clustermesh-accept is the cluster's own and stays.",
  flags: FLAGS,
  run: runVerb,
};

async function runVerb(args: readonly string[], io: Io): Promise<number> {
  const { values } = parseFlagsOnly(FLAGS, args, "leave", "each cluster stands behind a --context");
  return sayPlainly(() =>
    withContexts(values, 2, async (hub, leaving) => {
      const { name, namespace, kiloNamespace, patience, gone } = values;
      const unknown = gone.find((each) => leaving.every((member) => member.name !== each));
      if (unknown !== undefined)
        throw new UsageError(`cannot use --gone: no leaving cluster has that name (${unknown})`);
      const place = { hub, leaving, name, namespace, kiloNamespace, gone };
      const steps = await planLeave({ ...place, patienceMs: patience, clock: systemClock });
      if (steps.length === 0) {
        const names = leaving.map((member) => member.name).join(", ");
        io.stdout(
          `Nothing to do: ${hub.name} has no ClusterMesh ${namespace}/${name}, and nothing of it is left in ${names}.\n`,
        );
        return EXIT.ok;
      }
      return carryOut(steps, values, io);
    }),
  );
}
