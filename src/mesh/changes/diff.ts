/** The fewest changes that make a host what it shall be. */
import type { Prefix } from "../../ip/index.ts";
import {
  type DeviceChange,
  type DiffContext,
  diffDevice,
  isEmptyDeviceChange,
} from "../../wireguard/index.ts";
import type { FirewallChange, HostChanges, LinkChange, SetChange } from "../host-changes.ts";
import {
  type CniState,
  type Firewall,
  type HostState,
  type LinkState,
  type MeshLink,
  SET_NAMES,
  type TunnelLink,
} from "../host-state.ts";
import { statusOf } from "./device-status.ts";
import { addressKey, isSameRoute, routeKey, ruleKey } from "./identity.ts";

/**
 * What has to be done so that `actual` becomes `wanted`. Applied once, the next difference is empty.
 *
 * Links are made and set up, never removed: a host that takes no part any more keeps them as they are, and clean-up is a command of its
 * own. An encapsulation device that nothing needs is set down: it would take packets that no rule guards any more. Routes and rules that are not wanted go, after the new ones stand.
 */
export function diffHost(wanted: HostState, actual: HostState, context: DiffContext): HostChanges {
  const routes = compareLists(wanted.routes, actual.routes, routeKey, isSameRoute);
  const rules = compareLists(wanted.rules, actual.rules, ruleKey);
  return {
    mesh: wanted.mesh && diffLink(wanted.mesh, actual.mesh),
    device: diffMeshDevice(wanted.mesh, actual.mesh, context),
    tunnel: diffTunnel(wanted, actual.tunnel),
    setRoutes: routes.missing,
    removeRoutes: routes.surplus,
    addRules: rules.missing,
    removeRules: rules.surplus,
    firewall: diffFirewall(wanted.firewall, actual.firewall),
    cni: diffCni(wanted.cni, actual.cni),
  };
}

/** Whether there is nothing to do: then nothing must be sent (promise 1). */
export function isEmptyChange(changes: HostChanges): boolean {
  const { mesh, device, tunnel, firewall, cni } = changes;
  const lists = [changes.setRoutes, changes.removeRoutes, changes.addRules, changes.removeRules];
  const parts = [mesh, device, tunnel, firewall, cni];
  return lists.every((list) => list.length === 0) && parts.every((part) => part === undefined);
}

function diffTunnel({ mesh, tunnel }: HostState, actual: TunnelLink | undefined): LinkChange | undefined {
  if (tunnel !== undefined) {
    const change = diffLink(tunnel, actual);
    if (tunnel.local?.text === actual?.local?.text) return change;
    return { create: false, addAddresses: [], removeAddresses: [], ...change, local: tunnel.local };
  }
  if (mesh === undefined || actual?.up !== true) return undefined;
  return { create: false, up: false, addAddresses: [], removeAddresses: actual.addresses };
}

function diffLink(wanted: LinkState, actual: LinkState | undefined): LinkChange | undefined {
  const addresses = compareLists(wanted.addresses, actual?.addresses ?? [], addressKey);
  const change: LinkChange = {
    create: actual === undefined,
    mtu: wanted.mtu === actual?.mtu ? undefined : wanted.mtu,
    up: wanted.up === actual?.up ? undefined : wanted.up,
    addAddresses: addresses.missing,
    removeAddresses: addresses.surplus,
  };
  const isSettled = change.mtu === undefined && change.up === undefined;
  const isSame = change.addAddresses.length === 0 && change.removeAddresses.length === 0;
  return !change.create && isSettled && isSame ? undefined : change;
}

function diffMeshDevice(
  wanted: MeshLink | undefined,
  actual: MeshLink | undefined,
  context: DiffContext,
): DeviceChange | undefined {
  if (wanted === undefined) return undefined;
  const device = actual && statusOf(actual.device);
  const change = diffDevice(wanted.device, device, context);
  return isEmptyDeviceChange(change) ? undefined : change;
}

/** What is guarded is part of the rules, not of a set: when it changes, the table is written anew. */
function diffFirewall(
  wanted: Firewall | undefined,
  actual: Firewall | undefined,
): FirewallChange | undefined {
  if (wanted === undefined) return undefined;
  const isShaped =
    actual?.remoteInternalLink === wanted.remoteInternalLink &&
    actual?.guardsTunnel === wanted.guardsTunnel &&
    actual?.hidesNodes === wanted.hidesNodes &&
    actual?.seesHalves === wanted.seesHalves;
  if (actual === undefined || actual.outdated || !isShaped) {
    return { kind: "replace", firewall: wanted };
  }
  const sets = SET_NAMES.map((set) => diffSet(set, wanted, actual)).filter((change) => change !== undefined);
  return sets.length === 0 ? undefined : { kind: "elements", sets };
}

function diffSet(set: SetChange["set"], wanted: Firewall, actual: Firewall): SetChange | undefined {
  const { missing: add, surplus: remove } = compareLists(wanted.sets[set], actual.sets[set], textOf);
  return add.length === 0 && remove.length === 0 ? undefined : { set, add, remove };
}

function diffCni(wanted: CniState | undefined, actual: CniState | undefined): CniState | undefined {
  return wanted === undefined || sameCni(wanted, actual) ? undefined : wanted;
}

function sameCni(wanted: CniState, actual: CniState | undefined): boolean {
  return wanted.mtu === actual?.mtu && wanted.ranges.map(textOf).join() === actual.ranges.map(textOf).join();
}

function textOf({ text }: Prefix): string {
  return text;
}

interface Comparison<Item> {
  /** What the host lacks, or has otherwise. */
  readonly missing: Item[];
  /** What nobody wants. */
  readonly surplus: Item[];
}

/** @param isSame tells of two items with one key whether all else is equal. Default: the key is all */
function compareLists<Item>(
  wanted: readonly Item[],
  actual: readonly Item[],
  keyOf: (item: Item) => string,
  isSame: (wanted: Item, existing: Item) => boolean = () => true,
): Comparison<Item> {
  const left = new Map<string, Item>();
  for (const item of actual) left.set(keyOf(item), item);
  const missing = wanted.filter((item) => {
    const key = keyOf(item);
    const existing = left.get(key);
    left.delete(key);
    return existing === undefined || !isSame(item, existing);
  });
  return { missing, surplus: [...left.values()] };
}
