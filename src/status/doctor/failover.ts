/** Reports what keeps a location from failing over. The mesh still works, so these are warnings. */
import type { FailoverProblem, FailoverStatus } from "../failover-status.ts";
import { liveStatuses, type MeshEvidence } from "./evidence.ts";
import { type Finding, groupBy, nodeObjects } from "./findings.ts";

const FIXES: Readonly<Record<FailoverProblem["reason"], string>> = {
  "failover-messages-blocked":
    "Allow the failover port (UDP, `failover.port`) between the nodes of a location and on the WireGuard link.",
  "failover-port-unavailable":
    "Stop the program that uses the port, or change `failover.port` for all agents.",
  "failover-probes-blocked":
    "Allow ICMP echo between the nodes of a location, through the leader, and on the WireGuard link.",
};

/** @param explained nodes that already have an error, which is likely to stop their probes too */
export function failoverFindings({ agents }: MeshEvidence, explained: ReadonlySet<string>): Finding[] {
  const reports = liveStatuses(agents).flatMap(([node, { failover }]) =>
    failover === undefined || explained.has(node) || explained.has(failover.leader) ? [] : { node, failover },
  );
  return [...problemFindings(reports), ...reports.flatMap(unreadyStandby)];
}

interface Report {
  readonly node: string;
  readonly failover: FailoverStatus;
}

/** Every path works meanwhile, so no other check would show that the location has lost its spare. */
function unreadyStandby({ node, failover: { preferred, leader, standby, problems } }: Report): Finding[] {
  if (standby === undefined || standby.ready || problems.length > 0) return [];
  const finding = { severity: "warning", objects: nodeObjects(node) } as const;
  const fix = "Check the node's uplink, LAN link, WireGuard port and forwarding.";
  if (node === preferred) {
    const cause = `${leader} leads instead of this preferred gateway, which is not ready: ${standby.message}`;
    return [
      { ...finding, code: "gateway-replaced", cause, fix: `${fix} It takes back over once it is healthy.` },
    ];
  }
  const cause = `this standby could not take over from ${leader}: ${standby.message}`;
  return standby.reason === "starting" ? [] : [{ ...finding, code: "standby-not-ready", cause, fix }];
}

function problemFindings(reports: readonly Report[]): Finding[] {
  const reported = reports.flatMap(({ node, failover }) =>
    failover.problems.map((problem) => ({ ...problem, node })),
  );
  return groupBy(reported, ({ reason }) => reason).map((group) => {
    const [{ reason, message, node }] = group;
    return {
      code: reason,
      severity: "warning",
      objects: nodeObjects(...group.map((each) => each.node)),
      cause: group.every((each) => each.message === message) ? message : `for example on ${node}: ${message}`,
      fix: Object.hasOwn(FIXES, reason) ? FIXES[reason] : "Upgrade kgctl, which does not know this code.",
    };
  });
}
