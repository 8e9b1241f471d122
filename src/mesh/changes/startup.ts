/** Changes that the agent makes at startup, before it has listed the cluster and can plan. */
import {
  type Address,
  containsPrefix,
  hostPrefix,
  mergePrefixes,
  parsePrefix,
  subtractPrefixes,
} from "../../ip/index.ts";
import type { HostChanges } from "../host-changes.ts";
import type { HostState, Route } from "../host-state.ts";
import { MAIN_TABLE, POLICY_TABLE, RULE_PRIORITY, UNREACHABLE_METRIC } from "../names.ts";

const DEFAULT_ROUTES = ["0.0.0.0/0", "::/0"].map(parsePrefix).filter((prefix) => prefix !== undefined);

/**
 * Blocks outgoing pod traffic on a host that has just booted. Returns undefined if the host has mesh state,
 * which already fails closed.
 *
 * The CNI file survives a reboot, so the kubelet starts pods at once, and their traffic to other locations
 * would follow the default route unencrypted. After this change, pods reach only this host and each other.
 * The first plan removes the block after installing its own routes. A host that is excluded from the mesh
 * keeps it.
 */
export function blockPodsAfterBoot(actual: HostState): HostChanges | undefined {
  const ranges = actual.cni?.ranges ?? [];
  // `kg tunnel` creates the link before the agent starts, but a link without a key carries no traffic.
  const hasMesh = actual.mesh?.device.privateKey !== undefined;
  const isFresh = !hasMesh && actual.routes.length === 0 && actual.rules.length === 0;
  if (!isFresh || ranges.length === 0) return undefined;
  const families = new Set(ranges.map(({ family }) => family));
  return {
    setRoutes: DEFAULT_ROUTES.filter(({ family }) => families.has(family)).map(unreachable),
    removeRoutes: [],
    addRules: ranges.map((from) => ({ priority: RULE_PRIORITY, from, table: POLICY_TABLE })),
    removeRules: [],
  };
}

function unreachable(destination: Route["destination"]): Route {
  return { kind: "unreachable", destination, table: POLICY_TABLE, metric: UNREACHABLE_METRIC };
}

/**
 * Removes the mesh's host routes to the API server, or returns undefined if there are none. Pods lose their way to
 * those addresses, instead of following the host outside the mesh. The first plan undoes all this.
 *
 * The routes that the previous agent left behind may lead to a leader or a key that has been replaced since, or to
 * an older agent that has dropped this node.
 *
 * If the API server has moved into a blocked range meanwhile, its address is cut out of that range.
 * @param proxied see `OwnHost.proxiedApiServers`
 */
export function removeApiServerRoutes(
  host: HostState,
  apiServer: readonly Address[],
  proxied: readonly Address[] = [],
): HostChanges | undefined {
  const servers = apiServer.map(hostPrefix);
  const main = host.routes.filter(({ table }) => table === MAIN_TABLE);
  const routed = main.filter(({ kind }) => kind === "unicast").map(({ destination }) => destination);
  const blocks = main.filter(
    ({ destination }) =>
      servers.some((server) => containsPrefix(destination, server)) &&
      !routed.some(({ text }) => text === destination.text),
  );
  const bypassed = hostRoutesTo(host, [...apiServer, ...proxied]);
  const removeRoutes = [...bypassed, ...blocks];
  if (removeRoutes.length === 0) return undefined;
  const setRoutes = blocks.flatMap((route) => {
    const holes = [...servers, ...routed].filter((hole) => containsPrefix(route.destination, hole));
    return subtractPrefixes(route.destination, holes).map((destination) => ({ ...route, destination }));
  });
  const addRules = bypassed.flatMap(({ destination: to }) =>
    (host.cni?.ranges ?? [])
      .filter(({ family }) => family === to.family)
      .map((from) => ({ priority: RULE_PRIORITY, from, to, table: POLICY_TABLE })),
  );
  const forPods = addRules.map(({ to }) => unreachable(to));
  const direct = host.firewall?.sets.host_direct;
  const add = [...apiServer, ...proxied]
    .map(hostPrefix)
    .filter((ip) => direct?.every((each) => !containsPrefix(each, ip)));
  const sets = [{ set: "host_direct", add: mergePrefixes(add), remove: [] }] as const;
  const firewall = add.length > 0 && { firewall: { kind: "elements", sets } as const };
  return { setRoutes: [...setRoutes, ...forPods], removeRoutes, addRules, removeRules: [], ...firewall };
}

/** The mesh's host routes to these addresses. */
export function hostRoutesTo({ routes }: HostState, addresses: readonly Address[]): readonly Route[] {
  const hosts = new Set(addresses.map((address) => hostPrefix(address).text));
  return routes.filter(({ kind, table, destination }) => {
    return kind === "unicast" && table === MAIN_TABLE && hosts.has(destination.text);
  });
}
