import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Hop, Trace } from "../../../mesh/trace/index.ts";
import type { ClusterStatus, NodeSummary } from "../../../status/cluster/index.ts";
import type { ReportedPath } from "../../../status/index.ts";
import { elementsOf } from "./elements.ts";
import { type Expansions, groupMesh } from "./groups.ts";
import { layOut, neighbour, type Rect } from "./layout.ts";
import { labelOf, linkMesh, selectionOf } from "./links.ts";
import type { MapInput } from "./members.ts";
import { healthyStatus, meshOf } from "./meshes.test-kit.ts";
import { contains, LABEL, placeLabels, pointsOf, routeOf } from "./routes.ts";

const statusOf = (shape: Parameters<typeof meshOf>[0]) => healthyStatus(meshOf(shape));

const SMALL = statusOf({ locations: 3, nodesEach: 4, peers: 1, clusters: 1 });
const ROWS = statusOf({ locations: 50, nodesEach: 4, peers: 20, clusters: 1 });
const RANGES = statusOf({ locations: 300, nodesEach: 2, peers: 40, clusters: 30 });
const ONE_LOCATION = statusOf({ locations: 1, nodesEach: 600, peers: 2 });
const SHAPES = {
  "three locations": SMALL,
  "two locations": statusOf({ locations: 2, nodesEach: 1, peers: 8 }),
  "five locations": statusOf({ locations: 5, nodesEach: 6, peers: 4, clusters: 2 }),
  "ten locations": statusOf({ locations: 10, nodesEach: 10, peers: 4, clusters: 1 }),
  "a small full mesh": statusOf({ locations: 3, nodesEach: 3, peers: 1, granularity: "full" }),
  "a full mesh in one location": statusOf({ locations: 1, nodesEach: 5, peers: 1, granularity: "full" }),
  "a large full mesh": statusOf({ locations: 4, nodesEach: 60, granularity: "full" }),
  "one large location": ONE_LOCATION,
  "50 locations": ROWS,
  "300 locations": RANGES,
};

function draw(status: ClusterStatus, more: Partial<MapInput> = {}, expansions: Expansions = new Map()) {
  const input = { cluster: "test", status, ...more };
  const groups = groupMesh(input, expansions);
  const layout = layOut(groups);
  const { links, note } = linkMesh(input, groups);
  return {
    groups,
    layout,
    links,
    note,
    item: (id: string) => layout.placed.get(id)?.item,
    link: (a: string, b: string) => links.find(({ id }) => id === [a, b].sort().join(" ")),
    tunnels: links.filter(({ kind }) => kind === "tunnel"),
  };
}

const node = (name: string) => ({ kind: "Node", name }) as const;

function withNodes(status: ClusterStatus, change: (node: NodeSummary) => Partial<NodeSummary> | false) {
  return { ...status, nodes: status.nodes.map((each) => ({ ...each, ...change(each) })) };
}

const NOT_READY = { agent: { state: "not-ready", message: "" } } as const;

const broken = (from: string, to: string) => ({ kind: "tunnel", from, to: node(to) }) as ReportedPath;

const overlap = (a: Rect, b: Rect) =>
  contains({ ...a, width: a.width + b.width, height: a.height + b.height }, b);

describe("the map's layout", () => {
  for (const [name, status] of Object.entries(SHAPES))
    it(`fits ${name} on a screen, with every member in one item and no line through an item`, () => {
      const { groups, layout, links } = draw(status, { selection: node("l0000-n0000") });
      const placed = [...layout.placed.values()];
      const items = placed.filter(({ shape }) => shape !== "box");
      const ids = items.flatMap(({ item }) => item.members.map(({ id }) => id));
      assert.deepEqual(ids.sort(), [...groups.members.keys()].sort());
      for (const { x, y } of placed) assert.ok(Math.abs(x) < 560 && y < 850, `${x}, ${y}`);
      for (const a of items) assert.ok(!items.some((b) => a !== b && overlap(a, b)), a.item.id);

      const routes = new Map(links.map((link) => [link, routeOf(link, layout)]));
      for (const [{ id, source, target }, route] of routes) {
        const isEnd = ({ members }: { members: readonly { id: string }[] }) =>
          members.some((member) => [source, target].includes(groups.itemOf.get(member.id)?.id ?? ""));
        const points = pointsOf(route);
        for (const each of placed.filter(({ shape, item }) => shape !== "box" || !isEnd(item))) {
          const inside = { ...each, width: each.width - 1, height: each.height - 1 };
          assert.ok(!points.some((point) => contains(inside, point)), `${id} crosses ${each.item.id}`);
        }
      }
      const labels = [...placeLabels(routes, layout).values()].map((point) => ({ ...point, ...LABEL }));
      for (const a of labels) assert.ok(![...labels, ...placed].some((b) => a !== b && overlap(a, b)));
    });

  it("moves the tunnels, and no node, when a standby takes over", () => {
    const [before, after] = ["l0001-n0000", "l0001-n0001"];
    const swapped = JSON.stringify(SMALL).replace(/l0001-n000[01]/g, (name) =>
      name === before ? after : before,
    );
    const status: ClusterStatus = JSON.parse(swapped);
    const [a, b] = [
      draw(SMALL),
      draw({ ...status, nodes: status.nodes.toSorted((x, y) => (x.name < y.name ? -1 : 1)) }),
    ];
    const positions = ({ layout }: typeof a) => [...layout.placed].map(([id, { x, y }]) => [id, x, y]);
    assert.deepEqual(positions(b), positions(a));
    assert.equal(b.item(`Node/${before}`)?.icon, "standby");
    assert.equal(b.link(`Node/${after}`, "Node/l0000-n0000")?.state, "active");
    assert.equal(b.link(`Node/${before}`, "Node/l0000-n0000"), undefined);
  });

  it("lets the arrow keys reach every item and box", () => {
    const directions = [-1, 1].flatMap((step) => [
      { x: step, y: 0 },
      { x: 0, y: step },
    ]);
    for (const [name, status] of Object.entries(SHAPES)) {
      const { layout } = draw(status);
      const reached = new Set([neighbour(layout, undefined, { x: 0, y: 1 })?.item.id]);
      for (const id of reached)
        for (const each of directions) reached.add(neighbour(layout, id, each)?.item.id ?? id);
      assert.deepEqual(
        [...layout.placed.keys()].filter((id) => !reached.has(id)),
        [],
        name,
      );
    }
  });

  it("draws a cluster without nodes", () => {
    const { layout, links } = draw(statusOf({ locations: 0, nodesEach: 0 }));
    assert.deepEqual(
      elementsOf("test", layout, links).map(({ data }) => data.label),
      ["Cluster test"],
    );
  });
});

describe("the map's groups", () => {
  it("shows the size and gateway of a collapsed location, and counts its faults and unknown agents", () => {
    const unknown = { agent: { state: "unknown", reason: "timeout", message: "" } } as const;
    const status = withNodes(ROWS, ({ name }) =>
      name === "l0007-n0003" ? NOT_READY : name === "l0007-n0002" && unknown,
    );
    const row = draw(status).item("Location/l0007");
    assert.equal(row?.tone, "fault");
    assert.deepEqual(row?.captions, ["1 fault", "1 unknown", "4 nodes", "via …n0000", "2 standbys"]);
  });

  it("counts the standbys in a group, and says first if one is not ready", () => {
    const captions = (status: ClusterStatus, id: string) => draw(status).item(id)?.captions;
    assert.deepEqual(captions(SHAPES["ten locations"], "Location/l0003/more-nodes"), ["2 standbys"]);
    const status = withNodes(ROWS, ({ name, standby }) => ({
      standby: standby && { state: name === "l0007-n0001" ? "not-ready" : "ready" },
    }));
    assert.equal(captions(status, "Location/l0007")?.[0], "1/2 standbys ready");
  });

  it("names roles as the tables do, and keeps a fault when its report becomes stale", () => {
    const { item } = draw(
      withNodes(SMALL, ({ name }) => name === "l0001-n0000" && { ...NOT_READY, staleSeconds: 8 }),
    );
    assert.deepEqual(item("Node/l0000-n0000")?.captions, ["leader"]);
    assert.equal(item("Node/l0001-n0000")?.tone, "fault");
  });

  it("does not take an agent that was not asked yet for a fault, or stale data for fresh", () => {
    const pending = { agent: { state: "unknown", reason: "not-asked", message: "" } } as const;
    const { item } = draw(
      withNodes(ROWS, ({ name, role }) =>
        name === "l0001-n0000" ? { staleSeconds: 30 } : role === "follower" && pending,
      ),
    );
    assert.deepEqual(
      [item("Location/l0000")?.tone, item("Location/l0000")?.captions.includes("3 not asked")],
      ["ok", true],
    );
    assert.equal(item("Location/l0001")?.tone, "stale");
  });

  it("takes the selection, path ends, matches and faults out of ranges", () => {
    const { item } = draw(
      withNodes(RANGES, ({ name }) => name === "l0123-n0001" && NOT_READY),
      {
        selection: { kind: "Location", name: "l0055" },
        pathEnds: [node("l0201-n0001"), { kind: "Peer", name: "p0077" }],
        matches: [node("l0288-n0001")],
      },
    );
    for (const id of ["Location/l0055", "Node/l0201-n0001", "Peer/p0077"])
      assert.deepEqual(item(id)?.marks, ["selected"], id);
    assert.deepEqual(item("Node/l0288-n0001")?.marks, ["match"]);
    assert.equal(item("Location/l0123")?.tone, "fault");
  });

  it("counts the faults and matches that are too many to draw", () => {
    const status = withNodes(ONE_LOCATION, () => NOT_READY);
    const { layout, item } = draw(status, { matches: status.nodes.map(({ name }) => node(name)) });
    assert.ok(layout.placed.size < 20);
    assert.deepEqual(item("Location/l0000/more-nodes")?.captions, ["594 faults · 594 found"]);
  });

  it("expands a large location in bounded steps, down to any node", () => {
    const expansions = new Map<string, boolean>();
    for (const maximum of [10, 20, 30, 40]) {
      const { groups, layout } = draw(ONE_LOCATION, {}, expansions);
      assert.ok(layout.placed.size <= maximum);
      const toggle = groups.itemOf.get("Node/l0000-n0432")?.toggle;
      if (toggle !== undefined) expansions.set(...toggle);
    }
    assert.ok(draw(ONE_LOCATION, {}, expansions).item("Node/l0000-n0432"));
  });

  it("collapses a joined cluster into one item that keeps its tunnels", () => {
    const toggle = draw(SMALL).item("Cluster/c0000")?.toggle;
    assert.ok(toggle);
    const link = draw(SMALL, {}, new Map([toggle])).link("Cluster/c0000", "Node/l0000-n0000");
    assert.ok(link);
    assert.equal(labelOf(link), "2 tunnels");
    assert.equal(selectionOf(link), undefined);
    const tunnels = link.tunnels.map((each, index) =>
      index ? { ...each, state: "unknown" as const } : each,
    );
    assert.equal(labelOf({ ...link, tunnels }), "1/2 active");
  });
});

describe("the map's lines", () => {
  it("labels a tunnel with what is known, and selects it", () => {
    const [a, b] = [
      { ...node("l0000-n0000"), state: "active" },
      { ...node("l0001-n0000"), state: "active" },
    ] as const;
    const traffic = {
      receivedBytes: 0,
      sentBytes: 0,
      receivedBytesPerSecond: 1024,
      sentBytesPerSecond: 2048,
    };
    const lines = [b, { ...b, rttMs: 12, traffic }, { ...b, rttMs: 12, rttAgeSeconds: 90 }].flatMap(
      (end) => draw({ ...SMALL, tunnels: [{ state: "active", ends: [a, end] }] }).tunnels,
    );
    assert.deepEqual(lines.map(labelOf), ["", "12 ms\n3.0 KiB/s", ""]);
    assert.deepEqual(lines.map(selectionOf)[0], { kind: "Tunnel", ends: [node(a.name), node(b.name)] });
  });

  it("labels a tunnel with the round-trip time of its selected end", () => {
    const ends = [
      { ...node("l0000-n0000"), state: "active", rttMs: 34 },
      { ...node("l0001-n0000"), state: "active", rttMs: 31 },
    ] as const;
    const { tunnels } = draw(
      { ...SMALL, tunnels: [{ state: "active", ends }] },
      { selection: node("l0001-n0000") },
    );
    assert.deepEqual(tunnels.map(labelOf), ["31 ms"]);
  });

  it("bundles many tunnels, except for broken ones and those of the selection", () => {
    const status = { ...ROWS, brokenPaths: [broken("l0003-n0000", "l0040-n0000")] };
    const { tunnels, note } = draw(status);
    assert.deepEqual(
      tunnels.map(({ id, state }) => [id, state]),
      [["Location/l0003 Location/l0040", "broken"]],
    );
    assert.match(note ?? "", /^2,325 tunnels, bundled/);
    const selected = draw(status, { selection: { kind: "Location", name: "l0009" } }).tunnels;
    assert.equal(selected.filter(({ marks, isExternal }) => marks.has("selected") && !isExternal).length, 49);
  });

  it("draws a bundle as unknown while most of its tunnels are, unless one is faulty", () => {
    const bundleOf = (counts: object) => {
      const tunnels = { active: 0, idle: 0, stale: 0, missing: 0, "no-handshake": 0, unknown: 0, ...counts };
      const nodes = ROWS.nodes.map((each) => (each.role === "leader" ? { ...each, tunnels } : each));
      const { links } = draw({ ...ROWS, nodes, tunnels: undefined });
      return links.find(({ id }) => id === "Location/l0007 Bundle")?.state;
    };
    assert.equal(bundleOf({ active: 1, unknown: 48 }), "unknown");
    assert.equal(bundleOf({ active: 48, unknown: 1 }), "active");
    assert.equal(bundleOf({ stale: 1, unknown: 48 }), "stale");
  });

  it("limits the lines when everything is broken, and says so", () => {
    const brokenPaths = (ROWS.tunnels ?? []).flatMap(({ ends: [a, b] }) =>
      b.kind === "Node" ? broken(a.name, b.name) : [],
    );
    const { tunnels, note } = draw({ ...ROWS, brokenPaths });
    assert.equal(tunnels.length, 200);
    assert.match(note ?? "", /1,025 of these lines are left out/);
  });

  it("draws the queried tunnels of a mesh that lists none", () => {
    assert.equal(RANGES.tunnels, undefined);
    const ends = [
      { ...node("l0000-n0000"), state: "idle" },
      { ...node("l0299-n0000"), state: "idle" },
    ] as const;
    const { tunnels } = draw(RANGES, { selection: node("l0000-n0000"), tunnels: [{ state: "idle", ends }] });
    assert.deepEqual(
      tunnels.map(({ target, state }) => [target, state]),
      [["Node/l0000-n0000", "idle"]],
    );
  });

  it("marks the hops of a path, and where a failed one ends", () => {
    const place = (name: string) => ({ kind: "node", name, address: "" }) as const;
    const hop = (from: string, to: string, encrypted: boolean) =>
      ({ from: place(from), to: place(to), encrypted }) as unknown as Hop;
    const hops = [hop("l0020-n0003", "l0020-n0000", false), hop("l0020-n0000", "l0001-n0000", true)];
    const trace: Trace = {
      from: place("l0020-n0003"),
      to: place("l0001-n0003"),
      reachable: false,
      request: { hops, outcome: "failed", reason: "" },
      reply: null,
      symmetric: false,
    };
    const { link, item } = draw(ROWS, { trace });
    assert.ok(link("Node/l0020-n0003", "Node/l0020-n0000")?.marks.has("unencrypted"));
    assert.deepEqual(
      [...(link("Node/l0020-n0000", "Node/l0001-n0000")?.marks ?? [])],
      ["encrypted", "reverse"],
    );
    assert.deepEqual(item("Node/l0001-n0000")?.captions, ["path ends here"]);
  });

  it("marks the failed node, its successor and the lost paths of a forecast", () => {
    const location = (name: string) => ({ kind: "Location", name }) as const;
    const { link, item } = draw(SMALL, {
      forecast: {
        node: "l0000-n0000",
        newLeader: { location: "l0000", name: "l0000-n0003", by: "election" },
        movedPeers: [
          { name: "p0000", gateway: "l0000-n0003", follows: false },
          { name: "p0001", gateway: "l0000-n0003", follows: true },
        ],
        lostPaths: [{ from: location("l0000"), to: [location("l0002")], reason: "" }],
        notes: [],
      },
    });
    assert.deepEqual(item("Node/l0000-n0000")?.captions, ["assumed failed"]);
    assert.deepEqual(item("Node/l0000-n0003")?.captions, ["takes over"]);
    const marks = ["Node/l0001-n0000", "Node/l0002-n0000", "Peer/p0000", "Peer/p0001"].map((end) => [
      ...(link("Node/l0000-n0003", end)?.marks ?? []),
    ]);
    assert.deepEqual(marks, [["planned"], ["lost"], [], ["planned"]]);
    assert.deepEqual([...(link("Node/l0000-n0000", "Peer/p0000")?.marks ?? [])], ["at-risk"]);
  });
});
