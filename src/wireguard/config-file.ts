/** Renders the INI format that `wg setconf`, wg-quick and the WireGuard apps read. */
import type { InterfaceAddress } from "../ip/index.ts";
import type { DeviceConfig, PeerConfig } from "./device.ts";
import { type Endpoint, formatEndpoint } from "./endpoint.ts";
import { nonZeroKey, type SecretKey } from "./key.ts";

/** Unlike a device's peer, a peer in a file may have a DNS name as its endpoint. */
export interface ConfigFilePeer extends Omit<PeerConfig, "endpoint"> {
  readonly endpoint?: Endpoint | undefined;
}

export interface ConfigFile extends Omit<DeviceConfig, "peers"> {
  readonly peers: readonly ConfigFilePeer[];
}

export interface RenderOptions {
  /** Write the `[Interface]` section. `kgctl showconf peer` has none. @default true */
  readonly interface?: boolean | undefined;
  /** Write the private key. By default the line is omitted. */
  readonly revealPrivateKey?: boolean | undefined;
  /** Write preshared keys. By default a comment takes their place. */
  readonly revealPresharedKeys?: boolean | undefined;
  /** Settings that only wg-quick and the WireGuard apps understand. `wg setconf` rejects them. */
  readonly quick?: WgQuickSettings | undefined;
}

export interface WgQuickSettings {
  readonly addresses: readonly InterfaceAddress[];
  /** Omit to let wg-quick choose. */
  readonly mtu?: number | undefined;
}

/**
 * Matches the output of Kilo's `showconf`: a blank line between sections, peers and allowed IPs in the given
 * order, and a keepalive line for every peer.
 */
export function renderConfig(config: ConfigFile, options: RenderOptions = {}): string {
  const sections = config.peers.map((peer) => peerLines(peer, options));
  if (options.interface !== false) sections.unshift(interfaceLines(config, options));
  return sections.map((lines) => `${lines.join("\n")}\n`).join("\n");
}

function interfaceLines(config: ConfigFile, options: RenderOptions): string[] {
  const lines = ["[Interface]"];
  const privateKey = options.revealPrivateKey === true ? nonZeroKey(config.privateKey) : undefined;
  if (privateKey !== undefined) lines.push(`PrivateKey = ${privateKey.revealText()}`);
  lines.push(`ListenPort = ${config.listenPort}`);
  if (options.quick !== undefined) lines.push(...quickLines(options.quick));
  return lines;
}

function quickLines(quick: WgQuickSettings): string[] {
  const lines: string[] = [];
  if (quick.addresses.length > 0) {
    lines.push(`Address = ${quick.addresses.map((address) => address.text).join(", ")}`);
  }
  if (quick.mtu !== undefined) lines.push(`MTU = ${quick.mtu}`);
  return lines;
}

function peerLines(peer: ConfigFilePeer, options: RenderOptions): string[] {
  const lines = ["[Peer]"];
  if (peer.allowedIPs.length > 0) {
    lines.push(`AllowedIPs = ${peer.allowedIPs.map((prefix) => prefix.text).join(", ")}`);
  }
  if (peer.endpoint !== undefined) lines.push(`Endpoint = ${formatEndpoint(peer.endpoint)}`);
  lines.push(`PersistentKeepalive = ${peer.persistentKeepalive}`);
  const presharedKey = nonZeroKey(peer.presharedKey);
  if (presharedKey !== undefined) lines.push(presharedKeyLine(presharedKey, options));
  lines.push(`PublicKey = ${peer.publicKey}`);
  return lines;
}

function presharedKeyLine(key: SecretKey, options: RenderOptions): string {
  return options.revealPresharedKeys === true
    ? `PresharedKey = ${key.revealText()}`
    : `# PresharedKey = ${key}`;
}
