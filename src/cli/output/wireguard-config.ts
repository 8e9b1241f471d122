/** WireGuard configuration as text, with the owner of each key in a comment. Secrets are never printed. */
import { familyBits, type InterfaceAddress, networkOf } from "../../ip/index.ts";
import type { PeerPlan, Topology } from "../../mesh/index.ts";
import {
  type ConfigFilePeer,
  configLines,
  type DeviceConfig,
  type PeerConfig,
  type PublicKey,
} from "../../wireguard/index.ts";

/** Returns, for example, `Node b1, leader of location:B` or `Peer laptop`. */
export type KeyOwner = (key: PublicKey) => string | undefined;

/** If the topologies disagree about a key, the first one wins. */
export function keyOwners(...topologies: readonly Topology[]): KeyOwner {
  const owners = new Map<PublicKey, string>();
  const add = (key: PublicKey, name: string) => {
    if (!owners.has(key)) owners.set(key, name);
  };
  for (const { segments, peers } of topologies) {
    for (const { leader, name } of segments) add(leader.publicKey, `Node ${leader.name}, leader of ${name}`);
    for (const { gateways, name } of segments)
      for (const { node } of gateways) add(node.publicKey, `Node ${node.name}, standby of ${name}`);
    for (const { facts, name } of peers) add(facts.publicKey, `Peer ${name}`);
  }
  return (key) => owners.get(key);
}

export function deviceLines({ listenPort, peers }: DeviceConfig, ownerOf: KeyOwner): string[] {
  return configLines({ interface: { listenPort }, peers: peers.map((peer) => withComment(peer, ownerOf)) });
}

/** The file that an external Peer loads into wg-quick or a WireGuard app, without its private key. */
export function wgQuickLines(name: string, { topology, addresses, peers }: PeerPlan, mtu: number): string[] {
  const own = addresses.filter(isHostAddress).map(({ text }) => text);
  const behind = addresses.filter((address) => !isHostAddress(address)).map(({ text }) => text);
  const none = `none: Peer ${name} has no host address, such as 10.5.0.1/32, in its allowed IPs`;
  const ownerOf = keyOwners(topology);
  return configLines({
    interface: {
      privateKey: { placeholder: `only ${name} has it` },
      addresses: own.length > 0 ? own : { placeholder: none },
      comment: behind.length > 0 ? `behind ${name}: ${behind.join(", ")}` : undefined,
      mtu,
    },
    peers: peers.map((peer) => withComment(withDnsEndpoint(peer, topology), ownerOf)),
  });
}

/** A Peer's allowed IPs hold both its own addresses and the networks behind it. */
function isHostAddress(address: InterfaceAddress): boolean {
  const network = networkOf(address);
  return network.length === familyBits(network.family) || network.text !== address.text;
}

/** WireGuard's tools resolve names themselves, so an unresolved name is written unchanged. */
function withDnsEndpoint(peer: PeerConfig, { segments, peers }: Topology): ConfigFilePeer {
  if (peer.endpoint !== undefined) return peer;
  const leader = segments.find((segment) => segment.leader.publicKey === peer.publicKey)?.leader;
  const endpoint =
    leader?.endpoints[0] ?? peers.find(({ facts }) => facts.publicKey === peer.publicKey)?.facts.endpoint;
  return endpoint?.kind === "name" ? { ...peer, endpoint } : peer;
}

function withComment(peer: ConfigFilePeer, ownerOf: KeyOwner): ConfigFilePeer {
  const note = peer.endpoint === undefined && "no endpoint, so it must initiate the handshake";
  return { ...peer, comment: [ownerOf(peer.publicKey), note].filter(Boolean).join("; ") };
}
