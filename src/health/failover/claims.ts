/** The claims that one node knows, and the leaders that follow from them. */
import {
  type FailoverView,
  MAX_RECORDED_EPOCH,
  type Member,
  type SegmentView,
  type StoredClaim,
} from "./types.ts";

const MAX_EPOCH = 2 ** 32 - 1;

/**
 * A node may raise its segment's highest epoch by this much at once, and then at this rate. Exhausting the range
 * takes years. A larger jump is accepted in steps, so a node that has missed many claims catches up.
 */
const JUMP = 1_000;
const JUMP_PER_MS = 0.01;

export interface Placement {
  readonly member: Member;
  readonly segment: SegmentView;
}

export class Claims {
  readonly #claims = new Map<string, StoredClaim>();
  /** By node, the time at which it may again jump by the full amount. */
  readonly #refilledAt = new Map<string, number>();
  readonly #winners = new Map<SegmentView, { readonly leader: string; readonly epoch: number }>();
  #placements = new Map<string, Placement>();
  #epochs: ReadonlyMap<string, number> | undefined;
  #hasChanged = false;

  constructor(stored: readonly StoredClaim[]) {
    for (const claim of stored) {
      const isValid = Number.isInteger(claim.epoch) && claim.epoch > 0 && claim.epoch <= MAX_EPOCH;
      if (isValid) this.#claims.set(claim.node, claim);
    }
  }

  setView(view: FailoverView | undefined): void {
    this.#placements = new Map();
    this.#winners.clear();
    for (const segment of view ? [view.local, ...view.remote] : []) {
      for (const member of segment.members) this.#placements.set(member.name, { member, segment });
    }
    for (const { node, key, segment } of this.#claims.values()) {
      const found = this.#placements.get(node);
      const isKept = found
        ? found.member.key === key && found.segment.id === segment
        : view?.absent?.has(node);
      if (isKept) continue;
      this.#claims.delete(node);
      this.#refilledAt.delete(node);
      this.#changed();
    }
    for (const placement of this.#placements.values()) {
      const { recordedEpoch } = placement.member;
      if (recordedEpoch <= MAX_RECORDED_EPOCH) this.#store(placement, recordedEpoch);
    }
  }

  find(node: string): Placement | undefined {
    return this.#placements.get(node);
  }

  /** Accepts a node's own claim, as far as its allowance reaches. */
  raise(node: string, epoch: number, now: number): void {
    const placement = this.#placements.get(node);
    if (!placement?.member.isEligible || !Number.isInteger(epoch) || epoch <= this.epochOf(node)) return;
    const top = this.highest(placement.segment);
    const refilledAt = Math.max(now, this.#refilledAt.get(node) ?? now);
    const allowance = Math.floor(JUMP - (refilledAt - now) * JUMP_PER_MS);
    const accepted = Math.min(epoch, top + Math.max(0, allowance), MAX_EPOCH);
    if (accepted > top) this.#refilledAt.set(node, refilledAt + (accepted - top) / JUMP_PER_MS);
    this.#store(placement, accepted);
  }

  epochOf(node: string): number {
    return this.#claims.get(node)?.epoch ?? 0;
  }

  /** Must agree with `selectGateways`: the highest epoch wins, then the first name. */
  winner(segment: SegmentView): { readonly leader: string; readonly epoch: number } {
    let winner = this.#winners.get(segment);
    if (winner !== undefined) return winner;
    winner = { leader: segment.elected, epoch: 0 };
    for (const { name, isEligible } of segment.gateways.length > 0 ? segment.members : []) {
      const epoch = isEligible ? this.epochOf(name) : 0;
      const winsTie = epoch > 0 && epoch === winner.epoch && name < winner.leader;
      if (epoch > winner.epoch || winsTie) winner = { leader: name, epoch };
    }
    this.#winners.set(segment, winner);
    return winner;
  }

  /** Includes nodes that are absent or not eligible, because they may return. */
  highest(segment: SegmentView, except?: string): number {
    let highest = 0;
    for (const claim of this.#claims.values()) {
      if (claim.segment === segment.id && claim.node !== except) highest = Math.max(highest, claim.epoch);
    }
    return highest;
  }

  get epochs(): ReadonlyMap<string, number> {
    this.#epochs ??= new Map(this.stored.map(({ node, epoch }) => [node, epoch]));
    return this.#epochs;
  }

  get stored(): StoredClaim[] {
    return [...this.#claims.values()];
  }

  /** Whether a claim has changed since the last call. */
  takeChange(): boolean {
    const hasChanged = this.#hasChanged;
    this.#hasChanged = false;
    return hasChanged;
  }

  #store({ member, segment }: Placement, epoch: number): void {
    if (epoch <= this.epochOf(member.name)) return;
    this.#claims.set(member.name, { node: member.name, key: member.key, segment: segment.id, epoch });
    this.#winners.delete(segment);
    this.#changed();
  }

  #changed(): void {
    this.#epochs = undefined;
    this.#hasChanged = true;
  }
}
