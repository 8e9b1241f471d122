/** Describes a failure: the new leader, the Peers that move, the lost paths and what remains uncertain. */
import { STALE_AFTER_SECONDS } from "../../health/index.ts";
import { isPublic } from "../../ip/index.ts";
import { isStandbyPeer, type PlanInput, servingGateway } from "../../mesh/index.ts";
import type { FailureForecast } from "../api/index.ts";
import { type Failure, failNode, followsFailover } from "./failure.ts";
import { lostPaths } from "./lost-paths.ts";

/** The most entries in each list of a forecast. */
const MAX_LISTED = 200;

type Forecast = Omit<FailureForecast, "notes">;

export function forecastFailure(input: PlanInput, node: string): FailureForecast {
  const failure = failNode(input, node);
  const forecast = {
    node,
    newLeader: newLeader(failure),
    movedPeers: movedPeers(failure),
    lostPaths: lostPaths(failure),
  };
  return cut({ ...forecast, notes: notes(failure, forecast) });
}

function newLeader({ segment, survivor, claimant }: Failure): Forecast["newLeader"] {
  if (survivor === undefined || survivor.leader.name === segment?.leader.name) return undefined;
  const { location, name } = survivor.leader;
  return { location, name, by: name === claimant ? "failover" : "election" };
}

function movedPeers({ before, after, segment, survivor }: Failure): Forecast["movedPeers"] {
  if (segment === undefined || survivor === undefined) return [];
  const earlier = new Map(before.topology.peers.map(({ name, facts }) => [name, facts]));
  return after.topology.peers.flatMap(({ name, facts }) => {
    const old = earlier.get(name);
    const gateway = servingGateway(survivor, facts).name;
    if (old === undefined || isStandbyPeer(old) || servingGateway(segment, old).name === gateway) return [];
    return { name, gateway, follows: followsFailover(old) };
  });
}

function notes({ node, before, segment, survivor }: Failure, { newLeader, movedPeers }: Forecast): string[] {
  if (segment === undefined) return [`${node} is excluded from the mesh already.`];
  if (survivor === undefined) return [];
  const { leader, gateways, endpoint } = survivor;
  const wasGateway = segment.gateways.some((gateway) => gateway.node.name === node);
  const standbys = gateways.flatMap((gateway) => (gateway.node === leader ? [] : gateway.node.name));
  const cause = before.topology.hasFailover ? "The location has no standby" : "Failover is off";
  const isPrivate = endpoint !== undefined && !isPublic(endpoint.address);
  return [
    newLeader?.by === "failover" && `${leader.name} takes over at once only if it is a ready standby.`,
    newLeader?.by === "election" &&
      `${cause}, so its traffic to other locations stops for up to ${STALE_AFTER_SECONDS} s, until the leader's check-in is stale.`,
    newLeader !== undefined &&
      (isPrivate || leader.reportsNat) &&
      `${leader.name} is behind NAT or has a private endpoint. Its tunnels to other such nodes need a shared network or hole punching, which the planner cannot verify.`,
    wasGateway &&
      (standbys.length > 0 ? `Standbys afterwards: ${standbys.join(", ")}.` : "No standby is left."),
    movedPeers.some(({ follows }) => !follows) &&
      "A Peer with a static WireGuard file loses the location until it gets a new file. The objects do not show which Peers run kgctl connect instead.",
    movedPeers.some(({ follows }) => follows) &&
      "Joined clusters and kgctl connect follow only while they reach the API server.",
  ].filter((note) => note !== false);
}

function cut({ movedPeers, lostPaths, notes, ...rest }: FailureForecast): FailureForecast {
  const lists = [movedPeers, lostPaths, ...lostPaths.map(({ to }) => to)];
  const omitted = lists.reduce((sum, { length }) => sum + Math.max(0, length - MAX_LISTED), 0);
  return {
    ...rest,
    movedPeers: movedPeers.slice(0, MAX_LISTED),
    lostPaths: lostPaths.slice(0, MAX_LISTED).map((lost) => ({ ...lost, to: lost.to.slice(0, MAX_LISTED) })),
    notes:
      omitted === 0 ? notes : [...notes, `Each list ends after ${MAX_LISTED} entries. Omitted: ${omitted}.`],
  };
}
