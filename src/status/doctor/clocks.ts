/** Compares each node's clock with the API server's. The local clock cancels out, so it may be wrong. */
import { STALE_AFTER_SECONDS } from "../../health/index.ts";
import { lastSeenOf } from "../../mesh/index.ts";
import type { MeshEvidence } from "./evidence.ts";
import { type Finding, type FindingObject, nodeObjects } from "./findings.ts";

/** Well above the one-second resolution of the API server's Date header, and far above what NTP leaves. */
const WARNING_SECONDS = 5;

/** Check-ins are 30 s apart, so with this much skew a live node can look stale. */
const ERROR_SECONDS = STALE_AFTER_SECONDS / 2;

interface Measurement {
  readonly node: string;
  /** Positive if the node is ahead. */
  readonly seconds: number;
  /** The true value is within this many seconds. */
  readonly margin: number;
}

/** @param serverOffset the API server's clock minus the local one, in milliseconds */
export function clockFindings(mesh: MeshEvidence, serverOffset: number): Finding[] {
  const measured = measure(mesh, serverOffset);
  const skewed = measured.filter(({ seconds, margin }) => Math.abs(seconds) - margin >= WARNING_SECONDS);
  const [reference] = skewed.toSorted((a, b) => a.margin - b.margin);
  if (reference === undefined) return [];
  const agrees = ({ seconds, margin }: Measurement) =>
    Math.abs(seconds - reference.seconds) - margin - reference.margin < WARNING_SECONDS;
  // Nodes that all agree with each other are more likely to be right than the server.
  if (measured.length > 1 && skewed.length === measured.length && measured.every(agrees)) {
    const objects = [{ kind: "APIServer", name: "kube-apiserver" } as const];
    return [{ ...finding(objects, -reference.seconds, "those of all nodes"), severity: "warning" }];
  }
  return skewed.map(({ node, seconds }) => finding(nodeObjects(node), seconds, "the API server's"));
}

function measure({ input, agents }: MeshEvidence, serverOffset: number): Measurement[] {
  return input.nodes.flatMap((object) => {
    const node = object.metadata.name;
    const status = agents.get(node)?.status;
    if (status?.ok && status.value.live !== undefined) {
      // The agent read its clock at some point during the round trip.
      const serverTime = (status.sentAt + status.receivedAt) / 2 + serverOffset;
      const margin = (status.receivedAt - status.sentAt) / 2_000;
      return [{ node, seconds: (status.value.live.now - serverTime) / 1_000, margin }];
    }
    // Any agent's check-in has a timestamp, but its write may have been delayed.
    const seconds = input.liveness?.clockOffset({ name: node, lastSeen: lastSeenOf(object) }) ?? 0;
    return Math.abs(seconds) < ERROR_SECONDS ? [] : [{ node, seconds, margin: WARNING_SECONDS }];
  });
}

function finding(objects: readonly FindingObject[], exact: number, reference: string): Finding {
  const seconds = Math.round(exact);
  return {
    code: "clock-skew",
    severity: Math.abs(seconds) >= ERROR_SECONDS ? "error" : "warning",
    objects,
    cause: `the clock is ${Math.abs(seconds)} s ${seconds < 0 ? "behind" : "ahead of"} ${reference}`,
    fix: "Synchronize the host's clock with NTP, for example with `timedatectl set-ntp true`.",
    details: { seconds },
  };
}
