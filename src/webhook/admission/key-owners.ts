/** Warns of a Peer whose public key a Node or another Peer already has. */
import { projectNode, projectPeer } from "../../api/index.ts";
import {
  createReflector,
  type ListWatch,
  NODES,
  PEERS,
  type RawObject,
  type Reflector,
  type Resource,
} from "../../kube/index.ts";
import { ANNOTATIONS, annotationsOf } from "../../mesh/index.ts";
import { createWarnOnce, type Logger } from "../../telemetry/index.ts";
import { type PublicKey, parsePublicKey } from "../../wireguard/index.ts";
import type { Finding } from "./review.ts";

const projectWithoutLabels = projectNode("");

const keyOfNode = (raw: RawObject) =>
  parsePublicKey(annotationsOf(projectWithoutLabels(raw))[ANNOTATIONS.key]?.trim() ?? "");
const keyOfPeer = (raw: RawObject) => parsePublicKey(projectPeer(raw).spec?.publicKey?.trim() ?? "");

/**
 * Caches only the public keys, so a review makes no request. The webhook works without the permission to read
 * them, and then gives no warning.
 */
export class KeyOwners {
  readonly #nodes: Reflector<PublicKey>;
  readonly #peers: Reflector<PublicKey>;

  constructor(client: ListWatch, log: Logger) {
    const warnings = createWarnOnce(log);
    const watch = (resource: Resource, project: (raw: RawObject) => PublicKey | undefined) =>
      createReflector<PublicKey>({
        client,
        resource,
        project,
        optional: true,
        onStatus: (status) => {
          const key = resource.plural;
          if (status.kind === "synced") warnings.clear(key);
          if (status.kind !== "failed") return;
          const message = `cannot watch ${key}; duplicate keys may get no warning`;
          warnings.raise({ key, message, context: { error: status.error } });
        },
      });
    this.#nodes = watch(NODES, keyOfNode);
    this.#peers = watch(PEERS, keyOfPeer);
  }

  start(): void {
    this.#nodes.start();
    this.#peers.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#nodes.stop(), this.#peers.stop()]);
  }

  /** Only warns: the cache may lag, and a key may be moving from one object to another. */
  review(peer: RawObject): Finding[] {
    const key = keyOfPeer(peer);
    const namesIn = (cache: Reflector<PublicKey>) =>
      [...cache.items()].flatMap(([name, other]) => (other === key ? name : [])).sort();
    const [owner] = [
      ...namesIn(this.#nodes).map((name) => `Node ${name}`),
      ...namesIn(this.#peers).flatMap((name) => (name === peer.metadata.name ? [] : `Peer ${name}`)),
    ];
    if (owner === undefined) return [];
    const message = `${owner} has the same public key, and only the older of the two gets a tunnel`;
    return [{ field: "spec.publicKey", message, rejects: false }];
  }
}
