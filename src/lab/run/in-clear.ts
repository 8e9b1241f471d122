/** Which packets of a capture between places are the mesh's own, outside of WireGuard. Pure. */
import { containsAddress, parseAddress, parsePrefix } from "../../ip/index.ts";
import { natAddresses } from "../scenario/addressing.ts";
import type { RunPlan } from "../scenario/file/index.ts";
import { subnetOf } from "./topology-flags.ts";

/** The part of a plan by which the mesh's own addresses and ports are known. */
export type MeshPlan = Pick<RunPlan, "scenario" | "kgFlags" | "ownFlags" | "faults">;

/** WireGuard's port as Kilo has it. */
const DEFAULT_PORT = 51820;

/**
 * Packets, as tcpdump prints them, without WireGuard's own. That may also call a node behind NAT at its private address, which leads nowhere;
 * but it never carries an address of the mesh on the outside.
 * What is sent to the address of a node that has only a public one does not count: the tunnel ends there, so it cannot lead through it.
 * @param starting how many of them were seen before all paths stood. Among these only pods, tunnel addresses and peers count: what hosts
 *   themselves send to each other's LANs goes where it goes without a mesh until theirs stands, and must (design, "Fail closed")
 */
export function packetsInClear(packets: readonly string[], plan: MeshPlan, starting = 0): string[] {
  const ports = wireguardPorts(plan);
  const mesh = meshPrefixes(plan).flatMap((text) => parsePrefix(text) ?? []);
  const isMesh = (text: string): boolean => {
    const address = parseAddress(text);
    return address !== undefined && mesh.some((prefix) => containsAddress(prefix, address));
  };
  const isBesideTunnel = besideTunnel(plan);
  return packets.filter((packet, index) => {
    const ends = addressesOf(packet);
    if (index < starting && !ends.some(isMesh)) return false;
    if (isBesideTunnel(ends)) return false;
    const udp = /IP6? (\S+)\.(\d+) > (\S+)\.(\d+): UDP,/.exec(packet);
    if (udp === null) return true;
    const [, from = "", fromPort, to = "", toPort] = udp;
    return !(ports.has(Number(fromPort)) || ports.has(Number(toPort))) || isMesh(from) || isMesh(to);
  });
}

/** Whether a packet goes between public addresses, one of which is all that a node has. */
function besideTunnel({ scenario, faults }: MeshPlan): (ends: readonly string[]) => boolean {
  const { places = [], hosts = [] } = scenario;
  const all = [...places.flatMap((place) => place.hosts), ...hosts];
  const moved = faults.flatMap((step) => (step.fault === "address" ? [step] : []));
  const later = faults.flatMap((step) =>
    step.fault === "nat-address" || step.fault === "address" ? step.address : [],
  );
  const publicOnes = new Set([...all.map((host) => host.public), ...places.flatMap(natAddresses), ...later]);
  const alone = hosts.filter(({ role }) => role?.kind === "node");
  const only = new Set([
    ...alone.map((host) => host.public),
    ...moved.filter(({ host }) => alone.some(({ name }) => name === host)).map(({ address }) => address),
  ]);
  return (ends) => ends.every((end) => publicOnes.has(end)) && ends.some((end) => only.has(end));
}

/** Source and destination without ports: `… IP 10.1.0.11.80 > 10.2.0.11: …`. */
function addressesOf(packet: string): string[] {
  const [, from = "", to = ""] = /IP6? (\S+) > (\S+):/.exec(packet) ?? [];
  return [from, to].map((end) => /^\d+\.\d+\.\d+\.\d+/.exec(end)?.[0] ?? end.replace(/\.\d+$/, ""));
}

/** Prefixes of pods, tunnel addresses and peers. The default route of a peer that is a way out would mean everything. */
export function meshPrefixes({ scenario, kgFlags }: MeshPlan): string[] {
  const { places = [], hosts = [] } = scenario;
  const prefixes = [...places.flatMap((place) => place.hosts), ...hosts].flatMap(({ role }) => {
    if (role?.kind === "node") return [role.podCIDR];
    return role?.kind === "peer" ? role.allowedIPs : [];
  });
  return [subnetOf(kgFlags), ...prefixes.filter((prefix) => !prefix.endsWith("/0"))];
}

/** Where agents listen, and where routers take packets for them. */
function wireguardPorts({ scenario, kgFlags, ownFlags }: MeshPlan): ReadonlySet<number> {
  const flags = [kgFlags, ...ownFlags.values()].flat().filter((flag) => flag.startsWith("--port="));
  const forwards = (scenario.places ?? []).flatMap(({ nat }) => nat?.forwards ?? []);
  return new Set([
    DEFAULT_PORT,
    ...flags.map((flag) => Number(flag.slice("--port=".length))),
    ...forwards.map(({ port }) => port),
  ]);
}
