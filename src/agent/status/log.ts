import { problemKey } from "../../status/index.ts";
import { createWarnOnce, type Logger } from "../../telemetry/index.ts";
import type { StatusSubscriber } from "../dependencies.ts";

/** Logs changes to the host and to leadership. Each problem is logged when it appears and when it is gone. */
export function statusLogger(log: Logger): StatusSubscriber {
  const problems = createWarnOnce(log.component("mesh"));
  const failures = createWarnOnce(log.component("host"));
  let wasLeader: boolean | undefined;

  return ({ reconcile, mesh }) => {
    if (reconcile.result === "node-missing") {
      const context = { reason: reconcile.message };
      problems.raise({ key: "local-node", message: "the local Node is missing", context });
    }
    if (reconcile.result !== "applied" || mesh === undefined) return;

    if (mesh.isLeader !== wasLeader) {
      log.info(mesh.isLeader ? "this node leads its segment" : "this node is not a leader");
    }
    wasLeader = mesh.isLeader;
    if (reconcile.changes !== undefined) log.info("changed the host", { ...reconcile.changes });
    problems.replace(
      mesh.problems.map((problem) => ({
        key: problemKey(problem),
        message: problem.reason,
        context: { object: `${problem.object.kind}/${problem.object.name}`, message: problem.message },
      })),
    );
    failures.replace(
      reconcile.failures.map((message) => ({ key: message, message: "cannot apply", context: { message } })),
    );
  };
}
