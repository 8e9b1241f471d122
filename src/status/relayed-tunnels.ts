/** The tunnels that run through a relay, and how to give them a direct path. */
import type { NodeFacts } from "../mesh/index.ts";
import { listOf } from "./doctor/findings.ts";
import type { LiveStatus, RelayStatus } from "./live-status.ts";
import { areBothBehindNat, lossFix, type TunnelHistory, udpTarget } from "./tunnel-loss.ts";

export interface RelayedTunnel extends RelayStatus {
  readonly from: string;
  readonly to: string;
  /** It carries no traffic until a failover. */
  readonly isStandby: boolean;
}

/** @param candidates the direct endpoints of the remote node */
export function explainRelay(
  via: string,
  [own, remote]: readonly [NodeFacts | undefined, NodeFacts],
  candidates: readonly string[],
  history: TunnelHistory,
): RelayStatus {
  if (areBothBehindNat(own, remote, history))
    return { via, cause: "both-behind-nat", fix: lossFix("nat", remote.name, "", "") };
  const fix = `Allow ${udpTarget(candidates)} (${remote.name}) from ${own?.name}, and the opposite direction, in host firewalls, security groups and routers.`;
  return { via, cause: "direct-path-fails", fix };
}

/** What one agent reports. A relay through which no handshake has completed is only being tried. */
export function relayedTunnelsOf(from: string, live: LiveStatus | undefined): RelayedTunnel[] {
  return [live?.tunnels, live?.standbyTunnels].flatMap((tunnels = [], index) =>
    tunnels.flatMap(({ owner, relay, latestHandshake }) =>
      owner && relay && latestHandshake > 0 ? { from, to: owner.name, ...relay, isStandby: index > 0 } : [],
    ),
  );
}

/** Both ends report a tunnel. This keeps the first by name, and puts the tunnels that carry traffic first. */
export function uniqueRelayed(all: readonly RelayedTunnel[]): RelayedTunnel[] {
  const sortKey = ({ isStandby, from, to }: RelayedTunnel) => `${Number(isStandby)} ${from} ${to}`;
  const unique = new Map<string, RelayedTunnel>();
  for (const tunnel of all.toSorted((a, b) => (sortKey(a) < sortKey(b) ? -1 : 1))) {
    const pair = [tunnel.from, tunnel.to].sort().join(" ");
    if (!unique.has(pair)) unique.set(pair, tunnel);
  }
  return [...unique.values()];
}

/** Describes tunnels that have the same relay, cause and role. */
export function relayMessage(group: readonly [RelayedTunnel, ...RelayedTunnel[]]): string {
  const [{ via, cause, isStandby }] = group;
  const pairs = listOf(group.map(({ from, to }) => `${from} <-> ${to}`));
  const tunnels = `${isStandby ? "standby " : ""}${group.length > 1 ? `tunnels ${pairs} run` : `tunnel ${pairs} runs`}`;
  const reason = cause === "both-behind-nat" ? "both ends are behind NAT" : "no direct path answers";
  return `the ${tunnels} through the relay ${via}, because ${reason}`;
}

export function relayGroupKey({ via, cause, isStandby }: RelayedTunnel): string {
  return `${via} ${cause} ${isStandby}`;
}
