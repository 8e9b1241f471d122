/** One cluster: how it is reached, and what is known of it. */

import type { Address } from "../../ip/index.ts";
import {
  type ClusterConfig,
  isForbidden,
  isNotFound,
  type KubeClient,
  type ReflectorStatus,
} from "../../kube/index.ts";
import type { NodeObject } from "../../mesh/index.ts";
import { Semaphore, sleep } from "../../runtime/index.ts";
import { type CredentialLife, credentialLife } from "../credentials/index.ts";
import type { ClusterId, ClusterView, HeldPeer, Problem } from "../plan/index.ts";
import type { ClusterSight } from "../status/input.ts";
import { Connection } from "./connection.ts";
import { type ForeignKeys, foreignKeys } from "./foreign-keys.ts";
import type { HeldPeers } from "./held-peers.ts";
import type { Owners } from "./owners.ts";
import { type Found, type SecretKey, SecretWatch } from "./secret-watch.ts";
import { ServerAddress } from "./server-address.ts";
import type { Surroundings } from "./surroundings.ts";
import { TokenKeeper } from "./token-keeper.ts";

/**
 * Writes that are on their way to one cluster at a time. An API server takes 400 requests at once by default, and has others to serve; over a line of
 * 100 ms these are 80 Peers a second.
 */
const WRITES_AT_ONCE = 8;

/** Nothing is written until there is an answer, and it is a small one. */
const ASK_AGAIN_MS = 1_000;

export interface MemberClusterOptions {
  readonly id: ClusterId;
  /** A configuration that stays, or where to find one that may change. */
  readonly access: ClusterConfig | { readonly hub: KubeClient; readonly secret: SecretKey };
  /** Labels of nodes that name locations. */
  readonly labels: ReadonlySet<string>;
  readonly surroundings: Surroundings;
  /** The plan may come out differently. */
  readonly onChange: () => void;
  /** Peers are other than before; undefined: maybe all. */
  readonly onPeers: (peers: readonly HeldPeer[] | undefined) => void;
}

/** A new credential, of which is not known yet whether it leads to the same cluster. */
interface Doubt {
  /** A node that the cluster had before. */
  readonly known: NodeObject;
  /** Why there is no answer, once there should be one. */
  error?: unknown;
}

export class MemberCluster {
  readonly id: ClusterId;
  /** For what is written there. */
  readonly lane = new Semaphore(WRITES_AT_ONCE);
  readonly #options: MemberClusterOptions;
  readonly #secret: SecretWatch | undefined;
  readonly #token: TokenKeeper | undefined;
  #labels: ReadonlySet<string>;
  #connection: Connection | undefined;
  #address: ServerAddress | undefined;
  /** The last that could be used, also when its Secret is gone. */
  #lastConfig: ClusterConfig | undefined;
  #doubt: Doubt | undefined;
  #isDeserted = false;
  #problem: Problem | undefined;
  #life: CredentialLife = {};
  #nodes: readonly NodeObject[] | undefined;
  #foreign: { readonly owners: Owners; readonly keys: ForeignKeys } | undefined;
  #view: ClusterView | undefined;

  constructor(options: MemberClusterOptions) {
    const { id, access, labels, surroundings } = options;
    this.id = id;
    this.#options = options;
    this.#labels = labels;
    if ("server" in access) {
      this.#take({ config: access });
      return;
    }
    this.#token = new TokenKeeper({ ...access, surroundings });
    this.#secret = new SecretWatch({
      ...access,
      surroundings,
      onChange: (found) => this.#take(found),
      onStatus: (status) => this.#hear("secrets", status),
    });
  }

  /** Undefined while there was no way to the cluster. */
  get client(): KubeClient | undefined {
    return this.#connection?.client;
  }

  /** Whether a write would go where it is meant to. When it does again, `onPeers` says so. */
  get isRecognised(): boolean {
    return this.#doubt === undefined;
  }

  /** Undefined before their first complete list: until then nothing can be compared, so nothing is written. */
  get peers(): HeldPeers | undefined {
    const peers = this.#connection?.peers;
    return peers?.reflector.synced ? peers : undefined;
  }

  /** What the server says where it has no definition of Peers, or does not let us read them: none can be compared, so none is written. */
  get whyNoPeers(): unknown {
    const error = this.#peersError();
    return this.peers === undefined && (isNotFound(error) || isForbidden(error)) ? error : undefined;
  }

  /** Why nothing can be written there; undefined: it can be tried. */
  get whyNoWrites(): unknown {
    return this.whyNoPeers ?? this.#doubt?.error;
  }

  /** Undefined before their first complete list. */
  get nodes(): readonly NodeObject[] | undefined {
    const nodes = this.#connection?.nodes;
    if (nodes?.synced !== true) return undefined;
    this.#nodes ??= [...nodes.items().values()];
    return this.#nodes;
  }

  /** When its nodes were last listed completely, by `elapsed`. */
  get listedAt(): number {
    return this.#connection?.nodes.listedAt ?? 0;
  }

  get sight(): ClusterSight {
    const nodes = this.#connection?.nodes;
    const heardAt = nodes?.heardAt;
    return {
      live: this.#problem === undefined && nodes?.live === true,
      heardAt: heardAt === undefined ? undefined : Math.floor(heardAt / 1000),
      error: this.#problem ?? unreachable(nodes?.lastError ?? this.#peersError()),
      credentialSince: this.#life.since,
      credentialEndsAt: this.#life.endsAt,
    };
  }

  /**
   * Whether both are one cluster under two kubeconfigs; undefined while their nodes do not tell. Nor does an address: proxies serve many clusters at one, and tell
   * them by who asks.
   */
  isSame(other: MemberCluster): boolean | undefined {
    if (other === this) return true;
    const [own, others] = [this.nodes, other.nodes];
    if (own === undefined || others === undefined) return undefined;
    const uids = new Set(own.map(({ metadata }) => metadata.uid));
    if (others.some(({ metadata }) => metadata.uid !== undefined && uids.has(metadata.uid))) return true;
    // Who does not hear of its nodes any more may know those that were replaced since.
    const doHear = [this, other].every((cluster) => cluster.#connection?.nodes.live);
    return doHear && own.length + others.length > 0 ? false : undefined;
  }

  /** Where its API server is, as far as known. */
  get server(): readonly Address[] {
    return this.#address?.current ?? [];
  }

  /**
   * What the plan gets to see; undefined before the first complete lists. The same object while it says the same.
   * @param servers see `ClusterView`
   */
  view(owners: Owners, servers?: ClusterView["servers"]): ClusterView | undefined {
    const connection = this.#connection;
    const { nodes } = this;
    if (connection === undefined || nodes === undefined || !connection.acceptance.known) return undefined;
    if (!connection.hasLabels) return undefined;
    if (this.peers === undefined && this.whyNoPeers === undefined) return undefined;
    if (this.#foreign?.owners !== owners)
      this.#foreign = { owners, keys: foreignKeys(connection.peers.all(), owners, this.id) };
    const view: ClusterView = {
      nodes,
      stale: connection.checkIns.stale(),
      ...this.#foreign.keys,
      apiServer: this.server,
      servers,
      accepts: connection.acceptance.current,
    };
    if (!isSameView(view, this.#view)) this.#view = view;
    return this.#view;
  }

  /**
   * Whether a Peer was somebody else's when the plan was made, and has lost its owner since: the plan wants nothing in its place, and the next one adopts
   * it.
   */
  isHandedOver({ name, owner, publicKey }: HeldPeer): boolean {
    return owner === undefined && publicKey !== undefined && this.#view?.foreignKeys.get(publicKey) === name;
  }

  /** Who is alive may be other than at the last look, although nothing came; and a token may be due, for who may write. */
  look(mayWrite: boolean): void {
    if (mayWrite && this.#connection !== undefined) this.#token?.look(this.#connection.client);
    if (this.#view !== undefined && this.#connection?.checkIns.stale() !== this.#view.stale)
      this.#options.onChange();
  }

  keepLabels(labels: ReadonlySet<string>): void {
    this.#labels = labels;
    this.#connection?.keepLabels(labels);
  }

  /**
   * Whether no mesh has the cluster as a member any more, so that all that is left to do there is to remove. For that its last credential counts on: who
   * deletes a mesh often deletes the Secrets with it.
   */
  desert(isDeserted: boolean): void {
    if (this.#isDeserted === isDeserted) return;
    this.#isDeserted = isDeserted;
    if (this.#problem !== undefined) this.#renew(undefined);
  }

  /** Lists the nodes anew, to be sure of what they say. */
  relist(): void {
    this.#connection?.nodes.relist();
  }

  async close(): Promise<void> {
    this.#doubt = undefined;
    this.#address?.close();
    this.#token?.close();
    await Promise.all([this.#secret?.close(), this.#connection?.close()]);
  }

  /** A new credential for the same server changes nothing but the next request; another server is another beginning. */
  #take(found: Found): void {
    const config = "config" in found ? found.config : undefined;
    this.#problem = "problem" in found ? found.problem : undefined;
    // The hub's own credential is renewed by whoever gave it, and read anew with each request.
    const isFromSecret = "config" in found && found.kubeconfig !== undefined;
    this.#life = isFromSecret ? credentialLife(found.config) : {};
    this.#token?.take("config" in found ? found.kubeconfig : undefined, this.#life);
    if (config !== undefined) this.#lastConfig = config;
    if (config !== undefined && this.#connection?.isAt(config) !== true) this.#connect(config);
    else this.#renew(config);
    this.#options.onChange();
  }

  #renew(config: ClusterConfig | undefined): void {
    if (this.#connection === undefined) return;
    const isOther = this.#connection.renew(config ?? (this.#isDeserted ? this.#lastConfig : undefined));
    if (isOther && config !== undefined) void this.#recognise(this.#connection, config);
    // Whose writes were refused need not wait any longer.
    this.#options.onPeers(undefined);
  }

  /** Proxies serve many clusters at one address, and tell them by who asks: what was planned for one must not be written into another. */
  async #recognise(connection: Connection, config: ClusterConfig): Promise<void> {
    // Since the first doubt the nodes may be another cluster's.
    const known = this.#doubt?.known ?? this.nodes?.[0];
    if (known === undefined) return;
    const doubt = { known };
    this.#doubt = doubt;
    const isSame = await this.#ask(connection, doubt);
    if (this.#doubt !== doubt) return;
    this.#doubt = undefined;
    if (isSame) this.#options.onPeers(undefined);
    else this.#connect(config);
  }

  /** Until there is an answer, or nobody wants it any more. */
  async #ask(connection: Connection, doubt: Doubt): Promise<boolean | undefined> {
    while (this.#doubt === doubt) {
      try {
        return await connection.hasNode(doubt.known);
      } catch (error) {
        doubt.error = error;
      }
      await sleep(this.#options.surroundings.clock, ASK_AGAIN_MS);
    }
    return undefined;
  }

  #connect(config: ClusterConfig): void {
    const { surroundings, onChange, onPeers } = this.#options;
    this.#doubt = undefined;
    void this.#connection?.close();
    this.#address?.close();
    this.#forget();
    this.#address = new ServerAddress(config.server, surroundings, onChange);
    const connection = new Connection(config, this.#labels, surroundings, {
      onNodes: () => {
        if (this.#connection !== connection) return;
        this.#nodes = undefined;
        onChange();
      },
      onAcceptance: onChange,
      onPeers: (peers) => {
        if (this.#connection !== connection) return;
        if (peers === undefined || peers.some((peer) => this.#isForeign(peer))) {
          this.#foreign = undefined;
          onChange();
        }
        onPeers(peers);
      },
      onStatus: (resource, status) => this.#hear(resource, status),
    });
    this.#connection = connection;
  }

  #forget(): void {
    this.#nodes = undefined;
    this.#foreign = undefined;
    this.#view = undefined;
  }

  #isForeign(peer: HeldPeer): boolean {
    return this.#foreign !== undefined && this.#foreign.owners.ownerOf(peer, this.id) === undefined;
  }

  #peersError(): unknown {
    return this.#connection?.peers.reflector.lastError;
  }

  #hear(resource: string, status: ReflectorStatus): void {
    const { log, metrics } = this.#options.surroundings;
    log.debug("watch", { cluster: this.id, resource, ...status });
    if (status.kind === "failed") metrics.failed(this.id, status.error);
    if (["failed", "live", "synced"].includes(status.kind)) this.#options.onChange();
  }
}

function isSameView(a: ClusterView, b: ClusterView | undefined): boolean {
  return (
    b !== undefined &&
    a.nodes === b.nodes &&
    a.stale === b.stale &&
    a.foreignKeys === b.foreignKeys &&
    a.apiServer === b.apiServer &&
    a.servers === b.servers &&
    a.accepts === b.accepts
  );
}

function unreachable(error: unknown): Problem | undefined {
  if (error === undefined) return undefined;
  return { reason: "ClusterUnreachable", message: error instanceof Error ? error.message : String(error) };
}
