/** Runs the built kgctl against a lab. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { type CommandResult, executeLocally } from "../../../src/lab/hosts/command.ts";
import {
  DEMO_KG_FLAGS,
  Lab,
  type LabOptions,
  type Pod,
  type Scenario,
  waitUntilSettled,
} from "../../../src/lab/index.ts";

export const KGCTL = join(process.cwd(), "bin/kgctl");

/** A fault on a leader must stay visible for the tools to diagnose it, so no standby may take over. */
export const KEEP_LEADERS = [...DEMO_KG_FLAGS, "--failover-timeout=10m"];

/** A relay would also route around a broken path before it is diagnosed. */
export const KEEP_PATHS = [...KEEP_LEADERS, "--relay=false"];

/** Builds a lab that uses the built programs. It starts no agent. */
export function startLab(scenario: Scenario, options: Partial<LabOptions> = {}): Promise<Lab> {
  const programs = { program: join(process.cwd(), "dist/lab.cjs"), kg: [join(process.cwd(), "bin/kg")] };
  return Lab.start(scenario, { ...programs, ...options });
}

/** Starts the agents of one cluster and a pod on each node, and waits until the mesh has settled. */
export async function startMesh(
  scenario: Scenario,
  flags: readonly string[] = KEEP_LEADERS,
  options: Partial<LabOptions> = {},
): Promise<{ lab: Lab; pods: Pod[] }> {
  const lab = await startLab(scenario, options);
  try {
    const [pods] = await Promise.all([lab.addPodOnEveryNode(), lab.startKg(flags)]);
    await lab.publishAgents();
    await waitUntilSettled(lab.nodes);
    return { lab, pods };
  } catch (error) {
    await lab.stop();
    throw error;
  }
}

/**
 * Runs kgctl on this machine as the cluster's administrator. A non-zero exit status is not an error. Never run
 * it synchronously: the way to the API server leads through the test's own process.
 * @param cluster a lab with one cluster, or one of its clusters
 */
export function kgctl(cluster: Pick<Lab, "controlPlane">, ...args: string[]): Promise<CommandResult> {
  return executeLocally([KGCTL, ...args], { environment: { KUBECONFIG: cluster.controlPlane.kubeconfig } });
}

/** Like `kgctl`, but asserts success and returns the standard output. */
export async function kgctlOutput(cluster: Pick<Lab, "controlPlane">, ...args: string[]): Promise<string> {
  const { status, stdout, stderr } = await kgctl(cluster, ...args);
  assert.equal(status, 0, `kgctl ${args.join(" ")}:\n${stdout}${stderr}`);
  return stdout;
}
