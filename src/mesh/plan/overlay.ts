/** Plans this host's part of the overlay, and the routes that take remote pods over from another CNI. */
import { addressAt, halvesOf, hostPrefix, interfaceAddress, isHostPrefix } from "../../ip/index.ts";
import type { MeshFacts } from "../facts/mesh.ts";
import type { NodeFacts } from "../facts/node.ts";
import type { IpipLink, Route } from "../host-state.ts";
import { MAIN_TABLE } from "../names.ts";
import type { HostLink, MeshOptions, OwnHost, PlanInput } from "../options.ts";
import { ipv4Of, isAddOn, linkNamed, OVERLAYS, overlayOf, usesIpip, usesTunnel } from "../overlay/index.ts";
import type { OverlayProblem } from "../overlay/overlay.ts";
import { hostProblem, type Problem } from "../problems.ts";
import type { Topology } from "../topology/topology.ts";
import type { FirewallInput } from "./firewall.ts";
import type { Vicinity } from "./vicinity.ts";

/** Linux rejects a smaller MTU on an IPv4 link (RFC 791). */
const MIN_LINK_MTU = 68;

export interface OverlayInput {
  readonly input: PlanInput;
  readonly facts: MeshFacts;
  readonly topology: Topology;
  readonly vicinity: Vicinity;
  /** The effective options from `resolveMesh`. */
  readonly options: MeshOptions;
}

export interface OverlayPlan {
  /** The IPIP link. */
  readonly tunnel: IpipLink | undefined;
  /** Undefined outside add-on mode. */
  readonly cni: FirewallInput["cni"];
  /** Why the `tunnel` link cannot carry packets yet, if this host needs it. */
  readonly waitingFor: string | undefined;
  readonly problems: readonly Problem[];
}

export function planOverlay(context: OverlayInput): OverlayPlan {
  const { input, topology, vicinity, options } = context;
  const { hostname, own } = input;
  const overlay = overlayOf(options);
  const links = own.links ?? [];
  const node = input.nodes.find(({ metadata }) => metadata.name === hostname);
  const podCIDRs = vicinity.own?.podCIDRs ?? [];
  const missing = podCIDRs.some(({ family }) => family === 4) ? missingLink(options, own) : undefined;
  const problems = [
    ...(node === undefined ? [] : overlay.problems({ node, podCIDRs, links, mtu: own.mtu })),
    ...(missing === undefined ? [] : [{ reason: "cni-link-missing", message: missing } as const]),
    ...(isAddOn(options) ? [] : otherCnis(links)),
  ];
  return {
    tunnel: planIpipLink(topology.ownNode, options, own),
    cni: isAddOn(options) ? cniOverlay(context) : undefined,
    waitingFor: usesTunnel(options) ? missing : undefined,
    problems: problems.map(({ reason, message }) => hostProblem(hostname, reason, message)),
  };
}

function cniOverlay({ input, facts, vicinity, options }: OverlayInput): FirewallInput["cni"] {
  const overlay = overlayOf(options);
  const near = new Set(facts.nodes.filter((node) => !vicinity.isRemote(node)).map(({ name }) => name));
  const objects = input.nodes.filter(({ metadata }) => near.has(metadata.name));
  return {
    ports: overlay.ports(input.own.links ?? []),
    direct: objects.flatMap((node) => overlay.nodeAddresses(node).map(hostPrefix)),
  };
}

/**
 * With `--local`, the link gets the first address of the pod CIDR. Its MTU fits both the mesh link and, with
 * the outer header, the network below it.
 */
function planIpipLink(node: NodeFacts | undefined, options: MeshOptions, own: OwnHost): IpipLink | undefined {
  const end = node && usesIpip(options) ? overlayOf(options).ipipEnd(node, own) : undefined;
  if (end === undefined) return undefined;
  const podCIDR = node?.podCIDRs.find(({ family }) => family === 4);
  const podAddress = options.local && podCIDR ? addressAt(podCIDR, 1) : undefined;
  // On a link without an address, Linux applies even the loose rp_filter strictly. That would drop the packets
  // of a neighbour's pods, whose return route is the CNI's.
  const address = isAddOn(options) ? end.local : podAddress;
  return {
    up: true,
    mtu: Math.max(MIN_LINK_MTU, Math.min(own.mtu, end.mtu)),
    addresses: address === undefined ? [] : [interfaceAddress(address, 32)],
    local: end.local,
  };
}

/**
 * Whether the CNI has, or will have, routes of its own to the neighbours' pods. Cilium's native routing and
 * flannel's cloud backends may rely on the default route instead.
 */
export function cniRoutesNeighbours({ hostname, nodes, own, options }: PlanInput): boolean {
  const { cniLink, isCniLink, problems } = overlayOf(options);
  const { links = [], mtu } = own;
  const node = nodes.find(({ metadata }) => metadata.name === hostname);
  if (cniLink === undefined || node === undefined) return false;
  if (links.some(({ name, port }) => isCniLink(name) && port !== undefined)) return true;
  return linkNamed(links, cniLink) === undefined && problems({ node, podCIDRs: [], links, mtu }).length === 0;
}

function missingLink(options: MeshOptions, { links }: OwnHost): string | undefined {
  const { cni, cniLink } = overlayOf(options);
  if (cniLink === undefined || links === undefined) return undefined;
  const link = linkNamed(links, cniLink);
  if (link?.up && ipv4Of(link) !== undefined) return undefined;
  const state = link === undefined ? "does not exist" : link.up ? "has no IPv4 address" : "is down";
  return `waiting for ${cni}: the link ${cniLink} ${state}`;
}

function otherCnis(links: readonly HostLink[]): OverlayProblem[] {
  return Object.entries(OVERLAYS).flatMap(([flag, { cni, cniLink }]) => {
    if (cniLink === undefined || !linkNamed(links, cniLink)?.up) return [];
    const message = `this host has ${cni}'s link ${cniLink}, but the agent runs without --compatibility=${flag}`;
    return [{ reason: "cni-compatibility-unset", message }];
  });
}

/**
 * Replaces the routes to each remote pod CIDR, including the `unreachable` one, with routes to its two halves.
 * The CNI has its own route to the whole CIDR. The longer prefixes win without touching it, and keep winning
 * when the mesh link disappears.
 */
export function outrankCniRoutes(
  routes: readonly Route[],
  { facts, vicinity, options }: OverlayInput,
): readonly Route[] {
  if (!isAddOn(options)) return routes;
  const near = podCIDRTexts(facts.nodes.filter((node) => !vicinity.isRemote(node)));
  const own = podCIDRTexts(vicinity.own ? [vicinity.own] : []);
  const current = podCIDRTexts(facts.nodes.filter(vicinity.isRemote));
  // If a neighbour has the same pod CIDR as a remote node, the CNI's route may lead to either.
  const isRemote = (text: string) => current.has(text) && !own.has(text);
  const main = routes.filter(({ table }) => table === MAIN_TABLE);
  const existing = new Set(main.map(({ destination, metric }) => `${destination.text} ${metric}`));
  return routes.flatMap((route) => {
    const { table, destination, metric } = route;
    const canSplit = table === MAIN_TABLE && !isHostPrefix(destination);
    if (!canSplit || !isRemote(destination.text)) return [route];
    // A half that something else claims was the longer prefix before, so it keeps its own route.
    return halvesOf(destination)
      .filter(({ text }) => !near.has(text) && !existing.has(`${text} ${metric}`))
      .map((half) => ({ ...route, destination: half }));
  });
}

function podCIDRTexts(nodes: readonly NodeFacts[]): ReadonlySet<string> {
  return new Set(nodes.flatMap(({ podCIDRs }) => podCIDRs.map(({ text }) => text)));
}
