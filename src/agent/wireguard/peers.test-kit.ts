/** WireGuard peers whose key and endpoint are derived from a number, and a monitor for them. */
import { makeAddress } from "../../ip/index.ts";
import type { HostDriver } from "../../linux/index.ts";
import type { Clock } from "../../runtime/index.ts";
import { createLogger } from "../../telemetry/index.ts";
import {
  type PeerStatus,
  type PublicKey,
  publicKeyFromBytes,
  socketEndpoint,
} from "../../wireguard/index.ts";
import { createAgentMetrics } from "../status/metrics.ts";
import { TunnelMonitor } from "./tunnel-monitor.ts";

/** A monitor that is only read, and never polls. */
export function monitorOf(readDevice: HostDriver["readDevice"], clock: Clock): TunnelMonitor {
  return new TunnelMonitor({
    host: { readDevice },
    device: { renew: async () => 0, announce: async () => 0, move: async () => {} },
    metrics: createAgentMetrics(),
    log: createLogger({ level: "none" }),
    clock,
  });
}

export function peer(n: number, latestHandshake: number): PeerStatus {
  return {
    publicKey: key(n),
    endpoint: endpointAt(n),
    allowedIPs: [],
    persistentKeepalive: 0,
    latestHandshake,
    receivedBytes: 0,
    sentBytes: 0,
  };
}

/** Address number n, port 51820. */
export function endpointAt(n: number) {
  return socketEndpoint(makeAddress(4, BigInt(n)), 51820);
}

/** 32 bytes of n. */
export function key(n: number): PublicKey {
  const parsed = publicKeyFromBytes(new Uint8Array(32).fill(n));
  if (parsed === undefined) throw new RangeError(`cannot make a key of ${n}`);
  return parsed;
}
