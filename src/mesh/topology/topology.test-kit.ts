/** Builds a topology without the later planning stages, and formats candidate routes as `ip route` does. */
import { evaluateLiveness } from "../../health/index.ts";
import type { LearnedEndpoint } from "../facts/discovered-endpoints.ts";
import { meshMode } from "../facts/mode.ts";
import { nodeFacts } from "../facts/node.ts";
import { peerFacts } from "../facts/peer.ts";
import { isReadyPeer, type ReadyNode, whyNotReady } from "../facts/readiness.ts";
import { meshOptions, NOW } from "../fixtures.test-kit.ts";
import type { Mode } from "../kilo-compatibility.ts";
import { POLICY_TABLE } from "../names.ts";
import type { NodeObject, PeerObject } from "../objects.ts";
import type { MeshOptions, Resolve } from "../options.ts";
import { finish } from "../steps.ts";
import { nodeClaims, peerClaims } from "./claims.ts";
import {
  type CandidateRoute,
  type CandidateRouting,
  type CandidateRule,
  candidateRouting,
} from "./routes.ts";
import { buildTopology, type Topology } from "./topology.ts";

export interface TopologySketch {
  readonly nodes: readonly NodeObject[];
  readonly peers?: readonly PeerObject[];
  readonly hostname: string;
  readonly options?: Partial<MeshOptions>;
  readonly mode?: Mode;
  readonly learned?: readonly LearnedEndpoint[];
  readonly resolve?: Resolve;
}

export function topologyOf(sketch: TopologySketch): Topology {
  const options = meshOptions(sketch.options);
  const mode = sketch.mode ?? meshMode(sketch.nodes);
  const liveness = evaluateLiveness({ now: NOW });
  const nodes = sketch.nodes.map(
    (object) => nodeFacts(object, { mode, topologyLabel: options.topologyLabel }).facts,
  );
  const steps = buildTopology({
    hostname: sketch.hostname,
    mode,
    granularity: options.granularity,
    subnet: options.subnet,
    now: NOW,
    nodes: nodes.filter(
      (node): node is ReadyNode => whyNotReady(node, liveness.isAlive(node, "timestamp")) === undefined,
    ),
    peers: (sketch.peers ?? []).map((object) => peerFacts(object).facts).filter(isReadyPeer),
    learned: sketch.learned ?? [],
    resolve: sketch.resolve ?? (() => undefined),
  });
  return finish(steps);
}

/** Renders every claim, as Kilo does, which resolves no conflicts. */
export function routingOf(
  topology: Topology,
  rules: Parameters<typeof candidateRouting>[2],
): CandidateRouting {
  const claims = [...nodeClaims(topology), ...peerClaims({ ...topology, mode: "kilomesh" })];
  return candidateRouting(topology, (holder) => claims.filter((claim) => claim.holder === holder), rules);
}

const DEVICES = { mesh: "kilo", private: "priv", tunnel: "tunl", vxlan: "vxlan" } as const;

/** `10.2.2.0/24 via 10.4.0.2 dev kilo onlink src 192.168.0.1`, sorted. */
export function routeTexts({ routes }: CandidateRouting): string[] {
  return routes.map(routeText).sort();
}

/** `from 10.2.2.0/24 to 192.168.0.2/32 iif kilo0 table 1107`, sorted. */
export function ruleTexts({ rules }: CandidateRouting): string[] {
  return rules.map(ruleText).sort();
}

function routeText({ destination, gateway, link, source, table }: CandidateRoute): string {
  const parts = [destination.text];
  if (gateway !== undefined) parts.push("via", gateway.text);
  parts.push("dev", DEVICES[link]);
  if (gateway !== undefined) parts.push("onlink");
  if (source !== undefined) parts.push("src", source.text);
  if (table === POLICY_TABLE) parts.push("table", String(table));
  return parts.join(" ");
}

function ruleText({ from, to, inputLink, table }: CandidateRule): string {
  const parts: string[] = [];
  if (from !== undefined) parts.push("from", from.text);
  parts.push("to", to.text);
  if (inputLink !== undefined) parts.push("iif", `${DEVICES[inputLink]}0`);
  return [...parts, "table", String(table)].join(" ");
}
