/** Repeatable identities and records, and registries that exchange entries without a network. */
import { createHash, createPrivateKey } from "node:crypto";
import type { ClusterStatus, RecordContent } from "../model/index.ts";
import { createRegistry, type Identity, loadIdentity, type Registry, type RegistryOptions } from "./index.ts";

export const MESH = "meshmesh";
export const NOW = 1_800_000_000_000;

/** The PKCS #8 header of an Ed25519 key (RFC 8410, section 10.3), which the 32-byte seed follows. */
const PKCS8_HEADER = Buffer.from("302e020100300506032b657004220420", "hex");

export function identityOf(seed: string): Identity {
  const der = Buffer.concat([PKCS8_HEADER, createHash("sha256").update(seed).digest()]);
  const key = createPrivateKey({ key: der, format: "der", type: "pkcs8" });
  return loadIdentity(String(key.export({ format: "pem", type: "pkcs8" })));
}

/** A typical record, which conflicts with no other name and ID. */
export function contentOf(name: string, id: number, changes: Partial<RecordContent> = {}): RecordContent {
  const ca = createHash("sha256").update("ca").digest("base64url");
  return {
    name,
    id,
    state: "active",
    maxClusters: 255,
    ciliumVersion: "1.20.5",
    authMode: "migration",
    endpoint: { port: 2379, ips: [`192.0.2.${id % 256}`] },
    podCidrs: [`${10 + (id >> 8)}.${id % 256}.0.0/16`],
    settings: { "routing-mode": "tunnel", "tunnel-protocol": "vxlan", "enable-ipv4": "true" },
    trust: { serverCas: [ca], clientCas: [ca] },
    gossipAddress: `gossip.${name}.example:7946`,
    gossipKeys: ["0123abcd"],
    ...changes,
  };
}

export type TestCluster = ReturnType<typeof clusterOf>;

/** A registry that has published its first record. The name is also the seed of its identity. */
export function clusterOf(
  name: string,
  id: number,
  { content = {}, ...options }: Partial<RegistryOptions> & { content?: Partial<RecordContent> } = {},
) {
  const identity = options.identity ?? identityOf(name);
  const registry = createRegistry({ identity, mesh: MESH, hasSeeds: false, ...options });
  let current = contentOf(name, id, content);
  const publish = (changes: Partial<RecordContent> = {}, now = NOW) => {
    current = { ...current, ...changes };
    const prepared = registry.prepare(current, now);
    if (prepared) registry.commit(prepared);
    return prepared;
  };
  return Object.assign(registry, { identity, key: identity.key, first: publish() as Uint8Array, publish });
}

/** Sends what `to` lacks, and returns the receipts. */
export function push(from: Registry, to: Registry) {
  return (from.missingFrom(to.digest()) ?? []).map(({ bytes }) => to.receive(bytes));
}

/** Lets each cluster exchange entries with the first, and then brings all up to date. */
export function exchange(seed: Registry, ...others: Registry[]): void {
  for (const other of [...others, ...others]) {
    push(seed, other);
    other.markJoined();
    push(other, seed);
  }
}

/** `name admission` of the other clusters. */
export const admissions = (registry: Registry) =>
  registry.view().clusters.map(({ record, admission }) => `${record.name} ${admission}`);

export const problemCodes = (registry: Registry) => registry.view().problems.map(({ code }) => code);

/** A new registry from the stored form of another. */
export function restarted(cluster: TestCluster, options: Partial<RegistryOptions> = {}): Registry {
  const stored = JSON.parse(JSON.stringify(cluster.toStored()));
  return createRegistry({ identity: cluster.identity, mesh: MESH, hasSeeds: false, stored, ...options });
}

/** A connected cluster, unless `changes` say otherwise. */
export function peer(
  name: string,
  id: number,
  changes: Partial<ClusterStatus> = {},
  content: Partial<RecordContent> = {},
): ClusterStatus {
  const record = { ...contentOf(name, id, content), key: identityOf(name).key, version: 1 };
  return { record, admission: "accepted", reachable: true, entry: "written", link: { ok: true }, ...changes };
}
