/** Finds paths that work, but lose a large share of their packets. */
import type { ProbeResult } from "../probe-report.ts";
import type { MeshEvidence } from "./evidence.ts";
import { type Finding, groupBy, listOf, nodeObjects, uniqueSorted } from "./findings.ts";
import { attributeToEnds, type Path } from "./paths.ts";

/** Of round trips. TCP slows to a crawl well before that. */
const HEAVY_LOSS = 0.15;

/** Fewer may be one short interruption. */
const MIN_LOST = 6;

export interface LossyPath extends Path {
  readonly loss: number;
}

/** Whether another round is needed to tell. */
export function mayBeLossy({ burst }: ProbeResult): boolean {
  return burst !== undefined && burst.sent - burst.received >= 2;
}

/** Adds up the packets of both ends and all rounds. */
export function lossyPaths(agents: MeshEvidence["agents"]): LossyPath[] {
  const results = [...agents].flatMap(([from, { probes }]) =>
    probes.flatMap((reply) => (reply.ok ? reply.value.results.map((result) => ({ ...result, from })) : [])),
  );
  return groupBy(results, ({ path, from, node }) => `${path} ${uniqueSorted([from, node])}`).flatMap(
    (group) => {
      const total = (field: "sent" | "received") =>
        group.reduce((sum, { burst }) => sum + (burst?.[field] ?? 0), 0);
      const lost = total("sent") - total("received");
      const loss = lost / total("sent");
      return lost >= MIN_LOST && loss >= HEAVY_LOSS ? [{ ...group[0], loss }] : [];
    },
  );
}

export function lossFindings(lossy: readonly LossyPath[]): Finding[] {
  // A probe through a gateway crosses two hops, so prefer the probes of single hops to locate the loss.
  const hops = lossy.filter(({ path }) => path !== "forwarded");
  const paths = hops.length > 0 ? hops : lossy.map((path) => ({ ...path, node: path.via ?? path.node }));
  return attributeToEnds(paths).map(({ node, others, failures }) => {
    const percent = Math.round(100 * Math.max(...failures.map(({ loss }) => loss)));
    return {
      code: "packet-loss",
      severity: "warning",
      objects: nodeObjects(node),
      cause: `up to ${percent}% of the pings between ${node} and ${listOf(others)} are lost`,
      fix: "Check the links between them for errors and congestion, for example with `mtr`. A firewall that limits the rate of pings looks the same, and is harmless.",
      details: { nodes: uniqueSorted(others), percent },
    };
  });
}
