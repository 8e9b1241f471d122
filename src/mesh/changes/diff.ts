/** Compares the desired and the observed state of a host. */
import type { InterfaceAddress, Prefix } from "../../ip/index.ts";
import {
  type DeviceChange,
  type DeviceConfig,
  type DeviceStatus,
  type DiffContext,
  diffDevice,
  isEmptyDeviceChange,
} from "../../wireguard/index.ts";
import { listsKey, orderAccessChange } from "../access/order.ts";
import type { FirewallChange, HostChanges, LinkChange, SetChange } from "../host-changes.ts";
import {
  type CniState,
  type Firewall,
  type HostState,
  type IpipLink,
  type LinkState,
  type MeshLink,
  type Route,
  type Rule,
  setsOf,
} from "../host-state.ts";
import { finish, mapInSteps, type Steps } from "../steps.ts";

/**
 * Returns the changes that turn `actual` into `desired`. After they are applied, the next diff is empty.
 *
 * A host that leaves the mesh keeps its links: deleting them is the job of the cleanup command. An unused IPIP
 * link is set down and an unused VXLAN link deleted, because the firewall no longer filters their packets.
 */
export function diffHost(desired: HostState, actual: HostState, context: DiffContext): HostChanges {
  return finish(diffHostInSteps(desired, actual, context));
}

export function* diffHostInSteps(
  desired: HostState,
  actual: HostState,
  context: DiffContext,
): Steps<HostChanges> {
  const routes = yield* compareRoutes(desired.routes, actual.routes);
  yield;
  const observed = actual.mesh && toDeviceStatus(actual.mesh.device);
  const device = orderAccessChange(desired, actual, observed, context) ?? {
    device: diffMeshDevice(desired.mesh, observed, context),
  };
  yield;
  const rules = compareLists(desired.rules, actual.rules, ruleKey);
  return {
    mesh: desired.mesh && diffLink(desired.mesh, actual.mesh),
    ...device,
    tunnel: diffIpipLink(desired, actual.tunnel),
    ...diffDualStack(desired, actual),
    setRoutes: routes.missing,
    removeRoutes: routes.surplus,
    addRules: rules.missing,
    removeRules: rules.surplus,
    firewall: diffFirewall(desired.firewall, actual.firewall),
    cni: diffCni(desired.cni, actual.cni),
  };
}

export function isEmptyChange(changes: HostChanges): boolean {
  const { mesh, device, tunnel, firewall, cni } = changes;
  const lists = [changes.setRoutes, changes.removeRoutes, changes.addRules, changes.removeRules];
  const parts = [mesh, device, tunnel, changes.vxlan, changes.addresses, firewall, cni];
  return lists.every((list) => list.length === 0) && parts.every((part) => part === undefined);
}

function diffIpipLink({ mesh, tunnel }: HostState, actual: IpipLink | undefined): LinkChange | undefined {
  if (tunnel !== undefined) {
    const change = diffLink(tunnel, actual);
    if (tunnel.local?.text === actual?.local?.text) return change;
    return { create: false, addAddresses: [], removeAddresses: [], ...change, local: tunnel.local };
  }
  if (mesh === undefined || actual?.up !== true) return undefined;
  return { create: false, up: false, addAddresses: [], removeAddresses: actual.addresses };
}

/** An excluded host keeps what it has. The result has only the fields that change. */
function diffDualStack(desired: HostState, actual: HostState): Pick<HostChanges, "vxlan" | "addresses"> {
  if (desired.mesh === undefined) return {};
  const { vxlan, addresses = [] } = desired;
  const sameVxlan = vxlan?.mtu === actual.vxlan?.mtu && vxlan?.up === actual.vxlan?.up;
  const { missing, surplus } = compareLists(
    addresses,
    actual.addresses ?? [],
    ({ link, address }) => `${link} ${address.text}`,
  );
  return {
    ...(!sameVxlan && { vxlan: vxlan ?? "remove" }),
    ...(missing.length + surplus.length > 0 && { addresses }),
  };
}

function diffLink(desired: LinkState, actual: LinkState | undefined): LinkChange | undefined {
  const addresses = compareLists(desired.addresses, actual?.addresses ?? [], addressKey);
  const change: LinkChange = {
    create: actual === undefined,
    mtu: desired.mtu === actual?.mtu ? undefined : desired.mtu,
    up: desired.up === actual?.up ? undefined : desired.up,
    addAddresses: addresses.missing,
    removeAddresses: addresses.surplus,
  };
  const sameSettings = change.mtu === undefined && change.up === undefined;
  const sameAddresses = change.addAddresses.length === 0 && change.removeAddresses.length === 0;
  return !change.create && sameSettings && sameAddresses ? undefined : change;
}

function diffMeshDevice(
  desired: MeshLink | undefined,
  device: DeviceStatus | undefined,
  context: DiffContext,
): DeviceChange | undefined {
  if (desired === undefined) return undefined;
  const change = diffDevice(desired.device, device, context);
  return isEmptyDeviceChange(change) ? undefined : change;
}

/** The fields other than `sets` determine the rules, so a change to one of them replaces the whole table. */
function diffFirewall(
  desired: Firewall | undefined,
  actual: Firewall | undefined,
): FirewallChange | undefined {
  if (desired === undefined) return undefined;
  if (actual === undefined || actual.outdated || rulesKey(actual) !== rulesKey(desired)) {
    return { kind: "replace", firewall: desired };
  }
  const sets = setsOf(desired)
    .map(([set, prefixes]) => diffSet(set, prefixes, actual))
    .filter((change) => change !== undefined);
  return sets.length === 0 ? undefined : { kind: "elements", sets };
}

/** Leaves out what the driver adds to an observed table. */
function rulesKey(firewall: Firewall): string {
  const { sets: _, lacksMssClamp: _clamp, lacksLinkKinds: _kinds, lacksTime: _time, ...rest } = firewall;
  const settings = { ...rest, access: listsKey(firewall.access) };
  const defined = Object.entries(settings).filter(([, value]) => value !== undefined);
  return JSON.stringify([setsOf(firewall).map(([name]) => name), defined.sort()]);
}

function diffSet(set: SetChange["set"], desired: readonly Prefix[], actual: Firewall): SetChange | undefined {
  const { missing: add, surplus: remove } = compareLists(desired, actual.sets[set] ?? [], textOf);
  return add.length === 0 && remove.length === 0 ? undefined : { set, add, remove };
}

function diffCni(desired: CniState | undefined, actual: CniState | undefined): CniState | undefined {
  return desired === undefined || sameCni(desired, actual) ? undefined : desired;
}

function sameCni(desired: CniState, actual: CniState | undefined): boolean {
  return (
    desired.mtu === actual?.mtu &&
    (desired.bridgeMtu === undefined || desired.bridgeMtu === actual.bridgeMtu) &&
    desired.ranges.map(textOf).join() === actual.ranges.map(textOf).join()
  );
}

function textOf({ text }: Prefix): string {
  return text;
}

interface Comparison<Item> {
  /** Desired items that are absent or different. */
  readonly missing: Item[];
  /** Existing items that are not desired. */
  readonly surplus: Item[];
}

function compareLists<Item>(
  desired: readonly Item[],
  actual: readonly Item[],
  keyOf: (item: Item) => string,
): Comparison<Item> {
  const unmatched = new Map(actual.map((item) => [keyOf(item), item]));
  const missing = desired.filter((item) => !unmatched.delete(keyOf(item)));
  return { missing, surplus: [...unmatched.values()] };
}

/** Unlike other items, two routes with the same key may differ. */
function* compareRoutes(desired: readonly Route[], actual: readonly Route[]): Steps<Comparison<Route>> {
  const unmatched = new Map<string, Route>();
  yield* mapInSteps(actual, (route) => unmatched.set(routeKey(route), route));
  const isPresent = yield* mapInSteps(desired, (route) => {
    const key = routeKey(route);
    const existing = unmatched.get(key);
    unmatched.delete(key);
    return existing !== undefined && isSameRoute(route, existing);
  });
  return { missing: desired.filter((_, at) => !isPresent[at]), surplus: [...unmatched.values()] };
}

/** The kernel holds at most one route for each key. */
export function routeKey({
  table,
  destination,
  metric,
}: Pick<Route, "table" | "destination" | "metric">): string {
  return `${table} ${destination.text} ${metric}`;
}

/** Compares two routes that have the same key. */
function isSameRoute(a: Route, b: Route): boolean {
  return (
    a.kind === b.kind &&
    a.link === b.link &&
    a.mtu === b.mtu &&
    a.gateway?.text === b.gateway?.text &&
    a.outerSource?.text === b.outerSource?.text &&
    a.source?.text === b.source?.text
  );
}

export function ruleKey(rule: Rule): string {
  const { priority, from, to, inputLink, inputName, udpPort, sourcePort, table, suppressLength } = rule;
  return [
    priority,
    from?.text,
    to?.text,
    inputLink,
    inputName,
    udpPort,
    sourcePort,
    table,
    suppressLength,
  ].join(" ");
}

/** Includes the prefix length: the kernel treats another length as another address. */
export function addressKey(address: InterfaceAddress): string {
  return address.text;
}

/** Lets a plan stand in for an observed device, by giving its peers no handshakes and no traffic. */
export function toDeviceStatus(device: DeviceConfig | DeviceStatus): DeviceStatus {
  const noTraffic = { latestHandshake: 0, receivedBytes: 0, sentBytes: 0 };
  return { ...device, peers: device.peers.map((peer) => ({ ...noTraffic, ...peer })) };
}

/**
 * Drops the changes that would remove routes, rules or firewall elements. Used when this host is excluded
 * from the mesh, for example because its pod CIDR was removed. As with Kilo, one invalid object is reported
 * but does not tear down the data plane. Routes that fail closed are still added.
 */
export function withoutRemovals(changes: HostChanges, actual: HostState): HostChanges {
  return {
    ...changes,
    removeRoutes: [],
    removeRules: [],
    firewall: actual.firewall === undefined ? changes.firewall : undefined,
  };
}
