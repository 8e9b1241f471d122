import assert from "node:assert/strict";
import { test } from "node:test";
import type { ApiObject } from "../../control-plane/objects.ts";
import { separateStandbyPeers } from "./standby-peers.ts";

const node = (name: string, tunnel = ""): ApiObject => ({
  apiVersion: "v1",
  kind: "Node",
  metadata: { name, annotations: { "kilo.squat.ai/wireguard-ip": tunnel } },
});

const ITEMS = [node("a1", "10.4.0.1/16"), node("a2"), node("b1", "10.4.0.2/16"), node("b2")];

const PEERS = Object.entries({
  b1: ["10.244.3.0/24", "10.4.0.2/32", "10.4.200.1/32"],
  b2: ["10.4.200.2/32", "10.4.64.0/20", "10.4.80.9/32"],
  laptop: ["10.5.0.1/32"],
}).map(([name, allowedIPs]) => ({
  name,
  publicKey: name,
  allowedIPs,
  persistentKeepalive: 0,
  received: 0,
  sent: 0,
}));

function countedPeers(name: string, addresses: string[]) {
  const links = [{ name: "kilo0", mtu: 1420, addresses }];
  const wireguard = [{ link: "kilo0", publicKey: "k", port: 51820, peers: PEERS }];
  const host = {
    name,
    kind: "node",
    alive: true,
    links,
    wireguard,
    routes: [],
    rules: [],
    sets: [],
    pods: [],
  };
  return separateStandbyPeers(host, ITEMS).wireguard[0]?.peers.map((peer) => peer.name);
}

test("the elected leader's peers count, except remote standbys", () => {
  assert.deepEqual(countedPeers("a1", ["10.4.0.1/16"]), ["b1", "laptop"]);
});

test("a standby's peers do not count, but a follower's leftovers do", () => {
  assert.deepEqual(countedPeers("a2", ["10.4.130.7/32"]), []);
  assert.deepEqual(countedPeers("a2", []), ["b1", "laptop"]);
});
