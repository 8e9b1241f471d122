/** `kgctl migrate nodes` and `kgctl migrate back`. */
import { NODES } from "../../../kube/index.ts";
import { MIGRATION_LABEL, NodeMover, type Target } from "../../../migration/index.ts";
import { InputError, stopSignal, systemClock } from "../../../runtime/index.ts";
import { shellQuote } from "../../../text/index.ts";
import { type Action, defineAction } from "../../framework/command.ts";
import { EXIT, UsageError } from "../../framework/errors.ts";
import { booleanFlag, durationFlag } from "../../framework/flag-types.ts";
import { count } from "../../output/text.ts";
import { INSTALLATION_FLAGS, withInstallation } from "../clients.ts";
import { CHECK_FLAGS, findingsText, findKilo, isError, runPreflight } from "./check.ts";

const AGENTS = { kilo: "Kilo", kilomesh: "Kilomesh" } as const;

export const nodes = moveTo(
  "kilomesh",
  "Runs the preflight check, and patches Kilo's DaemonSets without restarting them. Then, on one node at a time, stops Kilo without its cleanup and waits until the Kilomesh agent is ready.",
);

export const back = moveTo(
  "kilo",
  "On one node at a time, stops the Kilomesh agent, removes its routes, rules and tables, and waits until Kilo runs. The node's traffic is interrupted while Kilo's pod starts.",
);

function moveTo(target: Target, description: string): Action {
  return defineAction({
    usage: "NODE... | --all [FLAGS]",
    description: `${description} Needs the chart value migration.enabled. Stops at the first node that fails, and exits with 1. Run it again to continue.`,
    operands: [{ name: "NODE", optional: true, repeatable: true, complete: "nodes" }],
    flags: {
      all: booleanFlag({ name: "all", default: false, help: `Move all nodes to ${AGENTS[target]}` }),
      timeout: durationFlag({ name: "timeout", default: "3m", help: "How long to wait for each node" }),
      // The way back has no preflight check, because no finding may block it.
      ...((target === "kilomesh" ? CHECK_FLAGS : INSTALLATION_FLAGS) as typeof CHECK_FLAGS),
    },
    async run(values, io, _given, named) {
      if (values.all === named.length > 0) throw new UsageError("name the nodes, or pass --all");
      return withInstallation(values, async (client) => {
        const installations = await findKilo(client, values);
        if (installations.stopKilo === undefined)
          throw new InputError(
            `cannot migrate: there is no DaemonSet ${values.namespace}/${values.daemonSet}-stop-kilo; install the chart with --set migration.enabled=true`,
          );
        // A mistyped name should fail before any node changes.
        for (const name of named) await client.get(NODES, name);
        const report = target === "kilomesh" ? await runPreflight(client, installations, values) : undefined;
        if (report?.findings.some(isError)) {
          io.printError(findingsText(report.findings.filter(isError)));
          throw new InputError("cannot migrate: the preflight check failed");
        }
        const interrupt = new AbortController();
        void stopSignal().then(() => {
          io.printError("stopping as soon as the node can start an agent; interrupt again to stop now");
          interrupt.abort();
        });
        const { print } = io;
        const { signal } = interrupt;
        const timeoutMs = values.timeout;
        const mover = new NodeMover({
          client,
          clock: systemClock,
          installations,
          target,
          timeoutMs,
          signal,
          print,
        });
        await mover.patchKilo();
        const names = values.all ? await mover.pendingNodes() : named;
        for (const name of names) {
          const failure = await mover.move(name);
          if (failure !== undefined)
            throw new InputError(failureText(name, target, failure.step, failure.reason));
        }
        const left = (await mover.pendingNodes()).length;
        print(`Moved ${count(names.length, "node")} to ${AGENTS[target]}; ${left} left.`);
        return EXIT.ok;
      });
    },
  });
}

function failureText(name: string, target: Target, step: string, reason: string): string {
  const start = `cannot move ${name} to ${AGENTS[target]}: ${reason}.`;
  if (target === "kilomesh" && step === "kilo") return `${start} The node stays with Kilo.`;
  const undo = `kgctl migrate ${target === "kilo" ? "nodes" : "back"} ${shellQuote(name)}`;
  // Whatever made the agent fail may make its cleanup fail too, and must not block the way back.
  if (step === "reverting")
    return `${start} The node has no agent. Run this command again, or \`${undo}\`, or start Kilo without the cleanup: \`kubectl label --overwrite node ${shellQuote(name)} ${MIGRATION_LABEL}=kilo\`.`;
  return `${start} The node is in the step ${step}, and drops out of the mesh after a minute without an agent. Run this command again, or \`${undo}\`.`;
}
