/** Compares the kernel's route for a packet with the plan, and finds what has caused a difference. Pure. */
import { type Address, containsAddress, hostPrefix, type Prefix } from "../../ip/index.ts";
import {
  formatRule,
  type HostRouting,
  type KernelRoute,
  type KernelRule,
  type RouteAnswer,
} from "../../linux/index.ts";
import { LOCAL_TABLE, MAIN_TABLE, type Plan, VPN_KINDS } from "../../mesh/index.ts";
import type { HostFault } from "../../status/index.ts";
import type { SamplePacket } from "./route-samples.ts";

export interface RouteCause extends Pick<HostFault, "kind" | "cause" | "fix"> {
  /** The prefixes to which the cause is limited. */
  readonly selectors?: readonly (Prefix | undefined)[] | undefined;
  /** It may only be the effect of another cause, as when reverse path filtering drops a packet. */
  readonly isGuess?: true | undefined;
}

export interface RouteContext extends HostRouting {
  readonly plan: Plan;
  readonly forwardsFrom: (link: string) => boolean;
}

/** RTPROT_KERNEL: the route that comes with an address. */
const CONNECTED = 2;

const RENUMBER =
  "Give that network another range, in the program that created it. If it collides with the tunnel addresses, you can instead start all agents with another `--subnet` (chart value `mesh.subnet`).";

/** Undefined if the packet goes where it should. */
export function routeCause(
  packet: SamplePacket,
  answer: RouteAnswer,
  host: RouteContext,
): RouteCause | undefined {
  if (isAsPlanned(packet, answer, host)) return undefined;
  const { from, to } = packet;
  return (
    ownAddress(to.address, host) ??
    (from && ownAddress(from.address, host)) ??
    brokenLink(to.link, host) ??
    foreignWinner(packet, answer, host) ??
    withoutWinner(packet, answer, host)
  );
}

function isAsPlanned(
  { from, to }: SamplePacket,
  answer: RouteAnswer,
  { links, plan }: RouteContext,
): boolean {
  // The plan's other tables hold its exceptions to the main one.
  const exceptions = plan.state.rules.filter(
    (rule) =>
      rule.table !== MAIN_TABLE &&
      (rule.udpPort ?? rule.sourcePort) === undefined &&
      selects(rule, from?.address, to.address),
  );
  if (answer.error !== undefined) {
    return plan.state.routes.some(
      ({ kind, table, destination }) =>
        kind === "unreachable" &&
        containsAddress(destination, to.address) &&
        exceptions.some((rule) => rule.table === table),
    );
  }
  if (exceptions.some(({ table }) => table === answer.table)) return true;
  const link = links.find(({ index }) => index === answer.link);
  if (link?.name === to.link) return to.gateway === undefined || to.gateway.text === answer.gateway?.text;
  // The host's own packets to a node may stay in another VPN.
  return from === undefined && to.kind === "node" && VPN_KINDS.includes(link?.kind ?? "");
}

function ownAddress(address: Address, { links }: RouteContext): RouteCause | undefined {
  for (const { name, addresses } of links) {
    const own = addresses.find((each) => each.address.text === address.text);
    if (own !== undefined) return collision(name, own.text, [hostPrefix(address)]);
  }
  return undefined;
}

/** An address and its connected route have the same cause, so that they give one finding. */
function collision(link: string, network: string, selectors: RouteCause["selectors"]): RouteCause {
  const cause = `the network of the link ${link} (${network}) overlaps the mesh`;
  return { kind: "collision", cause, fix: RENUMBER, selectors };
}

function brokenLink(name: string, { links }: RouteContext): RouteCause | undefined {
  const link = links.find((each) => each.name === name);
  if (link?.up) return undefined;
  const cause = `the link ${name} ${link ? "is down" : "does not exist"}`;
  const fix = `Find the program that changed it, such as a network manager${link ? `, and run \`ip link set ${name} up\`` : ""}.`;
  return { kind: "route", cause, fix };
}

/** The kernel names only the table of a route that it has found, and nothing if it has refused the packet. */
function foreignWinner({ from, to }: SamplePacket, answer: RouteAnswer, host: RouteContext) {
  const matching = host.rules.filter(
    (rule) =>
      rule.family === to.address.family &&
      // The source of the host's own packet is known only after the lookup.
      selects(rule, from?.address, to.address) &&
      (rule.inputName ?? from?.link ?? "lo") === (from?.link ?? "lo"),
  );
  // Whether a rule with other selectors has matched is unknown, so those are the last resort.
  for (const rule of matching.toSorted((a, b) => Number(!!a.otherSelector) - Number(!!b.otherSelector))) {
    if (rule.action !== undefined && answer.error !== undefined) return ruleCause(rule);
    const [route] = host.routes
      .filter(({ table, destination }) => table === rule.table && containsAddress(destination, to.address))
      .filter(({ destination }) => destination.length > (rule.suppressLength ?? -1))
      .sort((a, b) => b.destination.length - a.destination.length || a.metric - b.metric);
    if (route === undefined || route.type === "throw") continue;
    const hasWon =
      answer.error === undefined
        ? route.table === answer.table
        : route.kind !== "unicast" &&
          (route.table !== MAIN_TABLE || route.destination.length >= to.prefix.length);
    if (hasWon) return winningRoute(route, rule, host);
  }
  return undefined;
}

function selects(rule: Pick<KernelRule, "from" | "to">, from: Address | undefined, to: Address): boolean {
  const matches = (prefix: Prefix | undefined, address: Address | undefined) =>
    prefix === undefined || (address !== undefined && containsAddress(prefix, address));
  return matches(rule.from, from) && matches(rule.to, to);
}

function ruleCause(rule: KernelRule): RouteCause {
  const fix = "Remove that rule, or stop the program that adds it from selecting the mesh's addresses.";
  return { kind: "route", cause: `${ruleText(rule)} drops them`, fix, selectors: [rule.from, rule.to] };
}

function winningRoute(route: KernelRoute, rule: KernelRule, { links }: RouteContext): RouteCause {
  const { destination, table, gateway, kind, type = kind } = route;
  const link = links.find(({ index }) => index === (route.firstHop?.link ?? route.link));
  const selectors = [destination, rule.from, rule.to];
  if (route.protocol === CONNECTED && table === MAIN_TABLE && link !== undefined) {
    const own = link.addresses.find(({ address }) => containsAddress(destination, address));
    return collision(link.name, (own ?? destination).text, selectors);
  }
  const text = [
    type !== "unicast" && type,
    destination.length === 0 ? "default" : destination.text,
    gateway && `via ${gateway.text}`,
    link && `dev ${link.name}`,
  ].filter(Boolean);
  const place = table === MAIN_TABLE ? "" : ` in table ${table}, which ${ruleText(rule)} selects,`;
  return {
    kind: "route",
    cause: `the route "${text.join(" ")}"${place} takes them`,
    fix: `Remove that ${place ? "rule or route" : "route"}, or stop the program that adds it from routing the mesh's addresses.`,
    selectors,
  };
}

function ruleText(rule: KernelRule): string {
  const { action, otherSelector } = rule;
  const text = formatRule({ ...rule, udpPort: undefined, sourcePort: undefined }, () => undefined);
  const selector = otherSelector ? `${otherSelector} … ` : "";
  return `the rule "${text.replace(/lookup \d+/, (lookup) => selector + (action ?? lookup))}"`;
}

function withoutWinner({ from, to }: SamplePacket, answer: RouteAnswer, host: RouteContext): RouteCause {
  if (from?.address.family === 4 && answer.error !== undefined && !host.forwardsFrom(from.link)) {
    const setting = `net.ipv4.conf.${from.link}.forwarding`;
    const fix = `Run \`sysctl -w ${setting}=1\` on the node, and remove what sets it to 0 from /etc/sysctl.d.`;
    return { kind: "route", cause: `${setting} is 0`, fix };
  }
  const link = host.links.find(({ index }) => index === answer.link)?.name;
  const cause =
    answer.error !== undefined
      ? `the kernel has no route for them over ${to.link} (${answer.error})`
      : answer.table === LOCAL_TABLE
        ? "a route in the table local delivers them to this host"
        : `table ${answer.table} sends them over ${link} instead of ${to.link}`;
  const command = `ip route get ${to.address.text}${from ? ` from ${from.address.text} iif ${from.link}` : ""}`;
  const fix = `Run \`${command}\` on the node. Check the addresses of ${to.link}, and the sysctl rp_filter.`;
  return { kind: "route", cause, fix, isGuess: true };
}
