import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { key, versionWithClaim } from "../../mesh/fixtures.test-kit.ts";
import { CLUSTERMESH_LABELS, PEER_ANNOTATIONS, type PeerObject } from "../../mesh/index.ts";
import { meshNodes, topologyAt, VERSION, viewAt } from "./fixtures.test-kit.ts";
import { buildMeshView } from "./view.ts";

function joinedPeer(gateways = ""): PeerObject {
  const labels = Object.fromEntries(Object.values(CLUSTERMESH_LABELS).map((label) => [label, "other"]));
  const annotations = { [PEER_ANNOTATIONS.segment]: "10.5.0.1", [PEER_ANNOTATIONS.gateways]: gateways };
  return {
    metadata: { name: "other", labels, annotations },
    spec: { publicKey: key(90), allowedIPs: ["10.5.0.1/32", "10.43.0.0/24"] },
  };
}

describe("buildMeshView", () => {
  it("is undefined while an agent lacks failover", () => {
    assert.equal(
      buildMeshView(topologyAt("a2", { nodes: meshNodes({ c1: { version: "old+level2" } }) })),
      undefined,
    );
  });

  it("lets a standby reach local nodes at their internal IPs, and remote gateways inside the tunnels", () => {
    const { contacts, controlAddress, own, view } = viewAt("a2");
    const b1 = viewAt("b1");
    assert.deepEqual([...contacts.keys()].sort(), ["a1", "a3", "a4", "b1", "b2", "c1"]);
    assert.equal(contacts.get("a4")?.address.text, "10.1.0.4");
    assert.deepEqual(contacts.get("b1")?.address, b1.controlAddress);
    assert.deepEqual(contacts.get("c1")?.address, viewAt("c1").own.tunnelAddress);
    assert.deepEqual(b1.contacts.get("a2")?.address, controlAddress);
    assert.notDeepEqual(controlAddress, own.tunnelAddress);
    assert.deepEqual(
      view.witnesses.map(({ id }) => id),
      ["location:b", "location:c"],
    );
  });

  it("ignores the claim of a node that has the key of another, as the planner does", () => {
    const nodes = meshNodes({ a4: { key: key(13), version: versionWithClaim(VERSION, 7, "a") } });
    const { own, view } = viewAt("a2", { nodes });
    assert.equal(own.leader.name, "a1");
    assert.equal(view.local.members.find(({ name }) => name === "a4")?.isEligible, false);
  });

  it("gives a follower only its own location", () => {
    const { contacts, controlAddress, view } = viewAt("a4");
    assert.deepEqual(
      [[...contacts.keys()], controlAddress, view.remote],
      [["a1", "a2", "a3"], undefined, []],
    );
  });

  it("has no contacts, and so opens no port, if no location has a standby", () => {
    const nodes = meshNodes().filter(({ metadata }) => metadata.name.endsWith("1"));
    assert.equal(viewAt("a1", { nodes }).contacts.size, 0);
  });

  it("ignores the claims of other nodes if two have the leader annotation, like the planner", () => {
    const outcome = (...annotated: string[]) => {
      const nodes = meshNodes(
        Object.fromEntries(annotated.map((name) => [name, { annotations: { leader: "true" } }])),
      );
      const { own, view } = viewAt("a2", { nodes, claims: new Map([["a4", 9]]) });
      const eligible = view.local.members.filter(({ isEligible }) => isEligible).map(({ name }) => name);
      return [own.leader.name, view.local.gateways.join(), eligible.join()];
    };
    assert.deepEqual(outcome("a2"), ["a4", "a2,a1,a3,a4", "a1,a2,a3,a4"]);
    assert.deepEqual(outcome("a2", "a3"), ["a2", "a2,a3", "a2,a3"]);
  });

  it("counts a joined cluster as a witness only while the leader serves its Peer", () => {
    const isWitness = (gateways: string, claims = new Map<string, number>()) =>
      viewAt("a3", { peers: [joinedPeer(gateways)], claims }).witnesses.has("peer:10.5.0.1");
    const claims = new Map([["a2", 1]]);
    assert.deepEqual([isWitness(""), isWitness("", claims), isWitness("a2", claims)], [true, false, true]);
  });
});
