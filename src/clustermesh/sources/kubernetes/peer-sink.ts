/** Writes Peers through a cluster's API server. */
import {
  isForbidden,
  isNotFound,
  type KubeClient,
  PEERS,
  type RawObject,
  type Reflector,
  type ReflectorStatus,
} from "../../../kube/index.ts";
import { Semaphore } from "../../../runtime/index.ts";
import { FIELD_MANAGER } from "../../api/names.ts";
import {
  type ClusterId,
  type DesiredPeer,
  type ObservedPeer,
  type RawPeer,
  repairPatch,
} from "../../plan/index.ts";
import { type ForeignKeys, foreignKeys, type Owners } from "../../sync/ownership.ts";
import type { ObservedPeers, PeerSink } from "../../sync/sink.ts";
import type { ClusterDependencies } from "./dependencies.ts";
import type { IdentityCheck } from "./identity-check.ts";
import { PeerCache } from "./peer-cache.ts";

/**
 * A small share of the 400 concurrent requests that an API server admits by default. At a round-trip time of
 * 100 ms, this writes 80 Peers per second.
 */
const MAX_CONCURRENT_WRITES = 8;

export interface PeerSinkOptions {
  readonly id: ClusterId;
  readonly client: KubeClient;
  readonly identity: IdentityCheck;
  readonly dependencies: ClusterDependencies;
  readonly onForeignKeysChanged: () => void;
  readonly onPeers: (peers: readonly ObservedPeer[] | undefined) => void;
  readonly onStatus: (status: ReflectorStatus) => void;
}

export class KubernetesPeerSink implements PeerSink {
  readonly id: ClusterId;
  readonly writeLimit = new Semaphore(MAX_CONCURRENT_WRITES);
  readonly #options: PeerSinkOptions;
  readonly #cache: PeerCache;
  /** The last result of `foreignKeys`, and its argument. `#foreignKeysFor` is unset when it is outdated. */
  #foreignKeys: ForeignKeys | undefined;
  #foreignKeysFor: Owners | undefined;
  #isClosed = false;

  constructor(options: PeerSinkOptions) {
    const { id, client, dependencies, onForeignKeysChanged, onPeers, onStatus } = options;
    this.id = id;
    this.#options = options;
    this.#cache = new PeerCache({
      client,
      clock: dependencies.clock,
      random: dependencies.random,
      read: dependencies.readPeer,
      onChange: (peers) => {
        const owners = this.#foreignKeysFor;
        if (peers === undefined || (owners && peers.some((peer) => owners.ownerOf(peer, id) === undefined))) {
          this.#foreignKeysFor = undefined;
          onForeignKeysChanged();
        }
        onPeers(peers);
      },
      onStatus,
    });
  }

  get reflector(): Reflector<ObservedPeer> {
    return this.#cache.reflector;
  }

  get peers(): ObservedPeers | undefined {
    return this.reflector.synced && !this.#isClosed ? this.#cache : undefined;
  }

  get isWritable(): boolean {
    return !this.#isClosed && !this.#options.identity.isPending;
  }

  get error(): unknown {
    return this.#listError ?? this.#options.identity.error;
  }

  foreignKeys(owners: Owners): ForeignKeys | undefined {
    // A cluster whose Peers cannot be listed is still planned, so that the others get its nodes.
    if (this.peers === undefined && this.#listError === undefined) return undefined;
    if (this.#foreignKeysFor !== owners)
      this.#foreignKeys = foreignKeys(this.#cache.values(), owners, this.id);
    this.#foreignKeysFor = owners;
    return this.#foreignKeys;
  }

  isHandedOver({ name, owner, publicKey }: ObservedPeer): boolean {
    if (owner !== undefined || publicKey === undefined) return false;
    return this.#foreignKeys?.foreignKeys.get(publicKey) === name;
  }

  apply(peer: DesiredPeer, signal: AbortSignal): Promise<void> {
    const existing = this.#cache.get(peer.name);
    const adopt = existing !== undefined && existing.owner === undefined;
    return this.#write("apply", peer.name, signal, (target) => applyPeer(target, peer, adopt));
  }

  remove(peer: ObservedPeer, signal: AbortSignal): Promise<void> {
    return this.#write("delete", peer.name, signal, (target) => removePeer(target, peer));
  }

  close(): void {
    this.#isClosed = true;
  }

  /** Set if the Peer CRD is missing or listing Peers is forbidden. */
  get #listError(): unknown {
    const { synced, lastError } = this.reflector;
    return !synced && (isNotFound(lastError) || isForbidden(lastError)) ? lastError : undefined;
  }

  async #write(
    verb: "apply" | "delete",
    name: string,
    signal: AbortSignal,
    send: (target: WriteTarget) => Promise<RawObject | undefined>,
  ): Promise<void> {
    const { client, dependencies } = this.#options;
    const { clock, metrics, readPeer } = dependencies;
    const startedAt = clock.elapsed();
    try {
      await this.#cache.write(name, () => send({ client, signal, read: readPeer }));
      metrics.observeWrite(this.id, verb, (clock.elapsed() - startedAt) / 1000);
    } catch (error) {
      if (!signal.aborted) metrics.countError(this.id, error);
      throw error;
    }
  }
}

export interface WriteTarget {
  readonly client: Pick<KubeClient, "get" | "patch" | "delete">;
  readonly signal: AbortSignal;
  readonly read: (raw: RawPeer) => ObservedPeer;
}

/**
 * Writes a Peer with server-side apply, and resolves to the stored Peer.
 * @param adopt whether kilo-clustermesh-operator created the Peer. We must then take over its fields, or
 * those that a later apply omits would not be removed.
 */
export async function applyPeer(
  target: WriteTarget,
  { name, text }: DesiredPeer,
  adopt: boolean,
): Promise<RawObject> {
  const { client, signal, read } = target;
  const options = { kind: "apply", force: true, fieldManager: FIELD_MANAGER, signal } as const;
  const apply = () => client.patch(PEERS, name, JSON.parse(text), options);
  if (adopt) {
    await takeOverFields(target, name).catch(async (error: unknown) => {
      // An admission policy may reject the Peer's current networks, and so any patch that keeps them.
      if (!isForbidden(error)) throw error;
      await apply();
      await takeOverFields(target, name);
    });
  }
  const stored = await apply();
  if (read(stored as RawPeer).text === text) return stored;
  // Apply does not remove fields that another manager added, but we own the whole endpoint and our annotations.
  return client.patch(PEERS, name, repairPatch(text), { kind: "merge", signal });
}

/**
 * Deletes a Peer. If it was replaced or relabelled since it was observed, it is kept and returned instead.
 * Rejects with a conflict if another client writes it at the same moment.
 */
export async function removePeer(
  { client, signal, read }: WriteTarget,
  observed: ObservedPeer,
): Promise<RawObject | undefined> {
  const { name, mesh, source, owner } = observed;
  try {
    const stored = await client.get(PEERS, name, { signal });
    const peer = read(stored as RawPeer);
    if (peer.mesh !== mesh || peer.source !== source || peer.owner !== owner) return stored;
    const { uid, resourceVersion } = stored.metadata;
    await client.delete(PEERS, name, { uid, resourceVersion, signal });
  } catch (error) {
    if (!isNotFound(error)) throw error;
  }
  return undefined;
}

interface ManagedFieldsEntry {
  readonly manager?: string;
  readonly operation?: string;
  readonly subresource?: string;
  readonly fieldsV1?: { readonly "f:spec"?: Readonly<Record<string, unknown>> };
}

/**
 * Rewrites the `managedFields` entry of the Peer's creator, recognised by the public key, as if we had
 * applied it. Fields that others added, such as a preshared key, keep their manager.
 */
async function takeOverFields({ client, signal }: WriteTarget, name: string): Promise<void> {
  const { metadata } = await client.get(PEERS, name, { signal });
  const stored = (metadata as { readonly managedFields?: unknown }).managedFields;
  const entries: readonly ManagedFieldsEntry[] = Array.isArray(stored) ? stored : [];
  const isCreator = ({ operation, subresource, fieldsV1 }: ManagedFieldsEntry) =>
    operation === "Update" &&
    subresource === undefined &&
    fieldsV1?.["f:spec"]?.["f:publicKey"] !== undefined;
  const creator = entries.find(isCreator);
  if (creator === undefined) return;
  const others = entries.filter((entry) => !isCreator(entry) && entry.manager !== FIELD_MANAGER);
  const managedFields = [...others, { ...creator, manager: FIELD_MANAGER, operation: "Apply" }];
  const patch = { metadata: { resourceVersion: metadata.resourceVersion, managedFields } };
  await client.patch(PEERS, name, patch, { kind: "merge", signal });
}
