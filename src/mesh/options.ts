/** What must be the same on every agent of a mesh (kilo.md §0, item 10), and what is this host's own. */
import type { Liveness } from "../health/index.ts";
import type { Address, Family, Prefix } from "../ip/index.ts";
import type { PublicKey, SecretKey, SocketEndpoint } from "../wireguard/index.ts";
import type { Acceptance } from "./facts/acceptance.ts";
import type { NodeObject, PeerObject } from "./objects.ts";

export type Granularity = "location" | "full" | "cross";
export type Encapsulation = "never" | "crosssubnet" | "always";
/** Whose overlay carries packets inside a location: none (IPIP or plain), flannel's or Cilium's. */
export type Compatibility = "none" | "flannel" | "cilium";

export interface MeshOptions {
  /** Pool of tunnel addresses. @default 10.4.0.0/16 */
  readonly subnet: Prefix;
  /** @default "location" */
  readonly granularity: Granularity;
  /** @default "always" (Kilo's); the driver serves `never` only for now */
  readonly encapsulate: Encapsulation;
  /** @default "none" */
  readonly compatibility: Compatibility;
  /** Manage routes inside the own location. @default true */
  readonly local: boolean;
  /** Node label that names the location. @default "topology.kubernetes.io/region" */
  readonly topologyLabel: string;
  /** Port of endpoints that this host publishes. @default 51820 */
  readonly port: number;
  /** Destinations that are not masqueraded besides the mesh's own. @default [] */
  readonly serviceCIDRs: readonly Prefix[];
  /** Manage the CNI file, and masquerade own pods. @default true */
  readonly cni: boolean;
  /** Route internal IPs of other locations through the mesh (report K-45). Refused (kept true, with a problem) in a mixed mesh. @default true */
  readonly routeInternalIP: boolean;
}

/** What this host knows of itself, beside its Node object. `kg plan` leaves most of it out. */
export interface OwnHost {
  readonly publicKey?: PublicKey | undefined;
  readonly privateKey?: SecretKey | undefined;
  /** MTU of the mesh link in bytes (kilo.md §9.3); pods get the same. */
  readonly mtu: number;
  /**
   * Where the own device sends to now, also while no handshake has come through: the answer to a peer's first call goes there. @default nowhere
   */
  readonly sendsTo?: readonly Address[] | undefined;
  /** Endpoints that the own device learned, with the time of the handshake. */
  readonly learned: readonly LearnedEndpoint[];
  /**
   * Addresses that are assigned to links of this host other than its mesh links, whose own are decided anew each time; undefined when unknown. Bounds
   * `source` of routes (B11).
   */
  readonly addresses?: readonly Address[] | undefined;
  /** The link to the own location, as discovered: this host's address there, and its MTU in bytes. @default unknown */
  readonly location?: { readonly address: Address; readonly mtu: number } | undefined;
  /** Prefixes that stand on links of this host other than its mesh links: what lies in them is reached by the longer match. @default [] */
  readonly connected?: readonly Prefix[] | undefined;
  /** Of its default route, 4 where each family has one: which of a name's addresses it calls. @default 4 */
  readonly family?: Family | undefined;
  /** Addresses of the API server, where they are known. No Peer's route may take this host's way to them. @default [] */
  readonly apiServer?: readonly Address[] | undefined;
  /** This host's way to the API server leads past the mesh now, whoever owns the address (see `goesPastMesh`). @default false */
  readonly serverPastMesh?: boolean | undefined;
}

export interface LearnedEndpoint {
  readonly publicKey: PublicKey;
  readonly endpoint: SocketEndpoint;
  /** Unix seconds. */
  readonly latestHandshake: number;
  /** Unix seconds, when the device was last seen to have received more than before. @default unknown: as long as the session lives */
  readonly heardAt?: number | undefined;
  /** Unix seconds since when others hear it where they do now, 0 for always or nobody. @default unknown: silence alone is believed */
  readonly toldSince?: number | undefined;
}

export interface PlanInput {
  readonly hostname: string;
  /** Unix seconds. */
  readonly now: number;
  readonly nodes: readonly NodeObject[];
  /** As they were before they were deleted, a while ago: others still send to their pods. @default none */
  readonly deletedNodes?: readonly NodeObject[] | undefined;
  readonly peers: readonly PeerObject[];
  /** What this cluster accepts from others (W28). @default everything */
  readonly accepts?: Acceptance | undefined;
  readonly options: MeshOptions;
  readonly own: OwnHost;
  /** Which nodes are alive. @default each node's `last-seen` is compared with `now` */
  readonly liveness?: Liveness | undefined;
  /** When the API server last responded, in Unix seconds. Only selects the route to it. @default now */
  readonly heardAt?: number | undefined;
  readonly resolve: Resolve;
}

/** The last known addresses of a DNS name, best first; undefined or empty while unresolved. */
export type Resolve = (name: string) => readonly Address[] | undefined;
