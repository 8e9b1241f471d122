/** Injects and heals the faults of a round, and records when each one really began and ended. */
import { setTimeout as sleep } from "node:timers/promises";
import { applyFault, type Heal } from "../../../../src/lab/index.ts";
import { ROUTE_PROTOCOL } from "../../../../src/mesh/index.ts";
import type { PlayedFault } from "../../../property/faults/exceptions.ts";
import { type Fault, NODES, type Step } from "../../../property/faults/round.ts";
import { eventually, type Network } from "../networks/support.ts";

export function play(network: Network, steps: readonly Step[]): Promise<PlayedFault[]> {
  const holders = new Map<string, Promise<unknown>>();
  return Promise.all(
    steps.map((step) => {
      // On a busy machine, the previous holder of a lock may end later than planned.
      const due = Promise.all([sleep(step.at * 1000), ...step.locks.map((lock) => holders.get(lock))]);
      const played = due.then(() => playStep(network, step));
      for (const lock of step.locks) holders.set(lock, played);
      return played;
    }),
  );
}

async function playStep(network: Network, { fault, seconds }: Step): Promise<PlayedFault> {
  const began = now();
  switch (fault.fault) {
    case "late-agent": {
      let booted = began;
      await network.lab.host(fault.host).reboot(() => {
        booted = now();
        return sleep(seconds * 1000);
      });
      return { fault, began, booted, ended: await agentStart(network, fault.host, booted) };
    }
    case "kill":
    case "power-off": {
      const heal = await applyFault(network.lab, fault);
      await sleep(seconds * 1000);
      const healing = now();
      await heal();
      const ended = await agentStart(network, fault.host, healing);
      return { fault, began, ended, ...(fault.fault === "power-off" && { booted: healing }) };
    }
    case "delete-routes":
      await network.sh(fault.host, `ip route flush table all proto ${ROUTE_PROTOCOL}`);
      await network.sh(fault.host, `while ip rule del protocol ${ROUTE_PROTOCOL}; do :; done`);
      return { fault, began, ended: now() };
    case "flush-firewall":
      await applyFault(network.lab, fault);
      return { fault, began, ended: now() };
    default: {
      const heal = await inject(network, fault);
      await sleep(seconds * 1000);
      await heal();
      return { fault, began, ended: now() };
    }
  }
}

async function inject(
  network: Network,
  fault: Exclude<Fault, { fault: "late-agent" | "delete-routes" }>,
): Promise<Heal> {
  const script = async (host: string, apply: string, undo: string) => {
    await network.sh(host, apply);
    return async () => void (await network.sh(host, undo));
  };
  switch (fault.fault) {
    case "bridge-down":
      return script(fault.host, "ip link set kube-bridge down", "ip link set kube-bridge up");
    case "foreign-table": {
      const router = NODES.find(({ name }) => name === fault.host)?.router;
      const rule = `${fault.selector} lookup 100 priority 100`;
      const apply = `ip route replace default via ${router} table 100; ip rule add ${rule}`;
      return script(fault.host, apply, `ip rule del ${rule}`);
    }
    default:
      return applyFault(network.lab, fault);
  }
}

/** Waits for an agent to start after `since`, and returns the time at which it did. */
function agentStart(network: Network, host: string, since: number): Promise<number> {
  return eventually(() => {
    const lines = network.log(host).split("\n");
    const line = lines.findLast((text) => text.includes('"msg":"starting"')) ?? "";
    const started = Date.parse((JSON.parse(line) as { ts: string }).ts) / 1000;
    if (started < since) throw new Error(`the agent on ${host} has not started`);
    return started;
  });
}

function now(): number {
  return Date.now() / 1000;
}
