import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { type Firewall, setsOf } from "../../mesh/index.ts";
import { firewallWith } from "../testing/firewall-compliance.test-kit.ts";
import { FirewallError } from "./errors.ts";
import { parseListing, readFirewall } from "./listing.ts";
import { fixedChains } from "./rules.ts";

type Entry = Record<string, Record<string, unknown>>;

/** A listing as nft 1.0.6 prints it, with these elements in keep_source4. */
function listing(elements: readonly unknown[], firewall: Firewall = firewallWith({}, "mesh")): Entry[] {
  const table = { family: "inet", name: "kilomesh", handle: 1 };
  const sets = setsOf(firewall).flatMap(([name]) =>
    [4, 6].map((family) => ({
      set: {
        family: "inet",
        name: `${name}${family}`,
        table: "kilomesh",
        type: `ipv${family}_addr`,
        flags: ["interval"],
        ...(name === "keep_source" && family === 4 ? { elem: elements } : {}),
      },
    })),
  );
  const chains = fixedChains(firewall, { mesh: "kilo0" });
  const heads = chains.map(({ name, hook }) => {
    const attributes =
      hook === undefined ? {} : { type: hook.type, hook: hook.name, prio: hook.priority, policy: "accept" };
    return { chain: { family: "inet", table: "kilomesh", name, ...attributes } };
  });
  const rules = chains.flatMap((chain) =>
    chain.rules.map((rule) => ({
      rule: { family: "inet", table: "kilomesh", chain: chain.name, comment: rule.comment, expr: [] },
    })),
  );
  return [{ table }, ...sets, ...heads, ...rules];
}

function read(entries: readonly Entry[]) {
  const json = JSON.stringify({ nftables: [{ metainfo: { version: "1.0.6" } }, ...entries] });
  return readFirewall(parseListing(json))?.firewall;
}

test("parses addresses, prefixes, ranges and elements with a comment", () => {
  const elements = [
    "1.2.3.4",
    { prefix: { addr: "10.0.0.0", len: 8 } },
    { range: ["192.168.0.0", "192.168.2.255"] },
    { elem: { val: { prefix: { addr: "172.16.0.0", len: 12 } }, comment: "x" } },
  ];
  const expected = ["1.2.3.4/32", "10.0.0.0/8", "192.168.0.0/23", "192.168.2.0/24", "172.16.0.0/12"];
  assert.deepEqual(read(listing(elements)), firewallWith({ keep_source: expected }, "mesh"));
});

test("reads the settings back, including what the kernel lacked", () => {
  const settings = { overlayPorts: [], hidesNodes: true, lacksMssClamp: true, lacksLinkKinds: true } as const;
  const firewall = { ...firewallWith({}, "mesh"), ...settings };
  assert.deepEqual(read(listing([], firewall)), firewall);
});

test("reads the sets of an older agent's table, which has no settings and may have other sets", () => {
  const older = listing(["1.2.3.4"], firewallWith({})).filter(({ set, table }) => set ?? table);
  const trial = { set: { name: "trial_fallback4", type: "ipv4_addr", flags: ["interval"] } };
  assert.deepEqual(readFirewall([...older, trial]), {
    firewall: firewallWith({ keep_source: ["1.2.3.4/32"] }),
  });
});

test("parses a range over the whole address family as one prefix", () => {
  assert.deepEqual(
    read(listing([{ range: ["0.0.0.0", "255.255.255.255"] }])),
    firewallWith({ keep_source: ["0.0.0.0/0"] }, "mesh"),
  );
});

test("returns undefined if the table, a chain, a rule or a set declaration differs", () => {
  const good = listing([]);
  const change = (kind: string, at: number, fields: Record<string, unknown>): Entry[] => {
    const index = good.flatMap((entry, position) => (kind in entry ? [position] : []))[at] ?? -1;
    return good.map((entry, position) =>
      position === index ? { [kind]: { ...entry[kind], ...fields } } : entry,
    );
  };
  assert.notEqual(read(good), undefined);
  for (let index = 0; index < good.length; index++) {
    const entry = JSON.stringify(good[index]);
    const table = readFirewall(good.filter((_, at) => at !== index));
    // Either the table is rejected, or what is read differs from the plan, so that it is replaced.
    assert.notDeepEqual(table, readFirewall(good), `without ${entry}`);
    if (!/"settings"|"set"/.test(entry)) assert.equal(table, undefined, `without ${entry}`);
  }
  assert.equal(read(change("rule", 0, { comment: "mine" })), undefined);
  assert.equal(read(change("chain", 1, { policy: "drop" })), undefined);
  assert.equal(read(change("chain", 1, { prio: 5 })), undefined);
  assert.equal(read(change("set", 0, { type: "ipv6_addr" })), undefined);
  assert.equal(read(change("set", 0, { flags: ["interval", "timeout"] })), undefined);
  assert.equal(read(change("table", 0, { flags: "dormant" })), undefined);
  assert.ok(read(change("set", 0, { flags: "interval" })), "as nft 1.1.4 prints it");
  assert.equal(
    read([...good, { set: { name: "foreign4", type: "ipv4_addr", flags: ["interval"] } }]),
    undefined,
  );
});

test("parses arbitrary input or throws a FirewallError", () => {
  const element = fc.oneof(
    fc.string(),
    fc.record({ prefix: fc.anything() }),
    fc.record({ range: fc.array(fc.ipV4()) }),
    fc.anything(),
  );
  fc.assert(
    fc.property(fc.array(element, { maxLength: 4 }), (elements) => {
      const seen = read(listing(JSON.parse(JSON.stringify(elements))));
      assert.ok(seen === undefined || seen.sets.keep_source.length <= 32 * 4);
    }),
  );
  fc.assert(
    fc.property(fc.oneof(fc.string(), fc.json()), (text) => {
      try {
        assert.ok(Array.isArray(parseListing(text)));
      } catch (error) {
        assert.ok(error instanceof FirewallError);
      }
    }),
  );
});

test("rejects a deeply nested element without overflowing the stack", () => {
  let element: unknown = "1.2.3.4";
  for (let i = 0; i < 10_000; i++) element = { elem: { val: element } };
  const flags = { length: 1, toString: undefined };
  assert.equal(readFirewall(listing([element])), undefined);
  assert.equal(readFirewall(listing([{ prefix: { addr: [[[]]], len: flags } }])), undefined);
});
