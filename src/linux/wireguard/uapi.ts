/**
 * Encodes and decodes WireGuard's cross-platform userspace protocol (wireguard.com/xplatform). Keys are in
 * hex, not base64. Requests and replies end with an empty line.
 */
import { comparePrefixes, type Prefix, parsePrefix, uniquePrefixes } from "../../ip/index.ts";
import { mapInSteps, type Steps } from "../../mesh/index.ts";
import {
  type DeviceChange,
  type DeviceStatus,
  formatEndpoint,
  type PeerChange,
  type PeerStatus,
  type PublicKey,
  parseEndpoint,
  publicKeyFromBytes,
  publicKeyToBytes,
  SecretKey,
  type SocketEndpoint,
} from "../../wireguard/index.ts";
import { DeviceError } from "./errors.ts";

/** Enough for a few hundred nodes, where the device is polled every few seconds. Larger ones are polled rarely. */
const MAX_CACHED_VALUES = 1_024;

export const GET_REQUEST = "get=1\n\n";

const NO_KEY = "0".repeat(64);

/** The result contains secret keys, so it must never be logged. */
export function encodeSet(change: DeviceChange): string {
  const lines = ["set=1"];
  if (change.privateKey !== undefined) lines.push(`private_key=${hex(change.privateKey.reveal())}`);
  if (change.listenPort !== undefined) lines.push(`listen_port=${change.listenPort}`);
  for (const peer of change.peers) lines.push(...peerLines(peer));
  return `${lines.join("\n")}\n\n`;
}

/** Returns 0 on success, otherwise a positive errno. */
export function decodeSetReply(reply: string): number {
  const errno = /^errno=(-?\d{1,9})$/m.exec(reply)?.[1];
  if (errno === undefined) throw replyError("no errno in the reply to a set");
  return Math.abs(Number(errno));
}

/** Skips unknown fields, for compatibility with newer devices. Throws `DeviceError`. */
export function* decodeGet(reply: string): Steps<DeviceStatus> {
  const errno = decodeSetReply(reply);
  if (errno !== 0)
    throw new DeviceError("DEVICE_REFUSED", `cannot read the device (errno ${errno})`, { errno });
  const [header = "", ...sections] = reply.split(/^public_key=/m);
  const device: DeviceDraft = { privateKey: undefined, listenPort: 0 };
  forEachField(header, (key, value) => {
    if (key === "private_key") device.privateKey = readSecretKey(value);
    else if (key === "listen_port") device.listenPort = readNumber(key, value);
  });
  return { ...device, peers: yield* readPeers(sections) };
}

/** The peers of the last reply, by their text. */
let lastPeers: ReadonlyMap<string, readonly [text: string, peer: PeerStatus]> = new Map();

/** Most tunnels are idle, so most of a reply repeats the last one. */
function* readPeers(sections: readonly string[]): Steps<PeerStatus[]> {
  if (sections.length > MAX_CACHED_VALUES) return yield* mapInSteps(sections, readPeer);
  const entries = sections.map((text) => lastPeers.get(text) ?? ([copyOf(text), readPeer(text)] as const));
  lastPeers = new Map(entries.map((entry) => [entry[0], entry]));
  return entries.map(([, peer]) => peer);
}

/** A substring would keep the whole reply in memory, with the private key. */
function copyOf(text: string): string {
  return Buffer.from(text, "latin1").toString("latin1");
}

/** @param section starts with the value of `public_key` */
function readPeer(section: string): PeerStatus {
  const peer = emptyPeer(cachedPublicKey(section.split("\n", 1)[0] ?? ""));
  forEachField(section, (key, value) => readPeerField(key, value, peer));
  return { ...peer, allowedIPs: uniquePrefixes(peer.allowedIPs).sort(comparePrefixes) };
}

function forEachField(text: string, read: (key: string, value: string) => void): void {
  for (const line of text.split("\n")) {
    const split = line.indexOf("=");
    if (split >= 0) read(line.slice(0, split), line.slice(split + 1));
  }
}

function peerLines(peer: PeerChange): string[] {
  const lines = [`public_key=${hex(publicKeyToBytes(peer.publicKey))}`];
  if (peer.kind === "remove") return [...lines, "remove=true"];
  if (peer.kind === "update") lines.push("update_only=true");
  if (peer.presharedKey !== undefined) {
    lines.push(`preshared_key=${peer.presharedKey === null ? NO_KEY : hex(peer.presharedKey.reveal())}`);
  }
  if (peer.endpoint !== undefined) lines.push(`endpoint=${formatEndpoint(peer.endpoint)}`);
  if (peer.persistentKeepalive !== undefined) {
    lines.push(`persistent_keepalive_interval=${peer.persistentKeepalive}`);
  }
  if (peer.allowedIPs !== undefined) {
    if (peer.onlyAdds !== true) lines.push("replace_allowed_ips=true");
    lines.push(...peer.allowedIPs.map((prefix) => `allowed_ip=${prefix.text}`));
  }
  return lines;
}

interface DeviceDraft {
  privateKey: SecretKey | undefined;
  listenPort: number;
}

interface PeerDraft {
  publicKey: PublicKey;
  presharedKey: SecretKey | undefined;
  endpoint: SocketEndpoint | undefined;
  persistentKeepalive: number;
  latestHandshake: number;
  receivedBytes: number;
  sentBytes: number;
  allowedIPs: Prefix[];
}

function emptyPeer(publicKey: PublicKey): PeerDraft {
  return {
    publicKey,
    presharedKey: undefined,
    endpoint: undefined,
    persistentKeepalive: 0,
    latestHandshake: 0,
    receivedBytes: 0,
    sentBytes: 0,
    allowedIPs: [],
  };
}

function readPeerField(key: string, value: string, peer: PeerDraft): void {
  if (key === "preshared_key") peer.presharedKey = value === NO_KEY ? undefined : readSecretKey(value);
  else if (key === "endpoint") peer.endpoint = cachedEndpoint(value);
  else if (key === "persistent_keepalive_interval") peer.persistentKeepalive = readNumber(key, value);
  else if (key === "last_handshake_time_sec") peer.latestHandshake = readNumber(key, value);
  else if (key === "rx_bytes") peer.receivedBytes = readNumber(key, value);
  else if (key === "tx_bytes") peer.sentBytes = readNumber(key, value);
  else if (key === "allowed_ip") peer.allowedIPs.push(cachedPrefix(value));
}

const cachedPublicKey = cached(readPublicKey);
const cachedEndpoint = cached(readEndpoint);
const cachedPrefix = cached(readPrefix);

/** Each poll repeats the same values, and parsing them is most of its cost. */
function cached<Value>(read: (text: string) => Value): (text: string) => Value {
  const values = new Map<string, Value>();
  let misses = 0;
  return (text) => {
    const known = values.get(text);
    if (known !== undefined) return known;
    const value = read(text);
    // Clearing a full cache at once would make a large device pay for entries that it never finds again.
    if (++misses % (64 * MAX_CACHED_VALUES) === 0) values.clear();
    if (values.size < MAX_CACHED_VALUES) values.set(copyOf(text), value);
    return value;
  };
}

/** Ignores an endpoint with a zone (`[fe80::1%eth0]:51820`), which only this host can use. */
function readEndpoint(value: string): SocketEndpoint | undefined {
  const endpoint = parseEndpoint(value);
  return endpoint?.kind === "address" ? endpoint : undefined;
}

function readPrefix(value: string): Prefix {
  const prefix = parsePrefix(value);
  if (prefix === undefined) throw replyError("invalid allowed_ip");
  return prefix;
}

/** The error must not contain the value, which is secret. */
function readSecretKey(value: string): SecretKey | undefined {
  const key = SecretKey.fromBytes(readHex(value));
  if (key === undefined) throw replyError("invalid private or preshared key");
  return key.isZero() ? undefined : key;
}

function readPublicKey(value: string): PublicKey {
  const key = publicKeyFromBytes(readHex(value));
  if (key === undefined) throw replyError("invalid public_key");
  return key;
}

function readHex(value: string): Uint8Array {
  return /^[0-9a-fA-F]{64}$/.test(value) ? Buffer.from(value, "hex") : new Uint8Array(0);
}

function readNumber(key: string, value: string): number {
  const number = Number(value);
  if (!/^\d{1,20}$/.test(value)) throw replyError(`invalid ${key}`);
  return number;
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex");
}

function replyError(what: string): DeviceError {
  return new DeviceError("DEVICE_REPLY", `cannot parse the device's reply: ${what}`);
}
