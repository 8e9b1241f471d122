/** Compares a switch with its oracle, the full plan for the same claims. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { applyChanges } from "../../../src/mesh/changes/apply.test-kit.ts";
import { address, key, node, peer, planInput, prefix } from "../../../src/mesh/fixtures.test-kit.ts";
import {
  diffHost,
  type HostState,
  isEmptyChange,
  type MeshOptions,
  newLeaders,
  type PathChange,
  type Plan,
  type PlanInput,
  planHost,
  switchLeaders,
} from "../../../src/mesh/index.ts";
import { runs } from "./runs.ts";

interface Mesh {
  /** The number of nodes in each location. */
  readonly sizes: readonly number[];
  readonly lan: 4 | 6;
  readonly pods: "4" | "6" | "both";
  /** The family of the subnet, if the location carries both. */
  readonly subnet: 4 | 6;
  /** Whether every other node is in a second subnet of its location. */
  readonly hasTwoSubnets: boolean;
  readonly hasPeers: boolean;
  readonly hasLocationIPs: boolean;
  readonly options: Partial<MeshOptions>;
}

const PLAIN: Mesh = {
  sizes: [4, 4],
  lan: 4,
  pods: "4",
  subnet: 4,
  hasTwoSubnets: false,
  hasPeers: false,
  hasLocationIPs: false,
  options: {},
};

const meshes: fc.Arbitrary<Mesh> = fc
  .record({
    sizes: fc.array(fc.integer({ min: 1, max: 4 }), { minLength: 2, maxLength: 3 }),
    lan: fc.constantFrom(4, 4, 6),
    pods: fc.constantFrom("4", "6", "both"),
    subnet: fc.constantFrom(4, 6),
    hasTwoSubnets: fc.boolean(),
    hasPeers: fc.boolean(),
    hasLocationIPs: fc.boolean(),
    options: fc
      .record({
        encapsulate: fc.constantFrom("never", "crosssubnet", "always"),
        compatibility: fc.constantFrom("none", "none", "flannel", "cilium"),
        local: fc.boolean(),
        routeInternalIP: fc.boolean(),
      })
      .map((options) => ({ ...options, cni: options.compatibility === "none" })),
  })
  // The other CNIs' overlays need IPv4 pods.
  .filter(({ pods, options }) => options.cni || pods !== "6");

const nameOf = (location: number, member: number) => `${"abc"[location]}${member + 1}`;

/**
 * Uses only address families that have next hops inside a location. Only a leader has routes of another family,
 * for its own packets, and they wait for the next reconcile.
 */
function inputOf(mesh: Mesh, hostname: string, claims: ReadonlyMap<string, number>): PlanInput {
  const isCarried = (family: 4 | 6) =>
    [String(mesh.lan), mesh.pods].some((each) => each === "both" || each === String(family));
  const carried = (ipv4: string, ipv6: string) => [
    ...(isCarried(4) ? [ipv4] : []),
    ...(isCarried(6) ? [ipv6] : []),
  ];
  const subnets = carried("10.4.0.0/16", "fd00:4::/64");
  const isCilium = mesh.options.compatibility === "cilium";
  const members = mesh.sizes.flatMap((size, location) =>
    Array.from({ length: size }, (_, member) => {
      const id = location * 10 + member + 1;
      const lan = location * 2 + (mesh.hasTwoSubnets ? member % 2 : 0);
      const pods = { 4: [`10.244.${id}.0/24`], 6: [`fd00:244:${id}::/64`] };
      const internalIP = mesh.lan === 4 ? `10.0.${lan}.${id}/24` : `fd00:1:${lan}::${id}/64`;
      return {
        id,
        location,
        member,
        internalIP,
        podCIDRs: mesh.pods === "both" ? [...pods[4], ...pods[6]] : pods[mesh.pods],
      };
    }),
  );
  const nodes = members.map(({ id, location, member, internalIP, podCIDRs }) => ({
    ...node({
      name: nameOf(location, member),
      version: "test+level3",
      location: `L${location}`,
      key: key(id),
      endpoint: `203.0.113.${id}:51820`,
      internalIP,
      podCIDR: podCIDRs[0],
      podCIDRs,
      annotations: {
        "allowed-location-ips":
          mesh.hasLocationIPs && member === 0
            ? carried(`192.168.${id}.0/24`, `fd00:192:${id}::/64`).join()
            : undefined,
        "cni-compatibility-ip": `10.244.${id}.200/32`,
      },
    }),
    // Cilium's tunnel packets to a public address take routes of their own.
    status: { addresses: isCarried(4) ? [{ type: "InternalIP", address: `203.0.113.${id}` }] : [] },
  }));
  const peers = [
    peer("laptop", { publicKey: key(80), allowedIPs: carried("10.5.0.1/32", "fd00:5::1/128") }),
    {
      ...peer("office", { publicKey: key(81), allowedIPs: carried("10.6.0.0/16", "fd00:6::/48") }),
      metadata: { name: "office", annotations: { "kilomesh.io/gateways": "a2,b3" } },
    },
  ];
  const own = members.find(({ location, member }) => nameOf(location, member) === hostname);
  const [internal = ""] = own?.internalIP.split("/") ?? [];
  return planInput(hostname, {
    nodes,
    peers: mesh.hasPeers ? peers : [],
    claims,
    options: { ...mesh.options, subnet: prefix(subnets.at(mesh.subnet === 4 || isCilium ? 0 : -1) ?? "") },
    own: { addresses: [address(internal), address(`203.0.113.${own?.id}`)] },
  });
}

function switchTo(plan: Plan, claims: ReadonlyMap<string, number> | undefined): PathChange | undefined {
  return switchLeaders(plan, newLeaders(plan.topology, claims));
}

function applySwitch(host: HostState, { routing, device }: PathChange): HostState {
  return [...routing, ...(device ? [device] : [])].reduce(applyChanges, host);
}

/** What a reconcile would still change, as text. */
function remaining(desired: HostState, host: HostState): string {
  const changes = diffHost(desired, host, { now: 0 });
  const asText = (_key: string, value: { text?: string } | undefined) => value?.text ?? value;
  return isEmptyChange(changes) ? "" : JSON.stringify(changes, asText);
}

const leadersOf = ({ topology }: Plan) => topology.segments.map(({ leader }) => leader.name);

describe("a switch of leaders", () => {
  it("leaves every host as the full plan would, through any series of claims", () => {
    const takers = fc.array(fc.tuple(fc.nat(2), fc.nat(2)), { minLength: 1, maxLength: 2 });
    fc.assert(
      fc.property(meshes, fc.array(takers, { minLength: 1, maxLength: 3 }), (mesh, rounds) => {
        const hostnames = mesh.sizes.flatMap((size, location) =>
          Array.from({ length: size }, (_, member) => nameOf(location, member)),
        );
        for (const hostname of hostnames) {
          const claims = new Map<string, number>();
          let plan = planHost(inputOf(mesh, hostname, claims));
          let host = plan.state;
          for (const [round, claimants] of rounds.entries()) {
            for (const [location, member] of claimants) claims.set(nameOf(location, member), round + 1);
            const oracle = planHost(inputOf(mesh, hostname, claims));
            const result = switchTo(plan, claims);
            assert.ok(result, `${hostname} needs no full plan`);
            plan = result.plan;
            host = applySwitch(host, result);
            assert.deepEqual(leadersOf(plan), leadersOf(oracle));
            assert.equal(plan.leader, oracle.leader);
            assert.equal(plan.forwardsIPv6, oracle.forwardsIPv6);
            assert.equal(remaining(plan.state, host), "", `${hostname} has the patched plan`);
            assert.equal(remaining(oracle.state, host), "", `${hostname} has the full plan`);
          }
        }
      }),
      runs(30),
    );
  });

  const unclaimed = (hostname: string) => planHost(inputOf(PLAIN, hostname, new Map()));

  it("changes one peer on a remote gateway, and nothing on a remote follower", () => {
    const claims = new Map([["a2", 1]]);
    const { routing, device } = switchTo(unclaimed("b1"), claims) ?? assert.fail();
    assert.deepEqual(routing, []);
    const moves = device?.device?.peers.map((change) => [change.publicKey, "onlyAdds" in change]);
    assert.deepEqual(moves, [[key(2), true]]);
    const follower = switchTo(unclaimed("b4"), claims) ?? assert.fail();
    assert.deepEqual([follower.routing, follower.device], [[], undefined]);
    assert.deepEqual(leadersOf(follower.plan), ["a2", "b1"]);
  });

  it("involves neither the device nor the firewall in the leader's location", () => {
    for (const hostname of ["a1", "a2", "a3", "a4"]) {
      const { routing, device } = switchTo(unclaimed(hostname), new Map([["a2", 1]])) ?? assert.fail();
      assert.equal(device, undefined);
      assert.ok(routing.some(({ setRoutes }) => setRoutes.length > 0));
      assert.ok(routing.every((changes) => changes.device === undefined && changes.firewall === undefined));
    }
  });

  it("needs a full plan for a leader that was no standby", () => {
    for (const hostname of ["a1", "a4", "b1"])
      assert.equal(switchTo(unclaimed(hostname), new Map([["a4", 1]])), undefined);
  });

  it("restores the elected leaders when claims no longer count", () => {
    const claims = new Map([["a2", 1]]).set("b3", 1);
    const claimed = planHost(inputOf(PLAIN, "a2", claims));
    const result = switchTo(claimed, undefined) ?? assert.fail();
    assert.equal(remaining(unclaimed("a2").state, applySwitch(claimed.state, result)), "");
  });
});
