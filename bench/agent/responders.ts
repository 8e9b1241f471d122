/**
 * Makes kernels answer the measured agent's probes in place of the nodes that exist only as objects: one host for
 * the agent's neighbours and what they forward, and a namespace behind the fake device's link for the tunnels.
 */
import type { LabHost } from "../../src/lab/index.ts";
import { NODES_PER_LOCATION } from "./nodes.ts";

/** The default subnet of tunnel addresses. */
const SUBNET = "10.4.0.0/16";

/** Runs a command at the other end of the fake device's link. */
export const IN_FAR_END = ["ip", "netns", "exec", "far"];

/** Creates the link of the fake device. Its other end answers for every remote gateway. */
export async function createAnsweringLink(host: LabHost, link: string): Promise<void> {
  await ip(host, [
    "netns add far",
    `link add ${link} type veth peer far0 netns far`,
    "-n far link set lo up",
    "-n far link set far0 up",
    `-n far route add local ${SUBNET} dev lo`,
    "-n far route add default dev far0",
  ]);
}

/** The far end must not take the agent's own addresses for its own. Call it once the link has them. */
export async function routeRepliesBack(host: LabHost, link: string): Promise<void> {
  const text = await host.run(["ip", "-4", "-o", "address", "show", link]);
  const addresses = Array.from(text.matchAll(/inet ([\d.]+)/g), ([, address]) => address);
  await ip(
    host,
    addresses.map((address) => `-n far route replace ${address} dev far0 table local`),
  );
}

/** Lets a host on the agent's LAN answer for the other nodes of the location, and for the remote gateways. */
export function answerForNeighbours(host: LabHost): Promise<void> {
  const others = Array.from({ length: NODES_PER_LOCATION - 1 }, (_, i) => i + 1);
  const prefixes = [SUBNET, ...others.flatMap((i) => [`172.16.0.${11 + i}`, `10.64.${i}.0/24`])];
  return ip(
    host,
    prefixes.map((prefix) => `route add local ${prefix} dev lo`),
  );
}

/** The ICMP echo requests that the host has sent, and the replies that it has received. */
export async function echoCounts(
  host: LabHost,
): Promise<{ readonly sent: number; readonly answered: number }> {
  const lines = (await host.run(["cat", "/proc/net/snmp"])).split("\n");
  const [names = [], values = []] = lines
    .filter((line) => line.startsWith("Icmp:"))
    .map((line) => line.split(" "));
  const of = (name: string) => Number(values[names.indexOf(name)]);
  return { sent: of("OutEchos"), answered: of("InEchoReps") };
}

async function ip(host: LabHost, commands: readonly string[]): Promise<void> {
  for (const command of commands) await host.run(["ip", ...command.split(" ")]);
}
