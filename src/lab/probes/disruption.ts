/** Measures what an action does to the traffic between two pods: pings and a TCP connection in each direction. */
import type { Pod } from "../hosts/pod.ts";
import type { Lab } from "../lab.ts";
import { pollUntil } from "../wait.ts";

export interface Disruption {
  /** Pings lost in both streams together. */
  readonly lost: number;
  /** Milliseconds of the longest outage in either stream, or 0 without loss. */
  readonly outage: number;
  /** The direction and time of each outage, so that a rare loss can be traced to a step of the action. */
  readonly losses: readonly string[];
  /** Whether both streams were receiving replies at the end. */
  readonly recovered: boolean;
  /** `ok` if both connections delivered all their data, or else the reason why one did not. */
  readonly connection: string;
}

/** Milliseconds to connect, or to deliver the rest of the data. TCP backs off for as long as an outage lasted. */
export const CONNECTION_TIMEOUT = 20_000;

/** @throws MeasurementError if a stream stalled, because an outage could have gone unseen */
export async function measureDisruption(
  lab: Lab,
  [one, two]: readonly [Pod, Pod],
  action: () => Promise<unknown>,
): Promise<Disruption> {
  const directions = [
    [one, two],
    [two, one],
  ] as const;
  const connections = (kind: "open" | "close") =>
    Promise.all(directions.map(([from, to]) => from.prober.connection(kind, to.address, CONNECTION_TIMEOUT)));
  const opened = await connections("open");
  const streams = await Promise.all(directions.map(([from, to]) => lab.stream(from, to.address)));
  const start = Date.now();
  try {
    await action();
  } catch (error) {
    await Promise.all(streams.map((stream) => stream.discard()));
    throw error;
  }
  const actionMs = Date.now() - start;
  const [closed, ...results] = await Promise.all([
    connections("close"),
    ...streams.map((stream) => stream.stop()),
  ]);
  const outages = results.flatMap((result) => result.outages);
  return {
    lost: outages.reduce((sum, { lost }) => sum + lost, 0),
    outage: Math.max(0, ...outages.map(({ duration }) => duration)),
    losses: directions.flatMap(([from, to], index) =>
      (results[index]?.outages ?? []).map(({ lost, until }) => {
        const end = until === undefined ? "the end" : `${Math.round(until - start)} of ${actionMs} ms`;
        return `${from.name} -> ${to.name}: ${lost} lost until ${end}`;
      }),
    ),
    recovered: outages.every(({ until }) => until !== undefined),
    connection: [...opened, ...closed].find(({ ok }) => !ok)?.reason ?? "ok",
  };
}

/** Waits until one pod gets an answer from the other. Returns false after the timeout, in milliseconds. */
export function waitForTraffic([from, to]: readonly [Pod, Pod], timeoutMs: number): Promise<boolean> {
  const isAnswered = async () => (await from.prober.pings(to.address, from.mtu, 1000)).ok;
  return pollUntil(isAnswered, { timeoutMs, intervalMs: 100 });
}
