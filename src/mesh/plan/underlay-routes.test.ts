/** Two locations of three nodes in a flat private network, unless a test says otherwise. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { formatEndpoint } from "../../wireguard/index.ts";
import {
  endpoint,
  type InputSketch,
  key,
  learned,
  type NodeSketch,
  node,
  peer,
  prefix,
  versionWithLevel,
} from "../fixtures.test-kit.ts";
import type { NodeObject } from "../objects.ts";
import type { EndpointProgress } from "../options.ts";
import { endpointOf, plan, problems, routes, set } from "./plan.test-kit.ts";
import type { Plan } from "./plan.ts";

const NAMES = ["a1", "a2", "a3", "b1", "b2", "b3"];

const keyOf = (name: string) => key(NAMES.indexOf(name) + 1);
const ipOf = (name: string) => `10.${name.startsWith("a") ? 1 : 2}.0.${name[1]}`;

function nodes(overrides: Record<string, Partial<NodeSketch>> = {}, version = versionWithLevel("test")) {
  return NAMES.map((name, index) =>
    node({
      name,
      location: name.slice(0, 1),
      endpoint: `${ipOf(name)}:51820`,
      internalIP: `${ipOf(name)}/24`,
      podCIDR: `10.244.${index}.0/24`,
      key: keyOf(name),
      version,
      ...overrides[name],
    }),
  );
}

/** Plans like an agent whose tunnels to `answering` work on their internal IPs. */
function agentPlan(host: string, answering: readonly string[], sketch: InputSketch = {}): Plan {
  const endpoints = answering.map((name) => endpoint(`${ipOf(name)}:51820`));
  const progress = endpoints.map((answered, index): [ReturnType<typeof key>, EndpointProgress] => [
    keyOf(answering[index] ?? ""),
    { announced: answered, answered, isRecent: true, isSearching: false, skipped: new Set() },
  ]);
  const deviceEndpoints = endpoints.map(({ address }) => address);
  const own = { endpointProgress: new Map(progress), deviceEndpoints, ...sketch.own };
  return plan(host, { nodes: nodes(), ...sketch, own });
}

function underlay({ state }: Plan): string[] {
  return [
    ...state.routes.filter(({ kind }) => kind === "underlay").map(({ destination }) => destination.text),
    ...state.rules.flatMap(({ to, sourcePort }) =>
      sourcePort && to ? `to ${to.text} sport ${sourcePort}` : [],
    ),
  ];
}

function gatewaysOfB({ topology }: Plan): string[] | undefined {
  return topology.segments.at(-1)?.gateways.map(({ node }) => node.name);
}

const B = ["b1", "b2", "b3"];
const WITHOUT_FAILOVER = versionWithLevel("test", 2);

describe("the endpoints of standbys", () => {
  it("are routed over the underlay for WireGuard's packets, whichever gateways lead", () => {
    const expected = ["10.2.0.1/32", "10.2.0.2/32", "10.2.0.3/32", "to 0.0.0.0/1 sport 51820"];
    for (const claimant of ["a1", "a2", "b2"]) {
      for (const host of ["a1", "a2"]) {
        const planned = agentPlan(host, B, { claims: new Map([[claimant, 1]]) });
        assert.deepEqual(underlay(planned), expected);
        const sources = planned.state.rules.flatMap(
          ({ from, sourcePort }) => (sourcePort && from?.text) || [],
        );
        assert.deepEqual(sources, [`${ipOf(host)}/32`]);
        for (const name of B) assert.equal(endpointOf(planned, keyOf(name)), `${ipOf(name)}:51820`);
      }
    }
  });

  it("need no rule without failover, or between single nodes", () => {
    assert.deepEqual(underlay(agentPlan("a1", B, { nodes: nodes({}, WITHOUT_FAILOVER) })), []);
    assert.deepEqual(underlay(agentPlan("a1", B, { options: { granularity: "full" } })), []);
  });

  it("change nothing for other traffic, whether they answer, and even inside a location's range", () => {
    const overrides = {
      b1: { endpoint: "203.0.113.1:51820", annotations: { "allowed-location-ips": "10.2.0.0/24" } },
    };
    const summary = (planned: Plan) => ({
      routes: routes(planned).filter((route) => route.startsWith("10.2.")),
      trials: [set(planned, "absent_internal"), planned.state.firewall?.sets.trial_new],
      problems: problems(planned),
    });
    for (const host of ["a1", "a2"]) {
      const before = agentPlan(host, [], { nodes: nodes(overrides, WITHOUT_FAILOVER) });
      for (const answering of [[], ["b2", "b3"]])
        assert.deepEqual(summary(agentPlan(host, answering, { nodes: nodes(overrides) })), summary(before));
    }
  });

  it("are not captured by a Peer's range", () => {
    const peers = [peer("office", { publicKey: key(80), allowedIPs: ["198.51.100.0/24"] })];
    const planned = agentPlan("a1", [], {
      nodes: nodes({ b2: { endpoint: "198.51.100.2:51820" }, b1: { endpoint: "203.0.113.1:51820" } }),
      peers,
    });
    assert.ok(underlay(planned).includes("198.51.100.2/32"));
    assert.ok(!underlay(planned).includes("203.0.113.1/32"));
  });

  it("leave a router's ExternalIP to the elected node", () => {
    const status = { addresses: [{ type: "ExternalIP", address: "203.0.113.9" }] };
    const behindRouter = nodes().map(
      (each): NodeObject => (B.includes(each.metadata.name) ? { ...each, status } : each),
    );
    const planned = agentPlan("a1", [], { nodes: behindRouter });
    assert.equal(endpointOf(planned, keyOf("b1")), "203.0.113.9:51820");
    assert.equal(endpointOf(planned, keyOf("b2")), "10.2.0.2:51820");
  });

  it("are published by at most three nodes, even with a keepalive annotation", () => {
    const seen = learned(keyOf("b2"), "203.0.113.9:1024", 1);
    const report = JSON.stringify({ [keyOf("b2")]: { IP: "203.0.113.9", Port: 1024 } });
    const published = (reporters: number) => {
      const others = Array.from({ length: reporters }, (_, i) =>
        node({
          name: `a0${i}`,
          location: `other${i}`,
          endpoint: `192.0.2.${i + 1}:51820`,
          podCIDR: `10.245.${i}.0/24`,
          key: key(20 + i),
          version: versionWithLevel("test"),
          annotations: { "discovered-endpoints": report },
        }),
      );
      const all = [...nodes({ b2: { keepalive: 25 } }), ...others];
      const { discoveredEndpoints } = agentPlan("a2", [], { nodes: all, own: { learned: [seen] } }).published;
      return discoveredEndpoints.map((each) => formatEndpoint(each.endpoint));
    };
    assert.deepEqual(published(2), ["203.0.113.9:1024"]);
    assert.deepEqual(published(3), []);
  });
});

describe("a standby", () => {
  it("is not a node that has the key of another", () => {
    for (const victim of ["a1", "a2", "b1"]) {
      const planned = agentPlan("a3", [], { nodes: nodes({ b3: { key: keyOf(victim) } }) });
      assert.deepEqual(gatewaysOfB(planned), ["b1", "b2"]);
      const keys = planned.state.mesh?.device.peers.map(({ publicKey }) => publicKey);
      assert.deepEqual(keys?.toSorted(), [keyOf("b1"), keyOf("b2")].sort());
    }
  });

  it("gives up its probe address to a Peer", () => {
    const addressOf = (planned: Plan) => planned.topology.segments.at(-1)?.gateways[1]?.probeAddress.text;
    const taken = prefix(`${addressOf(agentPlan("a1", []))}/32`);
    const planned = agentPlan("a1", [], {
      peers: [peer("laptop", { publicKey: key(80), allowedIPs: [taken.text] })],
    });
    assert.deepEqual(gatewaysOfB(planned), B);
    assert.notEqual(addressOf(planned), taken.base.text);
  });
});
