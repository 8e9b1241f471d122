/** Decides from the agents' reports whether a mesh has settled, and says why not. Pure. */
import type { AgentReport } from "../../status/index.ts";

/** What the agent on one node has answered. */
export interface AgentView {
  readonly name: string;
  /** Why the agent is not ready, or does not answer. */
  readonly notReady?: string | undefined;
  /** Absent if the agent is too old to serve `/status`. */
  readonly report?: AgentReport | undefined;
  /** Whether its hold time is short enough to wait until it takes back over. */
  readonly takesBack: boolean;
}

export interface Expectations {
  /** Nodes that must lead their locations. Name them after a change that the agents may not have seen yet. */
  readonly leaders?: readonly string[] | undefined;
  /** Whether standbys must be ready to take over. Turn it off if a fault prevents that. @default true */
  readonly standbys?: boolean | undefined;
  /** Whether leaders must have recorded their claims, which takes 10 s after a start. @default false */
  readonly claims?: boolean | undefined;
}

/** One line for each thing that is still to happen among these agents of one cluster. */
export function whyUnsettled(agents: readonly AgentView[], expected: Expectations): string[] {
  return agents.flatMap((agent) => {
    const reasons =
      agent.notReady === undefined
        ? [
            ...ofMembership(agent, agents),
            ...ofLeader(agent, agents, expected),
            ...ofRole(agent, agents, expected),
          ]
        : [`is not ready: ${agent.notReady}`];
    return reasons.map((reason) => `${agent.name} ${reason}`);
  });
}

function ofMembership({ report }: AgentView, agents: readonly AgentView[]): string[] {
  const members = report?.mesh?.nodes;
  if (members === undefined) return [];
  const missing = agents.filter(({ name }) => !members.includes(name));
  if (missing.length > 0) return missing.map(({ name }) => `does not have ${name} in its mesh`);
  const failover = report?.live?.failover;
  if (failover === undefined || failover.off?.reason === "disabled") return [];
  const unable = agents.find((agent) => !offersFailover(agent));
  if (failover.off?.reason !== "unsupported")
    return unable === undefined ? [] : [`has not seen that ${unable.name} runs without failover`];
  return unable === undefined && members.length === agents.length ? ["has not turned failover on"] : [];
}

function offersFailover({ report }: AgentView): boolean {
  const failover = report?.live?.failover;
  return failover !== undefined && failover.off?.reason !== "disabled";
}

function ofLeader(
  { name, report }: AgentView,
  agents: readonly AgentView[],
  expected: Expectations,
): string[] {
  const leader = report?.mesh?.segment?.leader;
  if (leader === undefined) return [];
  const switchedTo = report?.live?.failover?.leader ?? leader;
  if (switchedTo !== leader) return [`has not applied the change of leader from ${leader} to ${switchedTo}`];
  if (expected.leaders?.includes(name) && leader !== name) return [`does not lead: ${leader} does`];
  const remoteLeaders = (report?.live?.tunnels ?? []).flatMap(({ owner }) =>
    owner?.kind === "Node" ? owner.name : [],
  );
  const rival = agents.find(
    (other) =>
      other.name !== name &&
      leader === name &&
      other.report?.mesh?.isLeader === true &&
      other.report.mesh.segment?.name === report?.mesh?.segment?.name,
  );
  if (rival !== undefined) return [`leads the same location as ${rival.name}`];
  return [leader, ...remoteLeaders]
    .filter((node) => reportOf(node, agents)?.mesh?.isLeader === false)
    .map((node) => `takes ${node} for a leader, but that node does not`);
}

function ofRole(
  { name, report, takesBack }: AgentView,
  agents: readonly AgentView[],
  expected: Expectations,
): string[] {
  const { failover, standbyTunnels } = report?.live ?? {};
  if (failover === undefined || failover.off !== undefined) return [];
  if (failover.role === "leader")
    return expected.claims && failover.epoch === 0 ? ["has not claimed its location"] : [];
  if (failover.role !== "standby") return [];
  if (failover.handover === "preparing") return [`is taking over from ${failover.leader}`];
  if (expected.standbys === false) return [];
  if (failover.standby?.ready !== true) return [`is not a ready standby: ${failover.standby?.message}`];
  // Until a standby knows of another location, it is ready only for a leader that is dead on the LAN.
  if (standbyTunnels === undefined && reportOf(failover.leader, agents)?.live?.tunnels.length)
    return ["is a standby without tunnels"];
  const isDue = takesBack && failover.preferred === name && !expected.leaders?.includes(failover.leader);
  return isDue ? [`is the preferred gateway, and has not taken over from ${failover.leader}`] : [];
}

function reportOf(node: string, agents: readonly AgentView[]): AgentReport | undefined {
  return agents.find(({ name }) => name === node)?.report;
}
