/**
 * Routes Cilium's tunnel packets to nodes whose Kubernetes address the mesh does not route. That address is
 * typically public: it is the node's WireGuard endpoint, or the node's internal IP is on another network. An
 * ordinary route to it would capture WireGuard's own packets, so a rule selects the tunnel packets by port.
 */
import { type Address, hostPrefix, type Prefix, parseAddress } from "../../ip/index.ts";
import { runsKilomesh } from "../facts/agent-info.ts";
import type { NodeFacts } from "../facts/node.ts";
import type { Rule } from "../host-state.ts";
import { MAIN_TABLE, OVERLAY_TABLE, POLICY_TABLE, RULE_PRIORITY } from "../names.ts";
import type { NodeObject } from "../objects.ts";
import type { MeshOptions } from "../options.ts";
import { isEncapsulated, nextHop, overlayOf } from "../overlay/index.ts";
import type { PlannedRoute } from "../paths/gateway-routes.ts";
import { nodeProblem, type Problem } from "../problems.ts";
import { hasTunnels, remoteSegments, type Segment, type Topology } from "../topology/topology.ts";
import type { OverlayInput } from "./overlay.ts";
import { type Claim, describeClaim } from "./ownership.ts";

export interface CiliumRouting {
  readonly routes: PlannedRoute[];
  readonly rules: Rule[];
  /** What this host's device must send to each segment. The packets' sources are allowed there already. */
  readonly allowedIPs: Map<Segment, Prefix[]>;
  readonly problems: Problem[];
}

/**
 * @param claims the winning claims
 * @param routes the host's unicast routes
 */
export function routeCiliumTunnels(
  context: OverlayInput,
  claims: readonly Claim[],
  routes: readonly PlannedRoute[],
): CiliumRouting {
  const { input, topology, options } = context;
  const { own, ownNode } = topology;
  const result: CiliumRouting = { routes: [], rules: [], allowedIPs: new Map(), problems: [] };
  if (options.compatibility !== "cilium" || own === undefined || ownNode === undefined) return result;

  const addresses = new Map(input.nodes.map((node) => [node.metadata.name, tunnelDestination(node)]));
  const kilo = new Set(
    input.nodes.filter((node) => !runsKilomesh(node)).map(({ metadata }) => metadata.name),
  );
  const main = new Map(
    routes.filter(({ table }) => table === MAIN_TABLE).map((route) => [route.destination.text, route]),
  );
  const claimed = new Map(claims.map((claim) => [claim.prefix.text, claim]));
  const users = new Map<string | undefined, number>();
  for (const address of addresses.values()) users.set(address?.text, (users.get(address?.text) ?? 0) + 1);

  const whyUnroutable = (node: NodeFacts, segment: Segment, address: Address) => {
    const claim = claimed.get(hostPrefix(address).text);
    if (claim !== undefined && claim.holder !== segment)
      return `that is also the ${describeClaim(claim)}; give the node an address of its own`;
    if (users.get(address.text) !== 1) return "another Node has it too; give the node an address of its own";
    if (address.family !== 4) return "it is an IPv6 address that is not the node's internal IP; use IPv4";
    // A Kilo leader would forward the packets by its default route.
    const forwarders = [own.leader, segment.leader].filter((leader) => leader !== ownNode && leader !== node);
    const leader = forwarders.find(({ name }) => kilo.has(name));
    return leader && `the leader ${leader.name} runs Kilo; replace its agent`;
  };

  for (const segment of remoteSegments(topology)) {
    const path = pathTo(segment, topology, main);
    const prefixes: Prefix[] = [];
    for (const node of segment.members) {
      const address = addresses.get(node.name);
      if (address === undefined || path === undefined) continue;
      const destination = hostPrefix(address);
      if (main.has(destination.text) && claimed.get(destination.text)?.holder === segment) continue;
      const reason = whyUnroutable(node, segment, address);
      if (reason === undefined) {
        result.routes.push({ ...path, kind: "unicast", destination, table: OVERLAY_TABLE, metric: 0 });
        prefixes.push(destination);
      } else {
        const message = `Cilium's tunnel packets to ${address.text} cannot reach the node, because ${reason}`;
        result.problems.push(nodeProblem(node.name, "cni-address-unroutable", message));
      }
    }
    result.allowedIPs.set(segment, prefixes);
  }
  const ports = result.routes.length === 0 ? [] : overlayOf(options).ports(input.own.links ?? []);
  for (const udpPort of new Set(ports))
    result.rules.push({ priority: RULE_PRIORITY, udpPort, table: OVERLAY_TABLE });

  if (hasTunnels(topology)) routeToNeighbours(ownNode, own, addresses, options, result);
  return result;
}

function pathTo(
  { tunnelAddress }: Segment,
  { leader }: Topology,
  main: ReadonlyMap<string, PlannedRoute>,
): Partial<PlannedRoute> | undefined {
  const route = main.get(hostPrefix(tunnelAddress).text);
  if (!leader) return route;
  return { link: "mesh", gateway: tunnelAddress, ...(route?.towards && { towards: route.towards }) };
}

/** A gateway passes tunnel packets on inside its location, rather than by its default route. */
function routeToNeighbours(
  ownNode: NodeFacts,
  { members }: Segment,
  addresses: ReadonlyMap<string, Address | undefined>,
  options: MeshOptions,
  { routes, rules }: CiliumRouting,
): void {
  for (const node of members) {
    const address = addresses.get(node.name);
    const gateway = nextHop(node, 4, options);
    if (node === ownNode || address?.family !== 4 || gateway === undefined) continue;
    const to = hostPrefix(address);
    if (node.hosts.some(({ text }) => text === to.text)) continue;
    const link = isEncapsulated(ownNode, gateway, options) ? "tunnel" : "private";
    routes.push({ kind: "unicast", destination: to, link, gateway, table: POLICY_TABLE, metric: 0 });
    rules.push({ priority: RULE_PRIORITY, to, inputLink: "mesh", table: POLICY_TABLE });
  }
}

/** Cilium prefers IPv4 to IPv6, and uses the first InternalIP, or else the last ExternalIP. */
function tunnelDestination({ status }: NodeObject): Address | undefined {
  const ofType = (wanted: string) =>
    (status?.addresses ?? []).flatMap(
      ({ type, address }) => (type === wanted && parseAddress(address)) || [],
    );
  const addresses = [...ofType("InternalIP"), ...ofType("ExternalIP").reverse()];
  return addresses.find(({ family }) => family === 4) ?? addresses[0];
}
