/**
 * Turns failed routes into problems. A route that another Node or a Peer has caused to fail leaves the agent ready,
 * because one bad address would otherwise make every agent unready and stop a rolling update. Pure.
 */
import { networkOf, parsePrefix } from "../../ip/index.ts";
import type { ApplyFailure, HostFacts } from "../../linux/index.ts";
import { type Plan, type Problem, peerRouteProblems } from "../../mesh/index.ts";

/** The kernel's explanation of EINVAL, for example for a broadcast address. */
const BAD_GATEWAY = /gateway/i;

export interface RefusedRoutes {
  /** The failures that do not make the agent unready. */
  readonly failures: ReadonlySet<ApplyFailure>;
  /** Includes the failed routes of Peers even if this host is at fault, unless it lacks their link. */
  readonly problems: readonly Problem[];
}

export function refusedRoutes(
  failures: readonly ApplyFailure[],
  { topology }: Plan,
  links: HostFacts["links"],
): RefusedRoutes {
  const refused = { failures: new Set<ApplyFailure>(), problems: [] as Problem[] };
  // Without its link every route fails, and rejecting thousands of Peers would only load the API server.
  const routes = failures.filter(
    ({ part, code }) => part === "route" && code !== "ENODEV" && code !== "ENETDOWN",
  );
  if (routes.length === 0) return refused;
  const connected = new Set(links.flatMap(({ addresses }) => addresses.map((each) => networkOf(each).text)));
  const byGateway = new Map<string, string>();
  const byDestination = new Map<string, string>();
  for (const node of topology.segments.flatMap(({ members }) => members)) {
    for (const { address } of node.internalIPs) byGateway.set(address.text, node.name);
    // Any other route to a pod CIDR is this host's fault, such as one that a previous CNI has left behind.
    const pods = node.podCIDRs.filter(({ text }) => connected.has(text));
    for (const { text } of [...pods, ...node.hosts, ...node.allowedLocationIPs])
      byDestination.set(text, node.name);
  }
  const peerProblem = peerRouteProblems(topology);
  const object = { kind: "Host", name: topology.hostname } as const;
  for (const failure of routes) {
    const { subject, code, message } = failure;
    // The subject is written like the output of `ip route`.
    const [destination = "", , gateway = ""] = subject.split(" ");
    const inMainTable = subject.includes(" table ") ? undefined : parsePrefix(destination);
    const ofPeer = inMainTable && peerProblem(inMainTable, message);
    const hasBadGateway = code === "EINVAL" && BAD_GATEWAY.test(message);
    const node =
      code === "EEXIST" ? !ofPeer && byDestination.get(destination) : hasBadGateway && byGateway.get(gateway);
    if (ofPeer) refused.problems.push(ofPeer);
    if (node) refused.problems.push({ object, reason: "route-refused", message: `Node ${node}: ${message}` });
    if (node || (ofPeer && code === "EEXIST")) refused.failures.add(failure);
  }
  return refused;
}
