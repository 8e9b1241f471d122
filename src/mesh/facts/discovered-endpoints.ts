/**
 * The `discovered-endpoints` annotation. A node publishes the endpoints that its device has learned, so that
 * other nodes can reach peers behind NAT.
 */
import { isLocal, parseAddress } from "../../ip/index.ts";
import {
  isSessionAlive,
  type PublicKey,
  parsePort,
  parsePublicKey,
  type SocketEndpoint,
  socketEndpoint,
} from "../../wireguard/index.ts";

export interface DiscoveredEndpoint {
  readonly publicKey: PublicKey;
  readonly endpoint: SocketEndpoint;
}

/** An endpoint as this host's device reports it. */
export interface LearnedEndpoint {
  readonly publicKey: PublicKey;
  readonly endpoint: SocketEndpoint;
  /** Unix seconds. */
  readonly latestHandshake: number;
  /**
   * When the peer's receive counter last increased, in Unix seconds. If undefined, only the session counts.
   */
  readonly lastReceivedAt?: number | undefined;
  /**
   * When the endpoint that other nodes publish for this peer last changed, in Unix seconds, or 0 if it never
   * did. If undefined, silence alone makes the endpoint outdated.
   */
  readonly publishedSince?: number | undefined;
}

/**
 * Returns the entries sorted by key, or undefined if the text is not a JSON object. Entries with an invalid
 * key or an unusable address are skipped.
 */
export function readDiscoveredEndpoints(text: string): DiscoveredEndpoint[] | undefined {
  if (text === "" || text === "{}") return [];
  const value = parseJson(text);
  if (typeof value !== "object" || value === null || Array.isArray(value)) return undefined;
  const found: DiscoveredEndpoint[] = [];
  for (const [keyText, entry] of Object.entries(value)) {
    const publicKey = parsePublicKey(keyText);
    const endpoint = readUdpAddress(entry);
    if (publicKey !== undefined && endpoint !== undefined) found.push({ publicKey, endpoint });
  }
  return found.sort(byKey);
}

/** Produces exactly the text that Kilo writes. */
export function formatDiscoveredEndpoints(endpoints: readonly DiscoveredEndpoint[]): string {
  const entries = [...endpoints].sort(byKey).map(({ publicKey, endpoint }) => {
    return [publicKey, { IP: endpoint.address.text, Port: endpoint.port, Zone: "" }] as const;
  });
  return JSON.stringify(Object.fromEntries(entries));
}

/**
 * After this many keepalive intervals without a packet, a peer may have moved, long before its session
 * expires. The value tolerates two lost or late keepalives.
 */
const SILENT_INTERVALS = 2.5;

/** The agent notices a received packet when it next reads the device, at the latest on the next resync. */
const OBSERVATION_DELAY_SECONDS = 30;

/**
 * Whether a learned endpoint is still current. It is not if the session has expired, or if the peer is silent
 * and other nodes have since published a new endpoint for it. Silence alone proves nothing: WireGuard
 * postpones a keepalive on every received packet, so if both ends have one, only one end sends them.
 * @param persistentKeepalive the peer's interval in seconds, or 0
 */
export function isEndpointCurrent(entry: LearnedEndpoint, persistentKeepalive: number, now: number): boolean {
  const { latestHandshake, lastReceivedAt, publishedSince } = entry;
  if (!isSessionAlive(latestHandshake, now)) return false;
  if (persistentKeepalive === 0 || lastReceivedAt === undefined) return true;
  const isSilent = Math.abs(now - lastReceivedAt) >= SILENT_INTERVALS * persistentKeepalive;
  return (
    !isSilent || (publishedSince !== undefined && publishedSince < lastReceivedAt - OBSERVATION_DELAY_SECONDS)
  );
}

/**
 * Returns the current endpoints of roaming peers, sorted by key. No node would use those of other peers.
 * @param roaming the keepalive interval of each peer that has one
 */
export function publishableEndpoints(
  learned: readonly LearnedEndpoint[],
  roaming: ReadonlyMap<PublicKey, number>,
  now: number,
): DiscoveredEndpoint[] {
  return learned
    .filter((entry) => {
      const keepalive = roaming.get(entry.publicKey);
      return keepalive !== undefined && isEndpointCurrent(entry, keepalive, now);
    })
    .map(({ publicKey, endpoint }) => ({ publicKey, endpoint }))
    .sort(byKey);
}

function readUdpAddress(value: unknown): SocketEndpoint | undefined {
  if (typeof value !== "object" || value === null) return undefined;
  const { IP: ip, Port: port } = value as { IP?: unknown; Port?: unknown };
  const address = typeof ip === "string" ? parseAddress(ip) : undefined;
  if (address === undefined || isLocal(address)) return undefined;
  const validPort = parsePort(String(port));
  return validPort === undefined ? undefined : socketEndpoint(address, validPort);
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

export function byKey(a: DiscoveredEndpoint, b: DiscoveredEndpoint): number {
  return a.publicKey < b.publicKey ? -1 : 1;
}
