/** The fields of Node and Peer objects that the planner reads. */

export interface NodeObject {
  readonly metadata: {
    readonly name: string;
    readonly uid?: string | undefined;
    readonly creationTimestamp?: string | undefined;
    readonly labels?: Readonly<Record<string, string>> | undefined;
    readonly annotations?: Readonly<Record<string, string>> | undefined;
  };
  readonly spec?:
    | {
        readonly podCIDR?: string | undefined;
        readonly podCIDRs?: readonly string[] | undefined;
        readonly unschedulable?: boolean | undefined;
      }
    | undefined;
  readonly status?:
    | { readonly addresses?: readonly { readonly type: string; readonly address: string }[] | undefined }
    | undefined;
  /** Derived from the status by `kubeletTagOf`. Absent while the kubelet is silent. */
  readonly kubeletTag?: string | undefined;
}

/**
 * A limited Peer has its allowed IPs here, and none in the spec itself. So agents that cannot enforce the limits
 * ignore the Peer, and so do all agents if an old CRD has pruned this field.
 */
export interface PeerAccessSpec {
  readonly allowedIPs?: readonly string[] | undefined;
  /** If absent, the cluster's default applies. */
  readonly allow?: readonly string[] | undefined;
  /** RFC 3339. */
  readonly expires?: string | undefined;
}

export interface PeerObject {
  readonly metadata: {
    readonly name: string;
    readonly uid?: string | undefined;
    readonly creationTimestamp?: string | undefined;
    /** Only `CLUSTERMESH_LABELS` are read. */
    readonly labels?: Readonly<Record<string, string>> | undefined;
    /** Only `PEER_ANNOTATIONS` are read. */
    readonly annotations?: Readonly<Record<string, string>> | undefined;
  };
  readonly spec?:
    | {
        readonly allowedIPs?: readonly string[] | null | undefined;
        readonly publicKey?: string | undefined;
        /** The legacy form `{ip, port}` is also accepted. */
        readonly endpoint?:
          | {
              readonly dnsOrIP?:
                | { readonly dns?: string | undefined; readonly ip?: string | undefined }
                | undefined;
              readonly ip?: string | undefined;
              readonly port?: number | undefined;
            }
          | undefined;
        /** Seconds; 0 is off. */
        readonly persistentKeepalive?: number | undefined;
        readonly presharedKey?: string | undefined;
        readonly access?: PeerAccessSpec | undefined;
      }
    | undefined;
}
