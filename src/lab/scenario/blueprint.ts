/** Turns a scenario into network namespaces, veth pairs and the commands that configure them. Pure. */

import {
  addressCommand,
  downstreamIpv6Commands,
  hostIpv6,
  IPV6_FIREWALL_RULES,
  ipv6BehindRouter,
  type Uplink6,
  upstreamIpv6Commands,
} from "../network/internet.ts";
import { natRules } from "../network/nat.ts";
import {
  INTERNET_ADDRESS,
  internetAccess,
  lansOf,
  NAME_SERVER_ADDRESS,
  natAddresses,
  type ResolvedHost,
  reachesInternet,
  resolveHosts,
  routerAddress,
} from "./addressing.ts";
import type { Scenario, SiteSpec } from "./scenario.ts";

export interface Blueprint {
  readonly scenario: Scenario;
  readonly hosts: readonly ResolvedHost[];
  readonly namespaces: readonly NamespacePlan[];
  readonly links: readonly LinkPlan[];
}

export interface NamespacePlan {
  readonly name: string;
  readonly kind: "internet" | "router" | "host";
  /** `path=value` under /proc/sys, applied before any link is created. */
  readonly sysctls: readonly string[];
  /** Lines for `ip -batch`, run before the commands of the links. */
  readonly commands: readonly string[];
  /** Input for `nft -f`. */
  readonly nftables?: string | undefined;
}

/**
 * A veth pair. `near` is the end on the internet or a router, where faults cut the link. `far` is the end on
 * a host, or a router's uplink.
 */
export interface LinkPlan {
  readonly near: LinkEnd;
  readonly far: LinkEnd;
  /** IPv4 addresses of the far end. On an uplink they are public, and the primary address comes first. */
  readonly addresses: readonly string[];
  /** Set on uplinks with IPv6. */
  readonly ipv6?: Uplink6 | undefined;
  readonly mtu: number;
}

export interface LinkEnd {
  readonly namespace: string;
  readonly link: string;
  /** Lines for `ip -batch` that configure this end. They are idempotent, and are run again after a cut. */
  readonly commands: readonly string[];
}

/** The namespace of a single router that has routes to all public addresses and to nothing else. */
export const INTERNET = "internet";

const DEFAULT_MTU = 1500;

const ROUTER_SYSCTLS = [
  "net/ipv4/conf/all/rp_filter=0",
  "net/ipv4/conf/default/rp_filter=0",
  "net/ipv4/ip_forward=1",
];

/** Keeps the routers' own IPv6 traffic out of captures when no host uses them for IPv6. */
const WITHOUT_IPV6 = ["net/ipv6/conf/all/disable_ipv6=1", "net/ipv6/conf/default/disable_ipv6=1"];

const WITH_IPV6 = ["net/ipv6/conf/all/forwarding=1"];

/** Forwarding, as on every Kubernetes node, and the loose reverse path filter that systemd sets. */
const HOST_SYSCTLS = [
  "net/ipv4/conf/all/rp_filter=2",
  "net/ipv4/conf/default/rp_filter=2",
  "net/ipv4/ip_forward=1",
];

/** Idempotent input for `nft -f`. Creates the chains in which faults drop packets ahead of other rules. */
export function faultsTable(family: "ip" | "bridge", hooks: readonly ("forward" | "output")[]): string {
  const chains = hooks.map((hook) => `  chain ${hook} {\n    type filter hook ${hook} priority -300;\n  }\n`);
  return `table ${family} faults {\n${chains.join("")}}\n`;
}

/** @throws ScenarioError if the scenario is invalid */
export function makeBlueprint(scenario: Scenario): Blueprint {
  const hosts = resolveHosts(scenario);
  const sites = scenario.places ?? [];
  return {
    scenario,
    hosts,
    namespaces: [
      internetNamespace(hosts),
      ...sites.map((site) => routerNamespace(site, hosts)),
      ...hosts.map((host) => hostNamespace(host)),
    ],
    links: [
      ...sites.flatMap((site) => routerUplink(site, hosts)),
      ...hosts.flatMap((host) => hostLinks(host)),
    ],
  };
}

function internetNamespace(hosts: readonly ResolvedHost[]): NamespacePlan {
  return {
    name: INTERNET,
    kind: "internet",
    sysctls: routerSysctls(hosts.some((host) => reachesInternet(host, 6))),
    commands: [
      "link set dev lo up",
      `addr add ${INTERNET_ADDRESS}/32 dev lo`,
      `addr add ${NAME_SERVER_ADDRESS}/32 dev lo`,
      "route add unreachable default",
    ],
    nftables: faultsTable("ip", ["forward", "output"]),
  };
}

function routerSysctls(hasIPv6: boolean): string[] {
  return [...(hasIPv6 ? WITH_IPV6 : WITHOUT_IPV6), ...ROUTER_SYSCTLS];
}

function routerNamespace(site: SiteSpec, hosts: readonly ResolvedHost[]): NamespacePlan {
  const behind = ipv6BehindRouter(site, hosts);
  return {
    name: site.name,
    kind: "router",
    sysctls: routerSysctls(behind !== undefined || site.lan6 !== undefined),
    commands: [
      "link set dev lo up",
      // By default a bridge borrows the address of a port, and changes it when that port goes.
      "link add lan address 02:00:00:00:00:01 type bridge",
      ...lansOf(site).map((lan) => addressCommand(`${routerAddress(lan)}/${lan.length}`, "lan")),
      "link set dev lan up",
      ...(behind === undefined ? [] : upstreamIpv6Commands("lan", { ...behind, at: "far" })),
    ],
    nftables: [
      faultsTable("ip", ["forward", "output"]),
      site.nat === undefined ? "" : natRules(site, site.nat, hosts),
      behind === undefined ? "" : IPV6_FIREWALL_RULES,
    ].join("\n"),
  };
}

function hostNamespace(host: ResolvedHost): NamespacePlan {
  return { name: host.name, kind: "host", sysctls: HOST_SYSCTLS, commands: ["link set dev lo up"] };
}

function routerUplink(site: SiteSpec, hosts: readonly ResolvedHost[]): LinkPlan[] {
  if (site.nat === undefined) return [];
  const mtu = site.nat.mtu ?? DEFAULT_MTU;
  return [uplink(site.name, "wan", natAddresses(site), mtu, ipv6BehindRouter(site, hosts))];
}

function hostLinks(host: ResolvedHost): LinkPlan[] {
  const mtu = host.spec.mtu ?? DEFAULT_MTU;
  const links: LinkPlan[] = [];
  if (internetAccess(host) === "uplink") {
    const addresses = host.publicAddress === undefined ? [] : [host.publicAddress];
    links.push(uplink(host.name, "eth0", addresses, mtu, hostIpv6(host, "uplink")));
  }
  if (host.site !== undefined) {
    links.push(lanLink(host, host.site.name, links.length === 0 ? "eth0" : "eth1", mtu));
  }
  return links;
}

/** An uplink as cloud providers configure it: /32 addresses and an on-link gateway. */
export function uplink(
  namespace: string,
  link: string,
  addresses: readonly string[],
  mtu: number,
  ipv6?: Uplink6,
): LinkPlan {
  const gateway =
    addresses.length === 0 ? [] : [`route replace default via ${INTERNET_ADDRESS} dev ${link} onlink`];
  return {
    near: {
      namespace: INTERNET,
      link: namespace,
      commands: [
        `link set dev ${namespace} up`,
        ...addresses.map((address) => `route replace ${address}/32 dev ${namespace}`),
        ...(ipv6 === undefined ? [] : upstreamIpv6Commands(namespace, ipv6)),
      ],
    },
    far: {
      namespace,
      link,
      commands: [
        ...addresses.map((address) => `addr replace ${address}/32 dev ${link}`),
        `link set dev ${link} up`,
        ...gateway,
        ...(ipv6 === undefined ? [] : downstreamIpv6Commands(link, ipv6)),
      ],
    },
    addresses,
    ipv6,
    mtu,
  };
}

function lanLink(host: ResolvedHost, router: string, link: string, mtu: number): LinkPlan {
  const own = [host.privateAddress, host.privateAddress6].filter((address) => address !== undefined);
  const gateway = host.gateway === undefined ? [] : [`route replace default via ${host.gateway} dev ${link}`];
  const own6 = hostIpv6(host, "router");
  const ipv6 = own6 === undefined ? [] : downstreamIpv6Commands(link, own6);
  return {
    near: {
      namespace: router,
      link: host.name,
      commands: [`link set dev ${host.name} master lan`, `link set dev ${host.name} up`],
    },
    far: {
      namespace: host.name,
      link,
      commands: [
        ...own.map((address) => addressCommand(address, link)),
        `link set dev ${link} up`,
        ...gateway,
        ...ipv6,
      ],
    },
    addresses: host.privateAddress === undefined ? [] : [host.privateAddress],
    mtu,
  };
}
