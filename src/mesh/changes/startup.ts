/** Changes that the agent makes at startup, before it has listed the cluster and can plan. */
import { type Address, containsPrefix, hostPrefix, mergePrefixes, subtractPrefixes } from "../../ip/index.ts";
import type { HostChanges } from "../host-changes.ts";
import { type HostState, type Route, unreachableRoute } from "../host-state.ts";
import { MAIN_TABLE, POLICY_TABLE, RULE_PRIORITY } from "../names.ts";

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
  const forPods = addRules.map(({ to }) => unreachableRoute(to, POLICY_TABLE));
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
