/** Runs one fault of a scenario and measures its effect with ping streams. */
import { setTimeout as sleep } from "node:timers/promises";
import { MeasurementError } from "../errors.ts";
import { applyFault, FAULTS, type Heal } from "../faults/index.ts";
import type { LabHost } from "../host.ts";
import type { Lab } from "../lab.ts";
import type { Pod } from "../pod.ts";
import type { PingStream } from "../probes/stream.ts";
import type { StreamResult } from "../probes/stream-result.ts";
import { type Ends, type FaultStep, matchingPairs, milliseconds } from "../scenario/file/index.ts";
import { defaultStreams } from "./choose-streams.ts";
import type { FaultReport, StreamReport } from "./report-schema.ts";
import { timeToRest } from "./rest.ts";

/** Milliseconds of pings before the fault, to show that the path worked. */
const LEAD = 300;

const DEFAULT_DURATION = "2s";

/** Long enough for an agent to restart, which takes one or two seconds. */
const DEFAULT_SETTLE = "5s";

export interface FaultOptions {
  readonly signal: AbortSignal;
  /** Receives the heal function, so that the caller can clean up a fault that is still active at the end. */
  readonly onHeal: (heal: Heal) => void;
}

export async function runFault(lab: Lab, step: FaultStep, options: FaultOptions): Promise<FaultReport> {
  const { signal } = options;
  const { fault, for: duration, settle, streams: patterns, expect: _, ...parameters } = step;
  const running = await startStreams(lab, streamsOf(lab, step, patterns));
  await sleep(LEAD, undefined, { signal });
  const began = Date.now();
  const heal = await applyFault(lab, step, signal);
  options.onHeal(heal);
  const lasts = FAULTS[fault].lasts;
  if (lasts && duration !== "forever") {
    await sleep(milliseconds(duration ?? DEFAULT_DURATION), undefined, { signal });
    await heal();
  }
  const lasted = Date.now() - began;
  await sleep(milliseconds(settle ?? DEFAULT_SETTLE), undefined, { signal });
  const streams = await Promise.all(running.map((stream) => stopStream(stream, began)));
  const still = await timeToRest(lab.nodes, signal);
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
}

function streamsOf(lab: Lab, step: FaultStep, patterns: readonly string[] | undefined): Ends[] {
  const hit = "host" in step ? step.host : "from" in step ? step.from : undefined;
  const pods = lab.nodes.flatMap((node) =>
    node.pods.slice(0, 1).map((pod) => ({
      name: pod.name,
      host: node.name,
      place: node.placed.place?.name ?? node.name,
    })),
  );
  if (patterns === undefined) return defaultStreams(pods, hit);
  const ends = [...lab.nodes.flatMap((node) => node.pods), ...lab.nodes, ...lab.peers];
  return matchingPairs(
    ends.map(({ name }) => name),
    patterns,
  );
}

async function startStreams(lab: Lab, wanted: readonly Ends[]): Promise<RunningStream[]> {
  return Promise.all(
    wanted.map(async (ends) => ({
      ends,
      stream: await lab.stream(endOf(lab, ends.from), addressOf(endOf(lab, ends.to))),
    })),
  );
}

function endOf(lab: Lab, name: string): Pod | LabHost {
  const pod = lab.nodes.flatMap((node) => node.pods).find((candidate) => candidate.name === name);
  return pod ?? lab.host(name);
}

/** A peer is addressed by its mesh address, which is its first allowed IP. */
function addressOf(end: Pod | LabHost): string {
  if (!("placed" in end)) return end.address;
  const { role } = end.placed.spec;
  return (role?.kind === "peer" ? role.allowedIPs[0]?.split("/")[0] : undefined) ?? end.address;
}

async function stopStream({ ends, stream }: RunningStream, began: number): Promise<StreamReport> {
  try {
    return streamReport(ends, await stream.stop(), began);
  } catch (error) {
    if (!(error instanceof MeasurementError)) throw error;
    return { ...ends, sent: 0, lost: 0, longestOutage: 0, recovered: false, error: error.reason };
  }
}

/** @param injectedAt Unix time of the fault in milliseconds */
export function streamReport(ends: Ends, result: StreamResult, began: number): StreamReport {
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
      last.until > began && { recoveredAfter: Math.round(last.until - began) }),
  };
}
