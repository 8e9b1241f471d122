/** Tests the Peer CRD on a real API server: installation, validation, and deletion under a reflector. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { PEER_CRD } from "../../../../src/api/index.ts";
import {
  CUSTOM_RESOURCE_DEFINITIONS,
  createKubeClient,
  createReflector,
  isNotFound,
  type KubeClient,
  PEERS,
  type Resource,
  StatusError,
} from "../../../../src/kube/index.ts";
import { eventually, peerSpec } from "../contract/fixture.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";
import { MINOR } from "./versions.ts";

describe("kube-apiserver: the Peer CRD", () => {
  let server: RealServer;
  let client: KubeClient;
  const warnings: string[] = [];
  before(async () => {
    server = await startServer();
    const onWarning = (what: string, text: string) => warnings.push(`${what}: ${text}`);
    client = createKubeClient({ config: configOf(server), onWarning });
  });
  after(async () => {
    client?.close();
    await server?.close();
  });

  it("a reflector waits for the CRD, and recovers when the CRD is recreated", async () => {
    const reflector = createReflector({ client, resource: PEERS, watchList: true, project: () => true });
    reflector.start();
    try {
      await eventually("the error", () => reflector.lastError !== undefined);
      assert.match(
        String(reflector.lastError),
        /install the CustomResourceDefinition peers\.kilo\.squat\.ai/,
      );
      await client.create(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD);
      await eventually("live", () => reflector.live, 20_000);
      await client.create(PEERS, peer("first"));
      await eventually("the Peer", () => reflector.items().has("first"));

      await client.delete(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD.metadata.name);
      await eventually("the Peers are deleted with the CRD", () => reflector.items().size === 0, 20_000);
      await retryUntilAccepted(() => client.create(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD));
      // The server answers 403 until its own cache no longer has the terminating CRD.
      await retryUntilAccepted(() => client.create(PEERS, peer("second")), [403, 405, 409]);
      await eventually("live again", () => reflector.live && reflector.items().has("second"), 20_000);
    } finally {
      await reflector.stop();
    }
  });

  it("is established and structural, without warnings", async () => {
    const crd = await client.get(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD.metadata.name);
    const { conditions } = crd.status as { conditions: { type: string; status: string }[] };
    const states = conditions.map(({ type, status }) => `${type} ${status}`).sort();
    assert.deepEqual(states, ["Established True", "NamesAccepted True"]);
    assert.deepEqual(warnings, []);
  });

  for (const [field, spec] of Object.entries<object>({
    "spec.publicKey": { allowedIPs: [] },
    "spec.allowedIPs": { publicKey: "k" },
    "spec.allowedIPs[1]": { ...peerSpec(), allowedIPs: ["10.0.0.0/8", 5] },
    "spec.persistentKeepalive": { ...peerSpec(), persistentKeepalive: "10" },
    "spec.endpoint.port": { ...peerSpec(), endpoint: { dnsOrIP: { ip: "1.2.3.4" }, port: "5" } },
    "spec.endpoint.dnsOrIP": { ...peerSpec(), endpoint: { port: 5 } },
    spec: { ...peerSpec(), allowedIPs: ["10.5.0.1/32"], access: { allowedIPs: [] } },
    "spec.access.expires": { ...peerSpec(), allowedIPs: [], access: { allowedIPs: [], expires: "8h" } },
    "spec.presharedKey": { ...peerSpec(), presharedKey: 5 },
    "spec.publicKey: Invalid value": { ...peerSpec(), publicKey: "k" },
    "spec.endpoint.port: Invalid value": {
      ...peerSpec(),
      endpoint: { dnsOrIP: { ip: "1.2.3.4" }, port: 70_000 },
    },
  })) {
    it(`rejects a Peer with a bad ${field} and names the field`, async () => {
      const bad = { metadata: { name: "bad" }, spec };
      await assertRejected(client.create(PEERS, bad), 422, [
        "cannot create Peer bad: 422",
        'Peer.kilo.squat.ai "bad" is invalid',
        `${field}: `,
      ]);
    });
  }

  it("a Peer that predates key validation can still be labelled, given a status and corrected", async () => {
    const path = `/apis/apiextensions.k8s.io/v1/customresourcedefinitions/${PEER_CRD.metadata.name}`;
    const [version] = PEER_CRD.spec.versions;
    const schema = JSON.parse(JSON.stringify(version?.schema), (name, value) =>
      name === "x-kubernetes-validations" ? undefined : value,
    );
    const withSchema = (of: unknown) =>
      server.cluster.expect(
        "PATCH",
        path,
        { spec: { versions: [{ ...version, schema: of }] } },
        "application/merge-patch+json",
      );
    await withSchema(schema);
    const old = { metadata: { name: "old" }, spec: { ...peerSpec(), publicKey: "k" } };
    await retryUntilAccepted(() => client.create(PEERS, old), [422]);
    await withSchema(version?.schema);
    // A changed CRD takes effect with a delay.
    await retryUntilAccepted(async () => {
      const created = await client
        .create(PEERS, { ...old, metadata: { name: "new" } })
        .catch(() => undefined);
      if (created !== undefined) await client.delete(PEERS, "new");
      assert.equal(created, undefined);
    });
    const label = () => client.patch(PEERS, "old", { metadata: { labels: { a: "b" } } }, { kind: "merge" });
    if (MINOR < 30) {
      // Without validation ratcheting, the key has to be corrected first.
      await assert.rejects(label(), /422.*must be a WireGuard public key/);
      await client.patch(PEERS, "old", { spec: peerSpec() }, { kind: "merge" });
    }
    await label();
    const status = { conditions: [CONDITION] };
    const patched = await client.patchStatus(PEERS, "old", { status }, { kind: "merge" });
    assert.deepEqual(patched.status, status);
    await assertRejected(client.patch(PEERS, "old", { spec: { publicKey: "l" } }, { kind: "merge" }), 422, [
      "must be a WireGuard public key",
    ]);
    await client.patch(PEERS, "old", { spec: peerSpec() }, { kind: "merge" });
  });

  it("prunes an unknown field and warns the client", async () => {
    warnings.length = 0;
    const odd = { metadata: { name: "odd" }, spec: { ...peerSpec(), allowedIps: ["10.0.0.0/8"] } };
    const created = await client.create(PEERS, odd);
    assert.deepEqual(created.spec, peerSpec());
    assert.deepEqual(warnings, ['create Peer odd: unknown field "spec.allowedIps"']);
  });

  it("rejects a patch with a stale version, and lets the last write win without a version", async () => {
    await client.create(PEERS, peer("both"));
    const { metadata } = await client.get(PEERS, "both");
    const keepalive = (seconds: number, resourceVersion?: string) =>
      client.patch(
        PEERS,
        "both",
        { metadata: { resourceVersion }, spec: { persistentKeepalive: seconds } },
        { kind: "merge" },
      );
    await keepalive(1, metadata.resourceVersion);
    await assertRejected(keepalive(2, metadata.resourceVersion), 409, [
      "cannot patch Peer both: 409",
      "modified",
    ]);
    await keepalive(3);
    const { spec } = await client.get(PEERS, "both");
    assert.equal((spec as { persistentKeepalive: number }).persistentKeepalive, 3);
  });

  it("rejects a CEL rule of unbounded cost, and enforces a bounded one with its message", async () => {
    await assertRejected(client.create(CUSTOM_RESOURCE_DEFINITIONS, crdWithRule("unbounded", {})), 422, [
      "cannot create CustomResourceDefinition unbounded.kilomesh.io: 422",
      "spec.validation.openAPIV3Schema.properties[spec].properties[networks].x-kubernetes-validations[0].rule",
      "exceeds budget",
    ]);
    const bounds = { maxItems: 8, items: { type: "string", maxLength: 43 } };
    await client.create(CUSTOM_RESOURCE_DEFINITIONS, crdWithRule("bounded", bounds));
    const bounded: Resource = {
      group: "kilomesh.io",
      version: "v1",
      plural: "bounded",
      kind: "Bounded",
      namespaced: false,
    };
    const created = (name: string, networks: string[]) =>
      client.create(bounded, { metadata: { name }, spec: { networks } });
    await retryUntilAccepted(() => created("good", ["10.0.0.0/8"]));
    await assertRejected(created("twice", ["10.0.0.0/8", "10.0.0.0/8"]), 422, [
      'Bounded.kilomesh.io "twice" is invalid: spec.networks: Invalid value',
      "each network once",
    ]);
  });
});

const CONDITION = {
  type: "Accepted",
  status: "False",
  reason: "PeerWithoutKey",
  message: "m",
  lastTransitionTime: "2026-12-01T00:00:00Z",
};

function peer(name: string) {
  return { metadata: { name }, spec: peerSpec() };
}

/** Returns a CRD with a CEL rule whose cost is quadratic in the number of networks. */
function crdWithRule(plural: string, bounds: { items?: object }) {
  const networks = {
    type: "array",
    items: { type: "string" },
    ...bounds,
    "x-kubernetes-validations": [
      { rule: "self.all(a, self.exists_one(b, b == a))", message: "each network once" },
    ],
  };
  const kind = plural.replace(/^./, (letter) => letter.toUpperCase());
  const spec = { type: "object", properties: { networks } };
  const schema = { openAPIV3Schema: { type: "object", properties: { spec } } };
  return {
    metadata: { name: `${plural}.kilomesh.io` },
    spec: {
      group: "kilomesh.io",
      scope: "Cluster",
      names: { kind, listKind: `${kind}List`, plural, singular: kind.toLowerCase() },
      versions: [{ name: "v1", served: true, storage: true, schema }],
    },
  };
}

/** Retries while a new CRD is not served yet, or a deleted CRD's name is still in use. */
async function retryUntilAccepted(
  call: () => Promise<unknown>,
  transientStatuses: readonly number[] = [405, 409],
): Promise<void> {
  const deadline = Date.now() + 20_000;
  for (;;) {
    const error = await call().then(
      () => undefined,
      (reason: unknown) => reason,
    );
    if (error === undefined) return;
    const isTransient =
      isNotFound(error) ||
      error instanceof assert.AssertionError ||
      (error instanceof StatusError && transientStatuses.includes(error.status));
    if (!isTransient || Date.now() > deadline) throw error;
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

async function assertRejected(
  call: Promise<unknown>,
  status: number,
  texts: readonly string[],
): Promise<void> {
  await assert.rejects(call, (error) => {
    assert.ok(error instanceof StatusError, String(error));
    assert.equal(error.status, status, error.message);
    for (const text of texts) assert.ok(error.message.includes(text), `${text} is not in: ${error.message}`);
    return true;
  });
}
