/**
 * The planned tunnels of a mesh, filled in as the agents answer. A full mesh of 5,000 nodes has 12.5 million,
 * so each takes one byte, and details are kept only if there are few enough to list.
 */
import type { LiveStatus, TunnelOwner } from "../live-status.ts";
import {
  MAX_LISTED_TUNNELS,
  type Traffic,
  TUNNEL_STATES,
  type Tunnel,
  type TunnelCounts,
  type TunnelState,
} from "./model.ts";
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
}

/** What the other ends of its tunnels have reported about one end. */
export interface RemoteView {
  readonly handshakeAgeSeconds?: number | undefined;
  readonly endpoint?: string | undefined;
  /** Absent unless all of them have reported. */
  readonly traffic?: Traffic | undefined;
}

interface End extends PlannedEnd {
  readonly index: number;
  /** The indexes in `STATE_PRECEDENCE` of this end's views, by the index of the other end. */
  states?: Uint8Array;
  views?: Map<End, EndView>;
  readonly seen: { reports: number; receivedBytes: number; sentBytes: number; latest?: EndView };
}

const UNKNOWN: EndView = { state: "unknown" };

export class TunnelTable {
  /** Selected ends come first, so that every tunnel is found from the earlier of its ends. */
  readonly #ends: readonly End[];
  readonly #byKey: ReadonlyMap<string, End>;
  readonly #isListed: boolean;

  constructor(ends: readonly PlannedEnd[]) {
    this.#ends = ends
      .toSorted((a, b) => Number(b.isSelected) - Number(a.isSelected))
      .map(({ kind, name, publicKey, group, isSelected, isStandby, served }, index) => {
        return {
          kind,
          name,
          publicKey,
          group,
          isSelected,
          isStandby,
          served,
          index,
          seen: { reports: 0, receivedBytes: 0, sentBytes: 0 },
        };
      });
    this.#byKey = new Map(this.#ends.map((end) => [keyOf(end), end]));
    let total = 0;
    this.#forEachTunnel(() => total++);
    this.#isListed = total <= MAX_LISTED_TUNNELS;
  }

  /** Records a node's device. Nodes that are not planned ends are ignored. */
  add(node: string, { tunnels, now }: Pick<LiveStatus, "tunnels" | "now">): void {
    const end = this.#byKey.get(keyOf({ kind: "Node", name: node }));
    if (end === undefined) return;
    // An agent that has just started has no plan yet, and so cannot name the owners of its working tunnels.
    const reported = new Map(tunnels.map((each) => [each.owner ? keyOf(each.owner) : each.publicKey, each]));
    end.states = new Uint8Array(this.#ends.length);
    if (this.#isListed) end.views = new Map();
    for (const [key, other] of this.#byKey) {
      if (!isTunnel(end, other)) continue;
      const view = endView(reported.get(key) ?? reported.get(other.publicKey), now);
      end.states[other.index] = STATE_PRECEDENCE.indexOf(view.state);
      end.views?.set(other, view);
      const { seen } = other;
      seen.reports += 1;
      seen.receivedBytes += view.traffic?.receivedBytes ?? 0;
      seen.sentBytes += view.traffic?.sentBytes ?? 0;
      if (ageOf(view) < ageOf(seen.latest)) seen.latest = view;
    }
  }

  /** Counts the tunnels by state, in total and for each end. */
  summarize(): { total: TunnelCounts; of: (owner: TunnelOwner) => { counts: TunnelCounts } & RemoteView } {
    const width = STATE_PRECEDENCE.length;
    const totalRow = this.#ends.length;
    const cells = new Uint32Array((totalRow + 1) * width);
    const increment = (row: number, state: number) => {
      cells[row * width + state] = (cells[row * width + state] ?? 0) + 1;
    };
    this.#forEachTunnel((a, b) => {
      const state = stateIndex(a, b);
      increment(a.index, state);
      increment(b.index, state);
      increment(totalRow, state);
    });
    const countsAt = (row: number | undefined) => {
      const countOf = (state: TunnelState) =>
        row === undefined ? 0 : (cells[row * width + STATE_PRECEDENCE.indexOf(state)] ?? 0);
      return Object.fromEntries(TUNNEL_STATES.map((state) => [state, countOf(state)])) as TunnelCounts;
    };
    const of = (owner: TunnelOwner) => {
      const end = this.#byKey.get(keyOf(owner));
      const counts = countsAt(end?.index);
      if (end === undefined || end.seen.reports === 0) return { counts };
      const { reports, latest, ...traffic } = end.seen;
      return {
        counts,
        handshakeAgeSeconds: latest?.handshakeAgeSeconds,
        endpoint: latest?.remoteEndpoint,
        traffic: reports === Object.values(counts).reduce((a, b) => a + b) ? traffic : undefined,
      };
    };
    return { total: countsAt(totalRow), of };
  }

  /** Undefined if there are too many. */
  list(): Tunnel[] | undefined {
    if (!this.#isListed) return undefined;
    const tunnels: Tunnel[] = [];
    const endOf = ({ kind, name, views }: End, other: End) => ({
      kind,
      name,
      ...(views?.get(other) ?? UNKNOWN),
    });
    this.#forEachTunnel((a, b) => {
      const ends = [endOf(a, b), endOf(b, a)] as const;
      const age = Math.min(...ends.map(ageOf));
      const state = STATE_PRECEDENCE[stateIndex(a, b)] ?? "unknown";
      tunnels.push({ state, handshakeAgeSeconds: Number.isFinite(age) ? age : undefined, ends });
    });
    return tunnels;
  }

  #forEachTunnel(visit: (a: End, b: End) => void): void {
    for (const a of this.#ends) {
      if (!a.isSelected) return;
      for (const b of this.#ends.slice(a.index + 1)) if (isTunnel(a, b)) visit(a, b);
    }
  }
}

function isTunnel(a: End, b: End): boolean {
  if (a.group === b.group || !(a.isSelected || b.isSelected)) return false;
  if (a.kind === b.kind) return !a.isStandby && !b.isStandby;
  return (a.kind === "Node" ? a.served?.has(b.name) : b.served?.has(a.name)) ?? true;
}

function stateIndex(a: End, b: End): number {
  return Math.max(a.states?.[b.index] ?? 0, b.states?.[a.index] ?? 0);
}

function ageOf(view: EndView | undefined): number {
  return view?.handshakeAgeSeconds ?? Number.POSITIVE_INFINITY;
}

function keyOf({ kind, name }: TunnelOwner): string {
  return `${kind}/${name}`;
}
