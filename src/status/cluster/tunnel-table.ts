/**
 * The planned tunnels of a mesh, filled in as the agents answer. A full mesh of 5,000 nodes has 12.5 million,
 * so each end takes one byte, and details are kept only if there are few enough to list.
 */
import type { LiveStatus, TunnelOwner } from "../live-status.ts";
import {
  MAX_LISTED_TUNNELS,
  type Traffic,
  TUNNEL_STATES,
  TUNNEL_VERDICTS,
  type Tunnel,
  type TunnelCounts,
  type TunnelEnd,
  type TunnelState,
  type TunnelVerdict,
  type VerdictCounts,
} from "./model.ts";
import { sumTraffic, withoutRates, withRates } from "./traffic.ts";
import { type EndView, endView, STATE_PRECEDENCE } from "./tunnel-state.ts";

export interface PlannedEnd extends TunnelOwner {
  readonly publicKey: string;
  /** Ends in the same group have no tunnel between them. */
  readonly group: string;
  /** Only tunnels with a selected end are considered. */
  readonly isSelected: boolean;
  /** A standby's only tunnels that carry traffic are those to the Peers that it serves. */
  readonly isStandby?: boolean | undefined;
  /** The names of the Peers that a node serves. All of them, if undefined. */
  readonly served?: ReadonlySet<string> | undefined;
  /** A Peer without an endpoint. */
  readonly mayBeOffline?: boolean | undefined;
}

export interface EndSummary {
  readonly counts: TunnelCounts;
  readonly verdicts?: VerdictCounts | undefined;
  /** A node's own sum. For a Peer, the sum that the nodes report, if all of them have. */
  readonly traffic?: Traffic | undefined;
  /** These two are those of a Peer's latest handshake. */
  readonly handshakeAgeSeconds?: number | undefined;
  readonly endpoint?: string | undefined;
}

/** What is kept of one answer. It refers to the other ends by their IDs. */
interface Device {
  /** Unix milliseconds on the agent's clock. */
  readonly readAt: number;
  readonly traffic: Traffic;
  /** Indexes in `STATE_PRECEDENCE`. An end that was planned after the answer has 0, which is `unknown`. */
  readonly states: Uint8Array;
  readonly views: ReadonlyMap<number, EndView>;
}

interface End extends Omit<PlannedEnd, "group"> {
  /** Stays the same when the topology changes. */
  readonly id: number;
  readonly group: number;
  device: Device | undefined;
  isStale: boolean;
  roundTrips: RoundTrips | undefined;
  /** The IDs of the ends to which its agent reports a broken tunnel. */
  broken: ReadonlySet<number> | undefined;
}

interface RoundTrips {
  /** By the other node's name. */
  readonly times: ReadonlyMap<string, number>;
  /** Unix milliseconds. */
  readonly at: number;
}

/** An older round-trip time is shown with its age. A small mesh is probed about twice as often. */
const FRESH_PROBE_SECONDS = 60;

const NO_STATES = new Uint8Array();

export class TunnelTable {
  /** Selected ends come first, so that every tunnel is found from the earlier of its ends. */
  readonly #ends: readonly End[];
  readonly #byKey: ReadonlyMap<string, End>;
  readonly #ids: Map<string, number>;
  readonly #isListed: boolean;

  /** @param previous the table of an earlier topology, whose answers are kept for the ends that remain */
  constructor(ends: readonly PlannedEnd[], previous?: TunnelTable) {
    this.#ids = previous === undefined ? new Map() : previous.#ids;
    const groups = new Map<string, number>();
    this.#ends = ends
      .toSorted((a, b) => Number(b.isSelected) - Number(a.isSelected))
      .map(({ kind, name, publicKey, group, isSelected, isStandby, served, mayBeOffline }) => {
        const key = keyOf({ kind, name });
        const earlier = previous === undefined ? undefined : previous.#byKey.get(key);
        return {
          kind,
          name,
          publicKey,
          group: numberOf(groups, group),
          isSelected,
          isStandby,
          served,
          mayBeOffline,
          id: numberOf(this.#ids, key),
          device: earlier?.device,
          isStale: earlier?.isStale ?? false,
          roundTrips: earlier?.roundTrips,
          broken: earlier?.broken,
        };
      });
    this.#byKey = new Map(this.#ends.map((end) => [keyOf(end), end]));
    let total = 0;
    this.#forEachTunnel(
      () => total++,
      () => total > MAX_LISTED_TUNNELS,
    );
    this.#isListed = total <= MAX_LISTED_TUNNELS;
  }

  /**
   * Replaces a node's device. Nodes that are not planned ends are ignored.
   * @param live undefined if the device is unknown
   * @param keepDetails also in a mesh whose tunnels are not listed
   */
  add(node: string, live: Pick<LiveStatus, "tunnels" | "now"> | undefined, keepDetails = false): void {
    const end = this.#node(node);
    if (end === undefined) return;
    const earlier = end.device;
    end.device = undefined;
    end.isStale = false;
    if (live === undefined) {
      end.roundTrips = undefined;
      return;
    }
    const { tunnels, now } = live;
    const elapsedMs = now - (earlier?.readAt ?? now);
    // An agent that has just started has no plan yet, and so cannot name the owners of its working tunnels.
    const reported = new Map(tunnels.map((each) => [each.owner ? keyOf(each.owner) : each.publicKey, each]));
    const states = new Uint8Array(this.#ids.size);
    const views = new Map<number, EndView>();
    for (const [key, other] of this.#byKey) {
      if (!isTunnel(end, other)) continue;
      const view = endView(reported.get(key) ?? reported.get(other.publicKey), now);
      states[other.id] = STATE_PRECEDENCE.indexOf(view.state);
      if (!(this.#isListed || keepDetails || other.kind === "Peer")) continue;
      const traffic =
        view.traffic && withRates(view.traffic, earlier?.views.get(other.id)?.traffic, elapsedMs);
      views.set(other.id, traffic === view.traffic ? view : { ...view, traffic });
    }
    const total = sumTraffic(tunnels.map(withoutRates));
    end.device = { readAt: now, traffic: withRates(total, earlier?.traffic, elapsedMs), states, views };
  }

  /** The node's views of its tunnels count as unknown until its next answer. */
  markStale(node: string): void {
    const end = this.#node(node);
    if (end !== undefined) end.isStale = true;
  }

  /** Replaces the tunnels that a node reports as broken. */
  setBroken(node: string, others: readonly TunnelOwner[]): void {
    const end = this.#node(node);
    const ids = others.flatMap((other) => this.#byKey.get(keyOf(other))?.id ?? []);
    if (end !== undefined) end.broken = ids.length > 0 ? new Set(ids) : undefined;
  }

  setRoundTrips(node: string, roundTrips: RoundTrips | undefined): void {
    const end = this.#node(node);
    if (end !== undefined) end.roundTrips = roundTrips;
  }

  /** Counts the tunnels by state and by verdict, in total and for each end. */
  summarize(): { total: EndSummary; of: (owner: TunnelOwner) => EndSummary } {
    const width = STATE_PRECEDENCE.length;
    const totalRow = this.#ids.size;
    const cells = new Uint32Array((totalRow + 1) * width);
    /** By row, how its verdicts differ from its states. Few tunnels have one. */
    const changes = new Map<number, Partial<Record<TunnelVerdict, number>>>();
    const count = (row: number, state: number, verdict: TunnelVerdict | undefined) => {
      cells[row * width + state] = (cells[row * width + state] ?? 0) + 1;
      if (verdict === undefined) return;
      const [change, replaced] = [changes.get(row) ?? {}, STATE_PRECEDENCE[state] ?? "unknown"];
      change[verdict] = (change[verdict] ?? 0) + 1;
      change[replaced] = (change[replaced] ?? 0) - 1;
      changes.set(row, change);
    };
    this.#forEachTunnel((a, b) => {
      const state = Math.max(stateIndex(a, b), stateIndex(b, a));
      const verdict = verdictOf(a, b, STATE_PRECEDENCE[state]);
      count(a.id, state, verdict);
      count(b.id, state, verdict);
      count(totalRow, state, verdict);
    });
    const countsAt = (row = -1): EndSummary => {
      const countOf = (state: TunnelVerdict) => {
        const column = STATE_PRECEDENCE.indexOf(state as TunnelState);
        return row < 0 || column < 0 ? 0 : (cells[row * width + column] ?? 0);
      };
      const change = changes.get(row);
      const verdicts = change && TUNNEL_VERDICTS.map((each) => [each, countOf(each) + (change[each] ?? 0)]);
      return {
        counts: Object.fromEntries(TUNNEL_STATES.map((state) => [state, countOf(state)])) as TunnelCounts,
        verdicts: verdicts && Object.fromEntries(verdicts),
      };
    };
    const of = (owner: TunnelOwner) => {
      const end = this.#byKey.get(keyOf(owner));
      const counts = countsAt(end?.id);
      if (end?.kind === "Peer") return { ...counts, ...this.#peerSummary(end) };
      const traffic = end?.device?.traffic;
      return { ...counts, traffic: traffic && end.isStale ? withoutRates(traffic) : traffic };
    };
    return { total: countsAt(totalRow), of };
  }

  /** Undefined if there are too many. */
  list(now: number): Tunnel[] | undefined {
    if (!this.#isListed) return undefined;
    const tunnels: Tunnel[] = [];
    this.#forEachTunnel((a, b) => tunnels.push(tunnelBetween(a, b, now)));
    return tunnels;
  }

  /** The tunnels of one end, in a mesh of any size. */
  listOf(owner: TunnelOwner, now: number): Tunnel[] {
    const end = this.#byKey.get(keyOf(owner));
    if (end === undefined) return [];
    return this.#ends
      .filter((other) => isTunnel(end, other))
      .map((other) =>
        end.kind === "Node" ? tunnelBetween(end, other, now) : tunnelBetween(other, end, now),
      );
  }

  #node(name: string): End | undefined {
    return this.#byKey.get(keyOf({ kind: "Node", name }));
  }

  #peerSummary(peer: End): Omit<EndSummary, "counts"> {
    const views = this.#ends.filter((node) => isTunnel(node, peer)).map((node) => viewOf(node, peer));
    const latest = views.reduce<EndView | undefined>((a, b) => (ageOf(b) < ageOf(a) ? b : a), undefined);
    const isComplete = views.length > 0 && views.every(({ state }) => state !== "unknown");
    return {
      handshakeAgeSeconds: latest?.handshakeAgeSeconds,
      endpoint: latest?.remoteEndpoint,
      traffic: isComplete ? sumTraffic(views.flatMap(({ traffic }) => traffic ?? [])) : undefined,
    };
  }

  #forEachTunnel(visit: (a: End, b: End) => void, isDone = () => false): void {
    const ends = this.#ends;
    for (const [index, a] of ends.entries()) {
      if (!a.isSelected || isDone()) return;
      for (let later = index + 1; later < ends.length; later++) {
        const b = ends[later] as End;
        if (isTunnel(a, b)) visit(a, b);
      }
    }
  }
}

function isTunnel(a: End, b: End): boolean {
  if (a.group === b.group || !(a.isSelected || b.isSelected)) return false;
  if (a.kind === b.kind) return !a.isStandby && !b.isStandby;
  return (a.kind === "Node" ? a.served?.has(b.name) : b.served?.has(a.name)) ?? true;
}

function tunnelBetween(a: End, b: End, now: number): Tunnel {
  const ends = [tunnelEnd(a, b, now), tunnelEnd(b, a, now)] as const;
  const age = Math.min(...ends.map(ageOf));
  const state = STATE_PRECEDENCE[Math.max(stateIndex(a, b), stateIndex(b, a))] ?? "unknown";
  const verdict = verdictOf(a, b, state);
  return {
    state,
    ...(verdict && { verdict }),
    handshakeAgeSeconds: Number.isFinite(age) ? age : undefined,
    ends,
  };
}

function verdictOf(a: End, b: End, state: TunnelState | undefined): TunnelVerdict | undefined {
  if (a.broken?.has(b.id) || b.broken?.has(a.id)) return "broken";
  const isOffline = (a.mayBeOffline || b.mayBeOffline) && (state === "no-handshake" || state === "stale");
  return isOffline ? "offline" : undefined;
}

function tunnelEnd(end: End, other: End, now: number): TunnelEnd {
  const view = viewOf(end, other);
  const isMeasured = other.kind === "Node" && view.state !== "unknown";
  const rttMs = isMeasured ? end.roundTrips?.times.get(other.name) : undefined;
  const rttAgeSeconds = Math.round((now - (end.roundTrips?.at ?? now)) / 1_000);
  const rtt = rttMs !== undefined && { rttMs, ...(rttAgeSeconds > FRESH_PROBE_SECONDS && { rttAgeSeconds }) };
  return { kind: end.kind, name: end.name, ...view, ...rtt };
}

function viewOf(end: End, other: End): EndView {
  const details = end.isStale ? undefined : end.device?.views.get(other.id);
  return details ?? { state: STATE_PRECEDENCE[stateIndex(end, other)] ?? "unknown" };
}

function stateIndex({ device, isStale }: End, other: End): number {
  const states = device === undefined || isStale ? NO_STATES : device.states;
  return other.id < states.length ? (states[other.id] ?? 0) : 0;
}

function ageOf(view: EndView | undefined): number {
  return view?.handshakeAgeSeconds ?? Number.POSITIVE_INFINITY;
}

function keyOf({ kind, name }: TunnelOwner): string {
  return `${kind}/${name}`;
}

/** Numbers keys in the order of their first use. */
function numberOf(numbers: Map<string, number>, key: string): number {
  const number = numbers.get(key) ?? numbers.size;
  numbers.set(key, number);
  return number;
}
