/** Reduces a Peer to the fields that the mesh reads. */

import { type Fields, fieldsOf, type RawObject } from "../../kube/index.ts";
import { CLUSTERMESH_LABELS, PEER_ANNOTATIONS, type PeerObject } from "../../mesh/index.ts";
import { creationOf } from "./node.ts";

type PeerSpec = NonNullable<PeerObject["spec"]>;
type PeerEndpoint = NonNullable<PeerSpec["endpoint"]>;

/**
 * A CRD without a schema admits fields of the wrong type. They become unparsable values, so that the mesh
 * reports them. Dropping them would be unsafe: a numeric preshared key would result in a tunnel without one.
 */
export function projectPeer(raw: RawObject): PeerObject {
  const { name, uid, labels } = raw.metadata;
  const annotations = pick(raw.metadata.annotations, Object.values(PEER_ANNOTATIONS));
  return {
    metadata: {
      name,
      uid,
      ...creationOf(raw),
      labels: pick(labels, Object.values(CLUSTERMESH_LABELS)),
      ...(annotations && { annotations }),
    },
    spec: peerSpec(fieldsOf(raw.spec)),
  };
}

/** Other labels and annotations are unused, and would take memory for each of thousands of Peers. */
function pick(
  all: RawObject["metadata"]["labels"],
  names: readonly string[],
): PeerObject["metadata"]["labels"] {
  const found = Object.entries(all ?? {}).filter(([name]) => names.includes(name));
  return found.length === 0 ? undefined : Object.fromEntries(found);
}

function peerSpec(spec: Fields): PeerSpec {
  const { allowedIPs, endpoint, publicKey, presharedKey, persistentKeepalive, access } = spec;
  return {
    allowedIPs: listOf(allowedIPs),
    publicKey: stringOf(publicKey),
    presharedKey: stringOf(presharedKey),
    persistentKeepalive: numberOf(persistentKeepalive),
    endpoint: isAbsent(endpoint) ? undefined : peerEndpoint(fieldsOf(endpoint)),
    ...(!isAbsent(access) && { access: peerAccess(fieldsOf(access)) }),
  };
}

function peerAccess({ allowedIPs, allow, expires }: Fields): PeerSpec["access"] {
  return { allowedIPs: listOf(allowedIPs), allow: listOf(allow), expires: stringOf(expires) };
}

/** Keeps both the current `dnsOrIP` form and the plain `ip` form of older Kilo versions. */
function peerEndpoint({ dnsOrIP, ip, port }: Fields): PeerEndpoint {
  const either = fieldsOf(dnsOrIP);
  return {
    dnsOrIP: isAbsent(dnsOrIP) ? undefined : { dns: stringOf(either.dns), ip: stringOf(either.ip) },
    ip: stringOf(ip),
    port: numberOf(port),
  };
}

/** Invalid as a key, address, prefix or DNS name. It replaces the value, which may be a secret. */
const WRONG_TYPE = "(wrong type)";

function listOf(value: unknown): string[] | undefined {
  if (isAbsent(value)) return undefined;
  return Array.isArray(value) ? value.map(elementOf) : [WRONG_TYPE];
}

function stringOf(value: unknown): string | undefined {
  return isAbsent(value) ? undefined : elementOf(value);
}

function elementOf(value: unknown): string {
  return typeof value === "string" ? value : WRONG_TYPE;
}

function numberOf(value: unknown): number | undefined {
  if (isAbsent(value)) return undefined;
  return typeof value === "number" ? value : Number.NaN;
}

function isAbsent(value: unknown): value is undefined | null {
  return value === undefined || value === null;
}
