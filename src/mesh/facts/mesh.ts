/** All objects read: who takes part, who does not, and why. */
import { evaluateLiveness, findClockSkew } from "../../health/index.ts";
import type { NodeObject } from "../objects.ts";
import type { PlanInput } from "../options.ts";
import { nodeProblem, type Problem } from "../problems.ts";
import { clockProblem } from "./clocks.ts";
import { checkInTiming, type Mode, meshMode } from "./mode.ts";
import { type NodeContext, type NodeFacts, nodeFacts } from "./node.ts";
import { type PeerFacts, peerFacts } from "./peer.ts";
import { isReadyPeer, type ReadyNode, type ReadyPeer, whyNotReady, whyPeerNotReady } from "./readiness.ts";

export interface MeshFacts {
  readonly mode: Mode;
  /** Of all Node objects, ready or not. */
  readonly nodes: readonly NodeFacts[];
  readonly readyNodes: readonly ReadyNode[];
  /** See `PlanInput`. */
  readonly deletedNodes: readonly NodeFacts[];
  /** Of all Peer objects, ready or not. */
  readonly peers: readonly PeerFacts[];
  readonly readyPeers: readonly ReadyPeer[];
  readonly problems: readonly Problem[];
}

/** Reads every object of the input once. */
export function readMesh(input: PlanInput): MeshFacts {
  const mode = meshMode(input.nodes);
  const context = { mode, topologyLabel: input.options.topologyLabel };
  const liveness = input.liveness ?? evaluateLiveness({ now: input.now });
  const timing = checkInTiming(mode);
  const nodes = input.nodes.map((object) => readOnce(object, context));
  const peers = input.peers.map((object) => peerFacts(object, input.accepts));

  const allNodes = nodes.map(({ facts }) => facts);
  const allPeers = peers.map(({ facts }) => facts);
  const exclusions = allNodes.map((node) => whyNotReady(node, liveness.isAlive(node, timing)));
  const ready = allNodes.filter((_node, index): _node is ReadyNode => exclusions[index] === undefined);
  const readyNodes = ready.filter(
    (node) => node.name === input.hostname || !announcesLocationInCross(node, mode, input),
  );
  const problems = [
    ...[...nodes, ...peers].flatMap((read) => read.problems),
    ...exclusions,
    ...allPeers.map(whyPeerNotReady),
    ...findClockSkew(allNodes, input.hostname, liveness).map((skew) => clockProblem(skew, input.hostname)),
    ...ready.map((node) => granularityProblem(node, mode, input)),
  ];
  return {
    mode,
    nodes: allNodes,
    readyNodes,
    deletedNodes: (input.deletedNodes ?? []).map((object) => nodeFacts(object, context).facts),
    peers: allPeers,
    readyPeers: allPeers.filter(isReadyPeer),
    problems: problems.filter((problem) => problem !== undefined),
  };
}

type ReadNode = ReturnType<typeof nodeFacts>;

/** Objects never change, a changed Node is another object: each is read once, and all plans in which it stands share what it says. */
const readNodes = new WeakMap<NodeObject, ReadNode & { readonly context: NodeContext }>();

function readOnce(node: NodeObject, context: NodeContext): ReadNode {
  const known = readNodes.get(node);
  const { mode, topologyLabel } = context;
  if (known?.context.mode === mode && known.context.topologyLabel === topologyLabel) return known;
  const read = { ...nodeFacts(node, context), context };
  readNodes.set(node, read);
  return read;
}

/** Its segments are numbered otherwise, so no tunnel to it could work. Kilo's fork does not look at announcements. */
function announcesLocationInCross(node: NodeFacts, mode: Mode, { options }: PlanInput): boolean {
  return mode === "kilomesh" && options.granularity === "cross" && node.granularity === "location";
}

function granularityProblem(node: NodeFacts, mode: Mode, input: PlanInput): Problem | undefined {
  const wanted = input.options.granularity;
  if (node.name === input.hostname || node.granularity === undefined || node.granularity === wanted)
    return undefined;
  const reason = announcesLocationInCross(node, mode, input) ? "granularity-left-out" : "granularity-differs";
  return nodeProblem(node.name, reason, `announces granularity ${node.granularity}, this host has ${wanted}`);
}
