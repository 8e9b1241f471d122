/** Agent replies and large meshes for tests of the cluster status. */
import { NOW, node, planInput, prefix } from "../../mesh/fixtures.test-kit.ts";
import type { PlanInput } from "../../mesh/index.ts";
import { publicKeyFromBytes } from "../../wireguard/index.ts";
import type { AgentReport, LiveStatus, TunnelStatus } from "../live-status.ts";
import type { AgentReply } from "./agent-reply.ts";
import { ClusterStatusBuilder } from "./builder.ts";
import type { ClusterStatus, Selection } from "./model.ts";

/** A device's tunnel to a node, or to the Peer `lap`, whose handshake was 5 s ago. */
export function tunnelTo(name: string, fields: Partial<TunnelStatus> = {}): TunnelStatus {
  return {
    publicKey: name,
    owner: { kind: name === "lap" ? "Peer" : "Node", name },
    endpoint: "192.0.2.1:51820",
    latestHandshake: NOW - 5,
    receivedBytes: 100,
    sentBytes: 2048,
    persistentKeepalive: 0,
    inboundOnly: false,
    ...fields,
  };
}

export function report(name: string, live: Partial<LiveStatus> = {}): AgentReport {
  return {
    version: 1,
    node: name,
    agentVersion: "1.0.0",
    updatedAt: new Date(NOW * 1_000).toISOString(),
    notReady: [],
    reconcile: { result: "applied", failures: [], kernelCalls: 0 },
    live: {
      now: NOW * 1_000,
      startedAt: 0,
      settings: { granularity: "location", subnet: "10.4.0.0/16" },
      api: { denials: [] },
      forwarding: { foreignDrops: [] },
      tunnels: [],
      ...live,
    } as LiveStatus,
  };
}

export function answer(value: AgentReport): AgentReply<AgentReport> {
  return { ok: true, value, sentAt: 0, receivedAt: 0 };
}

export function statusOf(
  input: PlanInput,
  reply: (node: string) => AgentReply<AgentReport>,
  selection?: Selection,
): ClusterStatus {
  const builder = new ClusterStatusBuilder(input, selection);
  for (const name of builder.nodesToAsk) builder.add(name, reply(name));
  return builder.build(0);
}

/** Nodes `n0` and up in ten locations, with granularity `full`. */
export function fullMesh(size: number): PlanInput {
  const nodes = Array.from({ length: size }, (_, index) => {
    const low = `${index >> 8}.${index & 255}`;
    const key = publicKeyFromBytes(Uint8Array.of(1, index >> 8, index & 255, ...new Uint8Array(29)));
    const addresses = { endpoint: `198.18.${low}:51820`, podCIDR: `11.${low}.0/24` };
    return node({ name: `n${index}`, location: `l${index % 10}`, ...addresses, ...(key && { key }) });
  });
  return planInput("", { nodes, options: { granularity: "full", subnet: prefix("10.4.0.0/16") } });
}
