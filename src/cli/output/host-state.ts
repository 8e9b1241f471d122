/** A `HostState`, and changes to it, in the notation of wg, `ip route` and `ip rule`. */
import {
  type CniState,
  type Firewall,
  type FirewallChange,
  formatTime,
  type HostChanges,
  type HostState,
  type IpipLink,
  type LinkChange,
  MAIN_TABLE,
  type MeshLink,
  type Route,
  type Rule,
  setsOf,
} from "../../mesh/index.ts";
import { type DeviceChange, formatEndpoint, type PeerChange } from "../../wireguard/index.ts";
import { hanging, paragraphs, section } from "./text.ts";
import { deviceLines, type KeyOwner } from "./wireguard-config.ts";

export function hostText(state: HostState, ownerOf: KeyOwner): string[] {
  return paragraphs([
    section("WireGuard", state.mesh === undefined ? [] : deviceLines(state.mesh.device, ownerOf)),
    section("Links", [
      ...linkLines("mesh", state.mesh),
      ...linkLines("tunnel", state.tunnel),
      ...dualStackLines(state),
    ]),
    section("Routes", state.routes.map(routeText)),
    section("Rules", state.rules.map(ruleText)),
    section(
      "Sets",
      setLines(state.firewall).flatMap((line) => hanging(line)),
    ),
    section(
      "CNI",
      cniLines(state.cni).flatMap((line) => hanging(line)),
    ),
  ]);
}

/** Prints only the sections that change: `+` is added, `-` removed, and `~` changed in place. */
export function changesText(changes: HostChanges, ownerOf: KeyOwner): string[] {
  const sections = Object.entries({
    WireGuard: deviceChangeLines(changes.device, ownerOf),
    Links: [
      ...linkChangeLines("mesh", changes.mesh),
      ...linkChangeLines("tunnel", changes.tunnel),
      ...marked("~", dualStackLines(changes)),
    ],
    Routes: [
      ...marked("+", changes.setRoutes.map(routeText)),
      ...marked("-", changes.removeRoutes.map(routeText)),
    ],
    Rules: [
      ...marked("+", changes.addRules.map(ruleText)),
      ...marked("-", changes.removeRules.map(ruleText)),
    ],
    Sets: firewallChangeLines(changes.firewall),
    CNI: marked("~", cniLines(changes.cni)),
  }).filter(([, lines]) => lines.length > 0);
  if (sections.length === 0) return ["Nothing changes."];
  return paragraphs(sections.map(([title, lines]) => section(title, lines)));
}

function routeText(route: Route): string {
  return joined([
    route.kind !== "unicast" && route.kind,
    route.destination.text,
    route.gateway && `via ${route.gateway.text}`,
    route.link && `dev ${route.link}`,
    route.source && `src ${route.source.text}`,
    route.table !== MAIN_TABLE && `table ${route.table}`,
    route.metric !== 0 && `metric ${route.metric}`,
  ]);
}

function ruleText(rule: Rule): string {
  return joined([
    `${rule.priority}: from ${rule.from?.text ?? "all"}`,
    rule.to && `to ${rule.to.text}`,
    rule.inputLink && `iif ${rule.inputLink}`,
    rule.udpPort !== undefined && `ipproto udp dport ${rule.udpPort}`,
    rule.sourcePort !== undefined && `iif lo ipproto udp sport ${rule.sourcePort}`,
    `lookup ${rule.table}`,
  ]);
}

function linkLines(role: string, link: MeshLink | IpipLink | undefined): string[] {
  return link ? [joined([role, link.up ? "up" : "down", `mtu ${link.mtu}`, ...texts(link.addresses)])] : [];
}

function dualStackLines({ vxlan, addresses }: Pick<HostChanges, "vxlan" | "addresses">): string[] {
  return [
    ...(vxlan ? [vxlan === "remove" ? "vxlan removed" : `vxlan up mtu ${vxlan.mtu}`] : []),
    ...(addresses?.length === 0 ? ["added addresses removed"] : []),
    ...(addresses ?? []).map(({ link, address }) => `${link} ${address.text}`),
  ];
}

function setLines(firewall: Firewall | undefined): string[] {
  if (firewall === undefined) return [];
  const sets = setsOf(firewall).map(([name, set]) => `${name}: ${texts(set).join(" ") || "(empty)"}`);
  if (firewall.overlayPorts?.length)
    sets.push(`UDP ${firewall.overlayPorts.join(", ")}: only to overlay_direct or through the mesh`);
  for (const { sources, allow, expiresAt } of firewall.access ?? []) {
    const until = expiresAt === undefined ? "" : ` until ${formatTime(expiresAt)}`;
    sets.push(`${texts(sources).join(" ")} may reach ${texts(allow).join(" ") || "nothing"}${until}`);
  }
  const { remoteInternalLink: link, remoteInternalLink6: link6 } = firewall;
  if (link !== undefined)
    sets.push(`remote_internal is reached via ${link}${link6 ? ` (IPv6: ${link6})` : ""}`);
  return sets;
}

function cniLines(cni: CniState | undefined): string[] {
  return cni ? [`ranges ${texts(cni.ranges).join(" ")}`, `mtu ${cni.mtu}`] : [];
}

function deviceChangeLines(change: DeviceChange | undefined, ownerOf: KeyOwner): string[] {
  if (change === undefined) return [];
  const lines = change.peers.flatMap((peer) => peerChangeLines(peer, ownerOf(peer.publicKey)));
  if (change.listenPort !== undefined) lines.unshift(`~ listen port ${change.listenPort}`);
  if (change.privateKey !== undefined) lines.unshift("~ private key (hidden)");
  return lines;
}

function peerChangeLines(change: PeerChange, owner: string | undefined): string[] {
  const peer = joined(["peer", change.publicKey, owner && `(${owner})`]);
  if (change.kind === "remove") return [`- ${peer}`];
  const fields = [
    change.endpoint && `endpoint ${formatEndpoint(change.endpoint)}`,
    change.allowedIPs && `allowed IPs ${texts(change.allowedIPs).join(", ") || "(none)"}`,
    change.persistentKeepalive !== undefined && `keepalive ${change.persistentKeepalive} s`,
    change.presharedKey !== undefined &&
      `preshared key ${change.presharedKey === null ? "removed" : "(hidden)"}`,
  ];
  const details = fields.flatMap((field) => (field ? hanging(field, 6) : []));
  return [`${change.kind === "add" ? "+" : "~"} ${peer}`, ...details.map((line) => `    ${line}`)];
}

function linkChangeLines(role: string, change: LinkChange | undefined): string[] {
  if (change === undefined) return [];
  const fields = [
    `${change.create ? "+" : "~"} ${role}`,
    change.mtu !== undefined && `mtu ${change.mtu}`,
    change.up !== undefined && (change.up ? "up" : "down"),
    ...marked("+", texts(change.addAddresses)),
    ...marked("-", texts(change.removeAddresses)),
  ];
  return [joined(fields, "; ")];
}

function firewallChangeLines(change: FirewallChange | undefined): string[] {
  if (change === undefined) return [];
  if (change.kind === "elements")
    return change.sets.flatMap(({ set, add, remove }) => [
      ...marked(`+ ${set}`, texts(add)),
      ...marked(`- ${set}`, texts(remove)),
    ]);
  return [
    "~ all rules and sets are rewritten",
    ...setsOf(change.firewall).flatMap(([name, set]) => marked(`+ ${name}`, texts(set))),
  ];
}

function marked(mark: string, lines: readonly string[]): string[] {
  return lines.map((line) => `${mark} ${line}`);
}

function texts(values: readonly { readonly text: string }[]): string[] {
  return values.map(({ text }) => text);
}

function joined(parts: readonly (string | false | undefined)[], separator = " "): string {
  return parts.filter(Boolean).join(separator);
}
