/**
 * Turns the output of `fping -l -D` into loss and outages, or rejects it. Pure.
 * Durations are milliseconds, and times are milliseconds since the epoch.
 */

export interface StreamTiming {
  /** Between two pings. */
  readonly interval: number;
  /** After which a ping counts as lost. */
  readonly timeout: number;
  /** The longest pause in sending that leaves the measurement valid. */
  readonly maxPause: number;
}

export interface StreamWindow {
  /** fping must have been sending from this time on. Earlier pings count too. */
  readonly start: number;
  /** Pings sent later do not count. */
  readonly end: number;
  /** When fping was asked for its summary, after `end`. */
  readonly interrupted: number;
}

export interface StreamResult {
  readonly sent: number;
  readonly received: number;
  readonly lost: number;
  /** The longest time without a reply, including outages at the start and at the end. */
  readonly longestGap: number;
  /** In order of time. */
  readonly outages: readonly Outage[];
}

/** Consecutive lost pings. */
export interface Outage {
  readonly lost: number;
  readonly duration: number;
  /** Time of the first reply after the outage; undefined if the path did not recover. */
  readonly until: number | undefined;
}

interface Ping {
  readonly sequence: number;
  readonly sentAt: number;
}

interface Reply extends Ping {
  readonly at: number;
}

/** fping never catches up, so it falls behind on a busy machine. Half the rate is still accepted. */
const MAX_SLOWDOWN = 2;

/** Returns the result, or why the output does not cover the whole window. */
export function readStream(
  output: string,
  window: StreamWindow,
  timing: StreamTiming,
): StreamResult | { readonly invalid: string } {
  const total = /xmt\/rcv\/%loss = (\d+)\//.exec(output)?.[1];
  if (total === undefined) return { invalid: "ended without a summary: fping hung or was killed" };
  const replies = bySequence(readReplies(output));
  const pings = bySequence([...replies, ...readTimeouts(output, timing.timeout)]);
  const inWindow = pings.slice(0, pings.findLastIndex(({ sentAt }) => sentAt <= window.end) + 1);
  const first = { sequence: -1, sentAt: Math.min(window.start, pings[0]?.sentAt ?? window.start) };
  const last = inWindow.at(-1) ?? first;
  // A ping that the kernel refuses to send, for lack of a route for example, gets no line of its own.
  // It shows only as a gap in the sequence numbers, or in the summary.
  const next = pings[inWindow.length] ?? {
    sequence: Math.max(Number(total), last.sequence + 1),
    sentAt: window.interrupted,
  };
  const stall = findStall(first, [...inWindow, next], timing);
  if (stall !== undefined) return { invalid: stall };
  const rest = window.end - last.sentAt;
  const unprinted = Math.floor(((next.sequence - last.sequence) * rest) / (next.sentAt - last.sentAt));
  // A ping that was due in the window counts even if it left late: the path may have died meanwhile.
  const sent = last.sequence + 1 + Math.max(unprinted, rest > timing.interval ? 1 : 0);
  if (sent === 0) return { invalid: "ended before its first ping" };
  const counted = replies.filter(({ sequence }) => sequence < sent);
  return summarize(counted, sent, first.sentAt, window.end);
}

/** Whether a ping sent after `time` has been answered. */
export function hasReplySince(output: string, time: number): boolean {
  return readReplies(output).some(({ sentAt }) => sentAt > time);
}

/** Describes the first stretch, of any length, in which too few pings were sent. */
function findStall(
  first: Ping,
  pings: readonly Ping[],
  { interval, maxPause }: StreamTiming,
): string | undefined {
  let onTime = first;
  for (const ping of pings) {
    const count = ping.sequence - onTime.sequence;
    const elapsed = Math.round(ping.sentAt - onTime.sentAt);
    const behind = elapsed - count * interval * MAX_SLOWDOWN;
    if (behind > maxPause)
      return `stalled: it sent ${count} of ${Math.round(elapsed / interval)} pings in ${elapsed} ms`;
    if (behind <= 0) onTime = ping;
  }
  return undefined;
}

function summarize(replies: readonly Reply[], sent: number, start: number, end: number): StreamResult {
  const outages = pairs([undefined, ...replies, undefined]).flatMap(([before, after]) => {
    const lost = (after?.sequence ?? sent) - (before?.sequence ?? -1) - 1;
    const duration = Math.max(Math.round((after?.at ?? end) - (before?.at ?? start)), 0);
    return lost > 0 ? [{ lost, duration, until: after?.at }] : [];
  });
  const arrivals = replies.map(({ at }) => at).sort((a, b) => a - b);
  const gaps = [...pairs(arrivals).map(([a, b]) => b - a), ...outages.map(({ duration }) => duration)];
  const longestGap = Math.round(gaps.reduce((longest, gap) => Math.max(longest, gap), 0));
  return { sent, received: replies.length, lost: sent - replies.length, longestGap, outages };
}

function readReplies(output: string): Reply[] {
  const lines = output.matchAll(/^\[(\d+\.\d+)\] \S+ +: \[(\d+)\], \d+ bytes, (-?\d[\d.e+-]*) ms/gm);
  return Array.from(lines, ([, seconds, sequence, rtt]) => {
    const at = Number(seconds) * 1000;
    return { sequence: Number(sequence), sentAt: at - Number(rtt), at };
  });
}

function readTimeouts(output: string, timeout: number): Ping[] {
  const lines = output.matchAll(/^\[(\d+\.\d+)\] \S+ +: \[(\d+)\], timed out/gm);
  return Array.from(lines, ([, seconds, sequence]) => ({
    sequence: Number(sequence),
    sentAt: Number(seconds) * 1000 - timeout,
  }));
}

/** Sorts pings, and keeps the first of those that share a sequence number. */
function bySequence<T extends Ping>(pings: readonly T[]): T[] {
  return pings
    .toSorted((a, b) => a.sequence - b.sequence)
    .filter(({ sequence }, index, sorted) => sequence !== sorted[index - 1]?.sequence);
}

function pairs<T>(items: readonly T[]): (readonly [T, T])[] {
  return items.slice(1).map((item, index) => [items[index] as T, item]);
}
