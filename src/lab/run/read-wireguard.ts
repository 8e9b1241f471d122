import type { KeyOwners } from "./key-owners.ts";
import type { HostReport } from "./report-schema.ts";

type Device = HostReport["wireguard"][number];

/**
 * Parses `wg show all dump` after its secret fields have been removed. Fields are separated by tabs:
 * - device: link, public key, port
 * - peer: link, public key, endpoint, allowed IPs, last handshake, bytes received, bytes sent, keepalive
 *
 * @param now Unix seconds
 */
export function readDevices(text: string, owners: KeyOwners, now: number): Device[] {
  const lines = text
    .split("\n")
    .filter((line) => line.includes("\t"))
    .map((line) => line.split("\t"));
  return lines
    .filter((fields) => fields.length === 3)
    .map(([link = "", publicKey = "", port = "0"]) => ({
      link,
      publicKey,
      port: Number(port),
      peers: lines
        .filter((fields) => fields.length === 8 && fields[0] === link)
        .map((fields) => readPeer(fields, owners, now))
        .sort((a, b) => ((a.name ?? a.publicKey) < (b.name ?? b.publicKey) ? -1 : 1)),
    }));
}

function readPeer(fields: readonly string[], owners: KeyOwners, now: number): Device["peers"][number] {
  const [, publicKey = "", endpoint, allowedIPs, handshake, received, sent, keepalive] = fields;
  const name = owners.get(publicKey);
  return {
    publicKey,
    ...(name !== undefined && { name }),
    ...(endpoint !== undefined && endpoint !== "(none)" && { endpoint }),
    allowedIPs: allowedIPs === undefined || allowedIPs === "(none)" ? [] : allowedIPs.split(",").sort(),
    persistentKeepalive: Number(keepalive) || 0,
    // Zero means that there was no handshake. With a shifted clock the age can be negative.
    ...(Number(handshake) > 0 && { handshakeAge: Math.round(now - Number(handshake)) }),
    received: Number(received),
    sent: Number(sent),
  };
}
