/** The result of a trace. `kgctl trace -o json` prints these types, so their field names are public. */

export interface Place {
  /** `host` is a machine outside the mesh. */
  readonly kind: "pod" | "node" | "peer" | "host";
  /** `NAMESPACE/NAME` for a pod. The address, if no name is known. */
  readonly name: string;
}

/**
 * - `local`: between a pod and its node.
 * - `direct`: on the location's network, without encapsulation.
 * - `overlay`: through another CNI.
 * - `uplink`: by a node's default route, outside the mesh.
 */
export type Transport = "local" | "direct" | "ipip" | "vxlan" | "overlay" | "wireguard" | "uplink";

export interface Hop {
  readonly from: Place;
  readonly to: Place;
  readonly transport: Transport;
  readonly encrypted: boolean;
  /** The packet's addresses on this hop, inside any tunnel. */
  readonly source: string;
  readonly destination: string;
  /** Whether `from` replaced the source with an address of its own. */
  readonly masqueraded: boolean;
  /** The route that `from` uses, such as `10.244.2.0/24 via 10.4.0.2`. Null for pods and other hosts. */
  readonly route: string | null;
  /** The entries of an access list by which `to` lets the packet in. Absent if no list applies. */
  readonly allowedBy?: readonly string[];
}

export interface Path {
  readonly hops: readonly Hop[];
  /**
   * - `delivered`: the packet reaches its destination.
   * - `external`: it leaves the mesh for a destination that is not part of it.
   * - `failed`: it is dropped, or does not reach the pod, node or Peer that it is meant for.
   */
  readonly outcome: "delivered" | "external" | "failed";
  /** Null unless it failed. */
  readonly reason: string | null;
}

export interface Trace {
  readonly from: Place & { readonly address: string };
  readonly to: Place & { readonly address: string };
  /** Whether neither the request nor the reply fails. */
  readonly reachable: boolean;
  readonly request: Path;
  /** Null if the request fails. */
  readonly reply: Path | null;
  /** Whether the reply passes the same hosts, over the same transports, in reverse. */
  readonly symmetric: boolean;
}
