/** Finds the paths that a failure breaks. */
import { containsPrefix } from "../../ip/index.ts";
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

function lostRanges({ after, segment, survivor }: Failure): LostPaths[] {
  const announced = new Set(
    after.topology.segments.flatMap(({ allowedLocationIPs }) => allowedLocationIPs.map(({ text }) => text)),
  );
  return (segment?.allowedLocationIPs ?? [])
    .filter((range) => !announced.has(range.text))
    .filter((range) => !survivor?.allowedLocationIPs.some((wider) => containsPrefix(wider, range)))
    .map(({ text }) => ({
      from: { kind: "Range", name: text },
      to: [],
      reason: "no other node announces this allowed-location-ip",
    }));
}

/** Locations or Peers whose tunnels to the failed node's segment share their fate. */
interface Cohort {
  readonly members: PathGroup[];
  /** Traces between the first member and the pods of the segment's surviving leader. */
  readonly trace: (mesh: TracedMesh) => Trace | undefined;
}

/** A trace plans the whole mesh for each host on its way, so one member of each cohort is traced for all. */
function lostTunnels(failure: Failure): LostPaths[] {
  const { before, after, survivor } = failure;
  if (survivor === undefined) return [];
  return cohortsOf(failure).flatMap(({ members, trace }) => {
    const broken = trace(after);
    if (broken === undefined || broken.reachable || !trace(before)?.reachable) return [];
    return {
      from: groupOf(survivor),
      to: members,
      reason: broken.request.reason ?? broken.reply?.reason ?? "",
    };
  });
}

/** Leaves out the tunnels whose local end is as easy to reach as before. */
function cohortsOf({ before, after, segment, survivor }: Failure): Cohort[] {
  if (segment === undefined || survivor === undefined) return [];
  const cohorts = new Map<string, Cohort>();
  const add = (member: PathGroup, end: string, traits: readonly unknown[]) => {
    const key = JSON.stringify([member.kind === "Peer", traits]);
    const trace = (mesh: TracedMesh) => {
      const from = mesh.podTerminal(survivor.leader.name);
      const to = member.kind === "Peer" ? mesh.peerTerminal(end) : mesh.podTerminal(end);
      return from && to && tracePath(mesh, from, to);
    };
    const cohort = cohorts.get(key) ?? { members: [], trace };
    cohorts.set(key, cohort);
    cohort.members.push(member);
  };

  if (segment.leader.name !== survivor.leader.name && reachOf(segment) !== reachOf(survivor)) {
    const earlier = new Map(before.topology.segments.map((each) => [each.name, reachOf(each)]));
    for (const each of after.topology.segments.filter((other) => other !== survivor)) {
      const families = each.leader.podCIDRs.map(({ family }) => family);
      add(groupOf(each), each.leader.name, [earlier.get(each.name), reachOf(each), families]);
    }
  }
  const earlier = new Map(before.topology.peers.map((peer) => [peer.name, peer]));
  for (const { name, facts, endpoint } of after.topology.peers) {
    const old = earlier.get(name);
    if (old === undefined || isStandbyPeer(facts)) continue;
    const [from, to] = [servingGateway(segment, old.facts), servingGateway(survivor, facts)];
    const isKnown = from === segment.leader && to === survivor.leader;
    if (from.name === to.name || (isKnown && reachOf(segment) === reachOf(survivor))) continue;
    const families = new Set(facts.allowedIPs.map(({ family }) => family));
    const hasProblem = before.problemWith({ kind: "peer", name }) !== undefined;
    const endpoints = [old.endpoint, endpoint].map(Boolean);
    add({ kind: "Peer", name }, name, [from.name, to.name, endpoints, [...families], hasProblem]);
  }
  return [...cohorts.values()];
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
