/**
 * Follows the pages in docs/recipes. Each starts from the lab scenario of the same name, without the
 * annotations that the page tells its reader to set.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { resolve } from "node:path";
import { describe, type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { execute } from "../../../src/lab/hosts/command.ts";
import { Lab, waitUntilSettled } from "../../../src/lab/index.ts";
import { readPlan } from "../../../src/lab/run/read-plan.ts";
import { commandsIn } from "../checks/reference/commands.ts";
import { read } from "../checks/sources.ts";

const ANNOTATIONS = ["location", "leader", "allowed-location-ips"].map((name) => `kilo.squat.ai/${name}`);

describe("docs/recipes", () => {
  test("k3s-home-and-vps: the home has a tunnel to the VPS, and a standby", async (t) => {
    const { output } = await follow(t, "k3s-home-and-vps");
    assert.match(output, /^home-1 +vps +\S+ +active /m);
    assert.match(output, /^home-2 +home +standby /m);
  });

  test("two-clouds: each cloud has a leader, a standby and a worker", async (t) => {
    const { output } = await follow(t, "two-clouds");
    assert.match(output, /^east-1 +west-1 +203\.0\.113\.21:51820 +active /m);
    for (const cloud of ["east", "west"])
      for (const [index, role] of ["leader", "standby", "follower"].entries())
        assert.match(output, new RegExp(`^${cloud}-${index + 1} +${cloud} +${role} `, "m"));
  });

  test("fixed-egress: the service sees the egress node's address from every pod and node", async (t) => {
    const { lab, output } = await follow(t, "fixed-egress");
    assert.match(output, /^ +Node egress +.*198\.51\.100\.50 +uplink /m);
    const service = lab.host("service").address;
    const capture = await lab.capture("internet", `icmp[icmptype] == icmp-echo and dst ${service}`);
    for (const { target } of lab.nodes.flatMap((node) => [node, ...node.pods])) {
      const { status } = await execute(target, ["ping", "-c", "1", "-w", "5", service]);
      assert.equal(status, 0, target.name);
    }
    const sources = (await capture.stop()).map((packet) => / IP (\S+) > /.exec(packet)?.[1]);
    assert.deepEqual([...new Set(sources)], ["203.0.113.11"]);
  });
});

/** Runs a recipe's `kubectl` and `kgctl` commands, each of which must succeed, and returns what kgctl prints. */
async function follow(t: TestContext, recipe: string): Promise<{ lab: Lab; output: string }> {
  const { scenario, kgFlags } = await readPlan(`docs/examples/lab/${recipe}.yaml`);
  const lab = await Lab.start(scenario, { program: resolve("dist/lab.cjs"), kg: [resolve("bin/kg")] });
  t.after(() => lab.stop());
  const env = {
    ...process.env,
    KUBECONFIG: lab.controlPlane.kubeconfig,
    PATH: `${resolve("bin")}:${process.env.PATH}`,
  };
  const run = ([program = "", ...args]: readonly string[]) =>
    promisify(execFile)(program, args, { env }).then(
      ({ stdout }) => stdout,
      (error) => assert.fail(`${error.message}${error.stdout}`),
    );
  // The lab has no kubelet to run the chart's pods, so it starts the agents in place of `kgctl install`.
  const install = async () => {
    await Promise.all([lab.addPodOnEveryNode(), lab.startKg(kgFlags)]);
    await lab.publishAgents();
  };

  await run(["kubectl", "annotate", "nodes", "--all", ...ANNOTATIONS.map((name) => `${name}-`)]);
  const blocks = read(`docs/recipes/${recipe}.md`).match(/^ *```sh\n.*?```/gms) ?? [];
  const commands = commandsIn(blocks.map((block) => block.replaceAll(/^ +/gm, "")).join("\n"));
  if (!commands.some(([, subcommand]) => subcommand === "install")) await install();
  let output = "";
  for (const command of commands) {
    const [program, subcommand] = command;
    if (program === "kubectl") await run(command);
    if (program !== "kgctl") continue;
    if (subcommand === "install") {
      await install();
      continue;
    }
    await waitUntilSettled(lab.nodes);
    output += await run(command);
  }
  return { lab, output };
}
