/**
 * Orders a change of access lists, so that no Peer can ever send from an address that has the wrong list:
 *
 * 1. WireGuard peers lose the allowed IPs that would be unsafe under the new firewall, such as those of a deleted Peer.
 * 2. The firewall changes, in one transaction.
 * 3. The device gets the rest of its change. If the firewall has failed, the allowed IPs that need it are left out.
 */
import { createPrefixIndex, indexPrefixes, type Prefix } from "../../ip/index.ts";
import {
  type DeviceConfig,
  type DeviceStatus,
  type DiffContext,
  diffDevice,
  isEmptyDeviceChange,
  type PublicKey,
} from "../../wireguard/index.ts";
import type { HostChanges } from "../host-changes.ts";
import type { Firewall, HostState } from "../host-state.ts";
import { listKey, withoutNested } from "./plan.ts";

/**
 * Undefined if every address keeps its list.
 * @param device the observed one
 */
export function orderAccessChange(
  desired: HostState,
  actual: HostState,
  device: DeviceStatus | undefined,
  context: DiffContext,
): Pick<HostChanges, "access" | "device"> | undefined {
  if (desired.firewall === undefined || accessKey(desired.firewall) === accessKey(actual.firewall))
    return undefined;
  const wanted = desired.mesh?.device;
  const [before, after] = [listFinder(actual.firewall), listFinder(desired.firewall)];
  const [sourcesNow, sourcesThen] = [sourceFinder(device), sourceFinder(wanted ?? device)];
  const judge = (prefix: Prefix) => {
    const [now, then] = [sourcesNow(prefix), sourcesThen(prefix)];
    const [was, will] = [before(now), after(then)];
    // A wide prefix takes over the addresses of a nested one that leaves the device, and those may have another list.
    const isUniform = (was === "" && will === "") || (before(then) === was && after(now) === will);
    return { isUniform, keepsList: isUniform && was === will };
  };
  const keepsList = (prefix: Prefix) => judge(prefix).keepsList;
  const diff = (to: DeviceConfig, from: DeviceStatus | undefined) => {
    const change = diffDevice(to, from, context);
    return isEmptyDeviceChange(change) ? undefined : change;
  };
  // A host that is excluded from the mesh keeps its firewall, so it can only take addresses away.
  if (wanted === undefined) return device && { device: diff(only(device, keepsList), device) };

  const owners = new Map(
    wanted.peers.flatMap(({ publicKey, allowedIPs }) => allowedIPs.map(({ text }) => [text, publicKey])),
  );
  const isSafe = (prefix: Prefix, key: PublicKey) =>
    owners.get(prefix.text) === key ? judge(prefix).isUniform : keepsList(prefix);
  const interim = device && only(device, isSafe);
  return {
    access: {
      first: interim && diff(interim, device),
      ifFirewallFails: diff(only(wanted, keepsList), interim),
    },
    device: diff(wanted, interim),
  };
}

function only<Device extends DeviceConfig>(
  device: Device,
  keeps: (prefix: Prefix, key: PublicKey) => boolean,
): Device {
  const peers = device.peers.map((peer) => ({
    ...peer,
    allowedIPs: peer.allowedIPs.filter((prefix) => keeps(prefix, peer.publicKey)),
  }));
  return { ...device, peers };
}

/** Equal for lists that make the same rules. */
export function listsKey(lists: Firewall["access"]): string | undefined {
  return lists?.map((list) => `${list.sources.map(({ text }) => text)} ${listKey(list)}`).join("\n");
}

function accessKey(firewall: Firewall | undefined): string {
  return `${firewall?.sets.limited_sources?.map(({ text }) => text)}\n${listsKey(firewall?.access)}`;
}

/** Returns a function that gives the addresses which a peer of the device can use through one of its allowed IPs. */
function sourceFinder(device: DeviceConfig | undefined): (prefix: Prefix) => Prefix[] {
  const owned = indexPrefixes(device?.peers.flatMap(({ allowedIPs }) => allowedIPs) ?? []);
  return (prefix) => withoutNested(prefix, owned);
}

/** Returns a function that describes which lists apply to some addresses. The text is empty if none is limited. */
function listFinder(firewall: Firewall | undefined): (sources: readonly Prefix[]) => string {
  const index = createPrefixIndex([
    ...(firewall?.sets.limited_sources ?? []).map((prefix) => [prefix, "limited"] as const),
    ...(firewall?.access ?? []).flatMap((list) => {
      const key = `list ${listKey(list)}`;
      return list.sources.map((prefix) => [prefix, key] as const);
    }),
  ]);
  const describe = (source: Prefix) => {
    const whole = index.covering(source).map(([, key]) => key);
    const parts = index
      .within(source)
      .flatMap(([part, key]) => (part.text === source.text ? [] : `part ${key}`));
    return [...new Set([...whole, ...parts])].sort().join("\n");
  };
  return (sources) => [...new Set(sources.map(describe))].sort().join("\n\n");
}

/** The keys of the peers that an observed host limits. */
export function limitedPeers({ mesh, firewall }: HostState): PublicKey[] {
  const [listOf, sourcesOf] = [listFinder(firewall), sourceFinder(mesh?.device)];
  return (mesh?.device.peers ?? [])
    .filter(({ allowedIPs }) => allowedIPs.some((prefix) => listOf(sourcesOf(prefix)) !== ""))
    .map(({ publicKey }) => publicKey);
}
