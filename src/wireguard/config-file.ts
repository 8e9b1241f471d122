/**
 * The only writer of the INI format that `wg setconf`, wg-quick and the WireGuard apps read. wg-quick runs the
 * hooks of any `[Interface]` section as root, so no value or comment may start a line of its own.
 */
import { printable } from "../text/index.ts";
import type { PeerConfig } from "./device.ts";
import { type Endpoint, formatEndpoint } from "./endpoint.ts";
import { nonZeroKey, type SecretKey } from "./key.ts";

export interface ConfigFile {
  readonly interface?: ConfigFileInterface | undefined;
  readonly peers: readonly ConfigFilePeer[];
}

/** `wg setconf` accepts only the key and the port. The other settings are for wg-quick and the apps. */
export interface ConfigFileInterface {
  /** Written in clear. */
  readonly privateKey?: SecretKey | Placeholder | undefined;
  readonly listenPort?: number | undefined;
  readonly addresses?: readonly string[] | Placeholder | undefined;
  /** Follows the addresses. */
  readonly comment?: string | undefined;
  /** Servers and search domains. */
  readonly dns?: readonly string[] | undefined;
  readonly mtu?: number | undefined;
}

/** Comments a setting out, and explains it in place of its value. */
export interface Placeholder {
  readonly placeholder: string;
}

export interface ConfigFilePeer extends Omit<PeerConfig, "endpoint"> {
  /** Unlike a device's peer, a peer in a file may have a DNS name. */
  readonly endpoint?: Endpoint | undefined;
  /** Precedes the section. */
  readonly comment?: string | undefined;
}

export interface RenderOptions {
  /** Write preshared keys. By default a placeholder is written. */
  readonly revealPresharedKeys?: boolean | undefined;
  /** Omit the blank lines and the comments between sections. */
  readonly compact?: boolean | undefined;
}

/**
 * Returns the lines of the file. They match Kilo's `showconf`: a blank line between sections, peers and allowed
 * IPs in the given order, and a keepalive line for every peer.
 */
export function configLines(file: ConfigFile, options: RenderOptions = {}): string[] {
  const sections = file.peers.map((peer) => peerLines(peer, options));
  if (file.interface !== undefined) sections.unshift(interfaceLines(file.interface));
  return sections
    .flatMap((lines, index) => (index === 0 || options.compact ? lines : ["", ...lines]))
    .map(printable);
}

function interfaceLines(section: ConfigFileInterface): string[] {
  const { privateKey: key } = section;
  return [
    "[Interface]",
    ...setting("PrivateKey", key && "placeholder" in key ? key : nonZeroKey(key)?.revealText()),
    ...setting("ListenPort", section.listenPort),
    ...setting("Address", section.addresses),
    ...comment(section.comment),
    ...setting("DNS", section.dns),
    ...setting("MTU", section.mtu),
  ];
}

function peerLines(peer: ConfigFilePeer, { revealPresharedKeys, compact }: RenderOptions): string[] {
  const key = nonZeroKey(peer.presharedKey);
  const allowedIPs = peer.allowedIPs.map(({ text }) => text);
  return [
    ...(compact ? [] : comment(peer.comment)),
    "[Peer]",
    ...setting("AllowedIPs", allowedIPs),
    ...setting("Endpoint", peer.endpoint && formatEndpoint(peer.endpoint)),
    ...setting("PersistentKeepalive", peer.persistentKeepalive),
    ...setting("PresharedKey", key && (revealPresharedKeys ? key.revealText() : { placeholder: "hidden" })),
    ...setting("PublicKey", peer.publicKey),
  ];
}

/** A setting without a value is omitted. */
function setting(name: string, value: string | number | readonly string[] | Placeholder = []): string[] {
  if (typeof value === "object" && "placeholder" in value) return comment(`${name} = (${value.placeholder})`);
  const text = [value].flat().join(", ");
  return text === "" ? [] : [`${name} = ${text}`];
}

function comment(text: string | undefined): string[] {
  return text ? [`# ${text}`] : [];
}
