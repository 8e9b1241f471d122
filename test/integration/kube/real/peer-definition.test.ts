/** Our CustomResourceDefinition on a server that checks it: accepted, enforced field by field, and gone and come again under a reflector. */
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
import { eventually, peerSpec } from "../contract/kube/workplace.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";
import { MINOR } from "./versions.ts";

describe("kube-apiserver: the definition of Peers", () => {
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

  it("K-09: a reflector waits for the definition, and follows Peers as soon as it is there", async () => {
    const reflector = createReflector({ client, resource: PEERS, watchList: true, project: () => true });
    reflector.start();
    try {
      await eventually("the refusal", () => reflector.lastError !== undefined);
      assert.match(
        String(reflector.lastError),
        /install the CustomResourceDefinition peers\.kilo\.squat\.ai/,
      );
      await client.create(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD);
      await eventually("live", () => reflector.live, 20_000);
      await client.create(PEERS, peer("first"));
      await eventually("the Peer", () => reflector.items().has("first"));

      await client.delete(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD.metadata.name);
      await eventually("the definition's end takes its Peers", () => reflector.items().size === 0, 20_000);
      await eventuallyTaken(() => client.create(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD));
      await eventuallyTaken(() => client.create(PEERS, peer("second")));
      await eventually("live again", () => reflector.live && reflector.items().has("second"), 20_000);
    } finally {
      await reflector.stop();
    }
  });

  it("K-87: is accepted as it is: established, structural, without a warning", async () => {
    const definition = await client.get(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD.metadata.name);
    const { conditions } = definition.status as { conditions: { type: string; status: string }[] };
    const standing = conditions.map(({ type, status }) => `${type} ${status}`).sort();
    assert.deepEqual(standing, ["Established True", "NamesAccepted True"]);
    assert.deepEqual(warnings, []);
  });

  for (const [field, spec] of Object.entries<object>({
    "spec.publicKey": { allowedIPs: [] },
    "spec.allowedIPs": { publicKey: "k" },
    "spec.allowedIPs[1]": { ...peerSpec(), allowedIPs: ["10.0.0.0/8", 5] },
    "spec.persistentKeepalive": { ...peerSpec(), persistentKeepalive: "10" },
    "spec.endpoint.port": { ...peerSpec(), endpoint: { dnsOrIP: { ip: "1.2.3.4" }, port: "5" } },
    "spec.endpoint.dnsOrIP": { ...peerSpec(), endpoint: { port: 5 } },
    "spec.presharedKey": { ...peerSpec(), presharedKey: 5 },
    "spec.publicKey: Invalid value": { ...peerSpec(), publicKey: "k" },
    "spec.endpoint.port: Invalid value": {
      ...peerSpec(),
      endpoint: { dnsOrIP: { ip: "1.2.3.4" }, port: 70_000 },
    },
  })) {
    it(`a Peer with a bad ${field} is refused by that name`, async () => {
      const bad = { metadata: { name: "bad" }, spec };
      await refused(client.create(PEERS, bad), 422, [
        "cannot create Peer bad: 422",
        'Peer.kilo.squat.ai "bad" is invalid',
        `${field}: `,
      ]);
    });
  }

  it("a Peer that is older than the rule for its key can still be labelled and mended, and has a status", async () => {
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
    await eventuallyTaken(() => client.create(PEERS, old), [422]);
    await withSchema(version?.schema);
    // A definition that was changed is in force some time after.
    await eventuallyTaken(async () => {
      const made = await client.create(PEERS, { ...old, metadata: { name: "new" } }).catch(() => undefined);
      if (made !== undefined) await client.delete(PEERS, "new");
      assert.equal(made, undefined);
    });
    const label = () => client.patch(PEERS, "old", { metadata: { labels: { a: "b" } } }, { kind: "merge" });
    if (MINOR < 30) {
      // Without validation ratcheting, the key has to be corrected first.
      await assert.rejects(label(), /422.*must be a WireGuard public key/);
      await client.patch(PEERS, "old", { spec: peerSpec() }, { kind: "merge" });
    }
    await label();
    const status = { conditions: [CONDITION] };
    const told = await client.patchStatus(PEERS, "old", { status }, { kind: "merge" });
    assert.deepEqual(told.status, status);
    await refused(client.patch(PEERS, "old", { spec: { publicKey: "l" } }, { kind: "merge" }), 422, [
      "must be a WireGuard public key",
    ]);
    await client.patch(PEERS, "old", { spec: peerSpec() }, { kind: "merge" });
  });

  it("a field that the definition does not know is dropped, and the caller is told", async () => {
    warnings.length = 0;
    const odd = { metadata: { name: "odd" }, spec: { ...peerSpec(), allowedIps: ["10.0.0.0/8"] } };
    const made = await client.create(PEERS, odd);
    assert.deepEqual(made.spec, peerSpec());
    assert.deepEqual(warnings, ['create Peer odd: unknown field "spec.allowedIps"']);
  });

  it("two who write at once: the one with the older version is refused, without a version the last one wins", async () => {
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
    await refused(keepalive(2, metadata.resourceVersion), 409, ["cannot patch Peer both: 409", "modified"]);
    await keepalive(3);
    const { spec } = await client.get(PEERS, "both");
    assert.equal((spec as { persistentKeepalive: number }).persistentKeepalive, 3);
  });

  it("CEL: a rule whose cost has no bound is refused with the field; a bounded one is enforced in its own words", async () => {
    await refused(client.create(CUSTOM_RESOURCE_DEFINITIONS, ruled("unbounded", {})), 422, [
      "cannot create CustomResourceDefinition unbounded.kilomesh.io: 422",
      "spec.validation.openAPIV3Schema.properties[spec].properties[networks].x-kubernetes-validations[0].rule",
      "exceeds budget",
    ]);
    const bounds = { maxItems: 8, items: { type: "string", maxLength: 43 } };
    await client.create(CUSTOM_RESOURCE_DEFINITIONS, ruled("bounded", bounds));
    const bounded: Resource = {
      group: "kilomesh.io",
      version: "v1",
      plural: "bounded",
      kind: "Bounded",
      namespaced: false,
    };
    const made = (name: string, networks: string[]) =>
      client.create(bounded, { metadata: { name }, spec: { networks } });
    await eventuallyTaken(() => made("good", ["10.0.0.0/8"]));
    await refused(made("twice", ["10.0.0.0/8", "10.0.0.0/8"]), 422, [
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

/** A definition with one rule over every pair of its networks. */
function ruled(plural: string, bounds: { items?: object }) {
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

/** A definition is served some time after it was made, and its name is free some time after it was deleted. */
async function eventuallyTaken(
  call: () => Promise<unknown>,
  early: readonly number[] = [405, 409],
): Promise<void> {
  const deadline = Date.now() + 20_000;
  for (;;) {
    const error = await call().then(
      () => undefined,
      (reason: unknown) => reason,
    );
    if (error === undefined) return;
    const isEarly =
      isNotFound(error) ||
      error instanceof assert.AssertionError ||
      (error instanceof StatusError && early.includes(error.status));
    if (!isEarly || Date.now() > deadline) throw error;
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

async function refused(call: Promise<unknown>, status: number, texts: readonly string[]): Promise<void> {
  await assert.rejects(call, (error) => {
    assert.ok(error instanceof StatusError, String(error));
    assert.equal(error.status, status, error.message);
    for (const text of texts) assert.ok(error.message.includes(text), `${text} is not in: ${error.message}`);
    return true;
  });
}
