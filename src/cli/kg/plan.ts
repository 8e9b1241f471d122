/** `kg plan`: runs the agent's planner on objects from files. */
import {
  diffHost,
  type Plan,
  type PlanInput,
  planHost,
  planPeer,
  withoutRemovals,
} from "../../mesh/index.ts";
import { InputError } from "../../runtime/index.ts";
import { defineCommand } from "../framework/command.ts";
import { EXIT } from "../framework/errors.ts";
import type { Io } from "../framework/io.ts";
import { loadObjects, type Objects, sourceName } from "../manifests/index.ts";
import { changesJson, hostJson, peerJson } from "../output/plan-json.ts";
import {
  changesReport,
  exclusionReason,
  hostReport,
  peerReport,
  peerWarnings,
} from "../output/plan-report.ts";
import { wgQuickLines } from "../output/wireguard-config.ts";
import { meshOptions } from "./flags.ts";
import {
  checkPlanFlags,
  newestLastSeen,
  PLAN_FLAGS,
  type PlanFlags,
  parseNow,
  staticResolver,
} from "./plan-flags.ts";

/** The agent uses the same value when it cannot determine the underlay's MTU. */
const FALLBACK_MTU = 1420;

/** How many names an error lists when the requested one does not exist. */
const MAX_LISTED_NAMES = 20;

export const plan = defineCommand({
  name: "plan",
  summary: "Show the configuration of a node or Peer, without root or a cluster",
  usage: "-f FILE (--hostname NAME [--against FILE] | --peer NAME) [FLAGS]",
  description: `Interfaces are named by role: mesh is WireGuard, private carries the internal IP, and tunnel is IPIP. Values that only the node knows, such as its private key and learned endpoints, are omitted, and --mtu=auto means ${FALLBACK_MTU}. Exit codes: 0 on success, even if other objects have problems; 1 for unusable input; 2 for invalid flags; 3 if the node or Peer itself is not in the mesh, in which case the plan is still printed.`,
  flags: PLAN_FLAGS,
  async run(flags, io) {
    checkPlanFlags(flags);
    const objects = await loadObjects(flags.files, io, flags.recursive);
    const excluded =
      flags.peer === undefined
        ? await printHost(objects, flags, io)
        : printPeer(flags.peer, objects, flags, io);
    if (excluded === undefined) return EXIT.ok;
    io.printError(`kg: ${excluded}`);
    return EXIT.excluded;
  },
});

/** Returns a message if the node is not in the mesh. */
async function printHost(objects: Objects, flags: PlanFlags, io: Io): Promise<string | undefined> {
  const { against, output } = flags;
  const input = planInput(objects, flags);
  const desired = planNode(input, flags.files);
  const timed = { plan: desired, now: input.now };
  const notes = { ignored: objects.ignored };
  if (against === undefined) {
    io.print(output === "text" ? hostReport(desired, notes) : hostJson(timed));
  } else {
    // The older objects are planned at their own time. At --now, all their nodes might be stale.
    const oldInput = planInput(await loadObjects([against], io, flags.recursive), {
      ...flags,
      now: undefined,
    });
    const old = planNode(oldInput, [against]);
    const diff = diffHost(desired.state, old.state, { now: input.now, previous: old.state.mesh?.device });
    // Like the agent, remove nothing from a node that is not in the mesh.
    const changes = desired.ready ? diff : withoutRemovals(diff, old.state);
    io.print(
      output === "text"
        ? changesReport(desired, old, changes, { ...notes, file: sourceName(against) })
        : changesJson(timed, { plan: old, now: oldInput.now }, changes),
    );
  }
  return desired.ready
    ? undefined
    : `Node ${input.hostname} is not in the mesh: ${exclusionReason(desired.problems)}`;
}

/** Returns a message if the Peer is not in the mesh. */
function printPeer(name: string, objects: Objects, flags: PlanFlags, io: Io): string | undefined {
  const input = planInput(objects, flags);
  const peerPlan = planPeer(input, name);
  if (peerPlan === undefined) throw notFound("Peer", name, flags.files, objects.peers);
  const { mtu } = input.own;
  if (flags.output === "text") io.print(peerReport(name, peerPlan, mtu, objects.ignored));
  else if (flags.output === "json") io.print(peerJson(name, peerPlan, input.now));
  else {
    io.print(wgQuickLines(name, peerPlan, mtu));
    io.printError(peerWarnings(name, peerPlan));
  }
  return peerPlan.ready ? undefined : `Peer ${name} is not in the mesh, so no node will accept its traffic`;
}

function planInput(objects: Objects, flags: PlanFlags): PlanInput {
  return {
    hostname: flags.hostname ?? "",
    now: flags.now === undefined ? newestLastSeen(objects.nodes) : parseNow(flags.now),
    nodes: objects.nodes,
    peers: objects.peers,
    accepts: objects.accepts,
    options: meshOptions(flags),
    own: { mtu: flags.mtu ?? FALLBACK_MTU, learned: [] },
    resolve: staticResolver(flags.resolve),
  };
}

function planNode(input: PlanInput, files: readonly string[]): Plan {
  if (input.nodes.some(({ metadata }) => metadata.name === input.hostname)) return planHost(input);
  throw notFound("Node", input.hostname, files, input.nodes);
}

function notFound(
  kind: string,
  name: string,
  files: readonly string[],
  known: Objects["nodes" | "peers"],
): InputError {
  const names = known.map(({ metadata }) => metadata.name).sort();
  const more = names.length > MAX_LISTED_NAMES ? ` and ${names.length - MAX_LISTED_NAMES} more` : "";
  const found = names.slice(0, MAX_LISTED_NAMES).join(", ") || "none";
  return new InputError(
    `cannot plan: no ${kind} named ${name} in ${files.map(sourceName).join(", ")} (found ${found}${more})`,
  );
}
