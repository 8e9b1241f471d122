/** Follows packets through the routes and nftables rules that the agents install in generated scenarios. */

import { DataPlane, FIREWALL, type Trace, UDP, WIREGUARD } from "../data-plane.ts";
import { podOf } from "../generators/clusters.ts";
import { INTERFERENCES, type Interference } from "../kernel/host.ts";
import type { Transport } from "../kernel/nftables.ts";
import { runAgents } from "./agents.ts";
import { LeakModel } from "./model.ts";
import type { Scenario } from "./scenarios.ts";

const TO_API_SERVER: Transport = { protocol: "tcp", sourcePort: 40_000, port: 6443 };
const TO_ETCD: Transport = { ...TO_API_SERVER, port: 2380 };

/** Pods must not get through by imitating what the host itself may send outside the mesh. */
const PACKETS = [
  { origin: "host", transport: UDP },
  { origin: "pod", transport: UDP },
  { origin: "pod", transport: WIREGUARD },
  { origin: "pod", transport: TO_API_SERVER },
] as const;

/** Returns one line for each packet that does not go where the model says. */
export function violationsOf(scenario: Scenario): string[] {
  const model = new LeakModel(scenario);
  const stateOf = runAgents(scenario);
  const cluster = { ...scenario.cluster, hosts: model.hosts };
  return [undefined, ...INTERFERENCES].flatMap((interference) => {
    const interferenceOn = ({ name }: { name: string }) =>
      scenario.victims.includes(name) ? interference : undefined;
    const plane = new DataPlane(cluster, stateOf, interferenceOn);
    const violations = [
      ...leaksAndLoops(model, plane, interferenceOn),
      ...lockOuts(model, plane, scenario),
      ...firewalledControlTraffic(model, plane),
      ...(interference === undefined ? deadPaths(model, plane) : []),
    ];
    return violations.map((violation) => `${interference ?? "no interference"}: ${violation}`);
  });
}

function* leaksAndLoops(
  model: LeakModel,
  plane: DataPlane,
  interferenceOn: (host: { name: string }) => Interference | undefined,
): Generator<string> {
  const packets = model.destinations.flatMap((destination) =>
    PACKETS.map((kind) => ({ ...kind, destination })),
  );
  for (const from of model.senders) {
    const sources = { pod: podOf(from), host: undefined };
    for (const { origin, transport, destination } of packets) {
      const trace = plane.send(from, sources[origin], destination, origin, transport);
      const packet = `a packet from the ${origin} to ${destination.text} port ${transport.port}`;
      if (trace.end === "loop" && !model.mayLoop(trace.hops, destination))
        yield `loop: ${packet} ${describeTrace(trace)}`;
      const host = model.hosts.find(({ name }) => name === trace.hops.at(-1));
      if (trace.end !== "out" || host === undefined) continue;
      const sender = trace.hops.length === 1 ? origin : "other";
      const why = model.whyProtected({ host, destination, sender, interference: interferenceOn(host) });
      if (why !== undefined) yield `leak, ${why}: ${packet} ${describeTrace(trace)}`;
    }
  }
}

/** An agent that has lost the API server must try a way that depends on no other node. */
function* lockOuts(model: LeakModel, plane: DataPlane, scenario: Scenario): Generator<string> {
  const { apiServer, isApiServerSilent } = scenario;
  const isNode =
    model.hosts.some(({ internalIP }) => internalIP?.address.text === apiServer.text) ||
    scenario.faults.some(
      (fault) => fault.kind === "force-internal-ip" && fault.address?.text === apiServer.text,
    );
  if (isNode && !isApiServerSilent) return;
  for (const from of model.senders.filter(({ kilo }) => !kilo)) {
    const trace = plane.send(from, undefined, apiServer, "host", TO_API_SERVER);
    if (trace.end === "blocked" || trace.end === "peer")
      yield `lock-out: a packet to the API server ${describeTrace(trace)}`;
  }
}

/** The firewall outlives the agent, so it must never stop the host's WireGuard or etcd packets to another node. */
function* firewalledControlTraffic(model: LeakModel, plane: DataPlane): Generator<string> {
  for (const from of model.senders) {
    for (const destination of model.announcedInternalIPs) {
      for (const transport of [WIREGUARD, TO_ETCD]) {
        const trace = plane.send(from, undefined, destination, "host", transport);
        if (trace.reason === FIREWALL && trace.hops.length === 1)
          yield `lock-out: a packet to ${destination.text} port ${transport.port} ${describeTrace(trace)}`;
      }
    }
  }
}

function* deadPaths(model: LeakModel, plane: DataPlane): Generator<string> {
  for (const from of model.senders) {
    const paths = [
      ...model.hosts
        .filter((to) => model.mustConnect(from, to))
        .map((to) => ({ destination: podOf(to), end: "delivered", last: to.name })),
      ...model.routedBy(from).map((destination) => ({ destination, end: "out", last: from.name })),
    ];
    const origins = model.sharesAddress(from) ? (["pod"] as const) : (["pod", "host"] as const);
    for (const { destination, end, last } of paths) {
      for (const origin of origins) {
        const trace = plane.send(from, origin === "pod" ? podOf(from) : undefined, destination, origin);
        if (trace.end !== end || trace.hops.at(-1) !== last)
          yield `dead path: a packet from the ${origin} to ${destination.text} ${describeTrace(trace)}`;
      }
    }
  }
}

function describeTrace({ end, hops, reason }: Trace): string {
  return `passes ${hops.join(", ")} and ends as ${end} (${reason})`;
}
