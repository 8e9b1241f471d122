/** The name and addresses of this machine in the mesh. Pure. */
import {
  containsAddress,
  familyBits,
  type InterfaceAddress,
  interfaceAddress,
  makeAddress,
  networkOf,
} from "../ip/index.ts";
import { type PeerFacts, whyPeerNotReady } from "../mesh/index.ts";
import type { PublicKey } from "../wireguard/index.ts";

/** 10.10.10.10, the default of Kilo's `--allowed-ip`. */
export const DEFAULT_ADDRESS = makeAddress(4, 0x0a0a0a0a);

/** Turns a host name such as `My_Laptop.local` into a valid object name. May be empty. */
export function peerNameOf(hostname: string): string {
  const labels = hostname.toLowerCase().split(".");
  return labels
    .map((label) => label.replaceAll(/[^a-z0-9]/g, "-").replaceAll(/^-+|-+$/g, ""))
    .filter(Boolean)
    .join(".");
}

/**
 * Chooses at most one address per family from a Peer's allowed IPs, which may also list networks behind this
 * machine. They are single addresses, so that the kernel adds no route of its own.
 * @param ipv6 whether the link can have an IPv6 address
 */
export function ownAddresses(
  allowedIPs: readonly InterfaceAddress[],
  requested: InterfaceAddress | undefined,
  ipv6 = true,
): InterfaceAddress[] {
  const isSingle = ({ address, length }: InterfaceAddress) => length === familyBits(address.family);
  const candidates = [
    ...[requested?.address ?? DEFAULT_ADDRESS].filter((address) =>
      allowedIPs.some((entry) => entry.length > 0 && containsAddress(networkOf(entry), address)),
    ),
    ...allowedIPs.filter(isSingle).map(({ address }) => address),
    ...allowedIPs.filter((entry) => networkOf(entry).text !== entry.text).map(({ address }) => address),
  ];
  return (ipv6 ? [4, 6] : [4])
    .flatMap((family) => candidates.find((address) => address.family === family) ?? [])
    .map((address) => interfaceAddress(address, familyBits(address.family)));
}

export interface Identity {
  readonly name: string;
  readonly publicKey: PublicKey;
  /** Whether the user supplied the private key. */
  readonly hasKeyFile: boolean;
  readonly requested: InterfaceAddress | undefined;
}

/** Returns why this machine cannot act as a Peer that already exists, or undefined if it can. */
export function whyNotUsable(peer: PeerFacts, own: Identity, now?: number): string | undefined {
  const { name, requested } = own;
  if (peer.publicKey !== own.publicKey) {
    const reason = own.hasKeyFile
      ? `its public key is not that of --private-key (${own.publicKey})`
      : "it already exists with another key";
    return `${reason}; pass its key with --private-key, choose another name (kgctl connect NAME), or, if no machine uses it, run: kgctl peer remove ${name}`;
  }
  const problem = whyPeerNotReady(peer, now);
  if (problem !== undefined) return problem.message;
  const addresses = ownAddresses(peer.writtenAllowedIPs, requested);
  const allowed = peer.allowedIPs.map(({ text }) => text).join(", ");
  if (requested !== undefined && addresses.every(({ address }) => address.text !== requested.address.text))
    return `its allowed IPs (${allowed}) do not include --allowed-ip ${requested.text}`;
  if (addresses.length > 0) return undefined;
  return `its allowed IPs (${allowed}) are networks; choose an address in them with --allowed-ip`;
}
