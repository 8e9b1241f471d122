/**
 * Packet delay. The kernel may lack netem, so packets go to a netfilter queue and a helper process releases
 * them.
 */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Semaphore } from "../../runtime/index.ts";
import { LabError } from "../errors.ts";
import { run } from "../hosts/command.ts";
import { Daemon } from "../hosts/daemon.ts";
import type { Lab } from "../lab.ts";
import { READY } from "../network/delay/index.ts";
import type { Namespace } from "../network/namespace.ts";
import { type FaultDefinition, healOnce, type ParameterSchema } from "./fault.ts";
import type { Flow } from "./flows.ts";
import { checkPacketQueue } from "./kernel-checks.ts";
import { type DropFault, flowsOf, PACKET_SELECTOR } from "./packets.ts";

export interface DelayFault extends Omit<DropFault, "fault" | "way"> {
  readonly fault: "delay";
  /** Added in each direction. */
  readonly milliseconds: number;
  /** Random variation in milliseconds, which also reorders packets. @default 0 */
  readonly jitter?: number | undefined;
  /** @default "udp" */
  readonly protocol?: DropFault["protocol"];
}

const MILLISECONDS = { type: "number", minimum: 0, maximum: 10_000 } as const;

const { way: _, ...PARAMETERS } = PACKET_SELECTOR;

const PROTOCOL: ParameterSchema = { ...PACKET_SELECTOR.protocol, default: "udp" };

export const DELAY: FaultDefinition<DelayFault> = {
  description:
    "Delays a host's packets on the internet, by default only UDP. If two delays match the same packet, the first applies.",
  lasting: true,
  parameters: {
    ...PARAMETERS,
    protocol: PROTOCOL,
    milliseconds: {
      ...MILLISECONDS,
      description: "The delay in each direction. The round-trip time grows by twice this value.",
    },
    jitter: {
      ...MILLISECONDS,
      description: "Random variation of the delay in milliseconds. It also reorders packets.",
      default: 0,
    },
  },
  required: ["from", "milliseconds"],
  check: checkPacketQueue,
  apply: async (lab, spec, signal) => {
    const flows = flowsOf(lab, spec);
    const { router } = flows[0];
    lastQueue += 1;
    // Copy the number: another delay may start during the await below.
    const queue = lastQueue;
    const helper = await startHelper(lab, router, queue, spec, signal);
    const rules = flows.map((flow) => rule(flow, spec.protocol ?? "udp", queue));
    const table = tableOf(router);
    const remove = async (): Promise<void> => {
      await table.lock.run(() => removeRules(router, rules));
      // Deleting a chain drops all queued packets, so let the helper release them first.
      await helper.stop();
      await table.lock.run(async () => {
        table.users -= 1;
        if (table.users === 0) await run(router, ["nft", "delete", "table", "ip", "mangle"]);
      });
    };
    try {
      await table.lock.run(() => {
        table.users += 1;
        return addRules(router, rules);
      });
    } catch (error) {
      await remove().catch(() => undefined);
      throw error;
    }
    return healOnce(remove);
  },
};

/** The last queue number used. Queue numbers have 16 bits, which is far more than a lab needs. */
let lastQueue = 0;

async function startHelper(
  lab: Lab,
  router: Namespace,
  queue: number,
  spec: DelayFault,
  signal: AbortSignal | undefined,
): Promise<Daemon> {
  const { program } = lab.options;
  const times = [spec.milliseconds, spec.jitter ?? 0].map(String);
  const log = lab.file("delay");
  const helper = await Daemon.start({
    name: `delay on ${router.name}`,
    target: router,
    command: [process.execPath, program, "delay", String(queue), ...times],
    environment: addonEnvironment(program),
    log,
  });
  while (helper.running && !readFileSync(log, "utf8").includes(READY)) {
    if (signal?.aborted) await helper.kill();
    await sleep(10);
  }
  signal?.throwIfAborted();
  if (!helper.running) throw new LabError("process", `cannot delay packets: ${helper.tail()}`);
  return helper;
}

/** Points the helper at the netlink addon, which is next to the bundle or in the checkout's dist/. */
function addonEnvironment(program: string): Record<string, string> {
  const candidates = [dirname(program), join(process.cwd(), "dist")].map((folder) =>
    join(folder, "netlink.node"),
  );
  const found = candidates.find((path) => existsSync(path));
  return found === undefined ? {} : { KILOMESH_NETLINK: found };
}

/** `--queue-bypass` lets packets pass undelayed if the helper dies. */
function rule({ from, to }: Flow, protocol: string, queue: number): string[] {
  return [
    "FORWARD",
    ...(from === undefined ? [] : ["-s", from]),
    ...(to === undefined ? [] : ["-d", to]),
    ...(protocol === "any" ? [] : ["-p", protocol]),
    ...["-j", "NFQUEUE", "--queue-num", String(queue), "--queue-bypass"],
  ];
}

/** Uses iptables, because some kernels have its NFQUEUE target but no nftables queue support. */
async function addRules(router: Namespace, rules: readonly string[][]): Promise<void> {
  for (const args of rules) await run(router, ["iptables", "-t", "mangle", "-A", ...args]);
}

async function removeRules(router: Namespace, rules: readonly string[][]): Promise<void> {
  for (const args of rules) await run(router, ["iptables", "-t", "mangle", "-D", ...args]);
}

/** Reference-counts the mangle table of each router, and serializes changes to it. */
const tables = new WeakMap<Namespace, { users: number; readonly lock: Semaphore }>();

function tableOf(router: Namespace) {
  const table = tables.get(router) ?? { users: 0, lock: new Semaphore(1) };
  tables.set(router, table);
  return table;
}
