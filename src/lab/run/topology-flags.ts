/** Selects the agent flags that determine the topology, which `kg plan` needs too. Pure. */
import { flagValue } from "../hosts/command.ts";

/** The topology flags listed by `kg help plan`. */
const TOPOLOGY_FLAG_NAMES = [
  "block-location-ips",
  "cni",
  "compatibility",
  "encapsulate",
  "local",
  "mesh-granularity",
  "mtu",
  "peer-access",
  "port",
  "route-internal-ip",
  "service-cidr",
  "subnet",
  "topology-label",
];

/** Each flag must have the form `--name` or `--name=value`. */
export function topologyFlagsOf(flags: readonly string[]): string[] {
  return flags.filter((flag) => TOPOLOGY_FLAG_NAMES.includes(flag.replace(/^--/, "").replace(/=.*/, "")));
}

const DEFAULT_SUBNET = "10.4.0.0/16";

/** The pool of tunnel addresses that results from these flags. */
export function subnetOf(flags: readonly string[]): string {
  return flagValue(flags, "subnet") ?? DEFAULT_SUBNET;
}
