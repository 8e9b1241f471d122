import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { executeLocally } from "../../src/lab/hosts/command.ts";
import { DEMO_KG_FLAGS, Lab, type Scenario } from "../../src/lab/index.ts";
import type { ClusterStatus } from "../../src/status/cluster/index.ts";
import { type Benchmark, count, repeat, seconds, using } from "../harness.ts";

/** A smaller KILOMESH_BENCH_NODES tries the benchmark on a machine with little memory. */
const NODES = Number(process.env.KILOMESH_BENCH_NODES ?? 100);
const LOCATIONS = Math.ceil(Math.sqrt(NODES));

const READY_TIMEOUT_MS = 300_000;

export const doctor: Benchmark = {
  name: "doctor",
  title: "kgctl: doctor and status",
  method: `The built \`kgctl\` against ${NODES} real agents in ${LOCATIONS} locations of the lab, reached through the embedded API server's pods/portforward. The agents, the API server and \`kgctl\` share the machine. Each time is the median of three runs, from the start of the process to its exit.`,
  run: () =>
    using(startLab(), async (lab) => {
      await startAgents(lab);
      const doctors = await repeat(3, () => kgctl(lab, "doctor"));
      const statuses = await repeat(3, () => kgctl(lab, "status"));
      const findings = doctors.flatMap(
        ({ stdout }) => (JSON.parse(stdout) as { findings: { code: string }[] }).findings,
      );
      const codes = [...new Set(findings.map(({ code }) => code))].join(", ");
      const unread = Math.max(...statuses.map(({ stdout }) => NODES - readyAgents(stdout)));
      return {
        figures: [
          seconds(
            `\`kgctl doctor\` at ${NODES} nodes`,
            doctors.map(({ elapsed }) => elapsed),
            10,
          ),
          seconds(
            `\`kgctl status\` at ${NODES} nodes`,
            statuses.map(({ elapsed }) => elapsed),
            10,
          ),
          count("Findings on the healthy mesh", findings.length, 0, codes),
          count("Agents that `status` does not show as ready", unread),
        ],
      };
    }),
};

function startLab(): Promise<Lab> {
  const nodes = Array.from({ length: NODES }, (_, index) => ({
    name: `node-${index + 1}`,
    public: `203.0.113.${index + 1}`,
    role: { kind: "node", podCIDR: `10.244.${index}.0/24` } as const,
  }));
  const scenario: Scenario = {
    name: "doctor",
    places: Array.from({ length: LOCATIONS }, (_, site) => ({
      name: `site-${site + 1}`,
      lan: `10.${100 + site}.0.0/24`,
      hosts: nodes.filter((_node, index) => index % LOCATIONS === site),
    })),
    hosts: [{ name: "api", public: "198.51.100.1", role: { kind: "control-plane" } }],
  };
  const root = process.cwd();
  return Lab.start(scenario, {
    program: join(root, "dist/lab.cjs"),
    kg: [join(root, "bin/kg")],
    api: "embedded",
  });
}

/** Starts them one by one, because each reconciles on every join and all together would starve the machine. */
async function startAgents(lab: Lab): Promise<void> {
  for (const node of lab.nodes) {
    await node.startKg({ flags: DEMO_KG_FLAGS });
    await node.addPod(`pod-${node.name}`, READY_TIMEOUT_MS);
  }
  await lab.publishAgents();
  const deadline = performance.now() + READY_TIMEOUT_MS;
  // The last joins take a while to reach every agent.
  while ((await kgctl(lab, "doctor")).status !== 0 && performance.now() < deadline) await sleep(2_000);
}

async function kgctl(lab: Lab, command: string) {
  const flags = ["--output=json", `--kubeconfig=${lab.controlPlane.kubeconfig}`];
  const started = performance.now();
  const result = await executeLocally([join(process.cwd(), "bin/kgctl"), command, ...flags]);
  if (result.stdout === "") throw new Error(`kgctl ${command} failed: ${result.stderr}`);
  return { ...result, elapsed: (performance.now() - started) / 1_000 };
}

function readyAgents(json: string): number {
  return (JSON.parse(json) as ClusterStatus).summary.agents.ready;
}
