/** Peers as they stand in a cluster, in the form in which they are compared with wanted ones. */
import { parsePublicKey } from "../../wireguard/index.ts";
import { PEER_LABELS } from "../api/names.ts";
import type { HeldPeer } from "./model.ts";
import { type PeerWords, peerText } from "./peer-text.ts";

/** A Peer as the API server gives it; nothing of it is trusted. */
export interface RawPeer {
  readonly metadata: {
    readonly name: string;
    readonly labels?: Readonly<Record<string, string>> | undefined;
  };
  readonly spec?: unknown;
}

/** Reads a Peer. The order of its lists and fields does not matter, nor do fields that we never write, as a preshared key added by hand (W17). */
export function readHeldPeer(raw: RawPeer): HeldPeer {
  const labels = raw.metadata.labels ?? {};
  const spec = fieldsOf(raw.spec);
  const words: PeerWords = {
    name: raw.metadata.name,
    mesh: labels[PEER_LABELS.mesh],
    source: labels[PEER_LABELS.source],
    owner: labels[PEER_LABELS.owner],
    allowedIPs: Array.isArray(spec.allowedIPs) ? spec.allowedIPs.map(textOf) : [],
    endpoint: endpointOf(spec.endpoint),
    persistentKeepalive: typeof spec.persistentKeepalive === "number" ? spec.persistentKeepalive : 0,
    publicKey: typeof spec.publicKey === "string" ? spec.publicKey : "",
  };
  return {
    name: words.name,
    publicKey: parsePublicKey(words.publicKey),
    mesh: words.mesh,
    source: words.source,
    owner: words.owner,
    text: peerText(words),
  };
}

/**
 * Peers that are remembered, so that equal ones are one object. A hub with 50 clusters of 200 nodes has 10,000 different ones in 490,000 places.
 * Beyond this everything is forgotten and begins anew: memory stays bounded, and what was read before stays shared.
 */
const MOST_REMEMBERED = 50_000;

/** A `readHeldPeer` for all clusters of a hub: equal Peers of different clusters come out as one object, or they would not fit into memory. */
export function createHeldPeerReader(): (raw: RawPeer) => HeldPeer {
  const known = new Map<string, HeldPeer>();
  return (raw) => {
    const peer = readHeldPeer(raw);
    const same = known.get(peer.text);
    if (same !== undefined) return same;
    if (known.size >= MOST_REMEMBERED) known.clear();
    known.set(peer.text, peer);
    return peer;
  };
}

function endpointOf(value: unknown): PeerWords["endpoint"] {
  if (value === undefined || value === null) return undefined;
  const { dnsOrIP, port } = fieldsOf(value);
  const { dns, ip } = fieldsOf(dnsOrIP);
  return {
    dns: typeof dns === "string" && dns !== "" ? dns : undefined,
    ip: typeof ip === "string" && ip !== "" ? ip : undefined,
    port: typeof port === "number" ? port : 0,
  };
}

/** What is no text cannot be wanted either; `String` would call what the object calls its `toString`. */
function textOf(value: unknown): string {
  return typeof value === "string" ? value : JSON.stringify(value);
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null ? (value as Record<string, unknown>) : {};
}
