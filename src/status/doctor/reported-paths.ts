/**
 * Turns the results of the agents' continuous checks into findings. They cover paths that a round of probes
 * does not: tunnels outside its sample, a second address family, and agents that cannot probe.
 */
import { parseAddress } from "../../ip/index.ts";
import type { PathCause, ReportedPath } from "../broken-paths.ts";
import { liveStatuses, type MeshEvidence } from "./evidence.ts";
import { type Finding, type FindingCode, listOf, nodeObjects, uniqueSorted } from "./findings.ts";
import { attribute, type Paths } from "./paths.ts";

const CODES: Readonly<Record<PathCause, FindingCode>> = {
  "both-behind-nat": "no-handshake",
  "device-unreadable": "tunnel-no-reply",
  "ipip-blocked": "ipip-blocked",
  "neighbour-unreachable": "neighbour-unreachable",
  "no-inbound-handshake": "no-handshake",
  "no-route": "tunnel-no-reply",
  "not-forwarded": "forwarding-dropped",
  "not-layer-2": "pod-traffic-dropped",
  "peer-silent": "peer-no-handshake",
  "pod-traffic-dropped": "pod-traffic-dropped",
  "replies-lost": "no-handshake",
  "udp-blocked": "no-handshake",
};

/**
 * The broken paths between nodes that the probes did not test. Where they did, their result is newer.
 * `peerFindings` covers Peers.
 */
export function reportedPaths(agents: MeshEvidence["agents"], paths: Paths): ReportedPath[] {
  const isProbed = ({ kind, from, to: { name }, family, cause }: ReportedPath) => {
    if (kind === "tunnel") return paths.find(kind, from, name) ?? paths.find(kind, name, from);
    const probed = paths.find(kind === "forwarded" ? kind : "direct", from, name);
    if (probed === undefined || parseAddress(probed.address)?.family !== family) return false;
    if (kind === "forwarded") return true;
    const carrier = paths.find("pod", from, name) ?? paths.find("ipip", from, name);
    return carrier ?? (cause === "neighbour-unreachable" && paths.works("direct", from, name));
  };
  return liveStatuses(agents)
    .flatMap(([from, live]) => (live.paths?.broken ?? []).map((path) => ({ ...path, from })))
    .filter((path) => path.to.kind === "Node" && !isProbed(path));
}

export function reportedFindings(reported: readonly ReportedPath[]): Finding[] {
  // A newer agent may report a cause that this version lacks.
  const codeOf = ({ cause, kind }: ReportedPath): FindingCode =>
    Object.hasOwn(CODES, cause) ? CODES[cause] : kind === "tunnel" ? "no-handshake" : "neighbour-unreachable";
  const suspects = (path: ReportedPath) =>
    [path.via ?? path.to.name, path.from].map((node) => ({ node, role: codeOf(path) }));
  return attribute(reported, suspects).map(({ node, role, failures }) => {
    const [{ from, message, fix }] = failures;
    const others = uniqueSorted(failures.map((path) => (path.from === node ? path.to.name : path.from)));
    const scope = others.length > 1 ? `the paths between ${node} and ${listOf(others)} are broken; ` : "";
    return {
      code: role,
      severity: "error",
      objects: nodeObjects(node),
      cause: `${scope}${from} reports that ${message}`,
      fix,
      details: role === "no-handshake" ? { direction: "unknown", nodes: others } : { nodes: others },
    };
  });
}
