/** `kgctl status` against real agents. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { rename } from "node:fs/promises";
import { createInterface } from "node:readline";
import { after, before, describe, test } from "node:test";
import {
  connectPeers,
  crossPairs,
  DEMO,
  DEMO_KG_FLAGS,
  describeFailures,
  type Lab,
  waitForPaths,
} from "../../../src/lab/index.ts";
import type { ClusterStatus } from "../../../src/status/cluster/index.ts";
import { KGCTL, kgctl, kgctlOutput, startMesh } from "./support.ts";

describe("kgctl status", () => {
  let lab: Lab;

  before(async () => {
    const mesh = await startMesh(DEMO);
    lab = mesh.lab;
    const paths = crossPairs(await connectPeers(lab, DEMO_KG_FLAGS), mesh.pods);
    assert.equal(describeFailures(await waitForPaths(paths, { deadline: 30_000 })), "");
  });

  after(() => lab?.stop());

  async function read(...flags: string[]): Promise<ClusterStatus> {
    return JSON.parse(await kgctlOutput(lab, "status", "-o", "json", ...flags));
  }

  /** The bytes that north-1 has sent to south-1, according to wg(8). */
  async function sentAccordingToWg(): Promise<number> {
    const key = (await lab.host("south-1").run(["wg", "show", "kilo0", "public-key"])).trim();
    const lines = (await lab.host("north-1").run(["wg", "show", "kilo0", "transfer"])).split("\n");
    return Number(lines.find((line) => line.startsWith(key))?.split("\t")[2]);
  }

  test("shows the leaders, and tunnels with the counters of the device", async () => {
    const earliest = await sentAccordingToWg();
    const { summary, locations, nodes, tunnels = [], peers } = await read();
    const latest = await sentAccordingToWg();
    assert.deepEqual([summary.agents.ready, summary.tunnels.active, tunnels.length], [5, 6, 6]);
    assert.deepEqual(
      locations.flatMap(({ leaders }) => leaders),
      ["home-1", "north-1", "south-1"],
    );
    const address = await lab.host("north-1").run(["ip", "-br", "-4", "addr", "show", "kilo0"]);
    assert.ok(address.includes(` ${nodes[1]?.tunnelIP}/`), address);
    const [north, south] =
      tunnels.find(({ ends }) => ends.map(({ name }) => name).join() === "north-1,south-1")?.ends ?? [];
    const sent = north?.traffic?.sentBytes ?? 0;
    assert.ok(earliest > 0 && earliest <= sent && sent <= latest, `${earliest} <= ${sent} <= ${latest}`);
    assert.deepEqual(
      [north?.remoteEndpoint, south?.remoteEndpoint],
      ["203.0.113.21:51820", "203.0.113.11:51820"],
    );
    assert.match(peers[0]?.endpoint ?? "", /^198\.51\.100\.200:/);
  });

  test("prints plain tables", async (context) => {
    const text = await kgctlOutput(lab, "status");
    context.diagnostic(text);
    assert.match(text, /^Agents: +5 ready\nTunnels: +6 active$/m);
    assert.match(
      text,
      /^north-1 +south-1 +203\.0\.113\.21:51820 +active +\d+[sm] ago +[\d.]+ \w+ +[\d.]+ \w+$/m,
    );
    assert.ok(!text.includes("\x1b"));
  });

  test("narrows to a node or a location, and rejects unknown ones", async () => {
    const follower = await read("--node", "south-2");
    assert.deepEqual(
      follower.nodes.map(({ name }) => name),
      ["south-2"],
    );
    assert.deepEqual(
      follower.tunnels?.map(({ ends }) => ends[0].name),
      ["south-1", "south-1", "south-1"],
    );
    assert.equal((await read("--location", "north")).summary.agents.ready, 2);
    const { status, stderr } = await kgctl(lab, "status", "--node", "nort-1");
    assert.deepEqual([status, stderr], [1, 'kgctl: cannot find node "nort-1" (did you mean north-1?)\n']);
  });

  test("--watch prints one document per line, survives an API outage, and ends on SIGINT", async (context) => {
    const args = ["status", "-w", "-o", "json", "--interval=100ms", "--kubeconfig"];
    const child = spawn(KGCTL, [...args, lab.controlPlane.kubeconfig], {
      stdio: ["ignore", "pipe", "ignore"],
    });
    context.after(() => child.kill("SIGKILL"));
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    const until = async (state: "ready" | "unknown"): Promise<ClusterStatus> => {
      for (;;) {
        const status = JSON.parse((await lines.next()).value);
        if (status.summary.agents[state] === 5) return status;
      }
    };
    await until("ready");
    // Without its socket, the machine's connections to the API server fail at once.
    const { socketPath } = lab.controlPlane.api;
    await rename(socketPath, `${socketPath}.away`);
    const outage = await until("unknown").finally(() => rename(`${socketPath}.away`, socketPath));
    assert.deepEqual([outage.locations.length, outage.summary.tunnels.unknown], [3, 6]);
    await until("ready");
    child.kill("SIGINT");
    assert.deepEqual(await once(child, "exit"), [0, null]);
  });

  test("shows a stopped, a frozen and a missing agent as unknown, each with its reason", async (context) => {
    await lab.host("south-1").stopKg();
    lab.host("north-2").kg?.signal("SIGSTOP");
    const pod = "/api/v1/namespaces/kube-system/pods/kilomesh-south-2";
    await lab.controlPlane.api.expect("DELETE", `${pod}?gracePeriodSeconds=0`);
    const [{ nodes, peers, tunnels }, text] = await Promise.all([
      read("--timeout=4s"),
      kgctlOutput(lab, "status", "--timeout=4s"),
    ]);
    context.diagnostic(text);
    assert.deepEqual(
      nodes.map(({ agent }) => (agent.state === "unknown" ? agent.reason : agent.state)),
      ["ready", "ready", "timeout", "unreachable", "no-pod"],
    );
    assert.deepEqual([nodes[3]?.traffic, peers[0]?.traffic], [undefined, undefined]);
    assert.deepEqual(tunnels?.at(-1)?.state, "unknown");
    assert.match(text, /^south-1: unknown \(unreachable\): .*connection refused$/m);
  });
});
