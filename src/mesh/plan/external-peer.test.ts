/** Which gateway an external Peer uses after a failover. */
import assert from "node:assert/strict";
import test from "node:test";
import { PEER_ANNOTATIONS } from "../facts/peer-gateways.ts";
import {
  key,
  laptopPeer,
  node,
  planInput,
  twoLocations,
  versionWithClaim,
  versionWithLevel,
} from "../fixtures.test-kit.ts";
import { planPeer } from "./external-peer.ts";

/** One location whose elected node is a1. */
function plan(claimant: string, named?: string) {
  const nodes = [1, 2].map((index) => {
    const [name, version] = [`a${index}`, versionWithLevel("test")];
    return node({
      name,
      location: "a",
      key: key(index),
      endpoint: `203.0.113.${index}:51820`,
      internalIP: `10.0.1.${index}/24`,
      podCIDR: `10.244.${index}.0/24`,
      version: name === claimant ? versionWithClaim(version, 1, "a") : version,
    });
  });
  const annotations = named === undefined ? undefined : { [PEER_ANNOTATIONS.gateways]: named };
  const peers = [{ ...laptopPeer(), metadata: { name: "lap", annotations } }];
  const { peers: tunnels, wantedGateways } =
    planPeer(planInput("", { nodes, peers }), "lap") ?? assert.fail();
  return { tunnels, uses: tunnels.map(({ endpoint }) => endpoint?.address.text), wantedGateways };
}

test("a Peer that names no gateway has the same tunnels whoever leads", () => {
  assert.deepEqual(plan("a1").uses, ["203.0.113.1"]);
  assert.deepEqual(plan("a2").tunnels, plan("a1").tunnels);
  assert.deepEqual([plan("a1").wantedGateways, plan("a2").wantedGateways], [[], ["a2"]]);
});

test("a Peer uses the gateway that it names until it names another", () => {
  assert.deepEqual([plan("a2", "a2").uses, plan("a1", "a2").uses], [["203.0.113.2"], ["203.0.113.2"]]);
  assert.deepEqual(plan("a1", "a2").wantedGateways, []);
});

test("a name that is no gateway is ignored and withdrawn", () => {
  const { uses, wantedGateways } = plan("a1", "gone");
  assert.deepEqual([uses, wantedGateways], [["203.0.113.1"], []]);
});

test("a Peer does not leave a public endpoint for a private one", () => {
  const version = versionWithLevel("test");
  const wanted = (a1: { readonly endpoint?: string }) => {
    const a2 = { version: versionWithClaim(version, 1, "A") };
    const nodes = twoLocations({ a1: { version, ...a1 }, a2, b1: { version } });
    return planPeer(planInput("", { nodes, peers: [laptopPeer()] }), "lap")?.wantedGateways;
  };
  assert.deepEqual([wanted({}), wanted({ endpoint: "10.0.1.1:51820" })], [[], ["a2"]]);
});
