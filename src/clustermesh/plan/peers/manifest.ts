/**
 * The name and the canonical JSON text of a Peer. The text is both the body of a server-side apply and the
 * form in which desired and observed Peers are compared.
 */
import { createHash } from "node:crypto";
import { PEER_ANNOTATIONS } from "../../../mesh/index.ts";
import { parsePublicKey } from "../../../wireguard/index.ts";
import { CLUSTER_MESH_GROUP, CLUSTER_MESH_VERSION, PEER_LABELS } from "../../api/names.ts";
import type { ObservedPeer } from "../model.ts";

/** The Kubernetes limit for object names. */
const MAX_NAME_LENGTH = 253;
const DIGEST_LENGTH = 16;

/**
 * A hub with 50 clusters of 200 nodes has 10,000 distinct Peers in 490,000 copies. At this limit the table is
 * cleared, which bounds its memory; Peers that were already interned stay shared.
 */
const MAX_INTERNED_PEERS = 50_000;

/**
 * Returns `<mesh>--<source>--<node>` as a valid object name. A name that is too long is truncated and ends in
 * a digest. This must match kilo-clustermesh-operator, so that an upgrade finds the existing Peers.
 */
export function peerName(mesh: string, source: string, node: string): string {
  const raw = `${mesh}--${source}--${node}`;
  const sanitized = raw
    .toLowerCase()
    .replaceAll(/[^a-z0-9.-]/g, "-")
    .replace(/^[-.]+/, "")
    .replace(/[-.]+$/, "");
  if (sanitized.length <= MAX_NAME_LENGTH) return sanitized;
  const head = sanitized.slice(0, MAX_NAME_LENGTH - DIGEST_LENGTH - 1).replace(/[-.]+$/, "");
  const digest = createHash("sha256").update(raw).digest("hex");
  return `${head}-${digest.slice(0, DIGEST_LENGTH)}`;
}

type Annotations = Readonly<Record<string, string | undefined>>;

const ANNOTATION_NAMES = Object.values(PEER_ANNOTATIONS);

/** The fields of a Peer that the controller manages. A preshared key added by a user is left alone. */
export interface PeerFields {
  readonly name: string;
  readonly mesh?: string | undefined;
  readonly source?: string | undefined;
  readonly owner?: string | undefined;
  /** Only `PEER_ANNOTATIONS` are used. */
  readonly annotations?: Annotations | undefined;
  /** In any order. */
  readonly allowedIPs: readonly string[];
  readonly endpoint?:
    | { readonly dns?: string | undefined; readonly ip?: string | undefined; readonly port: number }
    | undefined;
  /** Seconds; 0 disables it. */
  readonly persistentKeepalive: number;
  readonly publicKey: string;
}

/** The structure of a Peer's text. */
interface PeerManifest {
  readonly metadata: {
    readonly name: string;
    readonly labels: Annotations;
    readonly annotations?: Annotations;
  };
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

/** Equal fields give equal texts. Undefined fields are omitted. */
export function peerText(fields: PeerFields): string {
  const { dns, ip, port } = fields.endpoint ?? {};
  const annotations = ANNOTATION_NAMES.map((name) => [name, fields.annotations?.[name]]).filter(
    ([, value]) => value !== undefined,
  );
  return JSON.stringify({
    apiVersion: `${CLUSTER_MESH_GROUP}/${CLUSTER_MESH_VERSION}`,
    kind: "Peer",
    metadata: {
      name: fields.name,
      labels: {
        [PEER_LABELS.mesh]: fields.mesh,
        [PEER_LABELS.source]: fields.source,
        [PEER_LABELS.owner]: fields.owner,
      },
      annotations: annotations.length === 0 ? undefined : Object.fromEntries(annotations),
    },
    spec: {
      allowedIPs: [...fields.allowedIPs].sort(),
      endpoint: fields.endpoint === undefined ? undefined : { dnsOrIP: { dns, ip }, port },
      persistentKeepalive: fields.persistentKeepalive,
      publicKey: fields.publicKey,
    },
  });
}

export function allowedIPsOf(text: string): readonly string[] {
  return (JSON.parse(text) as PeerManifest).spec.allowedIPs;
}

/** Whether two texts have the same key and allowed IPs, so that no other write has to wait for the change. */
export function haveSameClaims(a: string, b: string): boolean {
  const claims = (text: string) => {
    const { publicKey, allowedIPs } = (JSON.parse(text) as PeerManifest).spec;
    return [publicKey, ...new Set(allowedIPs)].join();
  };
  return claims(a) === claims(b);
}

/** Returns a merge patch that replaces a Peer's whole endpoint and its managed annotations with those in `text`. */
export function repairPatch(text: string): unknown {
  const { metadata, spec } = JSON.parse(text) as PeerManifest;
  const { endpoint = null } = spec;
  const annotations = ANNOTATION_NAMES.map((name) => [name, metadata.annotations?.[name] ?? null]);
  const dnsOrIP = { dns: null, ip: null, ...endpoint?.dnsOrIP };
  return {
    metadata: { annotations: Object.fromEntries(annotations) },
    spec: { endpoint: endpoint && { ...endpoint, dnsOrIP } },
  };
}

/**
 * Lists the first allowed IP once more for each annotation that must not outlive this controller. Agents ignore that.
 * Older controllers do not compare annotations that they do not know, but the repetition makes them apply the Peer again
 * after a rollback, which removes them.
 */
export function desiredPeerText(fields: PeerFields): string {
  const unique = [...new Set(fields.allowedIPs)].sort();
  const repeated = [PEER_ANNOTATIONS.gateways, PEER_ANNOTATIONS.checkIns].flatMap((name) =>
    fields.annotations?.[name] === undefined ? [] : unique.slice(0, 1),
  );
  return peerText({ ...fields, allowedIPs: [...repeated, ...unique] });
}

export function withAnnotations(
  text: string,
  change: (annotations: Annotations | undefined) => Annotations,
): string {
  const fields = managedFields(JSON.parse(text) as PeerManifest);
  return desiredPeerText({ ...fields, annotations: change(fields.annotations) });
}

/** Replaces the allowed IPs and the owner label in a Peer's text. */
export function withAllowedIPs(text: string, allowedIPs: readonly string[], owner: string): string {
  return peerText({ ...managedFields(JSON.parse(text) as PeerManifest), allowedIPs, owner });
}

/** A Peer as the API server returns it. Its spec has not been validated. */
export interface RawPeer {
  readonly metadata: {
    readonly name: string;
    readonly labels?: Annotations | undefined;
    readonly annotations?: Annotations | undefined;
  };
  readonly spec?: unknown;
}

export function parseObservedPeer(raw: RawPeer): ObservedPeer {
  const fields = managedFields(raw);
  const { name, mesh, source, owner } = fields;
  const peer = {
    name,
    publicKey: parsePublicKey(fields.publicKey),
    mesh,
    source,
    owner,
    text: peerText(fields),
  };
  const probeAddress = fields.annotations?.[PEER_ANNOTATIONS.probeAddress];
  const isStandby =
    probeAddress !== undefined && fields.allowedIPs.every((each) => each.startsWith(`${probeAddress}/`));
  return isStandby ? { ...peer, isStandby } : peer;
}

/** Returns a Peer parser that yields one object for equal Peers. Share it between clusters to save memory. */
export function createPeerInterner(): (raw: RawPeer) => ObservedPeer {
  const interned = new Map<string, ObservedPeer>();
  return (raw) => {
    const peer = parseObservedPeer(raw);
    const existing = interned.get(peer.text);
    if (existing !== undefined) return existing;
    if (interned.size >= MAX_INTERNED_PEERS) interned.clear();
    interned.set(peer.text, peer);
    return peer;
  };
}

function managedFields(raw: RawPeer): PeerFields {
  const labels = raw.metadata.labels ?? {};
  const { allowedIPs, endpoint, persistentKeepalive, publicKey } = asRecord(raw.spec);
  return {
    name: raw.metadata.name,
    mesh: labels[PEER_LABELS.mesh],
    source: labels[PEER_LABELS.source],
    owner: labels[PEER_LABELS.owner],
    annotations: raw.metadata.annotations,
    allowedIPs: Array.isArray(allowedIPs) ? allowedIPs.map(asString) : [],
    endpoint: endpointFields(endpoint),
    persistentKeepalive: typeof persistentKeepalive === "number" ? persistentKeepalive : 0,
    publicKey: typeof publicKey === "string" ? publicKey : "",
  };
}

function endpointFields(value: unknown): PeerFields["endpoint"] {
  if (value === undefined || value === null) return undefined;
  const { dnsOrIP, port } = asRecord(value);
  const { dns, ip } = asRecord(dnsOrIP);
  return {
    dns: typeof dns === "string" && dns !== "" ? dns : undefined,
    ip: typeof ip === "string" && ip !== "" ? ip : undefined,
    port: typeof port === "number" ? port : 0,
  };
}

/** Avoids `String`, which throws for an object with a `toString` field that is not a function. */
function asString(value: unknown): string {
  return typeof value === "string" ? value : JSON.stringify(value);
}

function asRecord(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null ? (value as Record<string, unknown>) : {};
}
