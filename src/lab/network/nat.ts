/** The nftables rules of a place's router, as text for `nft -f`. Pure. */

import { ScenarioError } from "../errors.ts";
import type { PlacedHost } from "../scenario/addressing.ts";
import type { Nat, Place } from "../scenario/scenario.ts";

/**
 * A stateful router: the LAN hides behind the public address, and nothing new comes in from the uplink but what is forwarded, and what the
 * kind of NAT lets in. Text that replaces the rules that are there.
 *
 * New UDP to the router itself is dropped in `input`. Without that the connection table would keep it, and a host behind the router that
 * later sends from the same port to the same place would get another port: hole punching would fail for a reason that home routers do not have.
 */
export function natRules(place: Place, nat: Nat, hosts: readonly PlacedHost[]): string {
  const incoming = [
    ...(nat.oneToOne ?? []).map(
      ({ address, host }) => `ip daddr ${address} dnat to ${lanAddress(place, host, hosts)}`,
    ),
    ...(nat.forwards ?? []).map(
      ({ port, host }) =>
        `ip daddr ${nat.address} udp dport ${port} dnat to ${lanAddress(place, host, hosts)}`,
    ),
  ];
  const outgoing = (nat.oneToOne ?? []).map(
    ({ address, host }) => `oifname "wan" ip saddr ${lanAddress(place, host, hosts)} snat to ${address}`,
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

/** What one kind of NAT adds to the rules of all. */
interface KindRules {
  readonly sets: readonly string[];
  readonly incoming: readonly string[];
  readonly outgoing: readonly string[];
  /** Rules that let packets from the uplink in. */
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
      return plainRules(`oifname "wan" snat to ${nat.address} fully-random`);
    case "port-restricted":
      return plainRules(`oifname "wan" snat to ${nat.address}`);
  }
}

/** The connection table alone: answers come in, from where they were asked of. */
function plainRules(snat: string): KindRules {
  return { sets: [], incoming: [], outgoing: [snat], accepted: [], chains: [] };
}

/**
 * Seconds for which a mapping is kept without a packet from inside. RFC 4787 (REQ-5) demands two minutes at least; most home routers keep it no longer.
 */
const MAPPING_TIMEOUT = 120;

/**
 * The connection table knows connections, a cone has mappings: a port inside is one port outside, whoever it is used with. So they are kept
 * in maps, filled as packets leave, and asked in both directions. A port that is taken is given to no other host.
 * @param filter which packets for a mapped port come in: a piece of a rule
 */
function coneRules(nat: Nat, filter: string): KindRules {
  const kept = `flags dynamic, timeout; timeout ${MAPPING_TIMEOUT}s; size 65535;`;
  const inside = "ct original ip saddr . ct original proto-src";
  const insideOfAnswer = "ct reply ip saddr . ct reply proto-src";
  const leaving = `oifname "wan" ip saddr ${nat.address} meta l4proto udp`;
  return {
    sets: [
      `map inside { type inet_service : ipv4_addr . inet_service; ${kept} }`,
      `map outside { type ipv4_addr . inet_service : ipv4_addr . inet_service; ${kept} }`,
      `set taken { type inet_service; ${kept} }`,
      `set contacted { type inet_service . ipv4_addr; ${kept} }`,
    ],
    incoming: [`ip daddr ${nat.address} meta l4proto udp dnat ip to udp dport map @inside`],
    outgoing: [
      'oifname "wan" meta l4proto udp snat ip to ip saddr . udp sport map @outside',
      `oifname "wan" udp sport @taken snat to ${nat.address}:1024-65535 fully-random`,
      `oifname "wan" snat to ${nat.address}`,
    ],
    accepted: [`iifname "wan" ct status dnat meta l4proto udp ${filter}accept`],
    chains: [
      // After the translation: the source port is the one outside.
      chain("learn", "type filter hook postrouting priority srcnat + 10", [
        `${leaving} ct direction original update @inside { udp sport : ${inside} }`,
        `${leaving} ct direction original update @outside { ${inside} : ${nat.address} . udp sport }`,
        `${leaving} ct direction reply update @inside { udp sport : ${insideOfAnswer} }`,
        `${leaving} ct direction reply update @outside { ${insideOfAnswer} : ${nat.address} . udp sport }`,
        `${leaving} update @taken { udp sport }`,
        `${leaving} update @contacted { udp sport . ip daddr }`,
      ]),
    ],
  };
}

function chain(name: string, hook: string, rules: readonly string[]): string {
  return [`  chain ${name} {`, `    ${hook};`, ...rules.map((rule) => `    ${rule}`), "  }"].join("\n");
}

function lanAddress(place: Place, name: string, hosts: readonly PlacedHost[]): string {
  const host = hosts.find((candidate) => candidate.name === name && candidate.place === place);
  const address = host?.privateAddress?.split("/")[0];
  if (address === undefined)
    throw new ScenarioError(`cannot build NAT of ${place.name}: no host ${name} in it`);
  return address;
}
