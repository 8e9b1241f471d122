/** What the dashboard's server and its page exchange. Both bundle this file, so it imports only types. */
import type { Trace } from "../../mesh/trace/index.ts";
import type { ClusterStatus, Tunnel } from "../../status/cluster/index.ts";
import type { DoctorReport } from "../../status/doctor/index.ts";

/** The latest result from one source. With neither `value` nor `error`, the first read has not ended. */
export interface Reading<T> {
  readonly value?: T | undefined;
  /** When `value` was read, in Unix milliseconds on kgctl's clock. */
  readonly readAt?: number | undefined;
  /** Why the latest read failed. `value` is then an earlier result, and stale. */
  readonly error?: string | undefined;
  /** Why there is nothing to read, such as a CRD that is not installed. This is not a fault. */
  readonly absent?: string | undefined;
}

export interface Sections {
  /** The kubeconfig's context, or else the API server's host. */
  readonly cluster: string;
  readonly status: Reading<ClusterStatus>;
  readonly doctor: Reading<DoctorReport>;
  readonly services: Reading<readonly ServiceRow[]>;
  readonly members: Reading<readonly MemberRow[]>;
}

/** A part of what `kgctl service list` prints. */
export interface ServiceRow {
  readonly namespace: string;
  readonly name: string;
  readonly dnsName: string;
  /** Null if the user may not list that kind. */
  readonly exported: boolean | null;
  readonly imported: boolean | null;
  readonly ips: readonly string[];
  readonly clusters: readonly { readonly name: string; readonly readyEndpoints: number | null }[];
  readonly state: string;
  readonly problems: readonly { readonly reason: string; readonly message: string }[];
}

/** The columns of `kgctl meshmesh status`, without the key. This cluster comes first. */
export interface MemberRow {
  readonly name: string;
  readonly id: number;
  readonly isLocal: boolean;
  readonly admission: string;
  readonly endpoint: string;
  /** These three are absent for this cluster. */
  readonly reachable?: boolean | undefined;
  readonly entry?: string | undefined;
  readonly link?: string | undefined;
}

/** One end of a path. */
export interface End {
  readonly kind: "Node" | "Peer";
  readonly name: string;
}

/** What the planner does once one node has failed and its check-in is stale. Long lists are cut. */
export interface FailureForecast {
  readonly node: string;
  /** The location that gets another leader, if any. */
  readonly newLeader?:
    | {
        readonly location: string;
        readonly name: string;
        /** A standby takes over at once. An election waits until the node's check-in is stale. */
        readonly by: "failover" | "election";
      }
    | undefined;
  /** Peers that another gateway serves afterwards. */
  readonly movedPeers: readonly {
    readonly name: string;
    readonly gateway: string;
    /** Whether it is known to move by itself. A static WireGuard file keeps sending to the failed node. */
    readonly follows: boolean;
  }[];
  /** Paths that work now and then do not. The first entry is the failed node, unless it is excluded already. */
  readonly lostPaths: readonly LostPaths[];
  /** Sentences for the user: other consequences, what the planner cannot know, and what was cut. */
  readonly notes: readonly string[];
}

export interface LostPaths {
  readonly from: PathGroup;
  /** Empty if `from` loses its paths to everything. */
  readonly to: readonly PathGroup[];
  readonly reason: string;
}

export interface PathGroup {
  readonly kind: End["kind"] | "Location" | "Range";
  readonly name: string;
}

/**
 * The page's requests, by name: `GET /api/NAME?KEY=VALUE`. An end is written as `node/NAME` or `peer/NAME`.
 * A failure has an HTTP status of 400 or more, and its body is a sentence for the user.
 */
export interface Queries {
  /** The tunnels of a node's leader or of a Peer, also in a mesh whose status does not list them. */
  readonly tunnels: (parameters: { readonly of: string }) => Promise<readonly Tunnel[]>;
  /** With `without`, the path after that node has failed. */
  readonly trace: (parameters: {
    readonly from: string;
    readonly to: string;
    readonly without?: string | undefined;
  }) => Promise<Trace>;
  readonly forecast: (parameters: { readonly node: string }) => Promise<FailureForecast>;
}

/**
 * `GET /api/events` is a stream of JSON lines. The first has every section, and later ones have those that
 * changed. A line without sections shows that kgctl is alive.
 */
export interface Update extends Partial<Sections> {
  /** Unix milliseconds on kgctl's clock. */
  readonly now: number;
}

export const HEARTBEAT_MS = 2_000;

/** What the server serves. */
export interface DashboardSource extends Queries {
  /** Calls the listener at once with every section, and then with those that change, until it is removed. */
  subscribe(listener: (sections: Partial<Sections>) => void): () => void;
}
