/** Configures WireGuard on an external peer, such as a laptop, with `wg` and `ip`. */
import { readFileSync, writeFileSync } from "node:fs";
import { SecretKey } from "../../../wireguard/index.ts";
import { LabError } from "../../errors.ts";
import { addressCommand } from "../../network/internet.ts";
import type { PathEnd } from "../../probes/paths.ts";
import { familyOf } from "../../scenario/scenario.ts";
import { runIp } from "../command.ts";
import type { LabHost } from "../host.ts";
import { linkExists, startWireguardGo } from "../wireguard-go.ts";
import { type PeerConfiguration, peerChanges, readPeerConfiguration } from "./configuration.ts";

const LINK = "wg0";

/** 1500 bytes minus the overhead of WireGuard over IPv6, which is larger than over IPv4. */
const DEFAULT_MTU = 1420;

export interface ConnectOptions {
  /** In wg-quick format, as `kg plan --peer NAME` prints it. */
  readonly configuration: string;
  /** Base64. */
  readonly privateKey: string;
  /** Where to store the device configuration, including the key. Later calls compare against this file. */
  readonly path: string;
  /** `kernel` needs the module. @default "userspace" */
  readonly wireguard?: "userspace" | "kernel" | undefined;
}

/**
 * Brings up the peer's tunnel, with its addresses, MTU and a route for each AllowedIPs entry. Later calls
 * change only what differs. `wg setconf` would pick a new listen port, and nodes behind NAT that know the
 * peer by its old port would become unreachable.
 */
export async function connectPeer(host: LabHost, options: ConnectOptions): Promise<PathEnd> {
  const configuration = readPeerConfiguration(options.configuration, SecretKey.parse(options.privateKey));
  const own = ownAddresses(host, configuration);
  const mtu = configuration.mtu ?? DEFAULT_MTU;
  if (await linkExists(host, LINK)) {
    const changes = peerChanges(readFileSync(options.path, "utf8"), configuration.device);
    if (changes.length > 0) await host.run(["wg", "set", LINK, ...changes]);
    writeFileSync(options.path, configuration.device, { mode: 0o600 });
  } else {
    await createLink(host, options.wireguard ?? "userspace");
    writeFileSync(options.path, configuration.device, { mode: 0o600 });
    await host.run(["wg", "setconf", LINK, options.path]);
  }
  const stale = (await routesOf(host)).filter((prefix) => !configuration.allowedIPs.includes(prefix));
  await runIp(host.target, [
    ...own.map((address) => addressCommand(address, LINK)),
    `link set dev ${LINK} mtu ${mtu} up`,
    ...configuration.allowedIPs.map((prefix) => `route replace ${prefix} dev ${LINK}`),
    ...stale.map((prefix) => `route del ${prefix} dev ${LINK}`),
  ]);
  const addresses = own.flatMap((prefix) => prefix.split("/")[0] ?? []);
  const [address] = addresses;
  if (address === undefined)
    throw new LabError("scenario", `cannot connect peer ${host.name}: it has no address in the mesh`);
  return { name: host.name, address, addresses, mtu, prober: await host.prober() };
}

/** Falls back to the Peer's first allowed IP of each family. */
function ownAddresses(host: LabHost, configuration: PeerConfiguration): readonly string[] {
  if (configuration.addresses.length > 0) return configuration.addresses;
  const role = host.resolved.spec.role;
  const allowedIPs = role?.kind === "peer" ? role.allowedIPs : [];
  return allowedIPs.filter(
    (prefix) => prefix === allowedIPs.find((first) => familyOf(first) === familyOf(prefix)),
  );
}

/** The prefixes that `connectPeer` has routed into the tunnel. `ip` gives its routes the protocol `boot`. */
async function routesOf(host: LabHost): Promise<string[]> {
  const list = async (family: string, bits: number): Promise<string[]> => {
    const text = await host.run(["ip", family, "-j", "route", "show", "dev", LINK, "proto", "boot"]);
    return (JSON.parse(text) as { dst: string }[]).map(({ dst }) =>
      dst.includes("/") ? dst : `${dst}/${bits}`,
    );
  };
  return (await Promise.all([list("-4", 32), list("-6", 128)])).flat();
}

async function createLink(host: LabHost, wireguard: "userspace" | "kernel"): Promise<void> {
  if (wireguard === "kernel") await runIp(host.target, [`link add ${LINK} type wireguard`]);
  else await startWireguardGo(host, LINK);
}
