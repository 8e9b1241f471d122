/** Decides which agents to ask, and when an answer is overdue. Pure. Times are monotonic milliseconds. */
import type { AgentReply, NodeSummary } from "../../status/cluster/index.ts";

/** The shortest time between two requests to one agent. */
const INTERVAL_MS = 2_000;

/** In units of `requestCost`. Each request is a new TLS connection through the API server and a kubelet. */
const BUDGET_PER_SECOND = 40;

/** In a mesh of up to this many nodes, dead agents delay no other. */
const MAX_IN_PROGRESS = 128;

/** While answers are slow, the API server or the link is the limit, and more requests would only time out. */
const MAX_IN_PROGRESS_IF_SLOW = 16;
const SLOW_MS = 1_000;

/** Limits the answers in progress to about 6 MB, because they would all time out on a slow link. */
const MAX_EXTRA_COST = 40;

/** When the budget is short, a leader is asked this much more often than a follower. */
const WEIGHTS = { leader: 50, standby: 10, follower: 1 } as const;

/** An answer is overdue after this time, or after three times as long as the agent's last one took. */
const OVERDUE_MS = 1_000;

/** How long a silent agent's last answer is shown as stale, and a pause in polling that is always harmless. */
const STALE_LIMIT_MS = 10_000;

/** Added to the wait of a node that should be asked next. */
const HEAD_START_MS = 3_600_000;

/** A longer time between two calls of `advance` means that this process was busy. */
const BUSY_MS = 300;

/** A leader's answer has about 300 bytes for each tunnel. */
export function requestCost({ tunnels }: Pick<NodeSummary, "tunnels">): number {
  return 1 + Object.values(tunnels ?? {}).reduce((a, b) => a + b, 0) / 500;
}

export function weightOf({ role, standby }: Pick<NodeSummary, "role" | "standby">): number {
  return WEIGHTS[role === "leader" ? role : standby === undefined ? "follower" : "standby"];
}

interface Entry {
  readonly name: string;
  weight: number;
  cost: number;
  askedAt: number;
  latencyMs: number;
  /** Whether its latest request got no response. */
  isSilent: boolean;
  /** Undefined unless the node's status comes from an answer. */
  answeredAt: number | undefined;
}

export class PollSchedule {
  #entries = new Map<string, Entry>();
  /** By node name. */
  readonly #inProgress = new Map<string, { readonly cost: number; overdueAt: number }>();
  #budget = BUDGET_PER_SECOND;
  #advancedAt: number | undefined;
  /** Whether the latest answer of any agent was slow, or there has been none. */
  #isSlow = true;

  setNodes(nodes: readonly Pick<NodeSummary, "name" | "role" | "standby" | "tunnels">[], now: number): void {
    const entries = nodes.map((node): Entry => {
      const { name } = node;
      const known = this.#entries.get(name) ?? {
        weight: 0,
        askedAt: 0,
        latencyMs: 0,
        isSilent: false,
        answeredAt: undefined,
      };
      const weight = weightOf(node);
      // A node with a new role goes ahead of the others.
      const isNew = weight !== known.weight && !this.#inProgress.has(name);
      const askedAt = isNew ? now - (known.weight === 0 ? INTERVAL_MS : HEAD_START_MS) : known.askedAt;
      const { latencyMs, isSilent, answeredAt } = known;
      return { name, weight, cost: requestCost(node), askedAt, latencyMs, isSilent, answeredAt };
    });
    this.#entries = new Map(entries.map((entry) => [entry.name, entry]));
  }

  /** Call it about ten times a second while polling. Each node in `ask` needs a call of `finish`. */
  advance(now: number): { readonly ask: string[]; readonly overdue: string[] } {
    const gap = now - (this.#advancedAt ?? now);
    this.#advancedAt = now;
    this.#budget = Math.min(BUDGET_PER_SECOND, this.#budget + (gap * BUDGET_PER_SECOND) / 1_000);
    // In a large mesh, an answer waits for a whole round anyway, and a shorter pause must not make all stale.
    const roundMs = (1_000 * this.#entries.size) / BUDGET_PER_SECOND;
    const overdue = gap > Math.max(STALE_LIMIT_MS, roundMs) ? [...this.#entries.keys()] : [];
    for (const [name, request] of this.#inProgress) {
      // The answer may be waiting to be read.
      if (gap > BUSY_MS) request.overdueAt += gap;
      if (now < request.overdueAt) continue;
      request.overdueAt = Number.POSITIVE_INFINITY;
      overdue.push(name);
    }
    const ask: string[] = [];
    while (this.#budget > 0 && !this.#isFull()) {
      const name = this.#next(now);
      if (name === undefined || !this.start(name, now)) break;
      ask.push(name);
    }
    return { ask, overdue };
  }

  isDue(name: string, now: number): boolean {
    return now - (this.#entries.get(name)?.askedAt ?? now) >= INTERVAL_MS;
  }

  /** Starts a request out of turn, which delays later ones. False if it cannot start now. */
  start(name: string, now: number): boolean {
    const entry = this.#entries.get(name);
    const isExhausted = this.#isFull() || this.#budget < -BUDGET_PER_SECOND;
    if (entry === undefined || this.#inProgress.has(name) || isExhausted) return false;
    entry.askedAt = now;
    this.#budget -= entry.cost;
    const overdueAt = now + Math.max(OVERDUE_MS, 3 * entry.latencyMs);
    this.#inProgress.set(name, { cost: entry.cost, overdueAt });
    return true;
  }

  /** Whether the reply replaces the node's last answer. If not, that answer is stale. */
  finish(name: string, reply: AgentReply<unknown>, now: number): boolean {
    this.#inProgress.delete(name);
    const entry = this.#entries.get(name);
    if (entry === undefined) return false;
    if (reply.ok) {
      entry.latencyMs = now - entry.askedAt;
      this.#isSlow = entry.latencyMs > SLOW_MS;
    }
    const isSilent = !reply.ok && (reply.reason === "timeout" || reply.reason === "unreachable");
    // In a large mesh, one lost request would otherwise hide the node for minutes.
    if (isSilent && !entry.isSilent) entry.askedAt -= HEAD_START_MS;
    entry.isSilent = isSilent;
    if (isSilent && entry.answeredAt !== undefined && now - entry.answeredAt < STALE_LIMIT_MS) return false;
    entry.answeredAt = reply.ok ? now : undefined;
    return true;
  }

  #isFull(): boolean {
    const extraCost = [...this.#inProgress.values()].reduce((sum, { cost }) => sum + cost - 1, 0);
    const limit = this.#isSlow ? MAX_IN_PROGRESS_IF_SLOW : MAX_IN_PROGRESS;
    return this.#inProgress.size >= limit || extraCost >= MAX_EXTRA_COST;
  }

  /** The node with the longest weighted wait, among those that are due. */
  #next(now: number): string | undefined {
    let best: string | undefined;
    let longest = 0;
    for (const { name, weight, askedAt } of this.#entries.values()) {
      const wait = now - askedAt;
      if (wait < INTERVAL_MS || wait * weight <= longest || this.#inProgress.has(name)) continue;
      best = name;
      longest = wait * weight;
    }
    return best;
  }
}
