/** The one text form of a Peer: the body of a server-side apply, and what wanted and standing Peers are compared by. */
import { CLUSTER_MESH_GROUP, CLUSTER_MESH_VERSION, PEER_LABELS } from "../api/names.ts";

/** What a Peer says. Undefined labels and parts are left out of the text. */
export interface PeerWords {
  readonly name: string;
  readonly mesh?: string | undefined;
  readonly source?: string | undefined;
  readonly owner?: string | undefined;
  /** In any order. */
  readonly allowedIPs: readonly string[];
  readonly endpoint?:
    | { readonly dns?: string | undefined; readonly ip?: string | undefined; readonly port: number }
    | undefined;
  /** Seconds; 0 is off. */
  readonly persistentKeepalive: number;
  readonly publicKey: string;
}

/**
 * Equal texts exactly for Peers that say the same, whatever the order of their allowed IPs. Fields stand in the order in which they are written
 * here; a preshared key is never among them, so one that somebody added by hand stays theirs (W17).
 */
export function peerText(words: PeerWords): string {
  const { dns, ip, port } = words.endpoint ?? {};
  return JSON.stringify({
    apiVersion: `${CLUSTER_MESH_GROUP}/${CLUSTER_MESH_VERSION}`,
    kind: "Peer",
    metadata: {
      name: words.name,
      labels: {
        [PEER_LABELS.mesh]: words.mesh,
        [PEER_LABELS.source]: words.source,
        [PEER_LABELS.owner]: words.owner,
      },
    },
    spec: {
      allowedIPs: [...words.allowedIPs].sort(),
      endpoint: words.endpoint === undefined ? undefined : { dnsOrIP: { dns, ip }, port },
      persistentKeepalive: words.persistentKeepalive,
      publicKey: words.publicKey,
    },
  });
}

/** Allowed IPs of a Peer's text. */
export function allowedIPsOf(text: string): readonly string[] {
  return (JSON.parse(text) as PeerBody).spec.allowedIPs;
}

/** A merge patch that leaves nothing of a Peer's endpoint but what this text says. */
export function endpointPatch(text: string): unknown {
  const { endpoint = null } = (JSON.parse(text) as PeerBody).spec;
  const dnsOrIP = { dns: null, ip: null, ...endpoint?.dnsOrIP };
  return { spec: { endpoint: endpoint && { ...endpoint, dnsOrIP } } };
}

/** The same Peer with other allowed IPs and this owner. */
export function withAllowedIPs(text: string, allowedIPs: readonly string[], owner: string): string {
  const { metadata, spec } = JSON.parse(text) as PeerBody;
  return peerText({
    name: metadata.name,
    mesh: metadata.labels[PEER_LABELS.mesh],
    source: metadata.labels[PEER_LABELS.source],
    owner,
    allowedIPs,
    endpoint: spec.endpoint && { ...spec.endpoint.dnsOrIP, port: spec.endpoint.port },
    persistentKeepalive: spec.persistentKeepalive,
    publicKey: spec.publicKey,
  });
}

/** What `peerText` writes. */
interface PeerBody {
  readonly metadata: { readonly name: string; readonly labels: Readonly<Record<string, string | undefined>> };
  readonly spec: {
    readonly allowedIPs: readonly string[];
    readonly endpoint?: {
      readonly dnsOrIP: { readonly dns?: string; readonly ip?: string };
      readonly port: number;
    };
    readonly persistentKeepalive: number;
    readonly publicKey: string;
  };
}
