/**
 * Lets the agent of a clone stay out of the mesh by itself. The other agents cannot keep it out: older ones
 * would elect it, and its handshakes would move the incumbent's endpoint on every device.
 */
import { ANNOTATIONS, annotationsOf, WITHHELD_KEY_PREFIX } from "../facts/annotations.ts";
import { withAnnotations } from "../facts/own-annotations.ts";
import { rulesFor } from "../kilo-compatibility.ts";
import type { PlanInput } from "../options.ts";
import type { Steps } from "../steps.ts";
import { findIncumbents } from "../topology/clones.ts";
import { resolveKeyOwners } from "./keys.ts";
import { type Plan, planHostInSteps, resolveMesh } from "./plan.ts";

export interface MemberPlan {
  readonly plan: Plan;
  /** If set, it is published instead of the key. */
  readonly keyAnnotation?: string | undefined;
}

/** @param input with this host's real key on its Node */
export function* planMember(input: PlanInput): Steps<MemberPlan> {
  const plan = yield* planHostInSteps(input);
  const { hostname, own, options } = input;
  const isDuplicate = plan.problems.some(({ reason }) => reason === "duplicate-key");
  const node = isDuplicate ? input.nodes.find(({ metadata }) => metadata.name === hostname) : undefined;
  if (node === undefined || !mustStayOut(plan, input)) return { plan };

  const keyAnnotation = `${WITHHELD_KEY_PREFIX}${annotationsOf(node)[ANNOTATIONS.key]}`;
  const withheld = withAnnotations(node, { [ANNOTATIONS.key]: keyAnnotation });
  const excluded = yield* planHostInSteps({
    ...input,
    nodes: input.nodes.map((each) => (each === node ? withheld : each)),
  });
  // Other excluded hosts keep their device as it is. This one has to stop using the key.
  const device = { privateKey: own.privateKey, listenPort: options.port, peers: [] };
  const mesh = { up: false, mtu: own.mtu, addresses: [], device };
  return { plan: { ...excluded, state: { ...excluded.state, mesh } }, keyAnnotation };
}

function mustStayOut({ topology, problems, mode }: Plan, input: PlanInput): boolean {
  const { own, ownNode, leader, hostname } = topology;
  if (own === undefined || ownNode === undefined) {
    return problems.some(
      ({ object, reason }) =>
        reason === "duplicate-key" && object.kind === "Node" && object.name === hostname,
    );
  }
  if (!leader) return false;
  if (rulesFor(mode).prefersIncumbents) return !resolveKeyOwners(topology).hasUsableKey(own);
  // Beside Kilo, a duplicate that already leads keeps its place, because Kilo may have given it the key.
  if (ownNode.holdsTunnelAddress && own.members.filter((node) => node.holdsTunnelAddress).length === 1)
    return false;
  const { readyNodes, readyPeers } = resolveMesh(input).facts;
  return [...findIncumbents(readyNodes, readyPeers).keys()].some(({ name }) => name === hostname);
}
