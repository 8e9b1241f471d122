/** Validation that must match kube-apiserver's. test/integration/kube/real compares the two servers. */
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

describe("validation that matches kube-apiserver", () => {
  let server: ApiServer;
  before(async () => {
    server = await startApiServer({ objects: [PEER_CRD] });
  });
  after(() => server.close());

  it("rejects a Lease time without six decimals, and a Lease duration of zero", async () => {
    await refused(LEASES, lease({ renewTime: "2026-12-01T15:00:00Z" }), 400, /spec\.renewTime/);
    await refused(LEASES, lease({ leaseDurationSeconds: 0 }), 422, /leaseDurationSeconds: .*greater than 0/);
    const good = await send(server, "POST", LEASES, lease({ renewTime: "2026-12-01T15:00:00.000000Z" }));
    assert.equal(good.status, 201, String(good.body.message));
  });

  it("rejects an invalid pod CIDR, and a change of a Node's pod CIDR", async () => {
    await refused(NODES, node("n", { podCIDR: "x" }), 422, /spec\.podCIDRs\[0\]: .*valid CIDR/);
    await refused(NODES, node("n", { podCIDR: 5 }), 400, /spec\.podCIDR/);
    const created = await send(server, "POST", NODES, node("n", { podCIDR: "10.4.0.0/24" }));
    assert.deepEqual(created.body.spec, { podCIDR: "10.4.0.0/24", podCIDRs: ["10.4.0.0/24"] });
    const moved = { spec: { podCIDR: "10.5.0.0/24" } };
    const { status, body } = await patch(server, "merge-patch+json", `${NODES}/n`, moved);
    assert.equal(status, 422);
    assert.match(String(body.message), /may not change podCIDR/);
  });

  it("rejects an Event about a Node outside the default namespace", async () => {
    const event = { metadata: { name: "e" }, involvedObject: { kind: "Node", name: "n" }, reason: "R" };
    await refused(EVENTS, event, 422, /involvedObject\.namespace: .*does not match/);
  });

  it("rejects a Secret value that is not base64", async () => {
    await refused(SECRETS, { metadata: { name: "s" }, data: { a: "not base64!" } }, 400, /data\[a\]/);
  });

  it("drops a null in a non-nullable field, and rejects a Peer update without a resourceVersion", async () => {
    const spec = { allowedIPs: ["10.0.0.0/8"], publicKey: "k" };
    const peer = { metadata: { name: "p" }, spec: { ...spec, endpoint: null } };
    const created = await send(server, "POST", PEERS, peer);
    assert.deepEqual([created.status, created.body.spec], [201, spec]);
    const { status, body } = await send(server, "PUT", `${PEERS}/p`, { metadata: { name: "p" }, spec });
    assert.deepEqual([status, body.reason], [422, "Invalid"]);
  });

  it("returns 422 instead of 400 if a patch makes the object undecodable", async () => {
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
