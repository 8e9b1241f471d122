/** `lab demo --failover`: unplugs a gateway under traffic, and prints the outage. */
import { setTimeout as sleep } from "node:timers/promises";
import { LabError } from "../errors.ts";
import { applyFault, type Heal } from "../faults/index.ts";
import type { Pod } from "../hosts/pod.ts";
import type { Lab } from "../lab.ts";
import { type Disruption, measureDisruption, waitForTraffic } from "../probes/disruption.ts";
import { waitUntilSettled } from "../probes/settle.ts";
import type { DemoOptions, Verdict } from "./lifecycle.ts";

const GATEWAY = "north-1";
const STANDBY = "north-2";
const REMOTE = "south-2";

/** Milliseconds. Without failover, traffic would return only after a minute. */
const TIMEOUT = 20_000;

export async function showFailover(lab: Lab, { steps, print, signal }: DemoOptions): Promise<Verdict> {
  steps.begin(`waiting until ${STANDBY} is ready to take over`);
  await waitUntilSettled(lab.nodes, { leaders: [GATEWAY], paths: [], signal });
  steps.begin(`unplugging ${GATEWAY}, the gateway of its location`);
  const pods = [podOf(lab, REMOTE), podOf(lab, STANDBY)] as const;
  let plugIn: Heal | undefined;
  const disruption = await measureDisruption(lab, pods, async () => {
    plugIn = await applyFault(lab, { fault: "cut", host: GATEWAY }, signal);
    await waitForTraffic(pods, TIMEOUT);
    await sleep(1000, undefined, { signal });
  });
  await plugIn?.();
  steps.end();
  const { recovered, connection } = disruption;
  const { seconds, table } = disruptionText(disruption, `${STANDBY} took over`);
  print(`
Traffic between ${pods[0].name} and ${pods[1].name} while ${GATEWAY} was unplugged:

${table}

${GATEWAY} is plugged in again, and takes back over after its hold time.
`);
  return {
    ok: recovered && connection === "ok",
    summary: recovered ? `failover in ${seconds}` : "no failover",
  };
}

/** @param until what ended the outage */
export function disruptionText({ outage, lost, recovered, connection }: Disruption, until: string) {
  const seconds = `${(outage / 1000).toFixed(2)} s`;
  const table = `  outage           ${recovered ? `${seconds}, until ${until}` : `no recovery in ${seconds}`}
  pings lost       ${lost}, in both directions together
  TCP connections  ${connection === "ok" ? "survived" : `broken (${connection})`}`;
  return { seconds, table };
}

export function podOf(lab: Lab, node: string): Pod {
  const [pod] = lab.host(node).pods;
  if (pod === undefined) throw new LabError("missing", `cannot find a pod on ${node}`);
  return pod;
}
