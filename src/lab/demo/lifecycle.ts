/** The lifecycle that all demos share: build a lab, show it, keep it running, and remove it. */
import { dirname, join } from "node:path";
import { unlessAborted } from "../../runtime/index.ts";
import { LabError } from "../errors.ts";
import { Lab, type LabOptions } from "../lab.ts";
import type { Scenario } from "../scenario/scenario.ts";
import { startDashboard } from "./dashboard.ts";
import { findKubectl } from "./kubectl.ts";
import { type Steps, stepsUntil } from "./terminal/steps.ts";
import type { DemoTools } from "./text.ts";

export interface DemoOptions extends LabOptions {
  /** Exit after the checks instead of staying up. */
  readonly once: boolean;
  /** Also unplug a gateway and print the outage. Only the demo of one mesh does this. */
  readonly failover?: boolean | undefined;
  /** Or block a direct path and show its relay. */
  readonly relay?: boolean | undefined;
  readonly steps: Steps;
  /** Prints a line to standard output. */
  readonly print: (text: string) => void;
  /** Terminal columns. */
  readonly width: number;
  /** Ends the demo and removes the lab. */
  readonly signal: AbortSignal;
}

export interface Demo<Result extends Verdict> {
  readonly scenario: Scenario;
  readonly introduction: string;
  /** @default true */
  readonly usesWireguard?: boolean;
  /** Starts the mesh in a new lab, checks it and prints the results. */
  readonly show: (lab: Lab, options: DemoOptions) => Promise<Result>;
  /** Prepares the lab for kgctl. Resolves to the kubeconfig of the cluster that the dashboard shows. */
  readonly publish: (lab: Lab, result: Result) => Promise<string>;
  /** The commands to try while the demo is running. */
  readonly suggestions: (lab: Lab, tools: DemoTools, result: Result) => string;
  /** Runs until the signal aborts. Resolves early, with a message, if the lab cannot continue. */
  readonly supervise: (lab: Lab, options: DemoOptions, result: Result) => Promise<string | undefined>;
}

export interface Verdict {
  readonly ok: boolean;
  /** For the closing line. */
  readonly summary: string;
}

const WIREGUARD_TEXT = {
  kernel: "Using the kernel's WireGuard.",
  userspace: "Using wireguard-go on each host.",
} as const;

/**
 * Runs a demo and always removes its lab. Resolves to true if all checks passed and the lab did not break
 * afterwards.
 *
 * @throws the error that prevented startup, or the signal's reason if it aborts during startup
 */
export async function runDemoLab<Result extends Verdict>(
  demo: Demo<Result>,
  options: DemoOptions,
): Promise<boolean> {
  const { signal, print } = options;
  const wireguard =
    demo.usesWireguard === false ? "" : `${WIREGUARD_TEXT[options.wireguard ?? "userspace"]}\n`;
  print(`${demo.introduction}${wireguard}`);
  // Acknowledge the interrupt immediately: the current step may take a moment to stop.
  signal.addEventListener("abort", () => options.steps.begin("removing the lab"), { once: true });
  const steps = stepsUntil(signal, options.steps);
  let lab: Lab | undefined;
  try {
    lab = await Lab.start(demo.scenario, { ...options, report: (step) => steps.begin(step) });
    const result = await unlessAborted(demo.show(lab, { ...options, steps }), signal);
    steps.begin("starting kgctl dashboard");
    const kubeconfig = await unlessAborted(demo.publish(lab, result), signal);
    const dashboard = await startDashboard(lab, kubeconfig, options);
    steps.end();
    // The address comes last, because the suggestions fill a screen.
    const suggestions = options.once ? [] : [demo.suggestions(lab, await findTools(options.program), result)];
    print(["", ...suggestions, dashboard.text].join("\n"));
    const failure = options.once ? undefined : await demo.supervise(lab, options, result);
    if (failure !== undefined) print(failure);
    steps.begin("removing the lab");
    await lab.stop();
    options.steps.end();
    if (options.once) print(`demo: ${result.summary}${dashboard.ok ? "" : ", but the dashboard failed"}`);
    return result.ok && dashboard.ok && failure === undefined;
  } catch (error) {
    throw signal.aborted ? error : blameDeadHosts(lab, error);
  } finally {
    await lab?.stop();
    options.steps.end();
  }
}

/** @param program the lab's bundle, which is in dist/ */
async function findTools(program: string): Promise<DemoTools> {
  const kubectlScript = join(dirname(program), "../scripts/kubectl.sh");
  const kgctl = join(dirname(program), "../bin/kgctl");
  return { kubectl: await findKubectl(kubectlScript), kubectlScript, kgctl };
}

/** If a host died during startup, reports that as the cause of the error. */
function blameDeadHosts(lab: Lab | undefined, error: unknown): unknown {
  const dead = lab?.hosts.filter((host) => !host.alive).map((host) => host.name) ?? [];
  if (dead.length === 0 || !(error instanceof LabError)) return error;
  const message = `the init process of ${dead.join(", ")} exited (${error.message})`;
  return new LabError("process", message, { cause: error });
}
