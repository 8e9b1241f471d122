/** Adopts Peers from kilo-clustermesh-operator on a real API server, which tracks field ownership. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { PEER_CRD } from "../../../../src/api/index.ts";
import { PEER_LABELS, parseObservedPeer } from "../../../../src/clustermesh/index.ts";
import {
  applyPeer,
  removePeer,
  type WriteTarget,
} from "../../../../src/clustermesh/sources/kubernetes/peer-sink.ts";
import {
  CUSTOM_RESOURCE_DEFINITIONS,
  createKubeClient,
  isNotFound,
  type KubeClient,
  PEERS,
  type RawObject,
} from "../../../../src/kube/index.ts";
import { until } from "./clustermesh-hub.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";

const KEY = `${"A".repeat(42)}E=`;
const LABELS = { [PEER_LABELS.mesh]: "m", [PEER_LABELS.source]: "a" };
const ENDPOINT = { dnsOrIP: { ip: "203.0.113.1" }, port: 51820 };

describe("kube-apiserver: adopting Peers from kilo-clustermesh-operator", () => {
  let server: RealServer;
  let client: KubeClient;
  let target: WriteTarget;
  before(async () => {
    server = await startServer();
    client = createKubeClient({ config: configOf(server) });
    target = { client, signal: new AbortController().signal, read: parseObservedPeer };
    await client.create(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD);
    await until("Peers are served", () =>
      client.list(PEERS).then(
        () => true,
        () => false,
      ),
    );
  });
  after(async () => {
    client?.close();
    await server?.close();
  });

  it("takes over the operator's fields, removes omitted ones and keeps other managers' fields", async () => {
    const spec = {
      allowedIPs: ["10.1.0.0/24"],
      publicKey: KEY,
      endpoint: ENDPOINT,
      persistentKeepalive: 0,
    };
    const old = await client.create(
      PEERS,
      { metadata: { name: "p", labels: LABELS }, spec },
      { fieldManager: "manager" },
    );
    const manualEdit = { spec: { presharedKey: KEY } };
    await client.patch(PEERS, "p", manualEdit, { kind: "merge", fieldManager: "kubectl-edit" });

    const { endpoint: _, ...roaming } = spec;
    const desired = desiredPeer("p", { ...roaming, persistentKeepalive: 25 });
    const applied = target.read(await applyPeer(target, desired, true));
    assert.equal(applied.text, desired.text);
    const found = await client.get(PEERS, "p");
    assert.equal(found.metadata.uid, old.metadata.uid);
    assert.deepEqual(found.spec, { ...roaming, persistentKeepalive: 25, presharedKey: KEY });
    assert.deepEqual(managersOf(found), ["kilomesh-clustermesh Apply", "kubectl-edit Update"]);
  });

  it("an apply without changes keeps the resource version", async () => {
    const desired = desiredPeer("q", { allowedIPs: ["10.2.0.0/24"], publicKey: KEY, persistentKeepalive: 0 });
    await applyPeer(target, desired, false);
    const { resourceVersion } = (await client.get(PEERS, "q")).metadata;
    await applyPeer(target, desired, false);
    assert.equal((await client.get(PEERS, "q")).metadata.resourceVersion, resourceVersion);
  });

  it("does not delete a Peer whose owner has changed", async () => {
    const desired = desiredPeer("r", { allowedIPs: ["10.3.0.0/24"], publicKey: KEY, persistentKeepalive: 0 });
    const applied = target.read(await applyPeer(target, desired, false));
    const newOwner = { metadata: { labels: { [PEER_LABELS.owner]: "other" } } };
    await client.patch(PEERS, "r", newOwner, { kind: "merge" });
    const kept = await removePeer(target, applied);
    assert.equal(kept && target.read(kept).owner, "other");
    const now = parseObservedPeer((await client.get(PEERS, "r")) as Parameters<typeof parseObservedPeer>[0]);
    assert.equal(await removePeer(target, now), undefined);
    await assert.rejects(client.get(PEERS, "r"), isNotFound);
    assert.equal(await removePeer(target, now), undefined, "removing an already deleted Peer succeeds");
  });
});

function desiredPeer(name: string, spec: Readonly<Record<string, unknown>>) {
  const labels = { ...LABELS, [PEER_LABELS.owner]: "u" };
  const peer = parseObservedPeer({ metadata: { name, labels }, spec });
  if (peer.publicKey === undefined) throw new TypeError("invalid public key");
  return { name, publicKey: peer.publicKey, text: peer.text };
}

function managersOf(object: RawObject): string[] {
  const { managedFields = [] } = object.metadata as {
    managedFields?: { manager: string; operation: string }[];
  };
  return managedFields.map(({ manager, operation }) => `${manager} ${operation}`).sort();
}
