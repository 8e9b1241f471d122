/** Invariants of every host's plan, whatever the objects contain. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import {
  containsAddress,
  containsPrefix,
  familyBits,
  hostPrefix,
  subtractPrefixes,
} from "../../../src/ip/index.ts";
import { type Plan, planPeer, routeKey } from "../../../src/mesh/index.ts";
import { type FuzzMesh, fuzzMeshes, hostnames, inputOf, planOf } from "./generators/meshes.ts";
import { runs } from "./runs.ts";

describe("the plan of any host", () => {
  it("does not depend on the order of objects or learned endpoints", () => {
    fc.assert(
      fc.property(fuzzMeshes(), fc.infiniteStream(fc.nat()), (mesh, salts) => {
        const shuffled = <Item>(items: readonly Item[]): Item[] => {
          const salted = items.map((item) => ({ item, salt: salts.next().value }));
          return salted.sort((a, b) => a.salt - b.salt).map(({ item }) => item);
        };
        const own = { ...mesh.facts.own, learned: shuffled(mesh.facts.own.learned) };
        const other = {
          ...mesh,
          nodes: shuffled(mesh.nodes),
          peers: shuffled(mesh.peers),
          facts: { ...mesh.facts, own },
        };
        for (const hostname of hostnames(mesh)) {
          assert.deepEqual(planOf(other, hostname), planOf(mesh, hostname));
        }
      }),
      runs(25),
    );
  });

  it("gives no two peers the same prefix or key, and no peer the device's own key", () => {
    everyPlan(({ state, topology }) => {
      const peers = state.mesh?.device.peers ?? [];
      assertUnique(peers.flatMap(({ allowedIPs }) => allowedIPs.map(({ text }) => text)));
      assertUnique(peers.map(({ publicKey }) => publicKey));
      assert.ok(peers.every(({ publicKey }) => publicKey !== topology.ownNode?.publicKey));
    });
  });

  it("gives a peer one of the host's own prefixes only if it reports a conflict", () => {
    everyPlan(({ state, topology, problems }) => {
      const { ownNode, wireguardIP } = topology;
      if (ownNode === undefined) return;
      const internal = ownNode.internalIPs.map(({ address }) => hostPrefix(address));
      const tunnel = wireguardIP === undefined ? [] : [hostPrefix(wireguardIP.address)];
      const own = new Set([...ownNode.podCIDRs, ...internal, ...tunnel].map(({ text }) => text));
      for (const { allowedIPs } of state.mesh?.device.peers ?? []) {
        for (const { text } of allowedIPs.filter((prefix) => own.has(prefix.text))) {
          const isReported = problems.some(
            ({ reason, message }) =>
              (reason === "duplicate-prefix" || reason === "subnet-overlaps") && message.includes(text),
          );
          assert.ok(isReported, `${text} belongs to this host, but no conflict is reported`);
        }
      }
    });
  });

  it("has only unique routes with usable families and links, and no default route", () => {
    everyPlan(({ state, topology }) => {
      assertUnique(state.routes.map(routeKey));
      for (const { kind, destination, gateway, source, link } of state.routes) {
        assert.ok(destination.length > 0, destination.text);
        // An IPv4 route may have an IPv6 gateway, and the outer address of VXLAN may be of either family.
        for (const other of [destination.family === 6 && link !== "vxlan" ? gateway : undefined, source]) {
          assert.ok(other === undefined || other.family === destination.family, destination.text);
        }
        assert.equal(link === undefined, kind === "unreachable", destination.text);
        assert.ok(link !== "mesh" || topology.leader, `${destination.text} uses a link that is down`);
      }
      for (const { from, to } of state.rules) {
        assert.ok(from === undefined || to === undefined || from.family === to.family);
      }
    });
  });

  it("never routes the host's own addresses, or uses them or the destination as next hop", () => {
    everyPlan(({ state, topology }) => {
      const own = new Set(topology.ownNode?.internalIPs.map(({ address }) => address.text));
      for (const { destination, gateway, table, kind } of state.routes) {
        if (table !== 254 || kind === "unreachable") continue;
        const isHost = destination.length === familyBits(destination.family);
        assert.ok(!isHost || !own.has(destination.base.text), `own address ${destination.text}`);
        assert.ok(
          !isHost || gateway?.text !== destination.base.text,
          `gateway of itself ${destination.text}`,
        );
        assert.ok(
          gateway === undefined || !own.has(gateway.text),
          `own address is a gateway of ${destination.text}`,
        );
      }
    });
  });

  it("routes only allowed IPs into the mesh, and never a peer's endpoint through that peer", () => {
    everyPlan(({ state, topology }, mesh) => {
      const peers = state.mesh?.device.peers ?? [];
      const allowed = peers.flatMap(({ allowedIPs }) => allowedIPs);
      const routed = state.routes.filter(({ link }) => link === "mesh").map(({ destination }) => destination);
      // A range is cut around the addresses that have no peer on this device, so that WireGuard drops them.
      const withoutPeer = topology.segments
        .filter(
          ({ neighbourhood, leader }) =>
            neighbourhood === topology.own?.neighbourhood || leader.publicKey === topology.ownNode?.publicKey,
        )
        .flatMap(({ members, tunnelAddress }) => [
          hostPrefix(tunnelAddress),
          ...members.flatMap((node) => [...node.podCIDRs, ...node.hosts, ...node.allowedLocationIPs]),
        ]);
      for (const prefix of routed) {
        const isAllowed = subtractPrefixes(prefix, [...allowed, ...withoutPeer]).length === 0;
        assert.ok(isAllowed, `${prefix.text} is routed, but is in no allowed IP of any peer`);
      }
      for (const { endpoint, allowedIPs } of peers) {
        if (endpoint === undefined) continue;
        // A more specific local network keeps the endpoint outside the mesh.
        const local = (mesh.facts.own.connected ?? []).filter((each) =>
          containsAddress(each, endpoint.address),
        );
        const around = routed.filter(
          (prefix) =>
            containsAddress(prefix, endpoint.address) && local.every(({ length }) => length <= prefix.length),
        );
        for (const prefix of around) {
          const [longest] = allowed
            .filter((each) => containsPrefix(each, prefix))
            .sort((a, b) => b.length - a.length);
          assert.ok(
            longest && !allowedIPs.includes(longest),
            `${prefix.text} contains its tunnel's endpoint`,
          );
        }
      }
    });
  });

  it("gives each segment a unique tunnel address in the subnet, the same on every host", () => {
    fc.assert(
      fc.property(fuzzMeshes(), (mesh) => {
        const subnet = inputOf(mesh, "").options.subnet;
        const byHost = hostnames(mesh).map((hostname) => planOf(mesh, hostname).topology.segments);
        for (const segments of byHost) {
          assertUnique(segments.map(({ tunnelAddress }) => tunnelAddress.text));
          assert.ok(segments.every(({ tunnelAddress }) => containsAddress(subnet, tunnelAddress)));
          const numbers = segments.map(({ name, tunnelAddress }) => [name, tunnelAddress.text]);
          assert.deepEqual(
            numbers,
            byHost[0]?.map(({ name, tunnelAddress }) => [name, tunnelAddress.text]),
          );
        }
      }),
      runs(15),
    );
  });

  it("grows linearly with the input, and has short problem messages", () => {
    everyPlan(({ state, problems }, mesh) => {
      const prefixes = JSON.stringify([mesh.nodes, mesh.peers]).split("/").length;
      const size = mesh.nodes.length + mesh.peers.length + prefixes;
      // Excluding a subnet from a blocked prefix leaves one route per bit of difference in length.
      assert.ok(state.routes.length <= 128 * size, `${state.routes.length} routes`);
      assert.ok(state.rules.length <= 4 * size, `${state.rules.length} rules`);
      for (const { message } of problems) assert.ok(message.length <= 600, `${message.length} characters`);
    });
  });

  it("for an external Peer never routes a tunnel's endpoint into that tunnel", () => {
    fc.assert(
      fc.property(fuzzMeshes(), (mesh) => {
        for (const { metadata } of mesh.peers) {
          for (const { endpoint, allowedIPs } of planPeer(inputOf(mesh, "n0"), metadata.name)?.peers ?? []) {
            const around = allowedIPs.filter(
              (prefix) =>
                prefix.length > 0 && endpoint !== undefined && containsAddress(prefix, endpoint.address),
            );
            assert.deepEqual(around, []);
          }
        }
      }),
      runs(15),
    );
  });
});

/** Asserts a property for every host of every generated mesh. */
function everyPlan(holds: (plan: Plan, mesh: FuzzMesh, hostname: string) => void): void {
  fc.assert(
    fc.property(fuzzMeshes(), (mesh) => {
      for (const hostname of hostnames(mesh)) holds(planOf(mesh, hostname), mesh, hostname);
    }),
    runs(15),
  );
}

function assertUnique(texts: readonly string[]): void {
  const twice = texts.filter((text, i) => texts.indexOf(text) !== i);
  assert.deepEqual(twice, []);
}
