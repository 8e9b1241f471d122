/** Parses all Node and Peer objects and decides which of them are in the mesh. */
import { type ClockSkew, evaluateLiveness, findClockSkew, type Liveness } from "../../health/index.ts";
import { checkInTiming, type Mode, rulesFor } from "../kilo-compatibility.ts";
import type { NodeObject, PeerObject } from "../objects.ts";
import { hostProblem, nodeProblem, type Problem } from "../problems.ts";
import { mapInSteps, type Steps } from "../steps.ts";
import type { Acceptance } from "./acceptance.ts";
import type { Granularity } from "./annotations.ts";
import { meshLevel, meshMode } from "./mode.ts";
import { locationNearMisses, nodeNearMisses } from "./near-misses/index.ts";
import { type NodeContext, type NodeFacts, nodeFacts } from "./node.ts";
import { type PeerFacts, peerFacts } from "./peer.ts";
import {
  isReadyPeer,
  lateProblem,
  type ReadyNode,
  type ReadyPeer,
  whyNotReady,
  whyPeerNotReady,
} from "./readiness.ts";
import { withoutVouched } from "./vouching.ts";

/** The part of the planner's input that decides who is in the mesh. */
export interface MeshInput {
  readonly hostname: string;
  /** Unix seconds. */
  readonly now: number;
  readonly nodes: readonly NodeObject[];
  readonly peers: readonly PeerObject[];
  /** Used instead of parsing `nodes` and `peers`, to plan an excerpt of the mesh. */
  readonly facts?: MeshFacts | undefined;
  /** The prefixes that this cluster accepts from other clusters. By default it accepts all. */
  readonly accepts?: Acceptance | undefined;
  readonly options: { readonly topologyLabel: string; readonly granularity: Granularity };
  /** Which nodes are alive. @default each node's `last-seen` is compared with `now` */
  readonly liveness?: Liveness | undefined;
}

export interface MeshFacts {
  readonly mode: Mode;
  /** See `meshLevel`. */
  readonly level: number;
  /** All nodes, ready or not. */
  readonly nodes: readonly NodeFacts[];
  readonly readyNodes: readonly ReadyNode[];
  /** The nodes that lack only a recent check-in. Those that a neighbour vouches for are ready too. */
  readonly staleNodes: readonly ReadyNode[];
  /** All Peers, ready or not. */
  readonly peers: readonly PeerFacts[];
  readonly readyPeers: readonly ReadyPeer[];
  readonly problems: readonly Problem[];
}

export function* readMesh(input: MeshInput): Steps<MeshFacts> {
  if (input.facts !== undefined) return input.facts;
  const mode = meshMode(input.nodes);
  const level = meshLevel(input.nodes);
  const context = { mode, level, topologyLabel: input.options.topologyLabel };
  const liveness = input.liveness ?? evaluateLiveness({ now: input.now });
  const timing = checkInTiming(mode);
  const nodes = yield* mapInSteps(input.nodes, (object) => parseNode(object, context));
  const peers = yield* mapInSteps(input.peers, (object) => peerFacts(object, input.accepts, mode));

  const allNodes = nodes.map(({ facts }) => facts);
  const allPeers = peers.map(({ facts }) => facts);
  const stale = new Set(allNodes.filter((node) => !liveness.isAlive(node, timing)).map(({ name }) => name));
  const excluded = withoutVouched(stale, input.nodes);
  const exclusions = allNodes.map((node) => whyNotReady(node, !excluded.has(node.name)));
  const ready = allNodes.filter((_node, index): _node is ReadyNode => exclusions[index] === undefined);
  const fits = (node: NodeFacts) =>
    node.name === input.hostname || !announcesLocationInCross(node, mode, input);
  const staleNodes = allNodes.filter(
    (node): node is ReadyNode => stale.has(node.name) && whyNotReady(node, true) === undefined,
  );
  const problems = [
    ...[...nodes, ...peers].flatMap((read) => read.problems),
    ...locationNearMisses(
      input.nodes,
      allNodes.map(({ location }) => location),
    ),
    // `withoutClones` explains a withheld key.
    ...exclusions.filter((_problem, index) => allNodes[index]?.withheldKey === undefined),
    ...ready.filter(({ name }) => stale.has(name)).map(lateProblem),
    ...allPeers.map((peer) => whyPeerNotReady(peer, input.now)),
    ...findClockSkew(allNodes, input.hostname, liveness).map((skew) => clockProblem(skew, input.hostname)),
    ...ready.map((node) => granularityProblem(node, mode, input)),
  ];
  return {
    mode,
    level,
    nodes: allNodes,
    readyNodes: ready.filter(fits),
    staleNodes: staleNodes.filter(fits),
    peers: allPeers,
    readyPeers: allPeers.filter((peer) => isReadyPeer(peer, input.now)),
    problems: problems.filter((problem) => problem !== undefined),
  };
}

type ParsedNode = ReturnType<typeof nodeFacts>;

/**
 * Node objects are immutable, so each is parsed once. Stable facts also let the topology reuse its segments.
 */
const nodeFactsCache = new WeakMap<NodeObject, ParsedNode & { readonly context: NodeContext }>();

export function parseNode(node: NodeObject, context: NodeContext): ParsedNode {
  const cached = nodeFactsCache.get(node);
  const { mode, level, topologyLabel } = context;
  const previous = cached?.context;
  if (
    cached &&
    previous?.mode === mode &&
    previous.level === level &&
    previous.topologyLabel === topologyLabel
  )
    return cached;
  const { facts, problems } = nodeFacts(node, context);
  const read = { facts, problems: problems.concat(nodeNearMisses(node, topologyLabel)), context };
  nodeFactsCache.set(node, read);
  return read;
}

/** Such a node numbers the segments differently, so no tunnel to it could work. */
function announcesLocationInCross(node: NodeFacts, mode: Mode, { options }: MeshInput): boolean {
  const isMismatch = options.granularity === "cross" && node.granularity === "location";
  return isMismatch && rulesFor(mode).respectsAnnouncedGranularity;
}

function granularityProblem(node: NodeFacts, mode: Mode, input: MeshInput): Problem | undefined {
  const configured = input.options.granularity;
  if (node.name === input.hostname || node.granularity === undefined || node.granularity === configured)
    return undefined;
  const reason = announcesLocationInCross(node, mode, input) ? "granularity-left-out" : "granularity-differs";
  return nodeProblem(
    node.name,
    reason,
    `announces granularity ${node.granularity}, but this host uses ${configured}`,
  );
}

const SKEW_UNITS = [
  [86_400, "a day"],
  [3_600, "an hour"],
] as const;

/** The distance is coarse, so that the message does not change from one reconcile to the next. */
function clockProblem({ name, seconds }: ClockSkew, hostname: string): Problem {
  const [, unit = "a minute"] = SKEW_UNITS.find(([length]) => Math.abs(seconds) >= length) ?? [];
  const distance = `${unit} or more ${seconds < 0 ? "behind" : "ahead of"}`;
  const reason = seconds < 0 ? "clock-behind" : "clock-ahead";
  if (name !== hostname) return nodeProblem(name, reason, `its clock is ${distance} this host's`);
  const message = `this host's clock is ${distance} those of most other nodes`;
  return hostProblem(name, reason, message);
}
