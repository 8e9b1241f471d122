import { applyDeviceChange, EMPTY_DEVICE } from "../../wireguard/index.ts";
import type { FirewallChange, HostChanges, LinkChange } from "../host-changes.ts";
import type { Firewall, HostState, IpipLink, LinkState, MeshLink, Route } from "../host-state.ts";
import { applyToFirewall } from "./apply.ts";
import { addressKey, routeKey, ruleKey, toDeviceStatus } from "./diff.ts";

/** Returns the state that a kernel would have after the changes. */
export function applyChanges(state: HostState, changes: HostChanges): HostState {
  const { vxlan = state.vxlan, addresses = state.addresses } = changes;
  return {
    ...(typeof vxlan === "object" && { vxlan }),
    ...(addresses !== undefined && addresses.length > 0 && { addresses }),
    mesh: applyMesh(state.mesh, changes),
    tunnel: changes.tunnel === undefined ? state.tunnel : applyIpipLink(state.tunnel, changes.tunnel),
    routes: applyRoutes(state.routes, changes),
    rules: applyRules(state.rules, changes),
    firewall:
      changes.firewall === undefined ? state.firewall : applyFirewall(state.firewall, changes.firewall),
    cni: changes.cni ?? state.cni,
  };
}

const NEW_LINK: LinkState = { up: false, mtu: 0, addresses: [] };

function applyMesh(mesh: MeshLink | undefined, { mesh: change, device }: HostChanges): MeshLink | undefined {
  const created = change?.create === true ? { ...NEW_LINK, device: EMPTY_DEVICE } : mesh;
  if (created === undefined) return undefined;
  const changed = change === undefined ? created : { ...created, ...applyLink(created, change) };
  return device === undefined
    ? changed
    : { ...changed, device: applyDeviceChange(toDeviceStatus(changed.device), device) };
}

function applyIpipLink(link: IpipLink | undefined, change: LinkChange): IpipLink {
  return { ...applyLink(link ?? NEW_LINK, change), local: change.local ?? link?.local };
}

function applyLink(link: LinkState, { up, mtu, addAddresses, removeAddresses }: LinkChange): LinkState {
  const removed = new Set(removeAddresses.map(addressKey));
  const kept = link.addresses.filter((address) => !removed.has(addressKey(address)));
  return { up: up ?? link.up, mtu: mtu ?? link.mtu, addresses: [...kept, ...addAddresses] };
}

function applyRoutes(routes: readonly Route[], { setRoutes, removeRoutes }: HostChanges): Route[] {
  const byKey = new Map(routes.map((route) => [routeKey(route), route]));
  for (const route of setRoutes) byKey.set(routeKey(route), route);
  for (const route of removeRoutes) byKey.delete(routeKey(route));
  return [...byKey.values()];
}

function applyRules(rules: HostState["rules"], { addRules, removeRules }: HostChanges): HostState["rules"] {
  const byKey = new Map([...rules, ...addRules].map((rule) => [ruleKey(rule), rule]));
  for (const rule of removeRules) byKey.delete(ruleKey(rule));
  return [...byKey.values()];
}

/** Changing elements has no effect if the table does not exist. */
function applyFirewall(firewall: Firewall | undefined, change: FirewallChange): Firewall | undefined {
  if (change.kind === "replace") return change.firewall;
  return firewall && applyToFirewall(firewall, change.sets);
}
