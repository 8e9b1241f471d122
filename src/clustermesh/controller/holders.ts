/** Whose Peer holds an address or a key in a cluster now. */
import type { ClusterMeshObject } from "../api/mesh-object.ts";
import { type ClusterId, type HeldPeer, meshIdOf, type PeerOwner } from "../plan/index.ts";
import type { HeldPeers } from "./held-peers.ts";
import type { Owners } from "./owners.ts";

interface PeerHolder {
  /** Undefined while nobody knows them. */
  readonly peers: Pick<HeldPeers, "all" | "get"> | undefined;
}

export interface HoldersInput {
  readonly clusters: ReadonlyMap<ClusterId, PeerHolder>;
  readonly meshes: readonly ClusterMeshObject[];
  readonly owners: Owners;
}

/** For one pass of the plan, which asks only for single addresses and keys that several claim: then often, as a hostile cluster may claim all there are. */
export class Holders {
  readonly #input: HoldersInput;
  #peers: ReadonlyMap<string, readonly HeldPeer[]> | undefined;

  constructor(input: HoldersInput) {
    this.#input = input;
  }

  /** Undefined: no mesh of ours holds it. */
  find(target: ClusterId, text: string): PeerOwner | undefined {
    const { clusters, meshes, owners } = this.#input;
    const held = clusters.get(target)?.peers;
    this.#peers ??= peersByClaim(clusters.values());
    for (const peer of this.#peers.get(text) ?? []) {
      if (peer.source === undefined || held?.get(peer.name)?.text !== peer.text) continue;
      const owner = owners.ownerOf(peer, target);
      const mesh = meshes.find(({ metadata }) => owner !== undefined && metadata.uid === owner);
      if (mesh !== undefined) return { mesh: meshIdOf(mesh), source: peer.source };
    }
    return undefined;
  }
}

/** Equal Peers of different clusters are one object, so there are far fewer than places where they stand. */
function peersByClaim(clusters: Iterable<PeerHolder>): ReadonlyMap<string, readonly HeldPeer[]> {
  const all = new Set<HeldPeer>();
  for (const { peers } of clusters) for (const peer of peers?.all() ?? []) all.add(peer);
  const found = new Map<string, HeldPeer[]>();
  for (const peer of all) {
    const addresses = [...peer.text.matchAll(/"([0-9a-f.:]+\/(?:32|128))"/g)].map(
      ([, address = ""]) => address,
    );
    for (const claim of [peer.publicKey ?? [], addresses].flat()) {
      const others = found.get(claim);
      if (others === undefined) found.set(claim, [peer]);
      else others.push(peer);
    }
  }
  return found;
}
