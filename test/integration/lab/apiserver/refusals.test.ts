/** What this server once took and no cluster takes; found by sending the same requests to a real one (test/integration/kube/real/differences.test.ts). */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import {
  type ApiServer,
  type JsonMap,
  startApiServer,
} from "../../../../src/lab/control-plane/fake/index.ts";
import { patch, send } from "./client.ts";
import { PEER_CRD } from "./peer-crd.ts";

const NODES = "/api/v1/nodes";
const PEERS = "/apis/kilo.squat.ai/v1alpha1/peers";
const LEASES = "/apis/coordination.k8s.io/v1/namespaces/default/leases";
const EVENTS = "/api/v1/namespaces/kube-system/events";
const SECRETS = "/api/v1/namespaces/default/secrets";

describe("refused as a cluster refuses it", () => {
  let server: ApiServer;
  before(async () => {
    server = await startApiServer({ objects: [PEER_CRD] });
  });
  after(() => server.close());

  it("the time of a lease without six decimals, and a lease of no length", async () => {
    await refused(LEASES, lease({ renewTime: "2026-12-01T15:00:00Z" }), 400, /spec\.renewTime/);
    await refused(LEASES, lease({ leaseDurationSeconds: 0 }), 422, /leaseDurationSeconds: .*greater than 0/);
    const good = await send(server, "POST", LEASES, lease({ renewTime: "2026-12-01T15:00:00.000000Z" }));
    assert.equal(good.status, 201, String(good.body.message));
  });

  it("another pod network for a Node that has one, and what is no network", async () => {
    await refused(NODES, node("n", { podCIDR: "x" }), 422, /spec\.podCIDRs\[0\]: .*valid CIDR/);
    await refused(NODES, node("n", { podCIDR: 5 }), 400, /spec\.podCIDR/);
    const made = await send(server, "POST", NODES, node("n", { podCIDR: "10.4.0.0/24" }));
    assert.deepEqual(made.body.spec, { podCIDR: "10.4.0.0/24", podCIDRs: ["10.4.0.0/24"] });
    const moved = { spec: { podCIDR: "10.5.0.0/24" } };
    const { status, body } = await patch(server, "merge-patch+json", `${NODES}/n`, moved);
    assert.equal(status, 422);
    assert.match(String(body.message), /may not change podCIDR/);
  });

  it("an Event about a Node elsewhere than in default", async () => {
    const event = { metadata: { name: "e" }, involvedObject: { kind: "Node", name: "n" }, reason: "R" };
    await refused(EVENTS, event, 422, /involvedObject\.namespace: .*does not match/);
  });

  it("a Secret whose value is no base64", async () => {
    await refused(SECRETS, { metadata: { name: "s" }, data: { a: "not base64!" } }, 400, /data\[a\]/);
  });

  it("a Peer put over another without its version; a null where the schema has none is dropped", async () => {
    const spec = { allowedIPs: ["10.0.0.0/8"], publicKey: "k" };
    const peer = { metadata: { name: "p" }, spec: { ...spec, endpoint: null } };
    const made = await send(server, "POST", PEERS, peer);
    assert.deepEqual([made.status, made.body.spec], [201, spec]);
    const { status, body } = await send(server, "PUT", `${PEERS}/p`, { metadata: { name: "p" }, spec });
    assert.deepEqual([status, body.reason], [422, "Invalid"]);
  });

  it("a patch that makes something else of an object is told as 422, not as 400", async () => {
    await send(server, "POST", NODES, node("m", {}));
    for (const change of [{ metadata: { annotations: { a: 5 } } }, { kind: "Other" }]) {
      const { status } = await patch(server, "merge-patch+json", `${NODES}/m`, change);
      assert.equal(status, 422, JSON.stringify(change));
    }
  });

  async function refused(path: string, body: JsonMap, status: number, message: RegExp): Promise<void> {
    const answer = await send(server, "POST", path, body);
    assert.equal(answer.status, status, String(answer.body.message));
    assert.match(String(answer.body.message), message);
  }
});

function node(name: string, spec: JsonMap): JsonMap {
  return { metadata: { name }, spec };
}

function lease(spec: JsonMap): JsonMap {
  return { metadata: { name: "l" }, spec: { leaseDurationSeconds: 15, ...spec } };
}
