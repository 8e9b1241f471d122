import { setTimeout as sleep } from "node:timers/promises";
import { applyFault, fingerprint, type LabHost } from "../../src/lab/index.ts";
import { type Benchmark, each, seconds, using } from "../harness.ts";
import { BEHIND_NAT, DemoMesh } from "./demo-mesh.ts";

const REBOOTS = [
  { host: "north-2", caller: "south-2" },
  { host: "south-1", caller: "north-2" },
  { host: BEHIND_NAT, caller: "south-2" },
];

const TIMEOUT_MS = 60_000;
const PING_TIMEOUT_MS = 200;

export const repairs: Benchmark = {
  name: "repairs",
  title: "Mesh: repairs",
  method:
    "Each fault is injected on three nodes of the demo's mesh. The rebooted nodes are a follower, a leader and the node behind NAT; their pods send nothing, and are pinged from another location.",
  run: () =>
    using(DemoMesh.build(), async (mesh) => {
      await mesh.start();
      await mesh.settle();
      const links = await each(["north-1", "south-1", BEHIND_NAT], (host) => outage(mesh, host, deleteLink));
      const routes = await each(["north-2", "south-2", "north-1"], (host) =>
        outage(mesh, host, deleteRoutes),
      );
      const firewalls = await each(["north-1", "south-2", BEHIND_NAT], (host) => flush(mesh, host));
      const reboots = await each(REBOOTS, ({ host, caller }) => reboot(mesh, host, caller));
      return {
        figures: [
          seconds("WireGuard interface deleted: outage", links, 2),
          seconds("Mesh routes deleted: outage", routes, 2),
          seconds("Firewall flushed: until the rules are restored", firewalls, 2),
          seconds("Reboot: from the agent's start until its pod responds", reboots, 8),
        ],
      };
    }),
};

async function reboot(mesh: DemoMesh, name: string, caller: string): Promise<number> {
  const host = mesh.lab.host(name);
  const { address } = mesh.pod(name);
  const { prober } = mesh.pod(caller);
  const since = Date.now();
  const rebooted = host.reboot();
  let answered: number | undefined;
  while (answered === undefined) {
    const started = host.kg?.running === true && host.kg.startedAt > since;
    if (started && (await prober.pings(address, 84, PING_TIMEOUT_MS)).ok) answered = Date.now();
    if (Date.now() - since > TIMEOUT_MS) throw new Error(`the pod of ${name} does not answer after a reboot`);
    await sleep(20);
  }
  await rebooted;
  if (mesh.pod(name).address !== address) throw new Error(`the pod of ${name} has got another address`);
  await mesh.waitForAllPaths();
  await mesh.settle({ standbys: false });
  return (answered - (host.kg?.startedAt ?? 0)) / 1_000;
}

/** The longest outage, in seconds, on a path from another location to the host's pod. */
async function outage(
  mesh: DemoMesh,
  name: string,
  fault: (host: LabHost) => Promise<void>,
): Promise<number> {
  const host = mesh.lab.host(name);
  const stream = await mesh.stream(name.startsWith("south") ? "north-2" : "south-2", name);
  await sleep(500);
  await fault(host);
  await sleep(8_000);
  const { longestGap, lost } = await stream.stop();
  if (lost === 0) throw new Error(`nothing was lost on ${name}: the fault did not harm the path`);
  await mesh.settle({ standbys: false });
  return longestGap / 1_000;
}

async function deleteLink(host: LabHost): Promise<void> {
  await host.run(["ip", "link", "del", "kilo0"]);
}

/** The agent's routes have protocol 171. */
async function deleteRoutes(host: LabHost): Promise<void> {
  await host.run(["ip", "route", "flush", "proto", "171"]);
}

async function flush(mesh: DemoMesh, name: string): Promise<number> {
  const host = mesh.lab.host(name);
  const before = await fingerprint(host);
  const since = Date.now();
  await applyFault(mesh.lab, { fault: "flush-firewall", host: name });
  while ((await fingerprint(host)) !== before) {
    if (Date.now() - since > TIMEOUT_MS) throw new Error(`the firewall of ${name} does not come back`);
    await sleep(20);
  }
  return (Date.now() - since) / 1_000;
}
