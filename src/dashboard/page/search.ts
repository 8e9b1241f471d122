/** The search. The suggestions, the map and the tables all match on the same terms. Pure. */
import type { LocationSummary, NodeSummary, PeerSummary, Tunnel } from "../../status/cluster/index.ts";
import type { MemberRow, ServiceRow } from "../api/index.ts";
import { countText, locationText } from "./format.ts";
import type { MeshIndex } from "./mesh-index.ts";
import type { Selection } from "./selection.ts";

export type Terms = readonly (string | undefined)[];

/** What each kind is found by. */
export const TERMS = {
  location: ({ name }: LocationSummary): Terms => [locationText(name)],
  node: (node: NodeSummary): Terms => [
    node.name,
    locationText(node.location),
    node.endpoint,
    node.tunnelIP,
    ...node.podCIDRs,
  ],
  peer: (peer: PeerSummary): Terms => [peer.name, peer.cluster, peer.endpoint, ...peer.allowedIPs],
  tunnel: ({ ends: [a, b] }: Tunnel): Terms => [a.name, b.name, a.remoteEndpoint, b.remoteEndpoint],
  service: (service: ServiceRow): Terms => [
    `${service.namespace}/${service.name}`,
    service.dnsName,
    ...service.ips,
    ...service.clusters.map(({ name }) => name),
  ],
  member: ({ name, endpoint }: MemberRow): Terms => [name, endpoint],
};

/** Keeps the rows whose terms contain every word of the search, in any case. A CIDR contains its addresses. */
export function filterRows<T>(rows: readonly T[], termsOf: (row: T) => Terms, search: string): readonly T[] {
  const words = search.toLowerCase().match(/\S+/g);
  if (words === null) return rows;
  const addresses = words.map(bitsOf);
  return rows.filter((row) => {
    const terms = termsOf(row);
    const text = terms.join(" ").toLowerCase();
    return words.every((word, index) => {
      const address = addresses[index];
      return text.includes(word) || (address !== undefined && terms.some((term) => isInCIDR(address, term)));
    });
  });
}

function isInCIDR(bits: string, term = ""): boolean {
  const [, address, length] = /^(.+)\/(\d+)$/.exec(term) ?? [];
  const network = address === undefined ? undefined : bitsOf(address);
  return network?.length === bits.length && bits.startsWith(network.slice(0, Number(length)));
}

/** The 32 or 128 binary digits of an IP address. Undefined for other text. */
function bitsOf(text: string): string | undefined {
  const digits = (parts: string[], radix: number, width: number) =>
    parts.map((part) => Number.parseInt(part, radix).toString(2).padStart(width, "0")).join("");
  const ifLength = (length: number, bits: string) => (bits.length === length ? bits : undefined);
  if (/^\d+(\.\d+){3}$/.test(text)) return ifLength(32, digits(text.split("."), 10, 8));
  if (!/^[\da-f:]+$/.test(text)) return undefined;
  const [head = "", tail] = text.split("::").map((half) => digits(half.match(/[^:]+/g) ?? [], 16, 16));
  return ifLength(128, tail === undefined ? head : head.padEnd(128 - tail.length, "0") + tail);
}

export interface Result {
  readonly label: string;
  readonly hint: string;
  /** Services and members cannot be selected, so they lead to their table. */
  readonly target: Selection | "services" | "members";
}

export interface Searchable {
  readonly index: MeshIndex | undefined;
  readonly services?: readonly ServiceRow[] | undefined;
  readonly members?: readonly MemberRow[] | undefined;
}

/** Exact names come first, then names that start with the search, then those that contain it. */
export function searchAll({ index, services, members }: Searchable, search: string): Result[] {
  const find = <T>(rows: readonly T[] | undefined, termsOf: (row: T) => Terms, result: (row: T) => Result) =>
    filterRows(rows ?? [], termsOf, search).map(result);
  const results = [
    ...find(index?.status.locations, TERMS.location, ({ name }) => ({
      label: locationText(name),
      hint: "Location",
      target: { kind: "Location", name },
    })),
    ...find(
      [...(index?.clusters ?? [])],
      ([name]) => [name],
      ([name, peers]) => ({
        label: name,
        hint: `Joined cluster, ${countText(peers.length, "Peer")}`,
        target: { kind: "Cluster", name },
      }),
    ),
    ...find(index?.status.nodes, TERMS.node, ({ name, location }) => ({
      label: name,
      hint: `Node in ${locationText(location)}`,
      target: { kind: "Node", name },
    })),
    ...find(index?.status.peers, TERMS.peer, ({ name, cluster }) => ({
      label: name,
      hint: cluster === undefined ? "Peer" : `Peer of ${cluster}`,
      target: { kind: "Peer", name },
    })),
    ...find(services, TERMS.service, ({ namespace, name }) => ({
      label: `${namespace}/${name}`,
      hint: "Service",
      target: "services",
    })),
    ...find(members, TERMS.member, ({ name }) => ({ label: name, hint: "Member", target: "members" })),
  ];
  const text = search.trim().toLowerCase();
  const rank = ({ label }: Result) => {
    const name = label.toLowerCase();
    return name === text ? 0 : name.startsWith(text) ? 1 : name.includes(text) ? 2 : 3;
  };
  return results.sort((a, b) => rank(a) - rank(b));
}
