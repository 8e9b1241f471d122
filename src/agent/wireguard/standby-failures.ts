/**
 * Separates the failed operations that only a failover needs. They are reported as problems, because no traffic
 * depends on them yet, and a node that was ready as a follower must stay ready as a standby. Pure.
 */
import type { ApplyFailure } from "../../linux/index.ts";
import {
  ownGateway,
  type Plan,
  PROBE_TABLE,
  type Problem,
  servesPeer,
  UNDERLAY_TABLE,
} from "../../mesh/index.ts";

/** The subject of a route or rule is written like the output of `ip`. */
const IN_STANDBY_TABLE = new RegExp(` (table|lookup) (${PROBE_TABLE}|${UNDERLAY_TABLE})$`);

/**
 * All of them share one problem, because there may be one for each remote gateway.
 * @param hasLink whether the WireGuard link exists, which a follower needs too
 */
export function standbyFailures(
  failures: readonly ApplyFailure[],
  plan: Plan,
  hasLink: boolean,
): { readonly failures: ReadonlySet<ApplyFailure>; readonly problems: readonly Problem[] } {
  const isSpare = failures.length > 0 && hasLink && isSpareStandby(plan);
  const tolerated = failures.filter(
    ({ part, subject }) =>
      IN_STANDBY_TABLE.test(subject) || (isSpare && (part === "mesh" || part === "device")),
  );
  const object = { kind: "Host", name: plan.topology.hostname } as const;
  return {
    failures: new Set(tolerated),
    problems: tolerated.slice(0, 1).map(({ message }) => ({ object, reason: "standby-failed", message })),
  };
}

/** Whether the host is a standby that serves no Peer, so that no traffic needs its WireGuard device. */
export function isSpareStandby({ leader, topology }: Plan): boolean {
  if (leader || ownGateway(topology) === undefined) return false;
  return !topology.peers.some(({ facts }) => servesPeer(topology, facts));
}
