/**
 * Finds the largest packet that a tunnel carries, in the manner of RFC 8899: an answer proves a size, and
 * silence alone proves nothing.
 *
 * To tell a limit from ordinary loss, each volley mixes probes of the largest proven size with more numerous
 * larger ones, in random order. If loss does not depend on size, each answer belongs to a larger probe with a
 * probability of at least 6 in 10, whatever the rate or the pattern of the loss. So the chance that 16 answers
 * in a row belong to the smaller size is less than one in two million.
 */
import { MIN_MTU, PADDING } from "../../mesh/index.ts";
import { SMALL_BYTES } from "./addressing.ts";

const PROVEN_PER_VOLLEY = 4;
const MIN_LARGER_PER_VOLLEY = 6;
const CONFIRMATIONS = 16;

/** Enough to confirm a limit while two thirds of the probes are lost. */
const MAX_VOLLEYS = 24;

/** The search ends if not even the minimum size is answered in this many volleys. */
const MAX_SILENT_VOLLEYS = 3;

/** Covers a satellite link, or a queue that a bulk transfer has filled. */
const MAX_WAIT_MS = 2_000;

/** Added to twice the round-trip time, for the scheduling of both ends. */
const WAIT_MARGIN_MS = 200;

/** Sends one echo request. Resolves to its round-trip time, or to undefined if it is not answered in time. */
export type SendProbe = (size: number, timeoutMs: number) => Promise<number | undefined>;

export interface MtuRange {
  /** The size that is expected to pass. */
  readonly current: number;
  readonly largest: number;
}

/**
 * Sends one probe if nothing has changed, or two if `current` is below `largest`.
 * @returns undefined if the answers prove nothing, because the tunnel is down or its far end ignores pings
 */
export async function searchMtu(
  send: SendProbe,
  { current, largest }: MtuRange,
  random: () => number,
): Promise<number | undefined> {
  const answered = async (sizes: readonly number[], timeoutMs: number) => {
    const times = await Promise.all(sizes.map((size) => send(size, timeoutMs)));
    return sizes.filter((_, at) => times[at] !== undefined);
  };

  const next = Math.min(largest, stepsAbove(current, 1));
  let proven = Math.max(0, ...(await answered([...new Set([current, next])], MAX_WAIT_MS)));
  if (proven === current || proven === largest) return proven;
  const rttMs = (await send(SMALL_BYTES, MAX_WAIT_MS)) ?? (await send(SMALL_BYTES, MAX_WAIT_MS));
  if (rttMs === undefined) return undefined;
  const waitMs = Math.min(MAX_WAIT_MS, 2 * rttMs + WAIT_MARGIN_MS);

  // A search for a lower MTU sends nothing that is known to be lost, so all its larger probes count as evidence.
  const top = proven > current ? largest : current;
  let confirmations = 0;
  for (let volley = 0; volley < (proven === 0 ? MAX_SILENT_VOLLEYS : MAX_VOLLEYS); volley++) {
    const base = proven || Math.min(top, MIN_MTU[4]);
    // The distances double, so most probes are close to the proven size and the last one is at the top.
    const count = Math.max(MIN_LARGER_PER_VOLLEY, Math.ceil(Math.log2((top - base) / PADDING + 1)) + 1);
    const larger = Array.from({ length: count }, (_, at) => Math.min(top, stepsAbove(base, 2 ** at)));
    const sizes = shuffled([...larger, ...Array<number>(PROVEN_PER_VOLLEY).fill(base)], random);
    const passed = await answered(sizes, waitMs);
    const best = Math.max(proven, ...passed);
    confirmations = best > proven ? 0 : confirmations + passed.length;
    proven = best;
    if (proven === top || confirmations >= CONFIRMATIONS) return proven;
  }
  return undefined;
}

/** WireGuard pads packets, so sizes between two steps are the same on the wire. */
function stepsAbove(size: number, steps: number): number {
  return (Math.floor(size / PADDING) + steps) * PADDING;
}

function shuffled(sizes: readonly number[], random: () => number): number[] {
  const ranked = sizes.map((size) => ({ size, rank: random() }));
  return ranked.sort((a, b) => a.rank - b.rank).map(({ size }) => size);
}
