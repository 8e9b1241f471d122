/** Checks of what carries packets besides WireGuard: a location's network, IPIP, forwarding and the MTU. */
import { HOP_FIXES, hopCause } from "../broken-paths.ts";
import { liveStatus, liveStatuses, type MeshEvidence } from "./evidence.ts";
import { type Finding, groupBy, listOf, nodeObjects, type Unchecked, uniqueSorted } from "./findings.ts";
import {
  attributeToEnds,
  isBlackHole,
  isDown,
  localErrorOf,
  type Path,
  type Paths,
  wasNotSent,
} from "./paths.ts";

type Agents = MeshEvidence["agents"];

/** Whether a failed path is not already explained by a finding about one of its nodes. */
export type IsUnexplained = (path: Path) => boolean;

/** Sorts the failed hops inside locations. A firewall may drop plain pings and still pass the mesh's traffic. */
export function failedHops(paths: Paths) {
  const isDirectOk = ({ from, node }: Path) => paths.connects("direct", from, node);
  const ipip = paths.down("ipip");
  const forwarded = paths.all.filter(({ path }) => path === "forwarded");
  const hopOf = (a: string, b = "") => uniqueSorted([a, b]).join(" ");
  const carrying = new Set([
    ...forwarded.filter((path) => !isDown(path)).map(({ from, via }) => hopOf(from, via)),
    ...paths.all.filter(({ path }) => path === "ipip").map(({ from, node }) => hopOf(from, node)),
    ...paths.all
      .filter((each) => each.path === "pod" && !isDown(each))
      .map(({ from, node }) => hopOf(from, node)),
  ]);
  const failing = new Set(
    forwarded
      .filter((path) => isDown(path) && paths.connects("tunnel", path.via ?? "", path.node))
      .map(({ from, via }) => hopOf(from, via)),
  );
  const direct = paths.down("direct").filter(({ from, node }) => !carrying.has(hopOf(from, node)));
  const isCertain = ({ from, node, small }: Path) =>
    failing.has(hopOf(from, node)) || small.error?.code === "EHOSTUNREACH";
  // A forwarded probe has the same source as a `pod` probe, but does not depend on the leader answering it.
  const isForwarded = new Set(
    forwarded.filter((path) => !isDown(path)).map(({ from, via }) => `${from} ${via}`),
  );
  return {
    podsBlocked: paths
      .down("pod")
      .filter((path) => isDirectOk(path) && !isForwarded.has(`${path.from} ${path.node}`)),
    ipipBlocked: ipip.filter(isDirectOk),
    unreachable: [...ipip.filter((path) => !isDirectOk(path)), ...direct.filter(isCertain)],
    inconclusive: direct.filter((path) => !isCertain(path)),
  };
}

export function locationFindings(agents: Agents, paths: Paths, isUnexplained: IsUnexplained) {
  const { podsBlocked, ipipBlocked, unreachable, inconclusive } = failedHops(paths);
  const withoutIpip = (node: string) => {
    const { encapsulate, vxlan } = liveStatus(agents.get(node)?.status)?.settings ?? {};
    return encapsulate === "never" && !vxlan;
  };
  const ipip = attributeToEnds(ipipBlocked.filter(isUnexplained)).map(
    ({ node, others }): Finding => ({
      code: "ipip-blocked",
      severity: "error",
      objects: nodeObjects(node),
      cause: `encapsulated packets between ${node} and ${listOf(others)} are lost, although plain pings pass`,
      fix: [node, ...others].some(withoutIpip)
        ? "Start all agents of the location with the same `--encapsulate`."
        : HOP_FIXES["ipip-blocked"],
      details: { nodes: uniqueSorted(others) },
    }),
  );
  // Usually the whole network is the cause, so all nodes share one finding.
  const blocked = podsBlocked.filter(isUnexplained).flatMap(({ from, node }) => [from, node]);
  const router = podsBlocked.map(({ from, node }) => paths.find("direct", from, node)?.router).find(Boolean);
  const podCause = hopCause({ isReachable: true, isEncapsulated: false, router });
  const pods = uniqueSorted(blocked).map(
    (node): Finding => ({
      code: "pod-traffic-dropped",
      severity: "error",
      objects: nodeObjects(node),
      cause:
        podCause === "not-layer-2"
          ? "the location is not a layer-2 network: its nodes reach each other only through a router, which has no routes to pods"
          : "packets with pod addresses are lost between nodes of one location, although plain pings pass",
      fix: HOP_FIXES[podCause],
    }),
  );
  const neighbours = attributeToEnds(unreachable.filter(isUnexplained)).map(
    ({ node, others }): Finding => ({
      code: "neighbour-unreachable",
      severity: "error",
      objects: nodeObjects(node),
      cause: `${node} and ${listOf(others)} are in one location, but cannot reach each other at their internal IPs`,
      fix: HOP_FIXES["neighbour-unreachable"],
      details: { nodes: uniqueSorted(others) },
    }),
  );
  const unchecked = inconclusive.filter(isUnexplained).map(
    ({ node }): Unchecked => ({
      checks: ["paths"],
      nodes: [node],
      reason: "the node does not answer pings from its location, which a firewall may filter",
    }),
  );
  return { findings: [...ipip, ...pods, ...neighbours], unchecked };
}

/** Uses the agents' analysis of their firewalls, and probes that fail only when a leader has to forward them. */
export function forwardingFindings(agents: Agents, paths: Paths, isUnexplained: IsUnexplained): Finding[] {
  const reported = liveStatuses(agents).flatMap(([node, { forwarding, settings }]): Finding[] => {
    const error = { severity: "error", objects: nodeObjects(node) } as const;
    if (forwarding.enabled === false) {
      const fix =
        "Run `sysctl -w net.ipv4.ip_forward=1` on the node, and remove what sets it to 0 from /etc/sysctl.d.";
      return [{ ...error, code: "forwarding-disabled", cause: "the host does not forward packets", fix }];
    }
    if (forwarding.foreignDrops.length === 0) return [];
    const cause = `another firewall drops forwarded packets: ${forwarding.foreignDrops.join("; ")}`;
    const link = settings.interface;
    const fix = `With iptables, set the chart value iptables.forwardRules (--iptables-forward-rules). In any other firewall, accept forwarded packets from and to the pod network and ${link}.`;
    return [{ ...error, code: "forwarding-dropped", cause, fix }];
  });
  const known = new Set(reported.flatMap(({ objects }) => objects.map(({ name }) => name)));
  const lost = paths.down("forwarded").filter((path) => {
    const { from, via = "", node } = path;
    const hop = (["ipip", "pod"] as const).find((kind) => paths.find(kind, from, via)) ?? "direct";
    return (
      isUnexplained(path) &&
      !known.has(via) &&
      paths.connects(hop, from, via) &&
      paths.connects("tunnel", via, node)
    );
  });
  const probed = groupBy(lost, ({ via = "" }) => via).map((group): Finding => {
    const [{ via = "" }] = group;
    const followers = group.map(({ from }) => from);
    return {
      code: "forwarding-dropped",
      severity: "error",
      objects: nodeObjects(via),
      cause: `packets from ${listOf(followers)} to ${listOf(group.map(({ node }) => node))} are lost when ${via} has to forward them, although both hops work`,
      fix: `Accept forwarded packets in the firewall of ${via}. If the network drops packets with other addresses than the nodes' own, as cloud networks do, turn that check off or set \`mesh.vxlan=true\`.`,
      details: { nodes: uniqueSorted(followers) },
    };
  });
  return [...reported, ...probed];
}

/** Failed probes through a tunnel that neither of its ends probed, so that their cause is unknown. */
export function uncheckedForwarding(paths: Paths, isUnexplained: IsUnexplained): Unchecked[] {
  const isUnprobed = ({ via = "", node }: Path) =>
    paths.find("tunnel", via, node) === undefined && paths.find("tunnel", node, via) === undefined;
  return paths
    .down("forwarded")
    .filter((path) => isUnexplained(path) && isUnprobed(path))
    .map(({ from, via, node }) => ({
      checks: ["paths"],
      nodes: [from],
      reason: `pings through ${via} to ${node} are lost, and neither of them probed that tunnel`,
    }));
}

/** Probes that their own host refused. A reply to the other end's probe does not prove that this one can send. */
export function unsentProbes(paths: Paths, isUnexplained: IsUnexplained): Unchecked[] {
  return paths.all
    .filter((path) => wasNotSent(path) && isUnexplained(path))
    .map((path) => ({
      checks: ["paths"],
      nodes: [path.from],
      reason: `the host's routes or firewall kept the agent from sending probes (${localErrorOf(path)})`,
    }));
}

/** The minimum for IPv6 (RFC 8200, section 5). */
const MIN_MTU = 1280;

/** There is one setting for the whole mesh, so all paths give one finding, with the smallest MTU. */
export function mtuFindings(paths: Paths, isUnexplained: IsUnexplained): Finding[] {
  const holes = paths.all.filter(isBlackHole).filter(isUnexplained);
  const measured = ({ pathMtu, small }: Path) => pathMtu ?? small.size;
  const [worst] = holes.toSorted((a, b) => measured(a) - measured(b));
  if (worst === undefined) return [];
  // A forwarded probe also crosses a tunnel and a local hop, which show better where the limit is.
  const hops = holes.filter(({ path }) => path !== "forwarded");
  const suspects = attributeToEnds(hops.length > 0 ? hops : holes);
  const [pathMtu, mtu = 0] = [measured(worst), worst.full?.size];
  const where = listOf(suspects.map(({ node, others }) => `between ${node} and ${listOf(others)}`));
  const wait = hops.some(({ path }) => path !== "tunnel")
    ? ""
    : "Agents lower a tunnel's MTU within a minute, unless they are of version 0.1.0 or run with `--probe-paths=false`. Run doctor again before you change anything. ";
  return [
    {
      code: "path-mtu",
      severity: "error",
      objects: nodeObjects(...suspects.map(({ node }) => node)),
      cause: `packets of ${mtu} bytes are lost without an ICMP error ${where}; the largest that pass have ${pathMtu} bytes`,
      fix:
        pathMtu >= MIN_MTU
          ? `${wait}Set \`mesh.mtu=${pathMtu}\` (the agent's \`--mtu\`), and then recreate the pods, which keep their MTU.`
          : `${wait}Raise the MTU of that network, or allow fragments and ICMP "fragmentation needed" on it. \`mesh.mtu\` cannot be lower than ${MIN_MTU} without disabling IPv6.`,
      details: { pathMtu, mtu },
    },
  ];
}
