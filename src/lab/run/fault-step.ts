/** Runs one fault of a scenario and measures its effect with ping streams. */
import { setTimeout as sleep } from "node:timers/promises";
import { MeasurementError } from "../errors.ts";
import { applyFault, FAULTS, type Heal } from "../faults/index.ts";
import type { LabHost } from "../hosts/host.ts";
import type { Pod } from "../hosts/pod.ts";
import type { Lab } from "../lab.ts";
import { CONNECTION_TIMEOUT } from "../probes/disruption.ts";
import type { PingStream } from "../probes/stream.ts";
import type { StreamResult } from "../probes/stream-result.ts";
import { type Ends, type FaultStep, matchingPairs, parseDuration } from "../scenario/file/index.ts";
import { timeToConverge } from "./inspect/convergence.ts";
import type { FaultReport, StreamReport } from "./report-schema.ts";

/** Milliseconds of pings before the fault, to show that the path worked. */
const LEAD_TIME = 300;

const DEFAULT_DURATION = "2s";

/** Long enough for an agent to restart, which takes one or two seconds. */
const DEFAULT_SETTLE = "5s";

export interface FaultOptions {
  readonly signal: AbortSignal;
  /** Receives the heal function, so that the caller can clean up a fault that is still active at the end. */
  readonly onHeal: (heal: Heal) => void;
  /** Keeps a TCP connection open beside each stream. */
  readonly keepsConnection?: boolean | undefined;
}

export async function runFault(lab: Lab, step: FaultStep, options: FaultOptions): Promise<FaultReport> {
  const { signal } = options;
  const { fault, for: duration, settle, streams: patterns, expect: _, ...parameters } = step;
  const running = await startStreams(lab, streamsOf(lab, step, patterns), options.keepsConnection);
  await sleep(LEAD_TIME, undefined, { signal });
  const injectedAt = Date.now();
  const heal = await applyFault(lab, step, signal);
  options.onHeal(heal);
  const lasts = FAULTS[fault].lasting;
  if (lasts && duration !== "forever") {
    await sleep(parseDuration(duration ?? DEFAULT_DURATION), undefined, { signal });
    await heal();
  }
  const lasted = Date.now() - injectedAt;
  await sleep(parseDuration(settle ?? DEFAULT_SETTLE), undefined, { signal });
  const streams = await Promise.all(running.map((stream) => stopStream(stream, injectedAt)));
  const still = await timeToConverge(lab.nodes, signal);
  return {
    fault,
    parameters,
    ...(lasts && duration !== "forever" && { lasted }),
    ...(still !== undefined && { still }),
    streams,
  };
}

interface RunningStream {
  readonly ends: Ends;
  readonly stream: PingStream;
  /** Closes the TCP connection, and returns `ok` or the reason why it failed. */
  readonly close: (() => Promise<string>) | undefined;
}

function streamsOf(lab: Lab, step: FaultStep, patterns: readonly string[] | undefined): Ends[] {
  const target = "host" in step ? step.host : "from" in step ? step.from : undefined;
  const pods = lab.nodes.flatMap((node) =>
    node.pods.slice(0, 1).map((pod) => ({
      name: pod.name,
      host: node.name,
      site: node.resolved.site?.name ?? node.name,
    })),
  );
  if (patterns === undefined) return defaultStreams(pods, target);
  const joined = lab.nodes.filter((node) => node.kg !== undefined);
  const ends = [...joined.flatMap((node) => node.pods), ...joined, ...lab.peers];
  return matchingPairs(
    ends.map(({ name }) => name),
    patterns,
  );
}

async function startStreams(lab: Lab, paths: readonly Ends[], connect = false): Promise<RunningStream[]> {
  const closers: RunningStream["close"][] = [];
  // One at a time, because two paths may need the same host's prober, which starts on first use.
  if (connect) for (const ends of paths) closers.push(await openConnection(lab, ends));
  return Promise.all(
    paths.map(async (ends, index) => ({
      ends,
      stream: await lab.stream(endOf(lab, ends.from), addressOf(endOf(lab, ends.to))),
      close: closers[index],
    })),
  );
}

async function openConnection(lab: Lab, ends: Ends): Promise<() => Promise<string>> {
  const proberOf = (end: Pod | LabHost) => ("resolved" in end ? end.prober() : end.prober);
  const to = endOf(lab, ends.to);
  await proberOf(to);
  const sender = await proberOf(endOf(lab, ends.from));
  const address = addressOf(to);
  const opened = await sender.connection("open", address, CONNECTION_TIMEOUT);
  return async () => {
    const { reason = "ok" } = opened.ok
      ? await sender.connection("close", address, CONNECTION_TIMEOUT)
      : opened;
    return reason;
  };
}

function endOf(lab: Lab, name: string): Pod | LabHost {
  const pod = lab.nodes.flatMap((node) => node.pods).find((candidate) => candidate.name === name);
  return pod ?? lab.host(name);
}

/** A peer is addressed by its mesh address, which is its first allowed IP. */
function addressOf(end: Pod | LabHost): string {
  if (!("resolved" in end)) return end.address;
  const { role } = end.resolved.spec;
  return (role?.kind === "peer" ? role.allowedIPs[0]?.split("/")[0] : undefined) ?? end.address;
}

async function stopStream({ ends, stream, close }: RunningStream, injectedAt: number): Promise<StreamReport> {
  try {
    const [result, connection] = await Promise.all([stream.stop(), close?.()]);
    return { ...streamReport(ends, result, injectedAt), ...(connection !== undefined && { connection }) };
  } catch (error) {
    if (!(error instanceof MeasurementError)) throw error;
    return { ...ends, sent: 0, lost: 0, longestOutage: 0, recovered: false, error: error.reason };
  }
}

/** @param injectedAt Unix time of the fault in milliseconds */
export function streamReport(ends: Ends, result: StreamResult, injectedAt: number): StreamReport {
  const { sent, lost, outages } = result;
  const last = outages.at(-1);
  const recovered = last === undefined || last.until !== undefined;
  return {
    ...ends,
    sent,
    lost,
    longestOutage: Math.max(0, ...outages.map(({ duration }) => duration)),
    recovered,
    ...(last?.until !== undefined &&
      last.until > injectedAt && { recoveredAfter: Math.round(last.until - injectedAt) }),
  };
}

/** Each stream is a process that handles 100 packets a second, and a laptop has few cores. */
const DEFAULT_STREAMS = 6;

export interface SitePod {
  readonly name: string;
  readonly host: string;
  /** The host's site, or the host's own name if it is not in a site. */
  readonly site: string;
}

/**
 * Returns one stream for each pair of sites, starting with those that involve the fault's target. A pod on
 * the target host is always the destination, because a stream dies with its source host.
 */
export function defaultStreams(pods: readonly SitePod[], target: string | undefined): Ends[] {
  const sites = [...new Set(pods.map((pod) => pod.site))];
  const pairs = sites.flatMap((site, index) => sites.slice(index + 1).map((other) => [site, other] as const));
  const streams = pairs.map(([one, two]) => {
    const from = representative(pods, one, target);
    const to = representative(pods, two, target);
    const involvesTarget = [from, to].some(({ host }) => host === target);
    return { involvesTarget, ends: from.host === target ? { from: to, to: from } : { from, to } };
  });
  return streams
    .sort((a, b) => Number(b.involvesTarget) - Number(a.involvesTarget))
    .slice(0, DEFAULT_STREAMS)
    .map(({ ends: { from, to } }) => ({ from: from.name, to: to.name }));
}

/** The site's pod on the target host, or else its first pod. */
function representative(pods: readonly SitePod[], site: string, target: string | undefined): SitePod {
  const here = pods.filter((pod) => pod.site === site);
  const found = here.find((pod) => pod.host === target) ?? here[0];
  if (found === undefined) throw new RangeError(`cannot choose a stream: no pod in ${site}`);
  return found;
}
