/** Agents with a separate `kg tunnel` process, as in the chart. Measures the cost of replacing either. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  allPairs,
  DEMO_KG_FLAGS,
  describeFailures,
  Lab,
  type LabHost,
  type Pod,
  waitForPaths,
} from "../../../../src/lab/index.ts";
import { twoLocations } from "./two-locations.ts";

/** The typical time to replace a pod. */
const REPLACED_MS = 1_500;

/**
 * Allows for startup and one lost handshake, which WireGuard retries after 5 s. It is below the 15 s after
 * which WireGuard would start a new handshake without the agent's help.
 */
const MAX_OUTAGE_MS = 12_000;

describe("a mesh with separate tunnel processes", () => {
  const kg = join(process.cwd(), "bin/kg");
  let lab: Lab;
  let north: Pod;
  let south: Pod;
  const startTunnel = (host: LabHost) => host.startDaemon("tunnel", [kg, "tunnel"]);

  before(async () => {
    lab = await Lab.start(twoLocations("tunnel"), { program: join(process.cwd(), "dist/lab.cjs"), kg: [kg] });
    // Start the agents first, so that they have to wait for the link.
    const [pods] = await Promise.all([
      lab.addPodOnEveryNode(),
      lab.startKg([...DEMO_KG_FLAGS, "--wireguard=tunnel"]),
    ]);
    const [first, second] = pods;
    assert.ok(first !== undefined && second !== undefined);
    [north, south] = [first, second];
  });
  after(() => lab?.stop());

  test("connects once the tunnels start, loses nothing when an agent is replaced, and recovers from a replaced tunnel", async () => {
    const [host, other] = lab.nodes;
    assert.ok(host !== undefined && other !== undefined);
    const [tunnel] = await Promise.all([startTunnel(host), startTunnel(other)]);
    const paths = await waitForPaths(allPairs([north, south]), { deadline: 60_000 });
    assert.equal(describeFailures(paths), "");

    const stream = await lab.stream(north, south.address);
    await host.stopKg();
    await sleep(REPLACED_MS);
    await host.startKg();
    await sleep(3_000);
    assert.equal((await stream.stop()).lost, 0);

    const next = await lab.stream(north, south.address);
    await tunnel.stop();
    const since = Date.now();
    await sleep(REPLACED_MS);
    await startTunnel(host);
    const again = await waitForPaths(allPairs([north, south]), { deadline: 60_000 });
    assert.equal(describeFailures(again), "");
    const outage = Date.now() - since;
    await next.discard();
    assert.ok(outage < MAX_OUTAGE_MS, `${outage} ms`);
  });
});
