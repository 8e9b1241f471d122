/** Cuts the API server off, and then lets a node become stale. */
import { setTimeout as sleep } from "node:timers/promises";
import { applyFault, waitUntilReady } from "../../src/lab/index.ts";
import { BEHIND_NAT, type DemoMesh, peersRemoved } from "./demo-mesh.ts";

/** Longer than the 60 s after which a node is stale. */
const OUTAGE_SECONDS = 90;

/** A stale node must be noticed within 60 s and one resync. */
const STALE_TIMEOUT_MS = 100_000;

export async function apiOutage(mesh: DemoMesh) {
  const capture = await mesh.captureLeaks();
  await mesh.start();
  await mesh.settle();
  const outage = await withoutApi(mesh);
  await withStaleNode(mesh);
  return { ...outage, leaks: await capture.stop() };
}

export async function withoutApi(mesh: DemoMesh, seconds = OUTAGE_SECONDS) {
  const streams = [await mesh.stream("north-2", "south-2"), await mesh.stream(BEHIND_NAT, "north-1")];
  const before = await mesh.devices();
  const heal = await applyFault(mesh.lab, { fault: "cut", host: "api" });
  await sleep(seconds * 1_000);
  let notReady = 0;
  for (const node of mesh.lab.nodes) {
    const { status } = await (await node.prober()).http("http://127.0.0.1:1107/health");
    if (status !== 200) notReady += 1;
  }
  await heal();
  // The agents' backoff grows to 30 s.
  await sleep(35_000);
  const results = await Promise.all(streams.map((stream) => stream.stop()));
  const after = await mesh.devices();
  const lost = results.reduce((sum, result) => sum + result.lost, 0);
  return { lost, peersRemoved: peersRemoved(before, after), notReady };
}

async function withStaleNode(mesh: DemoMesh): Promise<void> {
  const node = mesh.lab.host(BEHIND_NAT);
  const streams = [await mesh.stream("north-2", BEHIND_NAT), await mesh.stream(BEHIND_NAT, "south-1")];
  await node.kg?.kill();
  // While its tunnel answers, the other leaders would vouch for the node for 10 minutes.
  await applyFault(mesh.lab, { fault: "delete-link", host: BEHIND_NAT });
  await waitUntilStale(mesh);
  await sleep(2_000);
  for (const stream of streams) await stream.discard();
  await node.startKg();
  await waitUntilReady(node);
  await mesh.waitForAllPaths();
}

async function waitUntilStale(mesh: DemoMesh): Promise<void> {
  const prober = await mesh.lab.host("north-1").prober();
  const end = Date.now() + STALE_TIMEOUT_MS;
  while (Date.now() < end) {
    if ((await prober.http("http://127.0.0.1:1107/status")).body.includes('"node-stale"')) return;
    await sleep(500);
  }
  throw new Error(`${BEHIND_NAT} is not stale ${STALE_TIMEOUT_MS / 1000} s after its agent died`);
}
