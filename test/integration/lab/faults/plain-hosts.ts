/** Shared by the fault tests: a lab without a mesh, and a check that healing restores its network state. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { applyFault, type FaultSpec, type Heal, Lab, type Scenario } from "../../../../src/lab/index.ts";
import { labProgram } from "../../../e2e/mesh/lab/support.ts";

/** The UDP port that the NAT forwards to `h1`. */
export const FORWARDED = 7000;

/** Two hosts on the internet, two in a cloud with public addresses, and two at home behind NAT. */
export const PLAIN_HOSTS: Scenario = {
  name: "plain-hosts",
  places: [
    {
      name: "cloud",
      lan: "10.1.0.0/24",
      hosts: [
        { name: "c1", public: "203.0.113.11" },
        { name: "c2", public: "203.0.113.12" },
      ],
    },
    {
      name: "home",
      lan: "192.168.1.0/24",
      nat: { address: "198.51.100.7", forwards: [{ port: FORWARDED, host: "h1" }] },
      hosts: [{ name: "h1" }, { name: "h2" }],
    },
  ],
  hosts: [
    { name: "a", public: "203.0.113.101" },
    { name: "b", public: "203.0.113.102" },
  ],
};

export const ADDRESS = {
  a: "203.0.113.101",
  b: "203.0.113.102",
  c1: "203.0.113.11",
  c2: "203.0.113.12",
  c1lan: "10.1.0.11",
  c2lan: "10.1.0.12",
  h1: "192.168.1.11",
  h2: "192.168.1.12",
  home: "198.51.100.7",
} as const;

export async function plainLab(): Promise<Lab> {
  return Lab.start(PLAIN_HOSTS, { program: await labProgram(), kg: ["false"] });
}

/** Pings once. The timeout is 2 s, because after a cable is plugged in, ARP is retried only after 1 s. */
export async function reaches(lab: Lab, from: string, to: string, bytes = 64): Promise<boolean> {
  const size = String(bytes - 28);
  const ping = ["ping", "-c", "1", "-W", "2", "-M", "do", "-s", size, to];
  return (await lab.host(from).execute(ping)).status === 0;
}

/**
 * The links, addresses, routes, rules and firewall of every namespace. It omits link indexes, which change on
 * reboot, and the operational state, which the kernel updates with a delay.
 */
export async function snapshot(lab: Lab): Promise<Record<string, string>> {
  const names = lab.underlay.blueprint.namespaces.map(({ name }) => name);
  const script =
    "ip -o link | sed 's/^[0-9]*: //; s/@if[0-9]*//; s/NO-CARRIER,//; s/ state .*//'; ip -o -4 addr; ip -4 route show table all | sort; ip rule; nft -s list ruleset";
  const snapshots = names.map(async (name) => {
    const pid = String(lab.underlay.namespace(name).pid);
    const { stdout } = await promisify(execFile)("nsenter", ["-t", pid, "-n", "--", "sh", "-c", script]);
    return [name, stdout] as const;
  });
  return Object.fromEntries(await Promise.all(snapshots));
}

/** Injects a fault, runs the check, heals twice, and asserts that the network state is restored. */
export async function duringFault(lab: Lab, spec: FaultSpec, check: () => Promise<void>): Promise<void> {
  const before = await settled(lab);
  const heal: Heal = await applyFault(lab, spec);
  try {
    await check();
  } finally {
    await heal();
    await heal();
  }
  assert.deepEqual(differences(before, await settled(lab)), []);
}

/** Waits for a stable snapshot, because link changes take a moment to show. */
async function settled(lab: Lab): Promise<Record<string, string>> {
  let last = await snapshot(lab);
  for (let attempt = 0; attempt < 20; attempt += 1) {
    await sleep(150);
    const now = await snapshot(lab);
    if (differences(last, now).length === 0) return now;
    last = now;
  }
  return last;
}

/** This empty chain stays on a router after the first fault in its LAN. */
const EMPTY_CHAIN = /^table bridge faults \{\n\tchain forward \{\n.*hook forward .*\n\t\}\n\}\n/m;

function differences(one: Record<string, string>, other: Record<string, string>): string[] {
  const linesOf = (state: Record<string, string>): string[] =>
    Object.entries(state).flatMap(([name, text]) =>
      text
        .replace(EMPTY_CHAIN, "")
        .split("\n")
        .map((line) => `${name}: ${line}`),
    );
  const before = linesOf(one);
  const after = linesOf(other);
  return [
    ...before.filter((line) => !after.includes(line)).map((line) => `- ${line}`),
    ...after.filter((line) => !before.includes(line)).map((line) => `+ ${line}`),
  ];
}
