/** Pings between all pods, nodes and the Peer, and captures of what the nodes send unencrypted. */
import { execute } from "../../../../src/lab/hosts/command.ts";
import type { Lab } from "../../../../src/lab/index.ts";
import { Capture } from "../../../../src/lab/probes/capture.ts";
import { INTERNET } from "../../../../src/lab/scenario/blueprint.ts";
import type { ClearPacket } from "../../../property/faults/exceptions.ts";
import { NODES, PEER_ADDRESS } from "../../../property/faults/round.ts";

/** An odd size, which tells these pings from the agents' probes. tcpdump adds the 8 bytes of the ICMP header. */
const PAYLOAD_BYTES = 99;

/** Clients keep sending to these addresses while their node reboots, and after its pod has got another. */
const FIRST_PODS = NODES.map(({ podCIDR }) => podCIDR.replace("0/24", "2"));

/** Pings every path three times in a second, and returns those without an answer. Each call starts new flows. */
export async function pingAll(lab: Lab): Promise<string[]> {
  const nodes = lab.nodes.filter(({ alive }) => alive);
  const ends = [
    ...nodes.flatMap(({ pods }) => pods).filter(({ addresses }) => addresses.length > 0),
    ...nodes,
    ...lab.peers.map(({ name, target }) => ({ name, target, address: PEER_ADDRESS })),
  ];
  const silent = ends.map(async (from) => {
    const others = ends.filter((to) => to !== from);
    const command = ["fping", "-q", "-c3", "-p400", "-t700", `-b${PAYLOAD_BYTES}`];
    const targets = new Set([...others.map(({ address }) => address), ...FIRST_PODS]);
    const { stderr } = await execute(from.target, [...command, ...targets]);
    const answered = [...stderr.matchAll(/^(\S+) +: xmt\/rcv\/%loss = \d+\/[1-9]/gm)].map(([, to]) => to);
    return others
      .filter(({ address }) => !answered.includes(address))
      .map((to) => `${from.name} -> ${to.name}`);
  });
  return (await Promise.all(silent)).flat();
}

export interface CapturedPacket extends ClearPacket {
  readonly line: string;
}

/**
 * Captures packets for mesh addresses on the internet and on the sites' routers. A router sees what a foreign route
 * sends to it, and it sees which node behind its NAT has sent a packet.
 * @returns a function that ends the captures and returns their packets
 */
export async function captureClearPackets(lab: Lab): Promise<() => Promise<CapturedPacket[]>> {
  // WireGuard may try an internal IP as an endpoint.
  const filter = "dst net 10.0.0.0/8 and not (udp port 51820 and dst net 10.0.0.0/14)";
  const start = (name: string, more = "") =>
    Capture.start({
      target: lab.underlay.namespace(name),
      filter: `${filter}${more}`,
      unixTime: true,
      log: lab.file("capture"),
    });
  const routers = new Map(NODES.map(({ site, router }) => [site, router.replace(/1$/, "0/24")]));
  const [internet, ...sites] = await Promise.all([
    start(INTERNET),
    ...[...routers].map(([site, lan]) => start(site, ` and not dst net ${lan}`)),
  ]);
  return async () => {
    const routed = await Promise.all(sites.map(async (capture) => handedToRouter(await capture.stop())));
    return [...(await internet.stop()), ...routed.flat()].flatMap(parse).sort((a, b) => a.time - b.time);
  };
}

/** `TIME LINK DIRECTION IP SOURCE > DESTINATION: …`. A link to a node has that node's name. */
const LINE = /^(\S+) (\S+) +(\S+) +(IP ((?:\d+\.){3}\d+)\S* > ((?:\d+\.){3}\d+).*)/;

/**
 * A router is also its site's switch, and sees each frame on the port of the sender. Those for the router itself
 * appear again on its bridge. The others go from node to node, which is not encrypted.
 */
function handedToRouter(lines: readonly string[]): string[] {
  const onPort = new Map<string | undefined, string>();
  return lines.flatMap((line) => {
    const [, , link, direction, packet] = LINE.exec(line) ?? [];
    if (direction === "Out") return [];
    if (link === "lan") return onPort.get(packet) ?? [];
    onPort.set(packet, line);
    return [];
  });
}

function parse(line: string): CapturedPacket[] {
  const [, time, link, direction, , source = "", destination = ""] = LINE.exec(line) ?? [];
  const sender = NODES.find(({ name }) => name === link);
  if (sender === undefined || direction === "Out") return [];
  const isTraffic = line.endsWith(`length ${PAYLOAD_BYTES + 8}`);
  return [{ time: Number(time), sender, source, destination, isTraffic, line }];
}
