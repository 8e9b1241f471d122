/** Keys and peers for the device tests. */
import assert from "node:assert/strict";
import { parsePrefix } from "../../../../src/ip/index.ts";
import {
  type PeerChange,
  type PublicKey,
  parseEndpoint,
  SecretKey,
} from "../../../../src/wireguard/index.ts";

/** A valid private key derived from one byte. */
export function keyOf(byte: number): SecretKey {
  const bytes = new Uint8Array(32).fill(byte);
  bytes[0] = byte & 0xf8;
  bytes[31] = 64 | byte;
  const made = SecretKey.fromBytes(bytes);
  assert.ok(made !== undefined);
  return made;
}

/** Builds a change that adds a peer. `allowed` is a space-separated list of prefixes. */
export function peer(publicKey: PublicKey, allowed: string, endpoint?: string, persistentKeepalive = 0) {
  const allowedIPs = allowed.split(" ").map((text) => {
    const prefix = parsePrefix(text);
    assert.ok(prefix !== undefined, text);
    return prefix;
  });
  const parsed = endpoint === undefined ? undefined : parseEndpoint(endpoint);
  return {
    kind: "add",
    publicKey,
    allowedIPs,
    persistentKeepalive,
    ...(parsed?.kind === "address" ? { endpoint: parsed } : {}),
  } satisfies PeerChange;
}
