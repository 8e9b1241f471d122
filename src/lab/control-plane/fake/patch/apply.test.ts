import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { JsonMap } from "../json.ts";
import { serverSideApply } from "./apply.ts";
import { builtInLists, schemaLists } from "./list-kinds.ts";

describe("server-side apply", () => {
  it("merges maps, replaces atomic lists, and keeps the fields of other managers", () => {
    const live = { metadata: { labels: { other: "1" } }, spec: { allowedIPs: ["a", "b"], port: 1 } };
    const applied = { metadata: { labels: { mine: "2" } }, spec: { allowedIPs: ["c"] } };
    assert.deepEqual(serverSideApply(live, undefined, applied, builtInLists), {
      metadata: { labels: { other: "1", mine: "2" } },
      spec: { allowedIPs: ["c"], port: 1 },
    });
  });

  it("removes fields that the manager no longer sets", () => {
    const previous = {
      metadata: { labels: { mine: "2", old: "3" } },
      spec: { port: 1, endpoint: { ip: "x" } },
    };
    const live = {
      metadata: { labels: { mine: "2", old: "3", other: "1" } },
      spec: { port: 1, endpoint: { ip: "x" } },
    };
    const applied = { metadata: { labels: { mine: "2" } }, spec: { port: 1 } };
    assert.deepEqual(serverSideApply(live, previous, applied, builtInLists), {
      metadata: { labels: { mine: "2", other: "1" } },
      spec: { port: 1 },
    });
  });

  it("tracks the items of keyed lists, and their fields, individually", () => {
    const condition = (type: string, more: JsonMap = {}): JsonMap => ({ type, status: "True", ...more });
    const live = {
      status: { conditions: [condition("Mine", { reason: "r" }), condition("Old"), condition("Other")] },
    };
    const previous = { status: { conditions: [condition("Mine", { reason: "r" }), condition("Old")] } };
    const applied = { status: { conditions: [condition("Mine"), condition("New")] } };
    assert.deepEqual(serverSideApply(live, previous, applied, builtInLists), {
      status: { conditions: [condition("Mine"), condition("Other"), condition("New")] },
    });
  });

  it("takes the list kinds of a CRD from its schema", () => {
    const list = { type: "array", "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"] };
    const items = {
      type: "object",
      properties: { ports: { type: "array", "x-kubernetes-list-type": "set" } },
    };
    const schema = {
      properties: { spec: { properties: { peers: { ...list, items }, plain: { type: "array" } } } },
    };
    const lists = schemaLists(schema);
    assert.deepEqual(lists(["spec", "peers"]), ["name"]);
    assert.equal(lists(["spec", "peers", "ports"]), "set");
    assert.equal(lists(["spec", "plain"]), "atomic");
    assert.equal(lists(["metadata", "finalizers"]), "set");
  });
});
