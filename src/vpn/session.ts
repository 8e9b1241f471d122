/** What `connect` needs on every platform: an identity, a Peer for it, and a way to talk to the user. */
import { existsSync, readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { projectPeer } from "../api/index.ts";
import { type MeshSelection, type MeshSnapshot, readNetworks, usedAs } from "../inspection/index.ts";
import { hostPrefix, interfaceAddress, networkOf, type Prefix, parsePrefix } from "../ip/index.ts";
import type { KubeClient, RawObject } from "../kube/index.ts";
import { peerFacts } from "../mesh/index.ts";
import { InputError } from "../runtime/index.ts";
import type { SecretKey } from "../wireguard/index.ts";
import { ApiServerAddresses } from "./api-server.ts";
import { DEFAULT_ADDRESS, type Identity, whyNotUsable } from "./identity.ts";
import { type AccessChoice, accessFor, accessWarnings } from "./peers/access.ts";
import { poolsFor } from "./peers/addresses.ts";
import { readClusterDns } from "./peers/cluster-dns.ts";
import type { PeerRequest } from "./peers/register.ts";
import type { TunnelRequest } from "./plan.ts";
import type { Report } from "./report.ts";

/** The machine that kgctl runs on. Tests replace it. */
export interface Platform {
  readonly name: NodeJS.Platform;
  /** Receives the configuration file, except on Linux. */
  readonly folder: string;
  readonly networks: () => TunnelRequest["networks"];
  /** Whether a new link would have no IPv6. @default false */
  readonly lacksIPv6?: (() => boolean) | undefined;
}

export const THIS_PLATFORM: Platform = {
  name: process.platform,
  folder: ".",
  networks: localNetworks,
  lacksIPv6,
};

export interface ConnectOptions extends AccessChoice {
  readonly interface: string;
  readonly mtu: number;
  /** Undefined chooses one. */
  readonly port: number | undefined;
  /** More networks to route into the cluster. */
  readonly allowedIPs: readonly Prefix[];
  /** Seconds. */
  readonly persistentKeepalive: number;
  /** Milliseconds. */
  readonly resyncPeriod: number;
  /** Whether to remove the link and a new Peer at the end. */
  readonly cleanUp: boolean;
}

export interface Session extends Identity {
  readonly platform: Platform;
  readonly privateKey: SecretKey;
  readonly options: ConnectOptions;
  /** Set if the cluster's names should resolve. It has the values that need no discovery. */
  readonly dns?: Parameters<typeof readClusterDns>[1] | undefined;
  readonly selection: MeshSelection;
  /** Whether the tunnel may have an IPv6 address. */
  readonly ipv6: boolean;
  readonly report: Report;
}

/** Returns the Peer if it exists. @throws InputError if this machine cannot use it */
export function existingPeer(session: Session, { peers, input }: MeshSnapshot): RawObject | undefined {
  const peer = peers.find(({ metadata }) => metadata.name === session.name);
  if (peer === undefined) return undefined;
  const { allow, expires } = session.options;
  const reason =
    allow.length > 0 || expires !== undefined
      ? "it already exists, and --allow and --expires apply only to a new Peer; omit them to keep its access"
      : whyNotUsable(peerFacts(projectPeer(peer)).facts, session, input.now);
  if (reason !== undefined) throw new InputError(`cannot connect as Peer ${session.name}: ${reason}`);
  return peer;
}

/** Describes the Peer to create. An address that is chosen automatically also avoids local networks. */
export async function peerRequest(
  { name, publicKey, requested, options, platform, ipv6, report }: Session,
  client: KubeClient,
  { input }: MeshSnapshot,
  { dns, dnsPrefixes }: Extras,
): Promise<PeerRequest> {
  const access = accessFor(options, input, dns?.servers);
  for (const warning of accessWarnings(access, dnsPrefixes, input)) report("warn", warning);
  const { used } = await readNetworks(client, input);
  const local = platform
    .networks()
    .filter(({ link }) => link !== options.interface)
    .map(({ prefix }) => prefix)
    .filter(({ family }) => family !== requested?.address.family);
  return {
    name,
    publicKey,
    persistentKeepalive: options.persistentKeepalive,
    addresses: requested && [interfaceAddress(networkOf(requested).base, requested.length)],
    preferred: DEFAULT_ADDRESS,
    access,
    ...poolsFor({ addresses: requested ? [requested.address] : [], pools: [], ipv6 }, input),
    used: [...used, ...usedAs("a network of this machine", local)],
  };
}

export type Extras = Awaited<ReturnType<typeof readExtras>>;

/** With `--dns`: the cluster's DNS settings, and the prefixes to route for it, which are its servers and the Service ranges. */
export async function readExtras({ dns: given }: Session, client: KubeClient, { input }: MeshSnapshot) {
  if (given === undefined) return { dns: undefined, dnsPrefixes: [] };
  const [dns, { services }] = await Promise.all([readClusterDns(client, given), readNetworks(client, input)]);
  return { dns, dnsPrefixes: [...services, ...dns.servers.map(hostPrefix)] };
}

function localNetworks(): TunnelRequest["networks"] {
  return Object.entries(networkInterfaces()).flatMap(([link, addresses = []]) =>
    addresses
      .filter(({ internal, scopeid }) => !internal && !scopeid)
      .flatMap(({ cidr }) => parsePrefix(cidr ?? "") ?? [])
      .map((prefix) => ({ link, prefix })),
  );
}

/** The file is missing if the kernel was started without IPv6. */
function lacksIPv6(): boolean {
  const file = "/proc/sys/net/ipv6/conf/default/disable_ipv6";
  return process.platform === "linux" && (!existsSync(file) || readFileSync(file, "utf8").trim() !== "0");
}

export function apiServerOf({ config }: KubeClient): ApiServerAddresses {
  const server = new URL(config.server);
  const proxy = config.proxyFor?.(server)?.url;
  return new ApiServerAddresses(proxy === undefined ? [server] : [server, proxy]);
}
