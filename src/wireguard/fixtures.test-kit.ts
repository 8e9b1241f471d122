/** Builders for keys, prefixes, peers and devices in tests. */
import assert from "node:assert/strict";
import { type Prefix, parsePrefix } from "../ip/index.ts";
import type { DeviceConfig, DeviceStatus, PeerConfig, PeerStatus } from "./device.ts";
import { parseEndpoint, type SocketEndpoint } from "./endpoint.ts";
import { type PublicKey, publicKeyFromBytes, SecretKey } from "./key.ts";

/** The current time in tests, in Unix seconds. */
export const NOW = 1_800_000_000;

/** Returns a distinct public key for each positive integer. */
export function key(number: number): PublicKey {
  const result = publicKeyFromBytes(bytes(number));
  assert.ok(result !== undefined);
  return result;
}

/** Returns a distinct secret key for each integer. 0 gives the all-zero key. */
export function secret(number: number): SecretKey {
  const result = SecretKey.fromBytes(bytes(number));
  assert.ok(result !== undefined);
  return result;
}

export function prefixes(...texts: readonly string[]): Prefix[] {
  return texts.map((text) => {
    const prefix = parsePrefix(text);
    assert.ok(prefix !== undefined, text);
    return prefix;
  });
}

export function endpoint(text: string): SocketEndpoint {
  const parsed = parseEndpoint(text);
  assert.ok(parsed?.kind === "address", text);
  return parsed;
}

export function peer(
  number: number,
  allowedIPs: readonly string[],
  rest: Partial<PeerConfig> = {},
): PeerConfig {
  return { publicKey: key(number), allowedIPs: prefixes(...allowedIPs), persistentKeepalive: 0, ...rest };
}

export function config(...peers: readonly PeerConfig[]): DeviceConfig {
  return { listenPort: 51820, peers };
}

/** Builds a device status. `observed[i]` overrides the runtime fields of `peers[i]`. */
export function status(
  peers: readonly PeerConfig[],
  observed: readonly Partial<PeerStatus>[] = [],
): DeviceStatus {
  return {
    listenPort: 51820,
    peers: peers.map((given, i) => ({
      ...given,
      latestHandshake: NOW - 10,
      receivedBytes: 4000,
      sentBytes: 5000,
      ...observed[i],
    })),
  };
}

function bytes(number: number): Uint8Array {
  const result = new Uint8Array(32);
  new DataView(result.buffer).setUint32(4, number);
  return result;
}
