import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { key, NOW, type NodeSketch, node } from "../fixtures.test-kit.ts";
import type { NodeObject } from "../objects.ts";
import { plan } from "../plan/plan.test-kit.ts";

/** Maps each location to its tunnel address. */
function addresses(nodes: readonly NodeObject[], hostname = "n1"): Record<string, string> {
  const { segments } = plan(hostname, { nodes }).topology;
  return Object.fromEntries(
    segments.map(({ name, tunnelAddress }) => [name.replace("location:", ""), tunnelAddress.text]),
  );
}

let keys = 0;

/** Builds the node `<location>1`. `announced` is the tunnel address in its annotation. */
function at(location: string, announced?: string, more: Partial<NodeSketch> = {}): NodeObject {
  keys += 1;
  return node({
    name: `${location}1`,
    location,
    key: key(keys),
    podCIDR: `10.244.${keys}.0/24`,
    internalIP: `10.1.${keys}.1/24`,
    endpoint: `203.0.113.${keys}:51820`,
    ...more,
    annotations: {
      "wireguard-ip": announced === undefined ? undefined : `${announced}/16`,
      ...more.annotations,
    },
  });
}

describe("tunnel addresses", () => {
  it("follow Kilo's numbering if none is announced", () => {
    assert.deepEqual(addresses([at("s"), at("n"), at("h")]), { h: "10.4.0.1", n: "10.4.0.2", s: "10.4.0.3" });
  });

  it("do not change when another location joins or leaves", () => {
    const existing = [at("n", "10.4.0.1"), at("s", "10.4.0.2")];
    assert.deepEqual(addresses([...existing, at("h")]), { h: "10.4.0.3", n: "10.4.0.1", s: "10.4.0.2" });
    assert.deepEqual(addresses([at("n", "10.4.0.7")]), { n: "10.4.0.7" });
  });

  it("are the same for two new locations, whichever announces first", () => {
    const n = at("n", "10.4.0.1");
    const both = { g: "10.4.0.2", h: "10.4.0.3", n: "10.4.0.1" };
    assert.deepEqual(addresses([n, at("g"), at("h")]), both);
    assert.deepEqual(addresses([n, at("g"), at("h", "10.4.0.3")]), both);
    assert.deepEqual(addresses([n, at("g", "10.4.0.2"), at("h")]), both);
  });

  it("go to the first segment by name if two announce the same one", () => {
    const nodes = [at("n", "10.4.0.1"), at("g", "10.4.0.5"), at("h", "10.4.0.5")];
    assert.deepEqual(addresses(nodes), { g: "10.4.0.5", h: "10.4.0.2", n: "10.4.0.1" });
  });

  it("stay reserved for a location that is down", () => {
    const down = at("h", "10.4.0.1", { lastSeen: NOW - 3600 });
    assert.deepEqual(addresses([at("n", "10.4.0.2"), down, at("g")]), { g: "10.4.0.3", n: "10.4.0.2" });
  });

  it("pass from a stale leader to the new one", () => {
    const gone = at("s", "10.4.0.4", { lastSeen: NOW - 3600 });
    assert.deepEqual(addresses([at("n", "10.4.0.1"), gone, at("s", undefined, { name: "s2" })]), {
      n: "10.4.0.1",
      s: "10.4.0.4",
    });
  });

  it("are announced by at least one node throughout a handover", () => {
    const first = (announced: boolean) =>
      at("s", announced ? "10.4.0.4" : undefined, { internalIP: "10.9.0.1/24", key: key(201) });
    const second = (announced: boolean) =>
      at("s", announced ? "10.4.0.4" : undefined, {
        name: "s2",
        internalIP: "10.9.0.2/24",
        key: key(202),
        annotations: { leader: "" },
      });
    const published = (hostname: string, nodes: readonly NodeObject[]) =>
      plan(hostname, { nodes }).published.wireguardIP?.text;
    const n = at("n", "10.4.0.1");
    const before = [n, first(true), second(false)];
    assert.deepEqual([published("s1", before), published("s2", before)], ["10.4.0.4/16", "10.4.0.4/16"]);
    const after = [n, first(true), second(true)];
    assert.deepEqual([published("s1", after), published("s2", after)], [undefined, "10.4.0.4/16"]);
  });

  it("are still announced by a node that is excluded from the mesh", () => {
    const nodes = [at("n", "10.4.0.1"), at("s", "10.4.0.4", { podCIDR: undefined })];
    const { ready, published } = plan("s1", { nodes });
    assert.deepEqual([ready, published.wireguardIP?.text], [false, "10.4.0.4/16"]);
  });

  it("are not disturbed by a stale Node that announces the same one", () => {
    const stale = at("s", "10.4.0.2", { name: "former", lastSeen: NOW - 3600 });
    assert.deepEqual(addresses([stale, at("n", "10.4.0.1"), at("s", "10.4.0.2")]), {
      n: "10.4.0.1",
      s: "10.4.0.2",
    });
  });

  it("are not kept if they are outside the subnet or its network or broadcast address", () => {
    for (const announced of ["10.5.0.1", "10.4.0.0", "10.4.255.255", "fd00::1"])
      assert.deepEqual(addresses([at("n", announced)]), { n: "10.4.0.1" }, announced);
  });

  it("are the same on every host", () => {
    const nodes = [
      at("n", "10.4.0.9"),
      at("g"),
      at("h", "10.4.0.9"),
      at("s", "10.4.0.2", { lastSeen: NOW - 90 }),
    ];
    assert.deepEqual(addresses(nodes, "h1"), addresses([...nodes].reverse(), "n1"));
  });

  it("ignore announcements in a mixed mesh", () => {
    const nodes = [at("n", "10.4.0.7"), at("s", "10.4.0.8", { kilo: true })];
    assert.deepEqual(addresses(nodes), { n: "10.4.0.1", s: "10.4.0.2" });
  });
});
