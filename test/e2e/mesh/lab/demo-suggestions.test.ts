/** Runs the experiments that the demo suggests, with the demo's flags but the default --wireguard. */
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import {
  allPairs,
  applyFault,
  checkPaths,
  connectPeers,
  crossPairs,
  DEMO,
  DEMO_KG_FLAGS,
  describeFailures,
  detectWireguard,
  fingerprint,
  keepPeersConnected,
  Lab,
  type LabHost,
  type Path,
  type PathEnd,
  type Pod,
  type StreamResult,
  waitForPaths,
  waitUntilSettled,
} from "../../../../src/lab/index.ts";

const run = promisify(execFile);

/** Milliseconds between the pings of a stream. */
const PING_INTERVAL = 10;

/** The expected number of wireguard-go processes per node. */
const DAEMONS = detectWireguard() === "kernel" ? 0 : 1;

describe("the experiments that the demo suggests", () => {
  let lab: Lab;
  let pods: Pod[];
  let laptop: PathEnd;
  let peerUpdates: Promise<void>;
  const ended = new AbortController();

  before(async () => {
    lab = await Lab.start(DEMO, {
      program: join(process.cwd(), "dist/lab.cjs"),
      kg: [join(process.cwd(), "bin/kg")],
    });
    [pods] = await Promise.all([lab.addPodOnEveryNode(), lab.startKg(DEMO_KG_FLAGS)]);
    const [peer] = await connectPeers(lab, DEMO_KG_FLAGS);
    assert.ok(peer !== undefined);
    laptop = peer;
    peerUpdates = keepPeersConnected(lab, { topologyFlags: DEMO_KG_FLAGS, signal: ended.signal });
    await waitUntilSettled(lab.nodes, { paths: everyPath() });
  });

  after(async () => {
    ended.abort();
    await peerUpdates;
    await lab?.stop();
  });

  function everyPath(): Path[] {
    return [...allPairs(pods), ...crossPairs(pods, [laptop]), ...crossPairs([laptop], pods)];
  }

  function pod(node: string): Pod {
    const found = pods.find((candidate) => candidate.host === node);
    assert.ok(found !== undefined);
    return found;
  }

  async function kubectl(...args: string[]): Promise<string> {
    const { stdout } = await run("kubectl", ["--kubeconfig", lab.controlPlane.kubeconfig, ...args]);
    return stdout;
  }

  /** Measures loss during a change and for `settle` milliseconds after it. */
  async function during(
    change: () => Promise<unknown>,
    settle: number,
    ends: readonly (readonly [Pod | LabHost, Pod])[],
  ): Promise<StreamResult[]> {
    const streams = await Promise.all(ends.map(([from, to]) => lab.stream(from, to.address)));
    await sleep(300);
    await change();
    await sleep(settle);
    return Promise.all(streams.map((stream) => stream.stop()));
  }

  test("by default, each node runs one wireguard-go only if the kernel lacks WireGuard", async () => {
    for (const node of lab.nodes) {
      const kind = await node.run(["ip", "-d", "link", "show", "kilo0"]);
      assert.equal(/wireguard/.test(kind), DAEMONS === 0, kind);
      assert.equal(node.processes("wireguard-go").length, DAEMONS, node.name);
    }
  });

  test("killing an agent loses no packet, and its successor changes nothing", async () => {
    const node = lab.host("north-1");
    const snapshot = await fingerprint(node);
    const [through] = await during(() => node.restartKg(), 4000, [[pod("north-2"), pod("south-1")]]);
    assert.equal(through?.lost, 0);
    assert.equal(await fingerprint(node), snapshot);
  });

  test("an agent exits cleanly on SIGTERM and leaves the data plane in place", async () => {
    const node = lab.host("south-2");
    const snapshot = await fingerprint(node);
    const kg = node.kg;
    assert.ok(kg !== undefined);
    const [through] = await during(() => node.stopKg(), 500, [[pod("north-1"), pod("south-2")]]);
    assert.equal(await kg.ended, 0);
    assert.equal(through?.lost, 0);
    assert.equal(await fingerprint(node), snapshot);
    await node.startKg();
  });

  test("killing wireguard-go, where it runs, interrupts only its own node for a few seconds", async (context) => {
    const node = lab.host("north-1");
    let killed = 0;
    const [hit, other] = await during(
      async () => {
        killed = node.signalProcesses("wireguard-go", "SIGKILL");
      },
      14_000,
      [
        [pod("north-1"), pod("south-1")],
        [pod("south-1"), pod("home-1")],
      ],
    );
    context.diagnostic(`${hit?.lost} of ${hit?.sent} lost on the node, gap ${hit?.longestGap} ms`);
    assert.equal(killed, DAEMONS);
    assert.ok(hit !== undefined);
    assert.equal(hit.lost > 0, killed > 0, "the stream must depend on the killed process");
    // The target is 7 s, and a lost handshake adds 5 s.
    assert.ok(hit.lost * PING_INTERVAL <= 12_000, `${hit.lost} lost`);
    assert.equal(other?.lost, 0);
    await assertAllOk(everyPath(), 20_000);
  });

  test("changing the leader interrupts nodes and the laptop for a few seconds, then all paths recover", async (context) => {
    const results = await during(
      () => kubectl("annotate", "node", "north-2", "kilo.squat.ai/leader=true"),
      8000,
      [
        [lab.host("south-1"), pod("north-1")],
        [pod("home-1"), pod("north-2")],
        [lab.host("laptop"), pod("north-1")],
        [lab.host("laptop"), pod("home-1")],
      ],
    );
    context.diagnostic(`lost ${results.map(({ lost }) => lost).join(", ")}`);
    for (const { lost } of results) assert.ok(lost * PING_INTERVAL <= 6000, `${lost} lost`);
    assert.equal(results[3]?.lost, 0, "an unrelated session lost packets");
    const leader = await lab.host("north-2").run(["ip", "-4", "addr", "show", "kilo0"]);
    assert.match(leader, /10\.4\.0\./);
    await assertAllOk(everyPath(), 20_000);
  });

  test("changing a region label moves the node to its own location, and all paths recover", async () => {
    await kubectl("label", "node", "south-2", "--overwrite", "topology.kubernetes.io/region=east");
    await waitUntilSettled(lab.nodes, { paths: [] });
    const address = await lab.host("south-2").run(["ip", "-4", "addr", "show", "kilo0"]);
    assert.match(address, /10\.4\.0\./);
    await assertAllOk(everyPath(), 20_000);
  });

  test("a flushed firewall is restored", async () => {
    const node = lab.host("south-1");
    const table = ["nft", "-s", "list", "table", "inet", "kilomesh"];
    await waitUntilSettled(lab.nodes, { paths: [] });
    const before = await node.run(table);
    await applyFault(lab, { fault: "flush-firewall", host: node.name });
    await untilSame(before, async () => (await node.execute(table)).stdout);
    await assertAllOk(everyPath(), 20_000);
  });

  test("a deleted link is re-created without an extra wireguard-go", async () => {
    const node = lab.host("south-1");
    // The kernel lists addresses in the order of their creation. That has no effect, because each route names its source.
    const snapshot = [
      "sh",
      "-c",
      "wg show kilo0 allowed-ips | sort; ip route show dev kilo0; ip -br -4 addr show kilo0 | xargs -n 1 | sort",
    ];
    const before = await node.run(snapshot);
    const daemons = node.processes("wireguard-go").length;
    await applyFault(lab, { fault: "delete-link", host: node.name });
    await untilSame(before, async () => (await node.execute(snapshot)).stdout);
    await assertAllOk(everyPath(), 20_000);
    assert.equal(node.processes("wireguard-go").length, daemons);
  });

  test("kg plan shows a Peer the current leaders", async () => {
    const objects = await kubectl("get", "nodes,peers", "-o", "json");
    const kg = join(process.cwd(), "bin/kg");
    const plan = execFileSync(kg, ["plan", "-f", "-", "--peer", "laptop", ...DEMO_KG_FLAGS], {
      input: objects,
    });
    assert.match(plan.toString(), /Node north-2, leader of location:north/);
  });

  test("deleting a Peer disconnects the laptop and affects no other traffic", async () => {
    const [others] = await during(() => kubectl("delete", "peer", "laptop"), 2000, [
      [pod("south-1"), pod("north-1")],
    ]);
    assert.equal(others?.lost, 0);
    const checked = await checkPaths(crossPairs([laptop], pods), { timeout: 500 });
    assert.deepEqual(
      checked.filter((path) => path.result.ok),
      [],
    );
  });
});

async function untilSame(expected: string, snapshot: () => Promise<string>): Promise<void> {
  const deadline = Date.now() + 15_000;
  for (let seen = await snapshot(); seen !== expected; seen = await snapshot()) {
    assert.ok(Date.now() < deadline, `not restored:\n${seen}\nexpected:\n${expected}`);
    await sleep(200);
  }
}

async function assertAllOk(paths: readonly Path[], deadline: number): Promise<void> {
  assert.equal(describeFailures(await waitForPaths(paths, { deadline })), "");
}
