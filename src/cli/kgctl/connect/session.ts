/** What `connect` needs on every platform: an identity, a Peer for it, and a way to talk to the user. */
import { existsSync, readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { projectPeer } from "../../../api/index.ts";
import { interfaceAddress, networkOf, parsePrefix } from "../../../ip/index.ts";
import type { KubeClient, RawObject } from "../../../kube/index.ts";
import { generateKey, publicKeyOf } from "../../../linux/index.ts";
import { peerFacts } from "../../../mesh/index.ts";
import { createLogger } from "../../../telemetry/index.ts";
import {
  ApiServerAddresses,
  DEFAULT_ADDRESS,
  type Identity,
  peerNameOf,
  type Report,
  type TunnelRequest,
  whyNotUsable,
} from "../../../vpn/index.ts";
import { isDnsName, SecretKey } from "../../../wireguard/index.ts";
import { InputError, UsageError } from "../../framework/errors.ts";
import type { Io } from "../../framework/io.ts";
import { MIN_MTU } from "../../kg/flags.ts";
import type { MeshSnapshot } from "../cluster.ts";
import { poolsFor, usedAs } from "../peer/addresses.ts";
import { readNetworks } from "../peer/networks.ts";
import type { PeerRequest } from "../peer/register.ts";
import type { ConnectValues } from "./flags.ts";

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

export interface Session extends Identity {
  readonly platform: Platform;
  readonly privateKey: SecretKey;
  readonly values: ConnectValues;
  /** Whether the tunnel may have an IPv6 address. */
  readonly ipv6: boolean;
  readonly report: Report;
}

/** A key has 44 characters. The rest allows for whitespace. */
const MAX_KEY_BYTES = 4096;

/** @throws UsageError, InputError */
export async function createSession(
  platform: Platform,
  values: ConnectValues,
  io: Io,
  operand?: string,
): Promise<Session> {
  const name = operand ?? peerNameOf(io.hostname());
  if (!isDnsName(name))
    throw new UsageError(
      `cannot name a Peer "${name}": use lower-case letters, digits, - and ., as in: kgctl connect my-laptop`,
    );
  const asksForIPv6 = values.allowedIP?.address.family === 6;
  if (asksForIPv6 && !values.ipv6) throw new UsageError("cannot use --ipv6=false with an IPv6 --allowed-ip");
  const file = values.privateKey;
  const privateKey = file === undefined ? generateKey() : SecretKey.parse(await io.read(file, MAX_KEY_BYTES));
  if (privateKey === undefined || privateKey.isZero())
    throw new InputError(`cannot use ${file}: it does not hold a WireGuard key; create one with: wg genkey`);
  const levels = createLogger({ level: values.logLevel });
  const report: Report = (severity, message) => {
    if (!levels.isEnabled(severity)) return;
    if (severity === "warn" || severity === "error")
      io.printError(`${severity === "warn" ? "warning" : "error"}: ${message}`);
    else io.print(message);
  };
  const publicKey = publicKeyOf(privateKey);
  return {
    name,
    privateKey,
    publicKey,
    hasKeyFile: file !== undefined,
    requested: values.allowedIP,
    platform,
    values,
    ipv6: asksForIPv6 || (values.ipv6 && values.mtu >= MIN_MTU.ipv6 && !platform.lacksIPv6?.()),
    report,
  };
}

/** Returns the Peer if it exists. @throws InputError if this machine cannot use it */
export function existingPeer(session: Session, { peers }: MeshSnapshot): RawObject | undefined {
  const peer = peers.find(({ metadata }) => metadata.name === session.name);
  const reason = peer && whyNotUsable(peerFacts(projectPeer(peer)).facts, session);
  if (reason !== undefined) throw new InputError(`cannot connect as Peer ${session.name}: ${reason}`);
  return peer;
}

/** Describes the Peer to create. An address that is chosen automatically also avoids local networks. */
export async function peerRequest(
  { name, publicKey, requested, values, platform, ipv6 }: Session,
  client: KubeClient,
  { input }: MeshSnapshot,
): Promise<PeerRequest> {
  const { used } = await readNetworks(client, input);
  const local = platform
    .networks()
    .filter(({ link }) => link !== values.interface)
    .map(({ prefix }) => prefix)
    .filter(({ family }) => family !== requested?.address.family);
  return {
    name,
    publicKey,
    persistentKeepalive: values.persistentKeepalive,
    addresses: requested && [interfaceAddress(networkOf(requested).base, requested.length)],
    preferred: DEFAULT_ADDRESS,
    ...poolsFor({ addresses: requested ? [requested.address] : [], pools: [], ipv6 }, input),
    used: [...used, ...usedAs("a network of this machine", local)],
  };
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
