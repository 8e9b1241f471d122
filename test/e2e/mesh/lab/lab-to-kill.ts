/**
 * A child process for leftovers.test.ts. It starts a lab with every kind of resource that could leak, prints
 * how to find them, and keeps running.
 */
import { readlinkSync } from "node:fs";
import { applyFault, Lab } from "../../../../src/lab/index.ts";
import { THREE_SITES, threeSitesPlans } from "./stub-agent.ts";
import { stubAgentOptions } from "./support.ts";

async function main(): Promise<void> {
  const lab = await Lab.start(THREE_SITES, await stubAgentOptions(threeSitesPlans()));
  process.on("SIGINT", () => {
    void lab.stop().then(() => process.exit(0));
  });
  await lab.startKg([]);
  const pods = await lab.addPodOnEveryNode();
  await Promise.all(lab.hosts.map((host) => host.prober()));
  for (const pod of pods) await lab.stream(pod, "10.244.2.2");
  await lab.captureLeaks([]);
  await applyFault(lab, { fault: "drop", from: "n1" });
  const pids = [...lab.underlay.blueprint.namespaces.map((plan) => lab.underlay.namespace(plan.name).pid)];
  const networks = [...pids, ...pods.map((pod) => pod.target.pid)].map((pid) =>
    readlinkSync(`/proc/${pid}/ns/net`),
  );
  process.stdout.write(
    `${JSON.stringify({ folder: lab.state.path, networks, stoppable: lab.host("n1").kg?.pid })}\n`,
  );
}

void main();
