/** Simulates the evidence from a mesh in which every node leads its own location. */
import { evaluateLiveness } from "../../health/index.ts";
import { key, NOW, type NodeSketch, node, planInput } from "../../mesh/fixtures.test-kit.ts";
import type { Answer } from "../cluster/index.ts";
import type { AgentReport, LiveStatus } from "../live-status.ts";
import type { ProbeReport, ProbeResult } from "../probe-report.ts";
import type { ProblemGroup } from "../problems.ts";
import type { AgentEvidence, Evidence } from "./evidence.ts";

export const NOW_MS = NOW * 1_000;

export interface MeshSketch {
  /** The nodes are named n1, n2 and so on. */
  readonly size: number;
  readonly nodes?: Readonly<Record<string, Partial<NodeSketch>>>;
  readonly drops?: (from: string, to: string) => boolean;
  /** Whether one node's sample includes another. @default all */
  readonly probes?: (from: string, to: string) => boolean;
  readonly live?: (node: string) => Partial<LiveStatus>;
  readonly problems?: (node: string) => readonly ProblemGroup[];
  /** Replaces parts of the simulated evidence. */
  readonly agent?: (node: string, simulated: AgentEvidence) => Partial<AgentEvidence>;
}

export function answer<T>(value: T): Answer<T> {
  return { ok: true, value, sentAt: NOW_MS, receivedAt: NOW_MS };
}

export function result(
  path: ProbeResult["path"],
  to: string,
  works: boolean,
  more: Partial<ProbeResult> = {},
): ProbeResult {
  return {
    path,
    node: to,
    address: "192.0.2.1",
    small: { size: 84, sent: 4, received: works ? 1 : 0 },
    ...more,
  };
}

export function round(...results: ProbeResult[]): Answer<ProbeReport> {
  return answer({ node: "", startedAt: NOW_MS, durationMs: 0, results, omitted: 0 });
}

export function simulate(sketch: MeshSketch): Evidence {
  const { drops = () => false, probes = () => true } = sketch;
  const names = Array.from({ length: sketch.size }, (_, index) => `n${index + 1}`);
  const endpointOf = (name: string) => `203.0.113.${name.slice(1)}:51820`;
  const sends = (from: string, to: string) => probes(from, to) || (probes(to, from) && !drops(to, from));
  const agent = (name: string): AgentEvidence => {
    const others = names.filter((other) => other !== name);
    const report = (bytes: number): AgentReport => ({
      version: 1,
      node: name,
      agentVersion: "test",
      updatedAt: "",
      notReady: [],
      reconcile: { result: "applied", failures: [], kernelCalls: 0 },
      mesh: {
        mode: "kilomesh",
        isLeader: true,
        nodes: names,
        counts: { nodes: names.length, peers: 0 },
        problems: sketch.problems?.(name) ?? [],
      },
      live: {
        now: NOW_MS,
        startedAt: 0,
        settings: {
          granularity: "location",
          subnet: "10.4.0.0/16",
          encapsulate: "never",
          compatibility: "none",
          topologyLabel: "topology.kubernetes.io/region",
          interface: "kilo0",
          port: 51820,
          wireguard: "kernel",
          resyncPeriodSeconds: 30,
        },
        api: { denials: [] },
        forwarding: { enabled: true, foreignDrops: [] },
        tunnels: others.map((other) => ({
          publicKey: other,
          owner: { kind: "Node", name: other },
          endpoint: endpointOf(other),
          latestHandshake: 0,
          sentBytes: sends(name, other) ? bytes : 0,
          receivedBytes: sends(other, name) && !drops(other, name) ? bytes : 0,
          persistentKeepalive: 0,
          inboundOnly: false,
        })),
        ...sketch.live?.(name),
      },
    });
    const results = others
      .filter((other) => probes(name, other))
      .map((other) => result("tunnel", other, !drops(name, other) && !drops(other, name)));
    const simulated = {
      status: answer(report(0)),
      probes: [round(...results)],
      laterStatus: answer(report(148)),
    };
    return { ...simulated, ...sketch.agent?.(name, simulated) };
  };
  const nodes = names.map((name, index) =>
    node({
      name,
      location: name,
      endpoint: endpointOf(name),
      podCIDR: `10.244.${index}.0/24`,
      key: key(index + 1),
      ...sketch.nodes?.[name],
    }),
  );
  const input = planInput("", { nodes, liveness: evaluateLiveness({ now: NOW }) });
  return {
    localTime: NOW_MS,
    serverOffset: 0,
    credentials: [],
    failedRequests: [],
    deniedToAgents: [],
    members: [],
    mesh: { input, agents: new Map(names.map((name) => [name, agent(name)])) },
  };
}
