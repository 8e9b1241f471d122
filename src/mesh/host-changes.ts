import type { Address, InterfaceAddress, Prefix } from "../ip/index.ts";
import type { DeviceChange } from "../wireguard/index.ts";
import type { AnySetName, CniState, Firewall, HostAddress, Route, Rule, VxlanLink } from "./host-state.ts";

/**
 * The changes to apply to a host. Absent parts are left alone.
 *
 * Drivers apply them in this order, so that new paths exist before old ones are removed: mesh link and
 * device, IPIP link, new routes and rules, firewall, removed routes and rules. The CNI file comes last and is
 * skipped if the firewall failed, because it lets pods start and pods need the firewall. If the VXLAN link has
 * to be set up, the firewall precedes it, because the link accepts packets from anywhere.
 */
export interface HostChanges {
  readonly mesh?: LinkChange | undefined;
  /** Applied after the mesh link is created and before it is set up. */
  readonly device?: DeviceChange | undefined;
  /** The IPIP link. */
  readonly tunnel?: LinkChange | undefined;
  readonly vxlan?: VxlanChange | undefined;
  /** The complete new list. */
  readonly addresses?: readonly HostAddress[] | undefined;
  readonly setRoutes: readonly Route[];
  /**
   * Each of `setRoutes` replaces a route that kg is known to own. The driver then skips the search for foreign
   * routes, which takes longer than the writes.
   */
  readonly replacesOwnRoutes?: boolean | undefined;
  readonly removeRoutes: readonly Route[];
  readonly addRules: readonly Rule[];
  readonly removeRules: readonly Rule[];
  readonly firewall?: FirewallChange | undefined;
  /** Defined if access lists change. The firewall then precedes everything else; see `access/order.ts`. */
  readonly access?: AccessOrder | undefined;
  readonly cni?: CniState | undefined;
}

export interface AccessOrder {
  /** Precedes the firewall. `device` and `ifFirewallFails` start from its result. */
  readonly first: DeviceChange | undefined;
  /** Replaces `device`. */
  readonly ifFirewallFails: DeviceChange | undefined;
}

export const NO_CHANGES: HostChanges = { setRoutes: [], removeRoutes: [], addRules: [], removeRules: [] };

export type VxlanChange = VxlanLink | "remove";

export interface LinkChange {
  /** Only for the IPIP link. See `IpipLink`. */
  readonly local?: Address | undefined;
  /** Create the link first. A new WireGuard link is configured by `HostChanges.device`. */
  readonly create: boolean;
  readonly mtu?: number | undefined;
  readonly up?: boolean | undefined;
  readonly addAddresses: readonly InterfaceAddress[];
  readonly removeAddresses: readonly InterfaceAddress[];
}

/** `replace` rewrites the whole table, and `elements` changes only set elements. Each is one transaction. */
export type FirewallChange =
  | { readonly kind: "replace"; readonly firewall: Firewall }
  | { readonly kind: "elements"; readonly sets: readonly SetChange[] };

export interface SetChange {
  readonly set: AnySetName;
  readonly add: readonly Prefix[];
  readonly remove: readonly Prefix[];
}
