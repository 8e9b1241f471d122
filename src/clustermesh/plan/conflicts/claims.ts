/**
 * Finds keys and addresses that more than one cluster claims. Such conflicts are rare, so they are found once
 * for all clusters instead of once for each pair. Overlapping `allowedNetworks` block the mesh earlier.
 */
import {
  createPrefixIndex,
  hostPrefix,
  type Prefix,
  type PrefixEntry,
  type PrefixIndex,
} from "../../../ip/index.ts";
import type { ClusterExport } from "../export/cluster-export.ts";
import { endpointAddresses } from "../export/endpoint.ts";
import type { Member } from "../spec/parse.ts";

/** The parts of an export that can conflict with another cluster. Most Node updates do not change them. */
export interface Claims {
  readonly member: Member;
  readonly keys: readonly string[];
  /** Node addresses outside `allowedNetworks`. */
  readonly undeclared: readonly Prefix[];
  readonly lans: readonly Prefix[];
  /** The addresses of the endpoints, as host prefixes. */
  readonly endpoints: readonly Prefix[];
}

/** Maps a key or prefix to members of any mesh. */
export type Claimants = ReadonlyMap<string, readonly Member[]>;

/** The conflicts of one member with other clusters, by the key or prefix that it claims. */
export interface Conflicts {
  /** Members that have the same key. */
  readonly keys: Claimants | undefined;
  /** Members that have the same undeclared address. */
  readonly addresses: Claimants | undefined;
  /** Members that have an endpoint at the undeclared address, or in the LAN. */
  readonly endpoints: Claimants | undefined;
  /** Members whose `allowedNetworks` contain the undeclared address. */
  readonly networks: Claimants | undefined;
}

export function claimsOf(member: Member, { segments, standbys, shared }: ClusterExport): Claims {
  return {
    member,
    keys: [...segments, ...standbys].map(({ publicKey }) => publicKey),
    undeclared: segments.flatMap(({ undeclared }) => undeclared),
    lans: shared.filter(({ isLan }) => isLan).map(({ prefix }) => prefix),
    endpoints: segments.flatMap(({ endpoints }) => endpointAddresses(endpoints).map(hostPrefix)),
  };
}

/** One list of claims for each of the `sources`. The functions below return results in the same order. */
type PerSource<Claim> = readonly (readonly Claim[])[];

export function findDuplicates(sources: readonly Member[], claims: PerSource<string | Prefix>): Claimants[] {
  const index = indexClaimants(sources, claims);
  return sources.map((member, i) => otherClaimants(member, claims[i], (claim) => index.get(textOf(claim))));
}

export function findEnclosedEndpoints(
  sources: readonly Member[],
  undeclared: PerSource<Prefix>,
  lans: PerSource<Prefix>,
  endpoints: PerSource<Prefix>,
): Claimants[] {
  const byAddress = indexClaimants(sources, endpoints);
  // Most meshes declare no LAN, and need no prefix index.
  const index = indexPrefixes(sources, lans.some(({ length }) => length > 0) ? endpoints : []);
  return sources.map((member, i) => {
    const atAddresses = otherClaimants(member, undeclared[i], ({ text }) => byAddress.get(text));
    const inLans = otherClaimants(member, lans[i], (lan) => membersOf(index.within(lan)));
    return new Map([...atAddresses, ...inLans]);
  });
}

/** @param members All members, including those that have not been listed and so are not sources yet. */
export function findEnclosingNetworks(
  sources: readonly Member[],
  undeclared: PerSource<Prefix>,
  members: readonly Member[],
): Claimants[] {
  const index = indexPrefixes(
    members,
    members.map(({ networks }) => networks),
  );
  return sources.map((member, i) => {
    return otherClaimants(member, undeclared[i], (address) => membersOf(index.covering(address)));
  });
}

function indexPrefixes(members: readonly Member[], prefixes: PerSource<Prefix>): PrefixIndex<Member> {
  return createPrefixIndex(
    members.flatMap((member, i) => (prefixes[i] ?? []).map((prefix) => [prefix, member] as const)),
  );
}

function indexClaimants(sources: readonly Member[], claims: PerSource<string | Prefix>): Claimants {
  const index = new Map<string, readonly Member[]>();
  for (const [i, member] of sources.entries()) {
    // Nearly every claim has one claimant, so those share one array.
    const sole = [member];
    for (const claim of claims[i] ?? []) {
      const known = index.get(textOf(claim));
      if (!known?.includes(member)) index.set(textOf(claim), known === undefined ? sole : [...known, member]);
    }
  }
  return index;
}

/** A cluster that is a member of several meshes does not conflict with itself. */
function otherClaimants<Claim extends string | Prefix>(
  member: Member,
  claims: readonly Claim[] | undefined,
  claimantsOf: (claim: Claim) => readonly Member[] | undefined,
): Claimants {
  const isOther = ({ cluster }: Member) => cluster !== member.cluster;
  const found = new Map<string, readonly Member[]>();
  for (const claim of claims ?? []) {
    const claimants = claimantsOf(claim);
    if (claimants?.some(isOther)) found.set(textOf(claim), claimants.filter(isOther));
  }
  return found;
}

function textOf(claim: string | Prefix): string {
  return typeof claim === "string" ? claim : claim.text;
}

function membersOf(entries: readonly PrefixEntry<Member>[]): Member[] {
  return entries.map(([, member]) => member);
}
