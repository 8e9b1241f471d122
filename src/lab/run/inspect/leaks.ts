/** Finds unencrypted mesh traffic in a packet capture taken between sites. Pure. */
import { addressAt, containsAddress, parseAddress, parsePrefix } from "../../../ip/index.ts";
import { internetAddresses6, natAddresses, resolveHosts } from "../../scenario/addressing.ts";
import type { RunPlan } from "../../scenario/file/index.ts";
import { type HostSpec, podCIDRsOf, type Scenario, scenarioHosts } from "../../scenario/scenario.ts";
import { subnetOf } from "../topology-flags.ts";

/** The parts of a plan that determine the mesh's addresses and ports. */
export type MeshPlan = Pick<RunPlan, "scenario" | "kgFlags" | "nodeFlags" | "faults">;

const DEFAULT_PORT = 51820;

/**
 * Returns the tcpdump lines that are leaks. Three kinds of packets are not:
 * - WireGuard's own, even if sent to the unreachable private address of a node behind NAT, as long as the
 *   outer header has no mesh address.
 * - Traffic with a node that has only a public address. The tunnel terminates at that address, so it cannot
 *   be routed through the tunnel.
 * - In a scenario with a reboot, the packets that `isNeighbourCheckReply` and `isForwardedProbe` match.
 *
 * @param starting the number of packets captured before the mesh converged. Of these, only packets with a
 * pod, tunnel or peer address count: until then, a host's traffic to another LAN takes its default route.
 */
export function findLeaks(packets: readonly string[], plan: MeshPlan, starting = 0): string[] {
  const ports = wireguardPorts(plan);
  const mesh = meshPrefixes(plan).flatMap((text) => parsePrefix(text) ?? []);
  const isMesh = (text: string): boolean => {
    const address = parseAddress(text);
    return address !== undefined && mesh.some((prefix) => containsAddress(prefix, address));
  };
  const isTunnelEndpointTraffic = tunnelEndpointMatcher(plan);
  const rebooted = plan.faults.flatMap((step) =>
    step.fault === "reboot" || step.fault === "power-off" ? step.host : [],
  );
  return packets.filter((packet, index) => {
    if (rebooted.length > 0 && isNeighbourCheckReply(packet, plan.scenario)) return false;
    if (rebooted.some((host) => isForwardedProbe(packet, host, plan))) return false;
    const ends = addressesOf(packet);
    if (index < starting && !ends.some(isMesh)) return false;
    if (isTunnelEndpointTraffic(ends)) return false;
    const udp = /IP6? (\S+)\.(\d+) > (\S+)\.(\d+): UDP,/.exec(packet);
    if (udp === null) return true;
    const [, from = "", fromPort, to = "", toPort] = udp;
    return !(ports.has(Number(fromPort)) || ports.has(Number(toPort))) || isMesh(from) || isMesh(to);
  });
}

/**
 * Whether a node answers a neighbour's path check, which comes from the first address of that neighbour's pod CIDR.
 * A rebooted node has no route there until its agent starts, so its kernel sends the reply by the default route.
 */
export function isNeighbourCheckReply(packet: string, scenario: Scenario): boolean {
  if (!/echo reply|\.1107 > \S+: Flags \[[RS]\.\]/.test(packet)) return false;
  const [from, to] = addressesOf(packet);
  const hosts = resolveHosts(scenario);
  const sender = hosts.find(({ privateAddress, privateAddress6 }) =>
    [privateAddress, privateAddress6].some((address) => address?.split("/")[0] === from),
  );
  if (sender === undefined) return false;
  return podBridgesOf(hosts.filter(({ site }) => site === sender.site).map(({ spec }) => spec)).includes(
    to ?? "",
  );
}

/**
 * Whether an agent probes a tunnel address through a rebooted gateway, which forwards by its default route until its
 * own agent starts. Failover probes and path checks come from the first address of a pod CIDR, unless a NAT replaces it.
 */
function isForwardedProbe(packet: string, gateway: string, { scenario, kgFlags }: MeshPlan): boolean {
  if (!/echo request, .*length (8|64)$|\.110[78]: Flags \[S\],/.test(packet)) return false;
  const [from = "", to = ""] = addressesOf(packet);
  const [subnet, target] = [parsePrefix(subnetOf(kgFlags)), parseAddress(to)];
  if (subnet === undefined || target === undefined || !containsAddress(subnet, target)) return false;
  const site = scenario.places?.find(({ hosts }) => hosts.some(({ name }) => name === gateway));
  if (site === undefined) return false;
  return [...podBridgesOf(site.hosts), ...natAddresses(site)].includes(from);
}

/** The first address of each pod CIDR of these hosts. */
function podBridgesOf(hosts: readonly HostSpec[]): string[] {
  return hosts
    .flatMap(({ role }) => (role?.kind === "node" ? podCIDRsOf(role) : []))
    .flatMap((text) => parsePrefix(text) ?? [])
    .flatMap((pods) => addressAt(pods, 1)?.text ?? []);
}

/** Matches packets between public addresses, one of which is the only address of a node. */
function tunnelEndpointMatcher({ scenario, faults }: MeshPlan): (ends: readonly string[]) => boolean {
  const { places = [], hosts = [] } = scenario;
  const all = scenarioHosts(scenario);
  const moved = faults.flatMap((step) => (step.fault === "address" ? [step] : []));
  const later = faults.flatMap((step) =>
    step.fault === "nat-address" || step.fault === "address" ? step.address : [],
  );
  const publicAddresses = new Set([
    ...all.map((host) => host.public),
    ...resolveHosts(scenario).flatMap(internetAddresses6),
    ...places.flatMap(natAddresses),
    ...later,
  ]);
  const nodesWithoutLan = hosts.filter(({ role }) => role?.kind === "node");
  const soleAddresses = new Set([
    ...nodesWithoutLan.flatMap((host) => [host.public, host.public6]),
    ...moved
      .filter(({ host }) => nodesWithoutLan.some(({ name }) => name === host))
      .map(({ address }) => address),
  ]);
  return (ends) =>
    ends.every((end) => publicAddresses.has(end)) && ends.some((end) => soleAddresses.has(end));
}

/** Returns the source and destination, without ports, of `… IP 10.1.0.11.80 > 10.2.0.11: …`. */
function addressesOf(packet: string): string[] {
  const [, from = "", to = ""] = /IP6? (\S+) > (\S+):/.exec(packet) ?? [];
  return [from, to].map((end) => /^\d+\.\d+\.\d+\.\d+/.exec(end)?.[0] ?? end.replace(/\.\d+$/, ""));
}

/** The pod, tunnel and peer prefixes. A peer's default route is omitted because it would match everything. */
export function meshPrefixes({ scenario, kgFlags }: MeshPlan): string[] {
  const prefixes = scenarioHosts(scenario).flatMap(({ role }) => {
    if (role?.kind === "node") return podCIDRsOf(role);
    return role?.kind === "peer" ? role.allowedIPs : [];
  });
  return [subnetOf(kgFlags), ...prefixes.filter((prefix) => !prefix.endsWith("/0"))];
}

/** The ports on which agents listen, and the ports that routers forward. */
function wireguardPorts({ scenario, kgFlags, nodeFlags }: MeshPlan): ReadonlySet<number> {
  const flags = [kgFlags, ...nodeFlags.values()].flat().filter((flag) => flag.startsWith("--port="));
  const forwards = (scenario.places ?? []).flatMap(({ nat }) => nat?.forwards ?? []);
  return new Set([
    DEFAULT_PORT,
    ...flags.map((flag) => Number(flag.slice("--port=".length))),
    ...forwards.map(({ port }) => port),
  ]);
}
