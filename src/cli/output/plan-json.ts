/** The output of `kg plan -o json`. Scripts read it, so fields may be added but never renamed. */
import type { HostChanges, PeerPlan, Plan } from "../../mesh/index.ts";
import { type Endpoint, formatEndpoint } from "../../wireguard/index.ts";
import { linesOf } from "../framework/lines.ts";
import { compareBy, nameKey, problemKey } from "./plan-problems.ts";

/** A plan and its time in Unix seconds. */
interface TimedPlan {
  readonly plan: Plan;
  readonly now: number;
}

/** `notServed` is always null, because the agent accepts all flags that `kg plan` does. */
export function hostJson(timed: TimedPlan): string[] {
  const { problems, unresolved, nested, state } = timed.plan;
  return planJson({ ...summary(timed), notServed: null, state, problems, unresolved, nested });
}

/** Problems of the desired plan are marked if they are new, and those under `against` if they are gone. */
export function changesJson(desired: TimedPlan, old: TimedPlan, changes: HostChanges): string[] {
  const problems = compareBy(desired.plan.problems, old.plan.problems, problemKey);
  const names = compareBy(desired.plan.unresolved, old.plan.unresolved, nameKey);
  return planJson({
    ...summary(desired),
    notServed: null,
    changes,
    problems: desired.plan.problems.map((problem) => ({ ...problem, new: problems.isNew(problem) })),
    unresolved: desired.plan.unresolved.map((name) => ({ ...name, new: names.isNew(name) })),
    nested: desired.plan.nested,
    against: {
      ...summary(old),
      problems: old.plan.problems.map((problem) => ({ ...problem, gone: problems.isGone(problem) })),
      unresolved: old.plan.unresolved.map((name) => ({ ...name, gone: names.isGone(name) })),
      nested: old.plan.nested,
    },
  });
}

export function peerJson(name: string, plan: PeerPlan, now: number): string[] {
  const { mode, ready, addresses, peers, problems, unresolved } = plan;
  return planJson({ peer: name, now, mode, ready, addresses, peers, problems, unresolved });
}

function summary({ plan, now }: TimedPlan) {
  const { topology, mode, leader, ready, counts } = plan;
  const { hostname, own } = topology;
  const segment = own && {
    name: own.name,
    leader: own.leader.name,
    members: own.members.map(({ name }) => name),
    ...(own.gateways.length > 0 && {
      elected: own.elected.name,
      gateways: own.gateways.map(({ node, probeAddress }) => ({ name: node.name, probeAddress })),
    }),
  };
  return { hostname, now, mode, leader, ready, segment, counts };
}

/** Writes addresses, prefixes and endpoints as strings. Secret keys serialize themselves as `(hidden)`. */
export function planJson(value: unknown): string[] {
  const replacer = (_key: string, part: unknown) => {
    if (typeof part !== "object" || part === null) return part;
    if (isEndpoint(part)) return formatEndpoint(part);
    return "text" in part && typeof part.text === "string" ? part.text : part;
  };
  return linesOf(JSON.stringify(value, replacer, 2));
}

function isEndpoint(part: object): part is Endpoint {
  return "kind" in part && (part.kind === "address" || part.kind === "name") && "port" in part;
}
