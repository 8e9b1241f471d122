/** Describes the state of failover for `/status`. Pure. */
import type { FailoverStatus as LogicStatus, Obstacle } from "../../health/index.ts";
import { ownGateway, type Segment, type Topology } from "../../mesh/index.ts";
import type {
  FailoverOff,
  FailoverProblem,
  FailoverStatus,
  LeaderChange,
  StandbyStatus,
} from "../../status/index.ts";
import type { AgentOptions } from "../options.ts";

export interface StatusInput {
  readonly topology: Topology;
  readonly logic: LogicStatus;
  readonly epochs: ReadonlyMap<string, number>;
  readonly listenError: string | undefined;
  readonly lastChange: LeaderChange | undefined;
}

export type StatusOptions = Pick<AgentOptions, "failover" | "failoverPort">;

/** Undefined while the node is not in the mesh. */
export function failoverStatus(input: StatusInput, options: StatusOptions): FailoverStatus | undefined {
  const { topology, logic, epochs, lastChange } = input;
  const { own } = topology;
  if (own === undefined) return undefined;
  const role = topology.leader ? "leader" : ownGateway(topology) ? "standby" : "follower";
  const gateways = own.gateways.map(({ node }) => node.name);
  return {
    off: whyOff(topology, own, options),
    role,
    leader: own.leader.name,
    epoch: epochs.get(own.leader.name) ?? 0,
    preferred: gateways[0] ?? own.elected.name,
    gateways,
    standby: role === "standby" ? standbyStatus(logic, options) : undefined,
    unacknowledged: role === "leader" ? logic.unacknowledged : undefined,
    handover: logic.handover,
    lastChange,
    problems: problemsOf(input, options),
  };
}

function whyOff({ hasFailover }: Topology, own: Segment, options: StatusOptions): FailoverOff | undefined {
  if (!options.failover) return { reason: "disabled", message: "this agent runs with --failover=false" };
  if (!hasFailover) {
    const message = "another agent is Kilo's, is of version 0.1.0 (36eba79), or runs with --failover=false";
    return { reason: "unsupported", message };
  }
  if (own.gateways.length > 0) return undefined;
  return { reason: "no-standby", message: "no other node of this location can be its gateway" };
}

function standbyStatus({ isReady, obstacle }: LogicStatus, options: StatusOptions): StandbyStatus {
  if (isReady) return { ready: true };
  if (obstacle === undefined)
    return { ready: false, reason: "starting", message: "it is still checking its probes and tunnels" };
  return { ready: false, reason: obstacle, message: describe(obstacle, options) };
}

function describe(obstacle: Obstacle, { failoverPort }: StatusOptions): string {
  const messages: Record<Obstacle, string> = {
    probes: "no other location answers probes through the leader; allow ICMP echo through the mesh",
    tunnels: "its own tunnels reach no other location; allow WireGuard's port and ICMP echo for this node",
    messages: `other agents do not answer its messages; allow UDP port ${failoverPort} between nodes and on the WireGuard link`,
    lan: "it cannot confirm that its link to the location's other nodes works",
    forwarding: "its host does not forward packets, or WireGuard does not work on it",
  };
  return messages[obstacle];
}

function problemsOf(
  { logic: { obstacle }, listenError }: StatusInput,
  options: StatusOptions,
): FailoverProblem[] {
  if (listenError !== undefined) {
    const message = `cannot listen on UDP port ${options.failoverPort} (${listenError}); free it, or set --failover-port on all agents`;
    return [{ reason: "failover-port-unavailable", message }];
  }
  if (obstacle !== "probes" && obstacle !== "messages") return [];
  return [{ reason: `failover-${obstacle}-blocked`, message: describe(obstacle, options) }];
}
