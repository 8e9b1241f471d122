/** The status that `kg meshmesh` publishes. Metrics, Events, the problem log and `kgctl` all derive from it. */
import type { ClusterRecord, PublicKey } from "./record.ts";

export interface Problem {
  /** Stable, in kebab case, such as `duplicate-id`. docs/reference/meshmesh-problems.md lists them. */
  readonly code: string;
  readonly severity: "error" | "warning";
  /** The other cluster that the problem concerns, if any. */
  readonly cluster?: string | undefined;
  /** Holds no elapsed time or counter, so that it changes only when the problem does. */
  readonly message: string;
  readonly fix: string;
}

/**
 * Only an `accepted` cluster is written to Cilium's configuration. `blocked` conflicts with an earlier cluster,
 * `not-allowed` is missing from the allow-list, and `expired` was unreachable for longer than --expire-after.
 */
export type Admission = "accepted" | "blocked" | "not-allowed" | "left" | "evicted" | "expired";

/** How far a connection with the written configuration got, in order. */
export type LinkStage = "dns" | "tcp" | "tls" | "authorization" | "cluster-config";

export type Link =
  | { readonly ok: true }
  | { readonly ok: false; readonly failedAt: LinkStage; readonly reason: string };

export interface ClusterStatus {
  readonly record: ClusterRecord;
  readonly admission: Admission;
  /** The name of the cluster that evicted this one. */
  readonly evictedBy?: string | undefined;
  /** Whether gossip has a live member of the cluster. */
  readonly reachable: boolean;
  /** RFC 3339. */
  readonly unreachableSince?: string | undefined;
  /** `shared` uses Cilium's own client certificate, and `issued` one that the other cluster signed. */
  readonly credentials?: "shared" | "issued" | undefined;
  /** `foreign`: another field manager owns the entry. `pending`: it cannot be written yet; see the problems. */
  readonly entry: "written" | "pending" | "foreign" | "absent";
  /** Unset until a probe has ended. */
  readonly link?: Link | undefined;
}

export interface MeshStatus {
  /** The version of Kilomesh. */
  readonly version: string;
  readonly key: PublicKey;
  /** Unset until Cilium's configuration has a valid name and ID. */
  readonly record?: ClusterRecord | undefined;
  /** `joining` until the first exchange with another member, if there are seeds. */
  readonly phase: "joining" | Exclude<Admission, "expired">;
  /** Whether another member is known to hold this cluster's latest record and evictions. */
  readonly delivered: boolean;
  /** Whether Cilium's configuration is only planned. */
  readonly dryRun: boolean;
  /** The flags that decide what is written, for `kgctl meshmesh plan`. */
  readonly options: CiliumOptions;
  /** The other clusters, by name and then key. */
  readonly clusters: readonly ClusterStatus[];
  /** The names of entries that were written earlier, for clusters without a known record. They are kept. */
  readonly orphans: readonly string[];
  readonly problems: readonly Problem[];
}

export interface CiliumOptions {
  /** Cilium's namespace. */
  readonly namespace: string;
  /** Clusters with only IPs are reached as `NAME.DOMAIN`, so their server certificates must cover that name. */
  readonly domain: string;
  /** Overrides the host of the clustermesh-apiserver Service: a DNS name, or IPs. */
  readonly addresses: readonly string[];
  /** Overrides its port. */
  readonly port?: number | undefined;
  /** Overrides the detected pod ranges. */
  readonly podCidrs: readonly string[];
  /** Overrides the version in Cilium's image tag. */
  readonly ciliumVersion?: string | undefined;
  /** Allows changing `hostAliases`, which restarts pods. Cilium before 1.20 needs it for IP endpoints. */
  readonly hostAliases: boolean;
  /** Takes over entries that another field manager owns. */
  readonly adopt: boolean;
  readonly separateCas: boolean;
}

export const DEFAULT_CILIUM_OPTIONS: CiliumOptions = {
  namespace: "kube-system",
  domain: "mesh.cilium.io",
  addresses: [],
  podCidrs: [],
  hostAliases: false,
  adopt: false,
  separateCas: false,
};

export function linkText(link: NonNullable<ClusterStatus["link"]>): string {
  return link.ok ? "up" : `fails at ${link.failedAt}`;
}

export function endpointText(record: Pick<ClusterRecord, "endpoint"> | undefined): string {
  if (!record?.endpoint) return "-";
  const { address, ips, port } = record.endpoint;
  const host = address ?? ips[0] ?? "";
  const more = ips.length > 1 ? ` (+${ips.length - 1})` : "";
  return `${host.includes(":") ? `[${host}]` : host}:${port}${more}`;
}
