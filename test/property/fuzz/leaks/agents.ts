/** Runs the planner of every agent in a scenario, and returns what each host is left with. */
import { isDeepStrictEqual } from "node:util";
import { interfaceAddress } from "../../../../src/ip/index.ts";
import { withAnnotations } from "../../../../src/mesh/facts/own-annotations.ts";
import { key, NOW } from "../../../../src/mesh/fixtures.test-kit.ts";
import {
  AGENT_ANNOTATION,
  ANNOTATIONS,
  type BlockList,
  describeForeignRouting,
  EMPTY_BLOCK_LIST,
  type EndpointProgress,
  type HostState,
  type NodeObject,
  OWN_ANNOTATIONS,
  type PeerObject,
  type Plan,
  type PlanInput,
  planAgent,
  planHost,
  routeKey,
} from "../../../../src/mesh/index.ts";
import { finish } from "../../../../src/mesh/steps.ts";
import { formatEndpoint, socketEndpoint } from "../../../../src/wireguard/index.ts";
import { ciliumIP, inputAt, objectsOf, type SimulatedHost } from "../generators/clusters.ts";
import { ownRouting } from "../kernel/host.ts";
import { hasAgent, hasFault, hostsAfter, type NodeFault, type Scenario } from "./scenarios.ts";

/** A clone withholds its key, another node is elected, and that one announces the tunnel address. */
const MAX_ROUNDS = 4;

const UNCONFIGURED: HostState = { routes: [], rules: [] };

export function runAgents(scenario: Scenario): (host: SimulatedHost) => HostState {
  const { cluster, hasRebooted, isSettled } = scenario;
  const states = new Map<string, HostState>();
  const blockLists = new Map<string, BlockList>();

  /** All agents plan from the same objects, and then publish their annotations. */
  const reconcile = (now: Scenario, nodes: readonly NodeObject[]): NodeObject[] => {
    const running = hostsAfter(now).filter((host) => hasAgent(now, host));
    const patches = running.map((host) => {
      const { plan, patch } = planOf(host, now, nodes, blockLists.get(host.name) ?? EMPTY_BLOCK_LIST);
      states.set(host.name, applied(plan, states.get(host.name) ?? UNCONFIGURED));
      blockLists.set(host.name, plan.blocked.list);
      return [host.name, patch] as const;
    });
    const byName = new Map(patches);
    return nodes.map((node) => withAnnotations(node, byName.get(node.metadata.name) ?? {}));
  };

  const healthy = { ...scenario, faults: [], peers: [], isApiServerSilent: false };
  const registered = objectsOf(cluster).nodes.map((node, i) => {
    const isFaulty = scenario.faults.some((fault) => fault.node === node.metadata.name);
    return { ...node, metadata: { ...node.metadata, creationTimestamp: createdAt(scenario, isFaulty, i) } };
  });
  const before = reconcile(healthy, registered);
  for (const host of cluster.hosts) {
    const isRebuilt = hasFault(scenario, host, "never started", "cloned", "pod CIDR");
    if (isRebuilt || (hasRebooted && hasAgent(scenario, host))) states.delete(host.name);
  }
  let nodes = faultyNodes(scenario, before);
  for (let round = 0; round < (isSettled ? MAX_ROUNDS : 1); round++) {
    const published = reconcile(scenario, nodes);
    if (isDeepStrictEqual(published, nodes)) break;
    nodes = published;
  }
  return ({ name }) => states.get(name) ?? UNCONFIGURED;
}

function planOf(host: SimulatedHost, scenario: Scenario, nodes: readonly NodeObject[], list: BlockList) {
  const { cluster, claimant, apiServer, isApiServerSilent } = scenario;
  const base = inputAt(host, cluster, { nodes, peers: peersOf(scenario) });
  const flag = scenario.faults.findLast((fault) => fault.node === host.name && fault.kind === "granularity");
  const input: PlanInput = {
    ...base,
    options: { ...base.options, ...(flag?.kind === "granularity" && { granularity: flag.granularity }) },
    own: {
      ...base.own,
      ...foreignRoutingOf(host),
      publicKey: host.publicKey,
      apiServer: [apiServer],
      endpointProgress: progressOf(scenario),
    },
    claims: claimant === undefined ? undefined : new Map([[claimant, 100]]),
    blocked: { list, requests: [] },
    apiServerLastContact: isApiServerSilent ? NOW - 100 : NOW,
  };
  // Kilomesh follows Kilo's rules beside it, so its plan stands in for Kilo's.
  if (host.kilo) return { plan: planHost(input), patch: undefined };
  const self = {
    publicKey: host.publicKey,
    discovered: { internalIP: host.internalIP, external: host.publicIP ?? host.internalIP?.address },
    agent: { version: "test", level: cluster.level },
    cniCompatibilityIP:
      cluster.options.compatibility === "cilium" ? interfaceAddress(ciliumIP(host), 32) : undefined,
  };
  return finish(planAgent(input, self));
}

function foreignRoutingOf(host: SimulatedHost) {
  const { routes, rules } = ownRouting(host);
  const { family } = host.podCIDR;
  const observed = {
    routes: routes.map((route) => ({ ...route, metric: family === 4 ? 0 : 1024 })),
    rules: rules.map(({ priority, from, table }) => ({ priority, from, table, family })),
  };
  return describeForeignRouting(observed, [], () => false);
}

/** An agent that is excluded from the mesh adds routes and rules, but removes nothing. */
function applied({ ready, state }: Plan, before: HostState): HostState {
  if (ready) return state;
  return {
    ...state,
    mesh: state.mesh ?? before.mesh,
    routes: [
      ...new Map([...before.routes, ...state.routes].map((route) => [routeKey(route), route])).values(),
    ],
    rules: [...before.rules, ...state.rules],
    firewall: before.firewall ?? state.firewall,
  };
}

/** Only public endpoints can have answered. */
function progressOf(scenario: Scenario) {
  const entries = hostsAfter(scenario).flatMap(({ publicKey, publicIP }) => {
    if (publicIP === undefined || scenario.endpoints === "new") return [];
    const announced = socketEndpoint(publicIP, 51820);
    const works = scenario.endpoints === "answered";
    const progress: EndpointProgress = {
      announced,
      answered: works ? announced : undefined,
      isRecent: works,
      isSearching: !works,
      skipped: new Set(works ? [] : [formatEndpoint(announced)]),
    };
    return [[publicKey, progress] as const];
  });
  return new Map(entries);
}

function faultyNodes(scenario: Scenario, nodes: readonly NodeObject[]): NodeObject[] {
  return hostsAfter(scenario).flatMap((host, i) => {
    const node = nodes[i];
    if (node === undefined || hasFault(scenario, host, "deleted")) return [];
    const faults = scenario.faults.filter((fault) => fault.node === host.name);
    const annotations: Record<string, string> = Object.assign(
      { ...node.metadata.annotations },
      ...faults.map((fault) => annotationsFor(fault, host, node)),
    );
    const isNew = hasFault(scenario, host, "never started");
    const kept = Object.entries(annotations).filter(([name]) => !(isNew && OWN_ANNOTATIONS.includes(name)));
    return {
      metadata: { ...node.metadata, annotations: Object.fromEntries(kept) },
      spec: { ...node.spec, podCIDR: host.podCIDR.text },
    };
  });
}

function annotationsFor(fault: NodeFault, host: SimulatedHost, node: NodeObject): Record<string, string> {
  switch (fault.kind) {
    case "stale": {
      const lastSeen = String(NOW - 3600);
      const agent = node.metadata.annotations?.[AGENT_ANNOTATION]?.replace(/\d+$/, lastSeen);
      return { [ANNOTATIONS.lastSeen]: lastSeen, ...(agent && { [AGENT_ANNOTATION]: agent }) };
    }
    case "cloned":
      // A Kilomesh agent publishes the key itself, or withholds it.
      return host.kilo ? { [ANNOTATIONS.key]: host.publicKey } : {};
    case "allowed-location-ips":
      return { [ANNOTATIONS.allowedLocationIPs]: fault.range.text };
    case "force-endpoint":
      return {
        [ANNOTATIONS.forceEndpoint]: fault.address
          ? formatEndpoint(socketEndpoint(fault.address, 51820))
          : "-",
      };
    case "force-internal-ip": {
      const length = fault.address?.family === 4 ? 32 : 128;
      return { [ANNOTATIONS.forceInternalIP]: fault.address ? `${fault.address.text}/${length}` : "-" };
    }
    default:
      return {};
  }
}

function peersOf(scenario: Scenario): PeerObject[] {
  return scenario.peers.map(({ allowedIPs, endpoint, keyOf }, i) => ({
    metadata: { name: `p${i}`, creationTimestamp: createdAt(scenario, true, 30 + i) },
    spec: {
      publicKey: scenario.cluster.hosts.find(({ name }) => name === keyOf)?.publicKey ?? key(80 + i),
      allowedIPs: allowedIPs.map(({ text }) => text),
      ...(endpoint && { endpoint: { dnsOrIP: { ip: endpoint.text }, port: 51820 } }),
    },
  }));
}

function createdAt({ areIncumbents }: Scenario, isFaulty: boolean, second: number): string {
  const year = isFaulty ? (areIncumbents ? 2020 : 2022) : 2021;
  return `${year}-01-01T00:00:${String(second).padStart(2, "0")}Z`;
}
