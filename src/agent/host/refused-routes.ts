/**
 * Separates the failed routes that another Node or a Peer has caused. They are reported as problems, because one
 * bad address would otherwise make every agent unready and stop a rolling update. Pure.
 */
import { networkOf } from "../../ip/index.ts";
import type { ApplyFailure, HostFacts } from "../../linux/index.ts";
import type { Plan, Problem } from "../../mesh/index.ts";

/** The kernel's explanation of EINVAL, for example for a broadcast address. */
const BAD_GATEWAY = /gateway/i;

export function refusedRoutes(
  failures: readonly ApplyFailure[],
  { topology }: Plan,
  links: HostFacts["links"],
): Map<ApplyFailure, Problem> {
  const refused = new Map<ApplyFailure, Problem>();
  const routes = failures.filter(({ part }) => part === "route");
  if (routes.length === 0) return refused;
  const connected = new Set(links.flatMap(({ addresses }) => addresses.map((each) => networkOf(each).text)));
  const byGateway = new Map<string, string>();
  const byDestination = new Map<string, string>();
  for (const { name, facts } of topology.peers)
    for (const { text } of facts.allowedIPs) byDestination.set(text, `Peer ${name}`);
  for (const node of topology.segments.flatMap(({ members }) => members)) {
    const owner = `Node ${node.name}`;
    for (const { address } of node.internalIPs) byGateway.set(address.text, owner);
    // Any other route to a pod CIDR is this host's fault, such as one that a previous CNI has left behind.
    const pods = node.podCIDRs.filter(({ text }) => connected.has(text));
    for (const { text } of [...pods, ...node.hosts, ...node.allowedLocationIPs])
      byDestination.set(text, owner);
  }
  for (const failure of routes) {
    const { subject, code, message } = failure;
    // The subject is written like the output of `ip route`.
    const [destination = "", , gateway = ""] = subject.split(" ");
    const hasBadGateway = code === "EINVAL" && BAD_GATEWAY.test(message);
    const owner =
      code === "EEXIST" ? byDestination.get(destination) : hasBadGateway && byGateway.get(gateway);
    if (!owner) continue;
    const object = { kind: "Host", name: topology.hostname } as const;
    refused.set(failure, { object, reason: "route-refused", message: `${owner}: ${message}` });
  }
  return refused;
}
