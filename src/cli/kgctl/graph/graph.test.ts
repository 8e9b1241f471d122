import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { describe, it } from "node:test";
import { type InputSketch, key, laptopPeer, peer, planInput } from "../../../mesh/fixtures.test-kit.ts";
import {
  defaultLayout,
  graphDot,
  graphJson,
  graphMermaid,
  maxLinks,
  meshGraph,
  resolveMesh,
} from "../../../mesh/index.ts";
import { PRESHARED_KEY, sampleMesh } from "../showconf/mesh.test-kit.ts";

const topologyOf = (sketch: InputSketch, hostname = "") => resolveMesh(planInput(hostname, sketch)).topology;
const graphOf = (sketch: InputSketch, hostname = "") => meshGraph(topologyOf(sketch, hostname));
const linksOf = (sketch: InputSketch) => graphOf(sketch).links.map(({ from, to }) => `${from} ${to}`);

describe("graph", () => {
  // Expected output is in test/golden/kgctl. UPDATE_GOLDEN=1 rewrites it.
  for (const [extension, write] of Object.entries({ dot: graphDot, mmd: graphMermaid, json: graphJson })) {
    it(`prints graph.${extension}, whatever the host and the order of the objects`, async () => {
      const { nodes, peers } = sampleMesh();
      const text = write(graphOf({ nodes, peers }));
      const path = `test/golden/kgctl/graph.${extension}`;
      if (process.env.UPDATE_GOLDEN !== undefined) await writeFile(path, text);
      assert.equal(text, await readFile(path, "utf8"));
      assert.equal(write(graphOf({ nodes: nodes.toReversed(), peers: peers.toReversed() }, "east-2")), text);
      assert.ok(!text.includes(PRESHARED_KEY));
    });
  }

  it("has the tunnels of each granularity", () => {
    assert.deepEqual(linksOf({}), ["a1 a2", "a1 b1"]);
    assert.deepEqual(linksOf({ options: { granularity: "full" } }), ["a1 a2", "a1 b1", "a2 b1"]);
    assert.deepEqual(linksOf({ options: { granularity: "cross" } }), ["a1 b1", "a2 b1"]);
    const { groups } = graphOf({ options: { granularity: "cross" } });
    assert.deepEqual(
      groups.map(({ name, nodes }) => [name, nodes.length]),
      [
        ["location:A", 2],
        ["location:B", 1],
      ],
    );
  });

  it("draws no tunnels to an object with a duplicate key", () => {
    assert.deepEqual(linksOf({ peers: [laptopPeer({ publicKey: key(1) })] }), ["a1 a2", "a1 b1"]);
  });

  it("keeps a Peer apart from a Node of the same name", () => {
    const dot = graphDot(graphOf({ peers: [peer("b1", laptopPeer().spec)] }));
    assert.match(dot, /"b1"->"peer:b1"\[.*"peer:b1" \[ label="b1\\n/s);
  });

  it("writes markup and control characters in a location as text", () => {
    const location = '"] <b>`x`</b> %%{a}%% #1; fa:fa-car style direction TB\n\x9b';
    const graph = graphOf(sampleMesh({ "west-1": { location } }));
    const [, label = ""] = /subgraph g0\["(.*)"\]\n/.exec(graphMermaid(graph)) ?? [];
    assert.doesNotMatch(label.replaceAll(/#\d+;/g, ""), /["<>`%#\]]|fa:fa|style|direction/);
    assert.equal(
      label.replaceAll(/#(\d+);/g, (_, code) => String.fromCodePoint(Number(code))),
      `location:${location.slice(0, -2)}\\u000a\\u009b`,
    );
    assert.equal(JSON.parse(graphJson(graph)).groups[0].name, `location:${location}`);
    for (const write of [graphDot, graphMermaid, graphJson]) assert.ok(!write(graph).includes("\x9b"));
  });

  it("counts the links without building them, and avoids circo for a large mesh", () => {
    const layoutWith = (count: number) => {
      const peers = Array.from({ length: count }, (_, i) =>
        peer(`p${i}`, { publicKey: key(10 + i), allowedIPs: [`10.5.0.${i}/32`] }),
      );
      assert.equal(maxLinks(topologyOf({ peers })), graphOf({ peers }).links.length);
      return defaultLayout(graphOf({ peers }));
    };
    assert.deepEqual([2, 20, 220].map(layoutWith), ["circo", "fdp", "twopi"]);
  });
});
