/** `lab demo --relay`: blocks the direct path between two locations under traffic, and shows the relay that takes over. */
import { setTimeout as sleep } from "node:timers/promises";
import { applyFault } from "../faults/index.ts";
import type { Lab } from "../lab.ts";
import { measureDisruption, waitForTraffic } from "../probes/disruption.ts";
import { readRelays } from "../probes/failover.ts";
import { waitUntilSettled } from "../probes/settle.ts";
import { disruptionText, podOf } from "./failover.ts";
import type { DemoOptions, Verdict } from "./lifecycle.ts";

const HOME = "home-1";

/** Both gateways, because the standby would otherwise take over with its own direct path. */
const BLOCKED = ["north-1", "north-2"] as const;

const TIMEOUT = 30_000;

export async function showRelay(lab: Lab, { steps, print, signal }: DemoOptions): Promise<Verdict> {
  steps.begin("blocking all packets between home and north");
  await waitUntilSettled(lab.nodes, { paths: [], signal });
  const pods = [podOf(lab, HOME), podOf(lab, BLOCKED[0])] as const;
  const disruption = await measureDisruption(lab, pods, async () => {
    for (const to of BLOCKED.toReversed()) await applyFault(lab, { fault: "drop", from: HOME, to }, signal);
    await waitForTraffic(pods, TIMEOUT);
    await sleep(1000, undefined, { signal });
  });
  const relay = (await readRelays(lab.host(HOME))).get(BLOCKED[0]);
  steps.end();
  const { seconds, table } = disruptionText(disruption, `the tunnel ran through ${relay}`);
  print(`
Traffic between ${pods[0].name} and ${pods[1].name} after their direct path was blocked:

${table}

The path stays blocked. \`kgctl status\` and \`kgctl doctor\` show the relay.
`);
  const ok = disruption.recovered && disruption.connection === "ok" && relay !== undefined;
  return { ok, summary: ok ? `relayed after ${seconds}` : "no relay" };
}
