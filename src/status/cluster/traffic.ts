/** Sums and rates of WireGuard's byte counters. */
import type { Traffic } from "./model.ts";

/** Adds the rates since an earlier reading, unless a counter has restarted or the clock was set back. */
export function withRates(traffic: Traffic, earlier: Traffic | undefined, elapsedMs: number): Traffic {
  if (earlier === undefined || elapsedMs <= 0) return traffic;
  const received = traffic.receivedBytes - earlier.receivedBytes;
  const sent = traffic.sentBytes - earlier.sentBytes;
  if (received < 0 || sent < 0) return traffic;
  return {
    ...traffic,
    receivedBytesPerSecond: Math.round((received * 1_000) / elapsedMs),
    sentBytesPerSecond: Math.round((sent * 1_000) / elapsedMs),
  };
}

export function withoutRates({ receivedBytes, sentBytes }: Traffic): Traffic {
  return { receivedBytes, sentBytes };
}

/** Has rates only if every part has them. */
export function sumTraffic(parts: readonly Traffic[]): Traffic {
  const sum = (field: keyof Traffic) => parts.reduce((total, part) => total + (part[field] ?? 0), 0);
  const hasRates = parts.length > 0 && parts.every((part) => part.sentBytesPerSecond !== undefined);
  return {
    receivedBytes: sum("receivedBytes"),
    sentBytes: sum("sentBytes"),
    ...(hasRates && {
      receivedBytesPerSecond: sum("receivedBytesPerSecond"),
      sentBytesPerSecond: sum("sentBytesPerSecond"),
    }),
  };
}
