/** A mesh with every kind of endpoint, for the tests of `showconf` and `graph`. */
import { key, laptopPeer, NOW, type NodeSketch, node, peer } from "../../../mesh/fixtures.test-kit.ts";

export const PRESHARED_KEY = key(99);

const NODES: readonly NodeSketch[] = [
  { name: "east-1", location: "east", endpoint: "10.0.1.1:51820", internalIP: "10.0.1.1/24" },
  {
    name: "east-2",
    location: "east",
    endpoint: "198.51.100.2:51821",
    internalIP: "10.0.1.2/24",
    annotations: { "allowed-location-ips": "192.168.7.0/24" },
  },
  { name: "west-1", location: "west", endpoint: "[2001:db8::3]:51820", internalIP: "10.0.2.1/24" },
  { name: "edge", endpoint: "localhost:51820" },
];

/** @param changes by node name, and under `all` for every node */
export function sampleMesh(changes: Readonly<Record<string, Partial<NodeSketch>>> = {}, lastSeen = NOW) {
  const nodes = NODES.map((sketch, i) =>
    node({
      ...sketch,
      key: key(i + 1),
      podCIDR: `10.244.${i}.0/24`,
      lastSeen,
      ...changes.all,
      ...changes[sketch.name],
    }),
  );
  const peers = [
    laptopPeer({ persistentKeepalive: 10, presharedKey: PRESHARED_KEY }),
    peer("office", {
      publicKey: key(81),
      allowedIPs: ["192.168.9.0/24", "10.5.0.2/32", "fd00:5::/64"],
      endpoint: { dnsOrIP: { ip: "203.0.113.9" }, port: 4500 },
    }),
  ];
  return { nodes, peers };
}
