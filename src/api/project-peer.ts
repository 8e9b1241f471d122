/** What is kept of a Peer: its spec, in both shapes of the endpoint (src/mesh, PeerObject; report K-89). */

import type { RawObject } from "../kube/index.ts";
import { type Fields, fieldsOf } from "../kube/index.ts";
import { CLUSTERMESH_LABELS, type PeerObject } from "../mesh/index.ts";

type PeerSpec = NonNullable<PeerObject["spec"]>;
type PeerEndpoint = NonNullable<PeerSpec["endpoint"]>;

/**
 * The projection of Peers. A field of a wrong type (a CRD without schema lets it in) becomes what nobody can read, so that the mesh names it: left
 * out in silence, a preshared key that is a number would make a tunnel without one.
 */
export function projectPeer(raw: RawObject): PeerObject {
  const { name, uid, labels } = raw.metadata;
  return {
    metadata: { name, uid, labels: clustermeshLabels(labels) },
    spec: peerSpec(fieldsOf(raw.spec)),
  };
}

/** Other labels are nobody's business here, and would be kept in memory for each of thousands of Peers. */
function clustermeshLabels(labels: RawObject["metadata"]["labels"]): PeerObject["metadata"]["labels"] {
  const names: readonly string[] = Object.values(CLUSTERMESH_LABELS);
  const found = Object.entries(labels ?? {}).filter(([name]) => names.includes(name));
  return found.length === 0 ? undefined : Object.fromEntries(found);
}

function peerSpec(spec: Fields): PeerSpec {
  const { allowedIPs, endpoint, publicKey, presharedKey, persistentKeepalive } = spec;
  return {
    allowedIPs: listOf(allowedIPs),
    publicKey: stringOf(publicKey),
    presharedKey: stringOf(presharedKey),
    persistentKeepalive: numberOf(persistentKeepalive),
    endpoint: isAbsent(endpoint) ? undefined : peerEndpoint(fieldsOf(endpoint)),
  };
}

function peerEndpoint({ dnsOrIP, ip, port }: Fields): PeerEndpoint {
  const either = fieldsOf(dnsOrIP);
  return {
    dnsOrIP: isAbsent(dnsOrIP) ? undefined : { dns: stringOf(either.dns), ip: stringOf(either.ip) },
    ip: stringOf(ip),
    port: numberOf(port),
  };
}

/** In place of a text: no key, address, prefix or name. Not the value itself, which may be a secret. */
const UNREADABLE = "(wrong type)";

function listOf(value: unknown): string[] | undefined {
  if (isAbsent(value)) return undefined;
  return Array.isArray(value) ? value.map(elementOf) : [UNREADABLE];
}

function stringOf(value: unknown): string | undefined {
  return isAbsent(value) ? undefined : elementOf(value);
}

function elementOf(value: unknown): string {
  return typeof value === "string" ? value : UNREADABLE;
}

function numberOf(value: unknown): number | undefined {
  if (isAbsent(value)) return undefined;
  return typeof value === "number" ? value : Number.NaN;
}

function isAbsent(value: unknown): value is undefined | null {
  return value === undefined || value === null;
}
