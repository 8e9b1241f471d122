import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isSameSelection, type Selection } from "./selection.ts";
import { clearOne, formatFragment, parseFragment, select } from "./view-state.ts";

const A = { kind: "Node", name: "a" } as const;
const B = { kind: "Peer", name: "b" } as const;
const EMPTY = parseFragment("");

describe("the dashboard's view state", () => {
  it("survives a round trip through the URL", () => {
    const fragment = "#view=table&table=peers&select=node/a&to=peer/b&without=c&q=10.0.0.0/8+%26+%252F";
    const state = parseFragment(fragment);
    assert.deepEqual(state, {
      view: "table",
      table: "peers",
      selection: A,
      to: B,
      without: "c",
      search: "10.0.0.0/8 & %2F",
    });
    assert.equal(formatFragment(state), fragment);
    const selections: Selection[] = [
      { kind: "Location", name: "" },
      { kind: "Location", name: "eu/west #1&token=x" },
      { kind: "Cluster", name: "a" },
      { kind: "Tunnel", ends: [A, B] },
    ];
    for (const selection of selections)
      assert.deepEqual(parseFragment(formatFragment({ ...EMPTY, selection })).selection, selection);
  });

  it("ignores garbage and the token", () => {
    const selects = [
      "node",
      "node/",
      "node/a/b",
      "location",
      "constructor/a",
      "tunnel/node/a",
      "tunnel/cluster/a/node/b",
    ];
    for (const fragment of [
      "#%",
      "#token=x",
      "#view=3d&table=__proto__",
      "#to=node/a",
      ...selects.map((key) => `#select=${key}`),
    ])
      assert.deepEqual(parseFragment(fragment), EMPTY, fragment);
    assert.equal(parseFragment("#select=node/a&to=node/a").to, undefined);
  });

  it("takes a second end only after another node or Peer", () => {
    const location = { kind: "Location", name: "x" } as const;
    const path = select(select(EMPTY, A), B, true);
    assert.deepEqual(path, { ...EMPTY, selection: A, to: B });
    assert.deepEqual(select(path, B), { ...EMPTY, selection: B });
    assert.deepEqual(select(path, A, true), { ...EMPTY, selection: A });
    assert.deepEqual(select(select(EMPTY, location), B, true), { ...EMPTY, selection: B });
  });

  it("clears one thing at a time", () => {
    let state = parseFragment("#view=map&select=node/a&to=peer/b&without=c&q=x");
    for (const rest of [
      "&select=node/a&to=peer/b&without=c",
      "&select=node/a&without=c",
      "&select=node/a",
      "",
    ]) {
      state = clearOne(state);
      assert.equal(formatFragment(state), `#view=map${rest}`);
    }
  });

  it("identifies a tunnel by its ends in either order", () => {
    assert.ok(isSameSelection({ kind: "Tunnel", ends: [A, B] }, { kind: "Tunnel", ends: [B, A] }));
    assert.ok(!isSameSelection({ kind: "Tunnel", ends: [A, A] }, { kind: "Tunnel", ends: [A, B] }));
  });
});
