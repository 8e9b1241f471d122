/** A wider range elsewhere in the mesh takes nothing that a location serves itself. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { address, K1, K3, key, type NodeSketch, node, twoLocations } from "../fixtures.test-kit.ts";
import { peerFor } from "../trace/forwarding.ts";
import { plan } from "./plan.test-kit.ts";
import type { Plan } from "./plan.ts";

const listing = (ranges: string, more: NodeSketch["annotations"] = {}) => ({
  annotations: { "allowed-location-ips": ranges, ...more },
});

/** The peer to which WireGuard sends the address, and from which it accepts it. */
function keyFor({ state }: Plan, text: string) {
  return peerFor(state.mesh?.device.peers ?? [], address(text))?.publicKey;
}

describe("another location's allowed IPs", () => {
  it("do not take back a packet for a wrong internal IP", () => {
    const nodes = twoLocations({
      a1: listing("10.0.0.0/8"),
      b1: listing("10.240.0.0/12", { "force-internal-ip": "10.4.0.77/32" }),
    });
    const [onA1, onB1] = [plan("a1", { nodes }), plan("b1", { nodes })];
    assert.deepEqual([keyFor(onA1, "10.4.0.77"), keyFor(onB1, "10.4.0.77")], [K3, undefined]);
    assert.deepEqual([keyFor(onB1, "10.4.0.76"), keyFor(onB1, "10.200.0.1")], [K1, K1]);
  });

  it("do not take back a packet for the tunnel address of a leader with this host's key", () => {
    const clone = node({
      name: "c1",
      location: "C",
      key: K3,
      endpoint: "192.0.2.1:1",
      podCIDR: "10.244.3.0/24",
    });
    const nodes = [...twoLocations({ a1: listing("10.0.0.0/8") }), clone];
    assert.equal(keyFor(plan("a1", { nodes }), "10.4.0.2"), K3);
    assert.equal(keyFor(plan("c1", { nodes }), "10.4.0.2"), undefined);
  });

  it("accept no source of this location, and leave a third location its part", () => {
    const c1 = { name: "c1", location: "C", key: key(9), endpoint: "192.0.2.1:1", podCIDR: "10.244.3.0/24" };
    const nodes = [
      ...twoLocations({ b1: listing("10.0.0.0/8") }),
      node({ ...c1, ...listing("10.0.0.0/16") }),
    ];
    const onA1 = plan("a1", { nodes });
    assert.deepEqual(
      ["10.244.0.5", "10.244.1.5", "10.0.1.2", "10.0.1.3", "10.0.200.1", "10.244.3.5", "10.244.9.5"].map(
        (text) => keyFor(onA1, text),
      ),
      [undefined, undefined, undefined, c1.key, c1.key, c1.key, K3],
    );
    const all = onA1.state.mesh?.device.peers.flatMap(({ allowedIPs }) => allowedIPs.map(({ text }) => text));
    assert.equal(new Set(all).size, all?.length, "WireGuard gives a prefix to only one peer");
  });
});
