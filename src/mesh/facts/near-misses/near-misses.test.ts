import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { formatEndpoint } from "../../../wireguard/index.ts";
import { address, key, type NodeSketch, node, peer, planInput } from "../../fixtures.test-kit.ts";
import type { NodeObject } from "../../objects.ts";
import { finish } from "../../steps.ts";
import { readMesh } from "../mesh.ts";
import { ownAddresses } from "../own-annotations.ts";
import { peerFacts } from "../peer.ts";

const REGION = "topology.kubernetes.io/region";

function meshNode(n: number, sketch: Partial<NodeSketch> = {}): NodeObject {
  const addresses = {
    endpoint: `203.0.113.${n}:51820`,
    internalIP: `10.0.0.${n}/24`,
    podCIDR: `10.244.${n}.0/24`,
  };
  return node({ name: `n${n}`, key: key(n), ...addresses, ...sketch });
}

function withKey(name: string, value = "25"): NodeObject {
  const { metadata, spec } = meshNode(1);
  return { metadata: { ...metadata, annotations: { ...metadata.annotations, [name]: value } }, spec };
}

function read(...nodes: NodeObject[]) {
  const mesh = finish(readMesh({ ...planInput("n1"), nodes, peers: [] }));
  return {
    facts: mesh.nodes[0],
    endpoint: mesh.nodes[0]?.endpoints.map(formatEndpoint).join(),
    problems: mesh.problems.map(({ object, reason, message }) => `${object.name} ${reason}: ${message}`),
  };
}

describe("a misspelt annotation key", () => {
  for (const [typed, meant] of [
    ["kilo.squat.ai/persistent-keep-alive", "persistent-keepalive"],
    ["kilo.squat.ai/persistent_keepalive", "persistent-keepalive"],
    ["kilo.squat.ai/persistentKeepalive", "persistent-keepalive"],
    ["kilo.squat.ai/persistant-keepalive", "persistent-keepalive"],
    ["kilo.squat.ai/keepalive", "persistent-keepalive"],
    ["kilo.squat.io/persistent-keepalive", "persistent-keepalive"],
    ["persistent-keepalive", "persistent-keepalive"],
    ["kilomesh.io/location", "location"],
    ["kilo.sqaut.ai/locaiton", "location"],
    ["Kilo.Squat.AI/Location", "location"],
    ["kilo/location", "location"],
    ["kilo.squat.ai.location", "location"],
    ["kilo.squat.ai/leader ", "leader"],
    ["kilo.squat.ai/forced-endpoint", "force-endpoint"],
    ["kilo.squat.ai/allowed-location-ip", "allowed-location-ips"],
    ["kilo.squat.ai/cluster-mesh-endpoint", "clustermesh-endpoint"],
  ] as const) {
    it(`${typed} is ignored, and reported with the intended key`, () => {
      const { facts, problems } = read(withKey(typed));
      assert.deepEqual(facts, read(meshNode(1)).facts);
      assert.deepEqual(problems, [
        `n1 annotation-unknown: unknown annotation "${typed}" is ignored; did you mean "kilo.squat.ai/${meant}"?`,
      ]);
    });
  }

  it("is reported without a suggestion if it only has Kilo's prefix", () => {
    assert.deepEqual(read(withKey("kilo.squat.ai/mtu")).problems, [
      'n1 annotation-unknown: unknown annotation "kilo.squat.ai/mtu" is ignored',
    ]);
  });

  it("is not confused with the keys of others, or of newer agents", () => {
    for (const name of [
      "kilomesh.io/gateway",
      "kilo.squat.ai/clustermesh-endpoint",
      "k3s.io/internal-ip",
      "kilo-clustermesh.io/mesh",
      "cilium.io/location",
      "flannel.alpha.coreos.com/public-ip",
      "location",
    ])
      assert.deepEqual(read(withKey(name)).problems, [], name);
  });

  it("includes a label in place of an annotation, and the reverse", () => {
    const labelled = (labels: Record<string, string>) => read(meshNode(1, { labels })).problems.join();
    assert.match(
      labelled({ "kilo.squat.ai/leader": "true" }),
      /label .* the annotation kilo.squat.ai\/leader\?/,
    );
    assert.match(
      labelled({ "topology.kubernetes.io/regoin": "a" }),
      /did you mean "topology.kubernetes.io\/region"/,
    );
    assert.equal(labelled({ "topology.kubernetes.io/zone": "a" }), "");
    assert.match(
      read(withKey(REGION)).problems.join(),
      /did you mean the label topology.kubernetes.io\/region/,
    );
  });
});

describe("an invalid annotation value", () => {
  for (const [name, typed, meant] of [
    ["persistent-keepalive", "10s", "10"],
    ["persistent-keepalive", "1m", "60"],
    ["persistent-keepalive", " 25\n", "25"],
    ["persistent-keepalive", '"25"', "25"],
    ["persistent-keepalive", "off", "0"],
    ["granularity", "Full", "full"],
    ["granularity", "locaton", "location"],
    ["force-endpoint", "192.0.2.1", "192.0.2.1:51820"],
    ["force-endpoint", "192.0.2.1:51821\u00a0", "192.0.2.1:51821"],
    ["force-endpoint", "192.0.2.1 51821", "192.0.2.1:51821"],
    ["force-endpoint", "192.0.2.1/32", "192.0.2.1:51820"],
    ["force-endpoint", "udp://Home.example.org.:4500/", "home.example.org:4500"],
    ["force-endpoint", "2001:db8::1:51821", "[2001:db8::1]:51821"],
    ["force-endpoint", "2001:db8::1", "[2001:db8::1]:51820"],
    ["force-endpoint", "–", "-"],
    ["force-internal-ip", "10.0.0.9 /24", "10.0.0.9/24"],
    ["force-internal-ip", "10.0.0.9/255.255.254.0", "10.0.0.9/23"],
    ["allowed-location-ips", "192.168.1.5", "192.168.1.5/32"],
    ["allowed-location-ips", "192.168.1.0/24; 192.168.2.0/24", "192.168.1.0/24, 192.168.2.0/24"],
    ["allowed-location-ips", '["192.168.1.0/24"]', "192.168.1.0/24"],
  ] as const) {
    it(`${name}=${JSON.stringify(typed)} is ignored, and reported with the intended value`, () => {
      const { facts, problems } = read(meshNode(1, { annotations: { [name]: typed } }));
      assert.deepEqual(facts, read(meshNode(1)).facts);
      assert.equal(problems.length, 1);
      assert.ok(problems[0]?.endsWith(`; did you mean "${meant}"?`), problems[0]);
    });
  }
});

describe("a doubtful value", () => {
  const labelled = (n: number, region: string) => meshNode(n, { labels: { [REGION]: region } });

  it("of the location is kept, and reported on the node that differs", () => {
    for (const [location, shown] of [
      ["eu-west ", "eu-west "],
      ["eu-west\u00a0", "eu-west\\u00a0"],
      ["eu-\u200bwest", "eu-\\u200bwest"],
      ["'eu-west'", "'eu-west'"],
      ["EU-West", "EU-West"],
      ["eu_west", "eu_west"],
    ] as const) {
      const nodes = [meshNode(1, { location }), labelled(2, "eu-west")];
      assert.equal(read(...nodes).facts?.location, location);
      const expected = [
        `n1 annotation-suspicious: location "${shown}" counts as a separate location; did you mean "eu-west"?`,
      ];
      assert.deepEqual(read(...nodes).problems, expected);
      assert.deepEqual(read(...nodes.reverse()).problems, expected);
    }
  });

  it("is not suspected in locations that are merely alike", () => {
    const names = ["eu-west-1", "eu-west-2", "rack-1-11", "rack-11-1", "Home Office", "東京", "大阪", ""];
    assert.deepEqual(read(...names.map((location, n) => meshNode(n + 1, { location }))).problems, []);
  });

  it("of leader counts as true, and is reported", () => {
    for (const leader of ["off", "flase", '"false"', "N"]) {
      const { facts, problems } = read(meshNode(1, { annotations: { leader } }));
      assert.equal(facts?.leader, true);
      assert.match(problems.join(), /annotation-suspicious: .* counts as true/);
    }
    for (const leader of ["", "true", "yes", "false"])
      assert.deepEqual(read(meshNode(1, { annotations: { leader } })).problems, []);
  });
});

describe("a DNS name with capitals", () => {
  const annotations = { "force-endpoint": "Home.Example.org:51820" };
  const lowerCase = "home.example.org:51820";

  it("is announced in lower case by the node's agent, which all other agents then follow", () => {
    for (const mode of ["kilo", "kilomesh"] as const) {
      const own = ownAddresses(meshNode(1, { annotations }), { external: address("10.0.0.1") }, 51820, mode);
      assert.equal(own.endpoint && formatEndpoint(own.endpoint), lowerCase);
    }
    const mixed = read(meshNode(1, { annotations, endpoint: lowerCase }), meshNode(2, { kilo: true }));
    assert.deepEqual([mixed.endpoint, mixed.problems], [lowerCase, []]);
  });

  it("replaces a public address at once", () => {
    const { endpoint, problems } = read(meshNode(1, { annotations }));
    assert.deepEqual([endpoint, problems], [lowerCase, []]);
  });

  it("is refused while older agents could elect another leader", () => {
    const { endpoint, problems } = read(meshNode(1, { annotations, endpoint: "10.0.0.1:51820" }));
    assert.equal(endpoint, "10.0.0.1:51820");
    assert.match(
      problems.join(),
      /agents of version 0\.1\.0 \(36eba79\) reject capitals.*did you mean "home.example.org:51820"/,
    );
  });

  it("is refused while an older agent listens on another port", () => {
    const { endpoint, problems } = read(meshNode(1, { annotations, endpoint: "203.0.113.1:51821" }));
    assert.equal(endpoint, "203.0.113.1:51821");
    assert.match(problems.join(), /agents of version 0\.1\.0 \(36eba79\) reject capitals/);
  });

  it("is refused on a node that runs Kilo", () => {
    const { endpoint, problems } = read(meshNode(1, { annotations, kilo: true }));
    assert.equal(endpoint, "203.0.113.1:51820");
    assert.match(problems.join(), /Kilo agents in the mesh reject capitals.*"home.example.org:51820"/);
  });

  it("is accepted in a Peer, unless Kilo is in the mesh", () => {
    const object = peer("lap", { endpoint: { dnsOrIP: { dns: "Home.Example.org" }, port: 1 } });
    const { facts, problems } = peerFacts(object, undefined, "kilomesh");
    assert.deepEqual([facts.endpoint, problems], [{ kind: "name", name: "home.example.org", port: 1 }, []]);
    assert.match(
      peerFacts(object, undefined, "kilo").problems[0]?.message ?? "",
      /Kilo agents reject capitals/,
    );
  });
});

it("suggests corrections for a Peer's addresses", () => {
  const messages = (spec: Parameters<typeof peer>[1]) =>
    peerFacts(peer("lap", spec))
      .problems.map(({ message }) => message)
      .join();
  assert.match(messages({ allowedIPs: ["10.5.0.1/32 "] }), /did you mean "10.5.0.1\/32"/);
  assert.match(messages({ allowedIPs: ["10.5.0.1/32, 10.6.0.0/16"] }), /its own list item/);
  assert.match(
    messages({ endpoint: { dnsOrIP: { ip: "a.example" }, port: 1 } }),
    /did you mean dns "a.example"/,
  );
  assert.match(
    messages({ endpoint: { dnsOrIP: { dns: "192.0.2.1:1" }, port: 1 } }),
    /did you mean ip "192.0.2.1"/,
  );
});
