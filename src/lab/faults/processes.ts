/** Process faults (kill, pause, busy, stop), reboots and power failures. */
import { existsSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { LabError } from "../errors.ts";
import type { LabHost } from "../hosts/host.ts";
import type { Lab } from "../lab.ts";
import {
  type FaultDefinition,
  type Heal,
  HOST,
  healOnce,
  NOTHING_TO_HEAL,
  type ParameterSchema,
} from "./fault.ts";
import { CUT } from "./links.ts";

export interface KillFault {
  readonly fault: "kill";
  readonly host: string;
  /** A command name. @default "kg" */
  readonly process?: string | undefined;
}

export interface PauseFault {
  readonly fault: "pause";
  readonly host: string;
  /** A command name. @default "kg" */
  readonly process?: string | undefined;
}

export interface BusyFault {
  readonly fault: "busy";
  readonly host: string;
  /** Milliseconds. @default 1500 */
  readonly stall?: number | undefined;
}

export interface StopFault {
  readonly fault: "stop";
  readonly host: string;
}

export interface RebootFault {
  readonly fault: "reboot";
  readonly host: string;
}

export interface PowerOffFault {
  readonly fault: "power-off";
  readonly host: string;
}

const PROCESS: ParameterSchema = {
  type: "string",
  description: "`kg`, or the command name of processes on the host, e.g. `wireguard-go`.",
  default: "kg",
};

export const KILL: FaultDefinition<KillFault> = {
  description:
    "Kills a process with SIGKILL, like a crash. Healing restarts kg if it is not running; other processes are not restarted.",
  lasting: true,
  parameters: { host: HOST, process: PROCESS },
  required: ["host"],
  apply: async (lab, { host: name, process = "kg" }) => {
    const host = lab.host(name);
    if (process === "kg") {
      await runningKg(host).kill();
      return restartKg(host);
    }
    const pids = requireProcesses(host, process);
    host.signalProcesses(process, "SIGKILL");
    await waitFor(() => !pids.some((pid) => existsSync(`/proc/${pid}`)));
    return NOTHING_TO_HEAL;
  },
};

export const PAUSE: FaultDefinition<PauseFault> = {
  description: "Pauses a process with SIGSTOP, like a hang. Healing resumes it.",
  lasting: true,
  parameters: { host: HOST, process: PROCESS },
  required: ["host"],
  apply: async (lab, { host: name, process = "kg" }) => {
    const host = lab.host(name);
    const pids = process === "kg" ? [runningKg(host).pid] : requireProcesses(host, process);
    const site = host.target;
    host.signalPids(pids, "SIGSTOP");
    await waitFor(() => pids.every((pid) => (processState(pid) ?? "T") === "T"));
    return healOnce(async () => {
      // After a reboot these processes are gone, and their IDs may have been reused.
      if (host.target.pid === site.pid) host.signalPids(pids, "SIGCONT");
    });
  },
};

/** Milliseconds for which a busy agent runs between stalls: enough to send a probe, and perhaps to miss its reply. */
const BUSY_SLICE = 20;

export const BUSY: FaultDefinition<BusyFault> = {
  description: `Lets kg run for only ${BUSY_SLICE} ms between stalls, like an agent that is short of CPU. Healing lets it run freely.`,
  lasting: true,
  parameters: {
    host: HOST,
    stall: {
      type: "integer",
      description: "Milliseconds of each stall.",
      default: 1500,
      minimum: 1,
      maximum: 600_000,
    },
  },
  required: ["host"],
  apply: async (lab, { host, stall = 1500 }) => {
    const kg = runningKg(lab.host(host));
    const healed = new AbortController();
    const { signal } = healed;
    const throttle = async (): Promise<void> => {
      while (kg.running) {
        kg.signal("SIGSTOP");
        await sleep(stall, undefined, { signal, ref: false });
        kg.signal("SIGCONT");
        await sleep(BUSY_SLICE, undefined, { signal, ref: false });
      }
    };
    // It rejects when healed, or if the process exits just before a signal.
    const throttling = throttle().catch(() => undefined);
    return healOnce(async () => {
      healed.abort();
      await throttling;
      kg.signal("SIGCONT");
    });
  },
};

export const STOP: FaultDefinition<StopFault> = {
  description:
    "Stops kg with SIGTERM, as an upgrade does, and waits for it to exit. Healing restarts it with the same flags.",
  lasting: true,
  parameters: { host: HOST },
  required: ["host"],
  apply: async (lab, { host: name }) => {
    const host = lab.host(name);
    runningKg(host);
    await host.stopKg();
    return restartKg(host);
  },
};

export const REBOOT: FaultDefinition<RebootFault> = {
  description:
    "Power-cycles a host. It keeps its disk, but loses its network state, processes and pods. kg and the pods are then restarted.",
  lasting: false,
  parameters: { host: HOST },
  required: ["host"],
  apply: async (lab, { host }) => {
    await rebootableHost(lab, host).reboot();
    return NOTHING_TO_HEAL;
  },
};

export const POWER_OFF: FaultDefinition<PowerOffFault> = {
  description:
    "Cuts a host's power. It goes silent at once, and keeps only its disk. Healing boots it, and restarts kg and the pods.",
  lasting: true,
  parameters: { host: HOST },
  required: ["host"],
  apply: async (lab, { host: name }, signal) => {
    const host = rebootableHost(lab, name);
    // A namespace's kernel state outlives its processes for a moment, and would go on answering.
    const plugIn = await CUT.apply(lab, { fault: "cut", host: name }, signal);
    await lab.underlay.namespace(name).destroy();
    return healOnce(() => host.reboot(plugIn));
  },
};

function rebootableHost(lab: Lab, name: string): LabHost {
  const host = lab.host(name);
  if (host.resolved.spec.role?.kind === "control-plane")
    throw new LabError(
      "missing",
      `cannot reboot ${name}: the cluster's state would be lost (use api-away for an API server outage)`,
    );
  return host;
}

export function runningKg(host: LabHost): NonNullable<LabHost["kg"]> {
  if (host.kg?.running !== true)
    throw new LabError("missing", `cannot signal kg on ${host.name}: it is not running`);
  return host.kg;
}

function requireProcesses(host: LabHost, name: string): number[] {
  const pids = host.processes(name);
  if (pids.length === 0)
    throw new LabError("missing", `cannot signal ${name} on ${host.name}: no such process`);
  return pids;
}

function restartKg(host: LabHost): Heal {
  return healOnce(async () => {
    if (host.kg?.running !== true) await host.startKg();
  });
}

/** Gives up after a second: a process that has not reacted to a signal by then is blocked on I/O. */
async function waitFor(done: () => boolean): Promise<void> {
  for (let tries = 0; tries < 100 && !done(); tries += 1) await sleep(10);
}

/** The one-letter state from proc(5), or undefined if the process is gone. */
export function processState(pid: number): string | undefined {
  try {
    return readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1)?.[0];
  } catch {
    return undefined;
  }
}
