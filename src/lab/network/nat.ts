/** Generates the nftables rules of a site's NAT router. */

import { ScenarioError } from "../errors.ts";
import type { ResolvedHost } from "../scenario/addressing.ts";
import type { Nat, SiteSpec } from "../scenario/scenario.ts";

/**
 * Returns input for `nft -f` that replaces the router's rules. The LAN is translated to the public address.
 * New inbound connections are dropped, unless they are forwarded or the NAT type admits them.
 *
 * The `input` chain drops new UDP packets to the router itself. Otherwise conntrack would record them, and a
 * LAN host that later sends from the same port to the same remote would be mapped to another port. That would
 * break hole punching in a way that home routers do not.
 */
export function natRules(site: SiteSpec, nat: Nat, hosts: readonly ResolvedHost[]): string {
  const incoming = [
    ...(nat.oneToOne ?? []).map(
      ({ address, host }) => `ip daddr ${address} dnat to ${lanAddress(site, host, hosts)}`,
    ),
    ...(nat.forwards ?? []).map(
      ({ port, host }) =>
        `ip daddr ${nat.address} udp dport ${port} dnat to ${lanAddress(site, host, hosts)}`,
    ),
  ];
  const outgoing = (nat.oneToOne ?? []).map(
    ({ address, host }) => `oifname "wan" ip saddr ${lanAddress(site, host, hosts)} snat to ${address}`,
  );
  const kind = kindRules(nat);
  return [
    "table ip router",
    "delete table ip router",
    "table ip router {",
    ...kind.sets,
    chain("incoming", "type nat hook prerouting priority dstnat", [...incoming, ...kind.incoming]),
    chain("outgoing", "type nat hook postrouting priority srcnat", [...outgoing, ...kind.outgoing]),
    chain("forward", "type filter hook forward priority filter", [
      "ct state established,related accept",
      ...(nat.oneToOne ?? []).map(({ address }) => `iifname "wan" ct original ip daddr ${address} accept`),
      ...(nat.forwards ?? []).map(
        ({ port }) => `iifname "wan" meta l4proto udp ct status dnat ct original proto-dst ${port} accept`,
      ),
      ...kind.accepted,
      'iifname "wan" drop',
    ]),
    chain("input", "type filter hook input priority filter", [
      'iifname "wan" ct state new meta l4proto udp drop',
    ]),
    ...kind.chains,
    "}",
    "",
  ].join("\n");
}

/** The rules that are specific to one NAT type. */
interface KindRules {
  readonly sets: readonly string[];
  readonly incoming: readonly string[];
  readonly outgoing: readonly string[];
  /** Rules that accept inbound packets. */
  readonly accepted: readonly string[];
  readonly chains: readonly string[];
}

function kindRules(nat: Nat): KindRules {
  switch (nat.kind ?? "port-restricted") {
    case "full-cone":
      return coneRules(nat, "");
    case "address-restricted":
      return coneRules(nat, "ct original proto-dst . ip saddr @contacted ");
    case "symmetric":
      return conntrackRules(`oifname "wan" snat to ${nat.address} fully-random`);
    case "port-restricted":
      return conntrackRules(`oifname "wan" snat to ${nat.address}`);
  }
}

/** Relies on conntrack alone, which admits only replies from the address and port that were contacted. */
function conntrackRules(snat: string): KindRules {
  return { sets: [], incoming: [], outgoing: [snat], accepted: [], chains: [] };
}

/**
 * How long a mapping lasts without outbound packets. RFC 4787 (REQ-5) requires at least two minutes, and most
 * home routers allow no more.
 */
const MAPPING_TIMEOUT_SECONDS = 120;

/**
 * A cone NAT maps an internal port to the same external port for every destination, which conntrack does not
 * guarantee. So outbound packets record mappings in nftables maps, which translate both directions. An
 * external port that is in use is not given to another host.
 * @param filter a rule fragment that selects the inbound packets to accept on a mapped port
 */
function coneRules(nat: Nat, filter: string): KindRules {
  const timeoutFlags = `flags dynamic, timeout; timeout ${MAPPING_TIMEOUT_SECONDS}s; size 65535;`;
  const inside = "ct original ip saddr . ct original proto-src";
  const insideOfReply = "ct reply ip saddr . ct reply proto-src";
  const outbound = `oifname "wan" ip saddr ${nat.address} meta l4proto udp`;
  return {
    sets: [
      `map inside { type inet_service : ipv4_addr . inet_service; ${timeoutFlags} }`,
      `map outside { type ipv4_addr . inet_service : ipv4_addr . inet_service; ${timeoutFlags} }`,
      `set taken { type inet_service; ${timeoutFlags} }`,
      `set contacted { type inet_service . ipv4_addr; ${timeoutFlags} }`,
    ],
    incoming: [`ip daddr ${nat.address} meta l4proto udp dnat ip to udp dport map @inside`],
    outgoing: [
      'oifname "wan" meta l4proto udp snat ip to ip saddr . udp sport map @outside',
      `oifname "wan" udp sport @taken snat to ${nat.address}:1024-65535 fully-random`,
      `oifname "wan" snat to ${nat.address}`,
    ],
    accepted: [`iifname "wan" ct status dnat meta l4proto udp ${filter}accept`],
    chains: [
      // This runs after source NAT, so `udp sport` is the external port.
      chain("learn", "type filter hook postrouting priority srcnat + 10", [
        `${outbound} ct direction original update @inside { udp sport : ${inside} }`,
        `${outbound} ct direction original update @outside { ${inside} : ${nat.address} . udp sport }`,
        `${outbound} ct direction reply update @inside { udp sport : ${insideOfReply} }`,
        `${outbound} ct direction reply update @outside { ${insideOfReply} : ${nat.address} . udp sport }`,
        `${outbound} update @taken { udp sport }`,
        `${outbound} update @contacted { udp sport . ip daddr }`,
      ]),
    ],
  };
}

function chain(name: string, hook: string, rules: readonly string[]): string {
  return [`  chain ${name} {`, `    ${hook};`, ...rules.map((rule) => `    ${rule}`), "  }"].join("\n");
}

function lanAddress(site: SiteSpec, name: string, hosts: readonly ResolvedHost[]): string {
  const host = hosts.find((candidate) => candidate.name === name && candidate.site === site);
  const address = host?.privateAddress?.split("/")[0];
  if (address === undefined) {
    const missing = host === undefined ? `host ${name}` : "IPv4 lan";
    throw new ScenarioError(`cannot build the NAT of ${site.name}: the site has no ${missing}`);
  }
  return address;
}
