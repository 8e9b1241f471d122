/** What `connect` needs on every platform: an identity, a Peer for it, and a way to talk to the user. */
import { networkInterfaces } from "node:os";
import { projectPeer } from "../../../api/index.ts";
import { interfaceAddress, networkOf, type Prefix, parsePrefix } from "../../../ip/index.ts";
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
import { printable } from "../../output/terminal.ts";
import type { MeshSnapshot } from "../cluster.ts";
import { DEFAULT_POOL, usedAs } from "../peer/addresses.ts";
import { readNetworks } from "../peer/networks.ts";
import type { PeerRequest } from "../peer/register.ts";
import type { ConnectValues } from "./flags.ts";

/** The machine that kgctl runs on. Tests replace it. */
export interface Platform {
  readonly name: NodeJS.Platform;
  /** Receives the configuration file, except on Linux. */
  readonly folder: string;
  readonly networks: () => TunnelRequest["networks"];
}

export const THIS_PLATFORM: Platform = { name: process.platform, folder: ".", networks: localNetworks };

export interface Session extends Identity {
  readonly platform: Platform;
  readonly privateKey: SecretKey;
  readonly values: ConnectValues;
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
      `cannot name a Peer "${printable(name)}": use lower-case letters, digits, - and ., as in: kgctl connect my-laptop`,
    );
  const file = values.privateKey;
  const privateKey = file === undefined ? generateKey() : SecretKey.parse(await io.read(file, MAX_KEY_BYTES));
  if (privateKey === undefined || privateKey.isZero())
    throw new InputError(`cannot use ${file}: it does not hold a WireGuard key; create one with: wg genkey`);
  const levels = createLogger({ level: values.logLevel });
  const report: Report = (severity, message) => {
    if (!levels.isEnabled(severity)) return;
    const line = `${printable(message)}\n`;
    if (severity === "warn" || severity === "error")
      io.stderr(`${severity === "warn" ? "warning" : "error"}: ${line}`);
    else io.stdout(line);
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
  { name, publicKey, requested, values, platform }: Session,
  client: KubeClient,
  { input }: MeshSnapshot,
): Promise<PeerRequest> {
  const { used } = await readNetworks(client, input);
  const local = platform
    .networks()
    .filter(({ link }) => link !== values.interface)
    .map(({ prefix }) => prefix);
  return {
    name,
    publicKey,
    persistentKeepalive: values.persistentKeepalive,
    addresses: requested && [interfaceAddress(networkOf(requested).base, requested.length)],
    preferred: DEFAULT_ADDRESS,
    pool: parsePrefix(DEFAULT_POOL) as Prefix,
    used: requested === undefined ? [...used, ...usedAs("a network of this machine", local)] : used,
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

export function apiServerOf({ config }: KubeClient): ApiServerAddresses {
  const server = new URL(config.server);
  const proxy = config.proxyFor?.(server)?.url;
  return new ApiServerAddresses(proxy === undefined ? [server] : [server, proxy]);
}
