/**
 * Keeps the WireGuard packets of standbys on the underlay. A standby's endpoint is often its internal IP, which
 * is routed through the mesh, and a standby reaches remote nodes through its leader. Packets that followed those
 * routes would travel inside the leader's tunnel, and stop with it.
 *
 * A policy rule therefore sends WireGuard's own packets to a table that routes these endpoints as the host would
 * without Kilomesh. No other traffic is affected. The same goes for a relayed gateway, whose direct paths are probed.
 */

import {
  type Address,
  coveredBy,
  hostPrefix,
  isHostPrefix,
  makePrefix,
  type Prefix,
  textsOf,
  uniquePrefixes,
} from "../../ip/index.ts";
import type { Route, Rule } from "../host-state.ts";
import { DIRECT_PROBE_PORT, MAIN_TABLE, RULE_PRIORITY, UNDERLAY_TABLE } from "../names.ts";
import type { OwnHost } from "../options.ts";
import { mapInSteps, type Steps } from "../steps.ts";
import type { TunnelEnd } from "../topology/endpoint-candidates.ts";
import { isRelayAddress } from "../topology/relays.ts";
import { ownGateway, remoteSegments, type Topology } from "../topology/topology.ts";
import type { Claim } from "./ownership.ts";
import { hasRelayedTunnels } from "./relays.ts";

/**
 * The result does not depend on which gateways lead, so a failover changes nothing here.
 * @param planned the host's other routes
 * @param port the device's listen port
 */
export function* underlayRouting(
  topology: Topology,
  own: OwnHost,
  claims: readonly Claim[],
  planned: readonly Route[],
  port: number | undefined,
): Steps<{ readonly routes: readonly Route[]; readonly rules: readonly Rule[] }> {
  const hasStandbys = ownGateway(topology) !== undefined;
  const endpoints = remoteSegments(topology)
    .flatMap(({ ends, gateways }) =>
      hasStandbys || gateways.length > 0 ? ends : ends.filter(({ relay }) => relay),
    )
    .flatMap((end) => possibleAddresses(end, own))
    .filter((address) => !isRelayAddress(topology.relays, address));
  if (port === undefined || endpoints.length === 0) return { routes: [], rules: [] };

  const captured = uniquePrefixes([
    ...claims.map(({ prefix }) => prefix),
    ...planned.filter(({ table }) => table === MAIN_TABLE).map(({ destination }) => destination),
  ]);
  yield;
  // Most are single addresses, which need no sorted index.
  const texts = textsOf(captured);
  const isInRange = coveredBy(captured.filter((prefix) => prefix.length > 0 && !isHostPrefix(prefix)));
  const hosts = uniquePrefixes(endpoints.map(hostPrefix));
  yield;
  const isCaptured = yield* mapInSteps(hosts, (host) => texts.has(host.text) || isInRange(host));
  const destinations = hosts.filter((_, at) => isCaptured[at]);
  const rule = { priority: RULE_PRIORITY, sourcePort: port, table: UNDERLAY_TABLE };
  const halves = uniquePrefixes(destinations.map(halfOf));
  const ownIPs = (topology.ownNode?.hosts ?? []).filter(({ family }) => family === 4);
  return {
    routes: destinations.map((destination) => ({
      kind: "underlay",
      destination,
      table: UNDERLAY_TABLE,
      metric: 0,
    })),
    rules: [
      ...halves.map((to) => ({ ...rule, to })),
      ...(hasRelayedTunnels(topology) ? halves : []).map((to) => ({
        ...rule,
        to,
        sourcePort: DIRECT_PROBE_PORT,
      })),
      // A strict rp_filter looks up the reply to each IPv4 packet, and that lookup matches only a source address.
      ...(destinations.some(({ family }) => family === 4) ? ownIPs : []).map((from) => ({ ...rule, from })),
    ],
  };
}

/**
 * Where the node's packets may come from or go to. The internal IPs always count, because the node may initiate
 * from one that is not a candidate here.
 */
export function possibleAddresses({ node, candidates }: TunnelEnd, { endpointProgress }: OwnHost): Address[] {
  const answered = endpointProgress?.get(node.publicKey)?.answered;
  return [
    ...node.internalIPs.map(({ address }) => address),
    ...candidates.map(({ endpoint }) => endpoint.address),
    ...(answered === undefined ? [] : [answered.address]),
  ];
}

/** A rule needs a prefix that is not empty, or an older agent could not remove it after a rollback. */
function halfOf({ base }: Prefix): Prefix {
  return makePrefix(base, 1);
}
