/** The steps of a rollout or a migration: replacing a node's agent, and adding a node. */
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { AGENT_ANNOTATION, ANNOTATIONS } from "../../mesh/index.ts";
import { LabError } from "../errors.ts";
import { flagValue } from "../hosts/command.ts";
import type { KgOptions, LabHost, Workload } from "../hosts/host.ts";
import type { Lab } from "../lab.ts";
import { OWN_AGENT } from "../scenario/scenario.ts";
import { pollUntil, scaledTimeout } from "../wait.ts";
import { type FaultDefinition, healOnce, NODE, NOTHING_TO_HEAL } from "./fault.ts";
import { register } from "./node-object.ts";
import { processState, runningKg } from "./processes.ts";

export interface ReplaceAgentFault {
  readonly fault: "replace-agent";
  readonly host: string;
  /** @default "kilomesh" */
  readonly with?: string | undefined;
  /** @default "migrate" */
  readonly how?: "migrate" | "sigterm" | undefined;
}

export interface JoinFault {
  readonly fault: "join";
  readonly host: string;
}

/** The default termination grace period of a pod. */
const GRACE_PERIOD_MS = 30_000;

const READY_TIMEOUT_MS = 60_000;

/** Another agent may have no readiness endpoint. It counts as started if it is still running after this time. */
const STARTUP_MS = 1000;

const FROZEN_FILE = "/run/kilo-frozen";

export const REPLACE_AGENT: FaultDefinition<ReplaceAgentFault> = {
  description:
    "Stops a node's agent and its sidecar. Healing starts another agent and waits until it is ready, so the fault's duration is the gap between the two pods.",
  lasting: true,
  parameters: {
    host: NODE,
    with: {
      type: "string",
      target: "agent",
      description: "The new agent: kilomesh, or a key of the scenario's agents.",
      default: OWN_AGENT,
    },
    how: {
      type: "string",
      enum: ["migrate", "sigterm"],
      description:
        "`migrate` acts like kgctl migrate: it stops Kilo with kg stop-kilo, and follows Kilomesh with kg clean-up --for-kilo. `sigterm` only sends SIGTERM.",
      default: "migrate",
    },
  },
  required: ["host"],
  apply: async (lab, { host: name, with: agent = OWN_AGENT, how = "migrate" }, signal) => {
    const host = lab.host(name);
    const next = workloadOf(host).agents.get(agent);
    if (next === undefined) throw new LabError("missing", `cannot find agent ${agent}`);
    runningKg(host);
    const isOwn = host.kgOptions.name === OWN_AGENT;
    if (how === "migrate" && !isOwn) await stopKilo(lab, host, signal);
    else await host.stopKg(scaledTimeout(GRACE_PERIOD_MS));
    const isBack = how === "migrate" && isOwn && agent !== OWN_AGENT;
    if (isBack) await host.run([...host.kgCommand, "clean-up", "--for-kilo", ...host.kgFlags], { signal });
    return healOnce(async () => {
      await startAgent(host, next, signal);
      if (isBack) await checkInForKilo(lab, name);
    });
  },
};

export const JOIN: FaultDefinition<JoinFault> = {
  description:
    "Registers a new node, and starts its agent and pods. Until this step, the node is not part of the cluster.",
  lasting: false,
  parameters: { host: NODE },
  required: ["host"],
  apply: async (lab, { host }) => {
    const { start } = workloadOf(lab.host(host));
    await register(lab, host);
    await start();
    return NOTHING_TO_HEAL;
  },
};

function workloadOf({ name, workload }: LabHost): Workload {
  if (workload !== undefined) return workload;
  throw new LabError("missing", `cannot start an agent on ${name}: it is not a node of a scenario file`);
}

/** Runs `kg stop-kilo` as its pod does, and then sends the kubelet's SIGTERM. */
async function stopKilo(lab: Lab, host: LabHost, signal: AbortSignal | undefined): Promise<void> {
  const kilo = runningKg(host);
  const command = [...lab.options.kg, "stop-kilo", `--ready-file=${FROZEN_FILE}`];
  const helper = await host.startDaemon("stop-kilo", command);
  const waitFor = async (condition: () => boolean): Promise<void> => {
    if (await pollUntil(condition, { timeoutMs: GRACE_PERIOD_MS, intervalMs: 10, process: helper, signal }))
      return;
    const reason = `${helper.tail(1)} (use how: sigterm for an agent that is not Kilo)`;
    throw new LabError("process", `kg stop-kilo failed on ${host.name}: ${reason}`);
  };
  try {
    await waitFor(() => existsSync(`/proc/${host.target.pid}/root${FROZEN_FILE}`));
    const stopped = host.stopKg(scaledTimeout(2 * GRACE_PERIOD_MS));
    // Kilo's nsenter stopped with it, and must be resumed to reap it. Any earlier, it would resume Kilo too.
    await waitFor(() => [undefined, "Z"].includes(processState(kilo.pid)));
    await Promise.all([kilo.kill(), stopped]);
  } finally {
    await helper.stop();
    await host.run(["rm", "-f", FROZEN_FILE]);
  }
}

async function startAgent(host: LabHost, options: KgOptions, signal: AbortSignal | undefined): Promise<void> {
  signal?.throwIfAborted();
  const agent = await host.startKg(options);
  const port = flagValue(host.kgFlags, "listen")?.split(":").at(-1) ?? 1107;
  const readiness = async () => (await host.prober()).http(`http://127.0.0.1:${port}/readyz`);
  const isReady = async (): Promise<boolean> =>
    options.name === OWN_AGENT
      ? (await readiness()).status === 200
      : sleep(scaledTimeout(STARTUP_MS), undefined, { signal }).then(() => agent.running);
  if (await pollUntil(isReady, { timeoutMs: READY_TIMEOUT_MS, intervalMs: 200, process: agent, signal }))
    return;
  const reason = agent.running
    ? `is not ready: ${(await readiness()).body.trim()}`
    : `exited with status ${await agent.ended}: ${agent.tail(1).slice(0, 300)}`;
  throw new LabError("process", `${options.name} on ${host.name} ${reason}`);
}

/** Writes a check-in for Kilo, as `kgctl migrate back` does. A restarted Kilo may write none for 30 s. */
function checkInForKilo(lab: Lab, node: string): Promise<void> {
  const now = String(Math.floor(Date.now() / 1000));
  const annotations = { [ANNOTATIONS.lastSeen]: now, [AGENT_ANNOTATION]: null };
  return lab.controlPlane.patchNode(node, { metadata: { annotations } });
}
