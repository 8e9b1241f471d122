/** Reads the network state of a host for the report: links, WireGuard, routes, rules, sets and pods. */
import type { LabHost } from "../../hosts/host.ts";
import type { HostReport } from "../report-schema.ts";
import { type KeyOwners, readAddresses, readDevices, readRoutes, readRules, readSets } from "./parse.ts";

/** Prints sections divided by `SEPARATOR`. Private and preshared keys are removed on the host. */
const SCRIPT = `
ip -j addr
echo; echo =====
ip -j route show table all
echo; echo =====
ip -j -6 route show table all
echo; echo =====
ip rule
ip -6 rule
echo; echo =====
nft -j list sets
echo; echo =====
wg show all dump | awk -F '\\t' -v OFS='\\t' 'NF == 5 { print $1, $3, $4 } NF == 9 { print $1, $2, $4, $5, $6, $7, $8, $9 }'
`;

const SEPARATOR = /\n=====\n/;

export async function inspectHost(host: LabHost, owners: KeyOwners): Promise<HostReport> {
  const { resolved } = host;
  const known = {
    name: host.name,
    kind: resolved.spec.role?.kind ?? "machine",
    ...(resolved.site !== undefined && { place: resolved.site.name }),
    alive: host.alive,
    ...(resolved.spec.role?.kind === "node" && { agent: agentState(host) }),
    ...(host.kgOptions.name !== undefined && { agentName: host.kgOptions.name }),
    pods: host.alive ? podsOf(host) : [],
  };
  if (!host.alive) return { ...known, links: [], wireguard: [], routes: [], rules: [], sets: [] };
  const { stdout } = await host.execute(["sh", "-c", SCRIPT]);
  const [addresses = "", routes = "", routes6 = "", rules = "", sets = "", devices = ""] =
    stdout.split(SEPARATOR);
  return {
    ...known,
    links: readAddresses(addresses),
    wireguard: readDevices(devices, owners, Date.now() / 1000),
    routes: [...readRoutes(routes), ...readRoutes(routes6)],
    rules: readRules(rules),
    sets: readSets(sets),
  };
}

function agentState({ kg }: LabHost): string {
  if (kg === undefined) return "not started";
  return kg.running ? "running" : "ended";
}

function podsOf(host: LabHost): HostReport["pods"] {
  return host.pods.map(({ name, address, addresses, mtu }) => ({
    name,
    address,
    ...(addresses.length > 1 && { addresses: [...addresses] }),
    mtu,
  }));
}
