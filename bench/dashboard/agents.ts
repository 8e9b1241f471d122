/** The responses that the agents of a planned mesh would give. One tunnel is broken, and all others carry traffic. */
import { type Plan, type Segment, servingGateway } from "../../src/mesh/index.ts";
import {
  type AgentReport,
  agentStatus,
  type BrokenPath,
  explainTunnel,
  type FailoverStatus,
  type LeaderChange,
  type MeshStatus,
  meshStatus,
  type ProbeReport,
  type ProbeResult,
  type TunnelOwner,
} from "../../src/status/index.ts";
import { formatEndpoint } from "../../src/wireguard/index.ts";
import { OFFLINE_PEER } from "./objects.ts";

/** The sample sizes of src/agent/probe/targets.ts. */
const PROBED = { tunnels: 32, neighbours: 8, forwarded: 4 };

/** WireGuard's REKEY_AFTER_TIME. */
const REKEY_SECONDS = 120;

const MTU = 1420;

/** One end of a tunnel. */
interface End extends TunnelOwner {
  readonly index: number;
  readonly endpoint: string | undefined;
  /** The constant start of its `TunnelStatus` as JSON. A leader of a full mesh lists 5,000 in each response. */
  readonly json: string;
}

/** A segment, whose leader can change without the cost of a new plan. */
interface Site {
  readonly segment: Segment;
  /** The leader and its standbys. */
  readonly gateways: readonly End[];
  leader: End;
  epoch: number;
  lastChange?: LeaderChange;
}

export class SimulatedAgents {
  /** The leaders at the ends of the broken tunnel. */
  readonly brokenTunnel: readonly string[];
  readonly #plan: Plan;
  readonly #mesh: MeshStatus;
  readonly #sites: readonly Site[];
  readonly #siteOf: ReadonlyMap<string, Site>;
  readonly #peers: readonly End[];
  readonly #startedAt = Date.now() - 3_600_000;

  constructor(plan: Plan) {
    this.#plan = plan;
    this.#mesh = { ...meshStatus(plan), problems: [] };
    let ends = 0;
    const end = (owner: TunnelOwner, publicKey: string, endpoint?: string, persistentKeepalive = 0): End => {
      const fields = { publicKey, owner, endpoint, persistentKeepalive, inboundOnly: endpoint === undefined };
      return { ...owner, index: ends++, endpoint, json: JSON.stringify(fields).slice(0, -1) };
    };
    this.#sites = plan.topology.segments.map((segment) => {
      const endOf = ({ name, publicKey, endpoints: [first] }: Segment["leader"]) =>
        end({ kind: "Node", name }, publicKey, first && formatEndpoint(first));
      const leader = endOf(segment.leader);
      const standbys = segment.gateways.flatMap(({ node }) => (node === segment.leader ? [] : endOf(node)));
      return { segment, gateways: [leader, ...standbys], leader, epoch: 0 };
    });
    this.#siteOf = new Map(
      this.#sites.flatMap((site) => site.segment.members.map(({ name }) => [name, site])),
    );
    this.#peers = plan.topology.peers.map(({ name, facts, endpoint }, index) => {
      const roaming = name === OFFLINE_PEER ? undefined : `203.0.113.${index + 1}:41641`;
      const address = endpoint === undefined ? roaming : formatEndpoint(endpoint);
      return end({ kind: "Peer", name }, facts.publicKey, address, facts.persistentKeepalive);
    });
    this.brokenTunnel = this.#sites.slice(1, 3).map(({ leader }) => leader.name);
  }

  /** Makes the next gateway of the first location its leader. Undefined if there is no standby. */
  failOver(): { name: string; epoch: number; location: string } | undefined {
    const [site] = this.#sites;
    const next = site?.gateways[(site.gateways.indexOf(site.leader) + 1) % site.gateways.length];
    if (site === undefined || next === undefined || next === site.leader) return undefined;
    site.lastChange = { at: Date.now(), from: site.leader.name, to: next.name, reason: "leader-failed" };
    site.leader = next;
    return { name: next.name, epoch: ++site.epoch, location: site.segment.leader.location };
  }

  /** The body of `GET /status`. */
  status(node: string): string {
    const now = Date.now();
    const site = this.#site(node);
    const own = site.gateways.find(({ name }) => name === node);
    const isLeader = own === site.leader;
    const carrying: End[] = [];
    const waiting: End[] = [];
    for (const other of own === undefined ? [] : this.#sites) {
      if (other === site) continue;
      for (const end of other.gateways) (isLeader && end === other.leader ? carrying : waiting).push(end);
    }
    if (servingGateway(site.segment, { gateways: [] }).name === node) carrying.push(...this.#peers);
    const segment = { name: site.segment.name, leader: site.leader.name };
    const reconcile = { result: "applied", failures: [], kernelCalls: 100 } as const;
    const { granularity, subnet } = this.#plan.topology;
    const report: AgentReport = {
      ...agentStatus(
        { node, agentVersion: "0.1.0", reconcile, mesh: { ...this.#mesh, segment, isLeader } },
        now,
      ),
      live: {
        now,
        startedAt: this.#startedAt,
        settings: {
          granularity,
          subnet: subnet.text,
          encapsulate: "never",
          compatibility: "none",
          topologyLabel: "topology.kubernetes.io/region",
          interface: "kilo0",
          port: 51_820,
          mtu: MTU,
          wireguard: "kernel",
          resyncPeriodSeconds: 30,
        },
        api: { lastContactAt: now, denials: [] },
        forwarding: { enabled: true, foreignDrops: [] },
        tunnels: [],
        paths: {
          broken: carrying.flatMap((to) => (this.#isBroken(node, to.name) ? this.#brokenPath(to) : [])),
          omitted: 0,
        },
        failover: failoverStatus(site, own),
      },
    };
    const list = (ends: readonly End[], carries: boolean) =>
      own === undefined ? "[]" : `[${ends.map((to) => this.#tunnel(own, to, now, carries)).join()}]`;
    const standby = waiting.length === 0 ? "" : `,"standbyTunnels":${list(waiting, false)}`;
    return JSON.stringify(report).replace(
      '"tunnels":[]',
      () => `"tunnels":${list(carrying, true)}${standby}`,
    );
  }

  /** The body of `POST /probe`. */
  probe(node: string): string {
    const site = this.#site(node);
    const { leader } = site;
    const remote = this.#sites.filter((other) => other !== site);
    const isLeader = leader.name === node;
    const outward = sample(remote, isLeader ? PROBED.tunnels : PROBED.forwarded, leader.index).map(
      ({ leader: to, segment }): ProbeResult => ({
        ...(isLeader ? { path: "tunnel" } : { path: "forwarded", via: leader.name }),
        node: to.name,
        address: segment.tunnelAddress.text,
        ...echoes(
          this.#isBroken(leader.name, to.name) ? undefined : 5 + (((leader.index + to.index) * 37) % 140),
        ),
      }),
    );
    const neighbours = site.segment.members.filter(({ name }) => name !== node);
    const local = sample(neighbours, PROBED.neighbours, 0).flatMap(({ name, internalIPs }) =>
      (["direct", "pod"] as const).map((path) => ({
        path,
        node: name,
        address: internalIPs[0]?.address.text ?? "",
        ...echoes(0.3),
      })),
    );
    const omitted = remote.length - outward.length + neighbours.length - local.length / 2;
    const results = [...outward, ...local];
    return JSON.stringify({
      node,
      startedAt: Date.now(),
      durationMs: 0,
      results,
      omitted,
    } satisfies ProbeReport);
  }

  #site(node: string): Site {
    const site = this.#siteOf.get(node);
    if (site === undefined) throw new Error(`${node} is not in the mesh`);
    return site;
  }

  #isBroken(from: string, to: string): boolean {
    return this.brokenTunnel.includes(from) && this.brokenTunnel.includes(to);
  }

  /** The counters of the two ends agree, and grow at a constant rate. */
  #tunnel(from: End, to: End, now: number, carries: boolean): string {
    const age = Math.floor((now - this.#startedAt) / 1_000);
    const bytes = (a: End, b: End) =>
      age * (carries ? 2_000 * (1 + ((a.index * 7 + b.index * 13) % 500)) : 128);
    const handshake = Math.floor(now / 1_000) - ((age + from.index + to.index) % REKEY_SECONDS);
    const [latest, received, sent, more] = this.#isBroken(from.name, to.name)
      ? [0, 0, age * 148, ',"unresponsive":true']
      : to.endpoint === undefined
        ? [0, 0, 0, ""]
        : [handshake, bytes(to, from), bytes(from, to), ""];
    return `${to.json},"latestHandshake":${latest},"receivedBytes":${received},"sentBytes":${sent}${more}}`;
  }

  #brokenPath({ kind, name, endpoint }: End): BrokenPath {
    const explanation = explainTunnel({
      to: { kind, name },
      endpoint,
      candidates: [],
      betterLeader: undefined,
      port: 51_820,
      isDeviceUnreadable: false,
      hasNoRoute: false,
      isOneWay: false,
      areBothBehindNat: false,
      isInboundOnly: false,
    });
    return { kind: "tunnel", to: { kind, name }, address: endpoint, since: this.#startedAt, ...explanation };
  }
}

function failoverStatus(
  { segment, gateways, leader, epoch, lastChange }: Site,
  own: End | undefined,
): FailoverStatus {
  const role = own === leader ? "leader" : own === undefined ? "follower" : "standby";
  return {
    role,
    leader: leader.name,
    epoch,
    preferred: segment.elected.name,
    gateways: gateways.length > 1 ? gateways.map(({ name }) => name) : [],
    standby: role === "standby" ? { ready: true } : undefined,
    lastChange,
    problems: [],
  };
}

/** @param rttMs undefined if there is no reply */
function echoes(rttMs: number | undefined): Pick<ProbeResult, "small" | "full"> {
  if (rttMs === undefined) return { small: { size: 84, sent: 4, received: 0 } };
  const answered = { sent: 1, received: 1, rttMs };
  return { small: { size: 84, ...answered }, full: { size: MTU, ...answered } };
}

function sample<T>(items: readonly T[], count: number, offset: number): readonly T[] {
  if (items.length <= count) return items;
  const indexes = Array.from({ length: count }, (_, i) => offset + Math.floor((i * items.length) / count));
  return indexes.flatMap((index) => items[index % items.length] ?? []);
}
