/** Completes a stored block list from the kernel, where the previous agent may have left more. */
import {
  coveredBy,
  hostPrefix,
  indexPrefixes,
  isHostPrefix,
  mergePrefixes,
  type Prefix,
} from "../../ip/index.ts";
import type { HostState } from "../host-state.ts";
import { BLOCKED_METRIC, MAIN_TABLE } from "../names.ts";
import { type BlockList, isPlausiblePodCIDR } from "./list.ts";

/**
 * The file is missing after an upgrade, and outdated if it could not be written or an older agent ran since.
 * What the kernel has is added to `inUse`, so the next update blocks the part that no Node has.
 */
export function recoverBlockList(stored: BlockList, host: HostState): BlockList {
  const isStored = coveredBy(stored.ranges.map(({ range }) => range));
  const isPodCIDR = podCIDRFilter(stored, host);
  const found = host.routes
    .filter(({ kind, table }) => kind === "unreachable" && table === MAIN_TABLE)
    .filter(({ metric, destination }) => metric === BLOCKED_METRIC || isPodCIDR(destination))
    .map(({ destination }) => destination);
  return { ...stored, inUse: mergePrefixes([...stored.inUse, ...found.filter((range) => !isStored(range))]) };
}

/**
 * The subnet, Peers and allowed-location-ips have the same fallback routes as pod CIDRs, and must not stay
 * blocked if they were removed meanwhile. The subnet contains a tunnel address. The firewall masquerades valid
 * Peers, and lists invalid ones as absent or not at all. Without a firewall nothing tells them apart, so a list that
 * names pod CIDRs is trusted instead.
 */
function podCIDRFilter(
  stored: BlockList,
  { mesh, routes, firewall }: HostState,
): (prefix: Prefix) => boolean {
  const hosts = indexPrefixes([
    ...(mesh?.addresses ?? []).map(({ address }) => hostPrefix(address)),
    ...routes
      .filter(({ kind, table }) => kind === "unicast" && table === MAIN_TABLE)
      .map(({ destination }) => destination)
      .filter(isHostPrefix),
  ]);
  const isNetwork = coveredBy(stored.networks);
  const isPeer = coveredBy(
    firewall ? [...firewall.sets.masquerade_from, ...firewall.sets.absent_internal] : [],
  );
  const isListed = firewall
    ? coveredBy([...firewall.sets.remote_internal, ...firewall.sets.keep_source])
    : () => stored.inUse.length === 0;
  return (prefix) =>
    isPlausiblePodCIDR(prefix) &&
    hosts.within(prefix).length === 0 &&
    !isNetwork(prefix) &&
    isListed(prefix) &&
    !isPeer(prefix);
}
