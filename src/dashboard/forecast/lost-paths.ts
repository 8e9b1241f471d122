/** Finds the paths that a failure breaks. */
import { containsPrefix, type Prefix } from "../../ip/index.ts";
import { awaitsDiscovery, isStandbyPeer, type Segment, servingGateway } from "../../mesh/index.ts";
import { type Trace, type TracedMesh, tracePath } from "../../mesh/trace/index.ts";
import type { LostPaths, PathGroup } from "../api/index.ts";
import type { Failure } from "./failure.ts";

export function lostPaths(failure: Failure): LostPaths[] {
  return [...lostNodes(failure), ...lostTunnels(failure), ...lostRanges(failure)];
}

/** Another node leaves too if only the failed one vouched for it, or if it would lead with a duplicate key. */
function lostNodes({ node, before, after, segment }: Failure): LostPaths[] {
  const namesIn = ({ topology }: TracedMesh) =>
    topology.segments.flatMap(({ members }) => members.map(({ name }) => name));
  const kept = new Set([node, ...namesIn(after)]);
  const others = namesIn(before).filter((name) => !kept.has(name));
  const lost = (name: string, reason: string) => ({ from: { kind: "Node", name }, to: [], reason }) as const;
  return [
    ...(segment === undefined ? [] : [lost(node, "the node and its pods are down")]),
    ...others.map((name) => lost(name, after.problemWith({ kind: "node", name }) ?? "it leaves the mesh")),
  ];
}

function lostRanges({ before, after, segment, survivor }: Failure): LostPaths[] {
  const announced = new Set(after.locationIPsOf(after.topology.segments).map(({ text }) => text));
  const kept = after.locationIPsOf(survivor ? [survivor] : []);
  return before
    .locationIPsOf(segment ? [segment] : [])
    .filter((range) => !announced.has(range.text) && !kept.some((wider) => containsPrefix(wider, range)))
    .map(({ text }) => ({
      from: { kind: "Range", name: text },
      to: [],
      reason: "no other node announces this allowed-location-ip",
    }));
}

/** Another segment, which its leader represents, or a Peer. */
interface Remote {
  readonly group: PathGroup;
  readonly name: string;
  /** Remotes with equal traits keep or lose their paths together. */
  readonly traits: readonly unknown[];
}

/**
 * Traces the segment's pods to one remote of each kind, because a large mesh has thousands. A tunnel that keeps
 * both ends is not traced: its devices remember their endpoints, even those that only the failed node published.
 */
function lostTunnels({ before, after, segment, survivor }: Failure): LostPaths[] {
  if (segment === undefined || survivor === undefined) return [];
  const earlierSegments = new Map(before.topology.segments.map((each) => [each.name, reachOf(each)]));
  const earlierPeers = new Map(before.topology.peers.map((peer) => [peer.name, peer]));
  const families = (prefixes: readonly Prefix[]) => [...new Set(prefixes.map(({ family }) => family))];
  const segments = after.topology.segments
    .filter((each) => each !== survivor && survivor.leader.name !== segment.leader.name)
    .map((each) => ({
      group: groupOf(each),
      name: each.leader.name,
      traits: [earlierSegments.get(each.name), reachOf(each), families(each.leader.podCIDRs)],
    }));
  const peers = after.topology.peers.flatMap(({ name, facts, endpoint }): Remote | [] => {
    const old = earlierPeers.get(name);
    if (old === undefined || isStandbyPeer(facts)) return [];
    const gateways = [servingGateway(segment, old.facts).name, servingGateway(survivor, facts).name];
    if (gateways[0] === gateways[1]) return [];
    const endpoints = [old.endpoint, endpoint].map(Boolean);
    return { group: { kind: "Peer", name }, name, traits: [gateways, endpoints, families(facts.allowedIPs)] };
  });

  const kinds = new Map<string, [Remote, ...Remote[]]>();
  for (const remote of [...segments, ...peers]) {
    const key = JSON.stringify(remote.traits);
    if (kinds.get(key)?.push(remote) === undefined) kinds.set(key, [remote]);
  }
  return [...kinds.values()].flatMap((remotes) => {
    const trace = (mesh: TracedMesh) => traceTo(remotes[0], survivor.leader.name, mesh);
    const broken = trace(after);
    if (broken === undefined || broken.reachable || !trace(before)?.reachable) return [];
    const reason = broken.request.reason ?? broken.reply?.reason ?? "";
    return { from: groupOf(survivor), to: remotes.map(({ group }) => group), reason };
  });
}

function traceTo({ group, name }: Remote, node: string, whole: TracedMesh): Trace | undefined {
  const isPeer = group.kind === "Peer";
  const mesh = isPeer ? whole.excerpt([node], [name]) : whole.excerpt([node, name], []);
  const [from, to] = [mesh.podTerminal(node), isPeer ? mesh.peerTerminal(name) : mesh.podTerminal(name)];
  return from && to && tracePath(mesh, from, to);
}

/** All that a trace asks about the endpoint of a segment's leader. */
function reachOf(segment: Segment): "none" | "hidden" | "known" {
  if (segment.endpoint === undefined) return "none";
  return awaitsDiscovery(segment) ? "hidden" : "known";
}

function groupOf({ name, leader }: Segment): PathGroup {
  return name.startsWith("location:")
    ? { kind: "Location", name: leader.location }
    : { kind: "Node", name: leader.name };
}
