import { planLeave } from "../../clustermesh/index.ts";
import { controllerRemoval } from "../../installation/index.ts";
import { systemClock } from "../../runtime/index.ts";
import { defineAction } from "../framework/command.ts";
import { EXIT } from "../framework/errors.ts";
import { checkClusterNames, durationFlag, repeatedFlag } from "../framework/flag-types.ts";
import { withContexts } from "./clients.ts";
import { MEMBERSHIP_FLAGS, runSteps } from "./membership.ts";

const FLAGS = {
  ...MEMBERSHIP_FLAGS,
  gone: repeatedFlag({
    name: "gone",
    value: "NAME",
    help: "A leaving cluster that no longer exists, so only the hub is cleaned up; repeatable",
  }),
  timeout: durationFlag({
    name: "patience",
    default: "30s",
    help: "How long to wait for the controller to remove its Peers and imported Services before kgctl removes them",
  }),
} as const;

export const leave = defineAction({
  usage: "--context HUB --context LEAVING... [FLAGS]",
  description:
    "Every named cluster except the hub leaves. The ClusterMesh is deleted if fewer than two clusters would remain. It undoes what join has changed in CoreDNS, and removes a controller that join has installed once the hub has no ClusterMesh. The ConfigMap clustermesh-accept belongs to the cluster and is kept. So are ServiceExports, their CRDs, and the role that lets CoreDNS read ServiceImports.",
  flags: FLAGS,
  run: (values, io) =>
    withContexts(values, 2, async (hub, leaving) => {
      const { name, namespace, kiloNamespace, timeout, gone } = values;
      const names = leaving.map((member) => member.name);
      checkClusterNames(FLAGS.gone, gone, names);
      const steps = await planLeave({
        hub,
        leaving,
        name,
        namespace,
        kiloNamespace,
        gone,
        timeoutMs: timeout,
        clock: systemClock,
        controllerRemoval: () => controllerRemoval(hub, values),
      });
      if (steps.length > 0) return runSteps(steps, values, io);
      io.print(
        `Nothing to do: ${hub.name} has no ClusterMesh ${namespace}/${name}, and nothing of it is left in ${names.join(", ")}.`,
      );
      return EXIT.ok;
    }),
});
