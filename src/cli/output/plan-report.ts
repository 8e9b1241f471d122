/** The text output of `kg plan`: a headline, the configuration, then the problems. */
import {
  type HostChanges,
  ownGateway,
  type PeerPlan,
  type Plan,
  type Problem,
  remoteEnds,
} from "../../mesh/index.ts";
import { formatEndpoint } from "../../wireguard/index.ts";
import { changesText, hostText } from "./host-state.ts";
import { type Ignored, problemSections, problemText } from "./plan-problems.ts";
import { count, paragraphs, section, wrap } from "./text.ts";
import { type KeyOwner, keyOwners, wgQuickLines } from "./wireguard-config.ts";

interface Notes {
  readonly ignored: Ignored;
}

export function hostReport(plan: Plan, { ignored }: Notes): string[] {
  return paragraphs([
    headline([`Node ${plan.topology.hostname} ${role(plan)}`, meshSummary(plan)]),
    hostText(plan.state, ownersIn(plan)),
    gatewaySection(plan),
    candidateSection(plan),
    ...problemSections(plan, ignored),
  ]);
}

function gatewaySection({ topology: { own } }: Plan): string[] {
  const lines = (own?.gateways ?? []).map(({ node, probeAddress }) => {
    const notes = [
      node === own?.leader ? "leader" : "standby",
      node === own?.elected && "elected",
      node.isCordoned && "cordoned",
      `probe address ${probeAddress.text}`,
    ];
    return `Node ${node.name}: ${notes.filter(Boolean).join(", ")}`;
  });
  return lines.length === 0 ? [] : section("Gateways, best first", lines);
}

function ownersIn(...plans: readonly Plan[]): KeyOwner {
  const ownerOf = keyOwners(...plans.map(({ topology }) => topology));
  const stale = new Map(
    plans.flatMap(({ staleNodes }) =>
      staleNodes.map(({ publicKey, name }) => [publicKey, `Node ${name}, stale`]),
    ),
  );
  return (key) => ownerOf(key) ?? stale.get(key);
}

/** Lists only the tunnels that have a choice. */
function candidateSection({ topology }: Plan): string[] {
  const lines = remoteEnds(topology)
    .filter(({ candidates }) => candidates.length > 1)
    .map(({ node, candidates }) => {
      const texts = candidates.map(({ endpoint, source }) => `${formatEndpoint(endpoint)} (${source})`);
      return `Node ${node.name}: ${texts.join(", ")}`;
    });
  return lines.length === 0 ? [] : section("Endpoint candidates, in order", lines);
}

/** @param notes.file where the objects of the `old` plan came from */
export function changesReport(
  plan: Plan,
  old: Plan,
  changes: HostChanges,
  { ignored, file }: Notes & { readonly file: string },
): string[] {
  const summary = (of: Plan) => `${role(of)}; ${meshSummary(of)}`;
  const before = summary(old) === summary(plan) ? undefined : `In ${file} it ${summary(old)}`;
  return paragraphs([
    headline([`Node ${plan.topology.hostname} ${role(plan)}`, meshSummary(plan), before]),
    changesText(changes, ownersIn(plan, old)),
    ...problemSections(plan, ignored, old),
  ]);
}

export function peerReport(name: string, plan: PeerPlan, mtu: number, ignored: Ignored): string[] {
  return paragraphs([
    headline([`Peer ${name} is ${plan.ready ? "" : "not "}in the mesh; ${MODE_TEXT[plan.mode]}`]),
    section("WireGuard", wgQuickLines(name, plan, mtu)),
    ...problemSections(plan, ignored),
  ]);
}

/** What `-o conf` prints to standard error, so that standard output is only the file. */
export function peerWarnings(name: string, plan: PeerPlan): string[] {
  const hasPresharedKey = plan.peers.some(({ presharedKey }) => presharedKey !== undefined);
  const hidden = `Peer ${name}: the preshared key is not printed; add it where a [Peer] section shows it as hidden`;
  return [...plan.problems.map(problemText), ...(hasPresharedKey ? [hidden] : [])];
}

/** Why the planned node is not in the mesh. */
export function exclusionReason(problems: readonly Problem[]): string {
  const reasons = problems.filter(({ object }) => object.kind === "Host").map(({ message }) => message);
  return reasons.join("; ") || "its Node object is not ready";
}

const MODE_TEXT: Readonly<Record<Plan["mode"], string>> = {
  kilo: "Kilo's rules apply, because not all agents are Kilomesh",
  kilomesh: "all agents are Kilomesh",
};

function meshSummary({ counts, mode }: Plan): string {
  return `the mesh has ${count(counts.nodes, "node")} and ${count(counts.peers, "Peer")}; ${MODE_TEXT[mode]}`;
}

function role({ topology, leader, problems }: Plan): string {
  const { own, ownNode } = topology;
  if (own === undefined) return `is not in the mesh: ${exclusionReason(problems)}`;
  if (!leader) {
    const [address] = own.leader.internalIPs;
    const through = address === undefined ? "" : ` (${address.address.text})`;
    const kind = ownGateway(topology) ? "is a standby in" : "is in";
    return `${kind} ${own.name}, and reaches other locations through its leader ${own.leader.name}${through}`;
  }
  const [first, second, ...more] = own.members.filter((node) => node !== ownNode).map(({ name }) => name);
  if (first === undefined) return `is the leader and only node of ${own.name}`;
  const followers =
    more.length > 0
      ? `${first}, ${second} and ${more.length} more`
      : [first, second].filter(Boolean).join(" and ");
  return `is the leader of ${own.name}, and forwards the traffic of ${followers} to other locations`;
}

function headline(sentences: readonly (string | undefined)[]): string[] {
  return sentences.flatMap((text) => (text ? wrap(text.charAt(0).toUpperCase() + text.slice(1)) : []));
}
