/** One fault of a scenario: made while streams run, healed after its time, and what it cost. */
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

/** Milliseconds of streams before the fault: they show that it was well then. */
const LEAD = 300;

/** How long a fault lasts by default: long enough to be felt where it is one that is. */
const DEFAULT_DURATION = "2s";

/** How long streams go on afterwards by default: an agent restarts within a second or two. */
const DEFAULT_SETTLE = "5s";

export interface FaultOptions {
  /** Ends the wait. */
  readonly signal: AbortSignal;
  /** Gets what heals the fault, for one that is still there at the end. */
  readonly onHeal: (heal: Heal) => void;
}

/** Makes one fault, and tells what it cost. */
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

/** A peer is reached by its own address in the mesh, which its first prefix is. */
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

/** @param began milliseconds since the epoch */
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
