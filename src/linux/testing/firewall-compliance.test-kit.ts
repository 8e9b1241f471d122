/** The compliance suite for the real and the in-memory `FirewallDriver`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { mergePrefixes, type Prefix, parsePrefix } from "../../ip/index.ts";
import {
  type AnySetName,
  BARRIER_SET_NAMES,
  type Firewall,
  type LinkRole,
  SET_NAMES,
  type SetChange,
  type SetName,
} from "../../mesh/index.ts";
import type { FirewallDriver } from "../drivers.ts";

/** Builds a firewall with these prefixes. Sets that are not given are empty. Without a link it has no barrier. */
export function firewallWith(
  sets: Partial<Record<AnySetName, readonly string[]>>,
  remoteInternalLink?: LinkRole,
): Firewall {
  const names = [...SET_NAMES, ...(remoteInternalLink ? BARRIER_SET_NAMES : [])];
  const filled = names.map((name) => [name, mergePrefixes(prefixList(sets[name] ?? []))] as const);
  return {
    sets: Object.fromEntries(filled) as Record<SetName, Prefix[]>,
    ...(remoteInternalLink && { remoteInternalLink, controlPlanePorts: [2379, 6443] }),
  };
}

export function prefixList(texts: readonly string[]): Prefix[] {
  return texts.map((text) => {
    const prefix = parsePrefix(text);
    assert.ok(prefix !== undefined, text);
    return prefix;
  });
}

/** The minimal change of one set, as the planner's diff computes it. */
export function setChange(set: SetName, before: Firewall, after: Firewall): SetChange {
  const old = new Set(before.sets[set].map((prefix) => prefix.text));
  const desired = new Set(after.sets[set].map((prefix) => prefix.text));
  return {
    set,
    add: after.sets[set].filter((prefix) => !old.has(prefix.text)),
    remove: before.sets[set].filter((prefix) => !desired.has(prefix.text)),
  };
}

export interface Subject {
  readonly driver: FirewallDriver;
  /** Transactions so far. */
  readonly mutations: () => number;
  /** Flushes the ruleset as another program. */
  readonly flush: () => Promise<void>;
  /** Adds a foreign chain that drops forwarded packets, and waits until the driver must have reported it. */
  readonly dropForwarded: () => Promise<void>;
}

/** Declares the suite. `create` returns a driver whose table is missing. */
export function firewallCompliance(name: string, create: () => Subject): void {
  const signal = new AbortController().signal;
  const sample = firewallWith(
    {
      masquerade_from: ["10.2.0.0/24"],
      keep_source: ["10.2.0.0/16", "10.4.0.1/32"],
      remote_internal: ["10.1.0.0/32"],
    },
    "mesh",
  );

  test(`${name}: a missing table reads as undefined, and removing it does nothing`, async () => {
    const { driver, mutations } = create();
    assert.equal(await driver.read(), undefined);
    assert.deepEqual(await driver.remove(), []);
    assert.equal(mutations(), 0);
    driver.close();
  });

  test(`${name}: replaces the table in one transaction and reads it back`, async () => {
    const { driver, mutations } = create();
    await driver.apply({ kind: "replace", firewall: sample }, signal);
    assert.deepEqual(await driver.read(), sample);
    const other = firewallWith({
      keep_source: ["fd00::/8", "10.0.0.0/8"],
      location_ips: ["0.0.0.0/0"],
      location_nodes: ["1.2.3.4/32"],
    });
    const guarding = { ...sample, guardsTunnel: true } as const;
    const hiding = { ...sample, hidesNodes: true } as const;
    const halves = { ...sample, guardsTunnel: true, seesHalves: true, allowsNoNextHop: true } as const;
    for (const next of [other, guarding, hiding, halves]) {
      await driver.apply({ kind: "replace", firewall: next }, signal);
      assert.deepEqual(await driver.read(), next);
    }
    assert.equal(mutations(), 5);
    await driver.remove();
    driver.close();
  });

  test(`${name}: enters and leaves add-on mode, and changes its sets`, async () => {
    const { driver } = create();
    const sets = {
      ...sample.sets,
      via_mesh: prefixList(["10.2.1.0/24"]),
      overlay_direct: prefixList(["10.0.0.1/32", "fd00::1/128"]),
      leader_gateways: [],
    };
    const leader = { ...sample, sets, overlayPorts: [4789, 8472] };
    const { remoteInternalLink: _, ...excluded } = leader;
    for (const next of [leader, sample, { ...leader, overlayPorts: [] }, excluded]) {
      await driver.apply({ kind: "replace", firewall: next }, signal);
      assert.deepEqual(await driver.read(), next);
    }
    const add = prefixList(["10.2.0.0/32"]);
    await driver.apply({ kind: "elements", sets: [{ set: "leader_gateways", add, remove: [] }] }, signal);
    assert.deepEqual((await driver.read())?.sets, { ...sets, leader_gateways: add });
    await driver.remove();
    driver.close();
  });

  test(`${name}: changes the elements of all sets in one transaction`, async () => {
    const { driver, mutations } = create();
    await driver.apply({ kind: "replace", firewall: sample }, signal);
    const next = firewallWith(
      {
        masquerade_from: ["10.2.0.0/24", "10.5.0.0/24"],
        keep_source: ["10.2.0.0/15", "10.4.0.2/32"],
        remote_internal: [],
      },
      "mesh",
    );
    await driver.apply(
      { kind: "elements", sets: SET_NAMES.map((set) => setChange(set, sample, next)) },
      signal,
    );
    assert.deepEqual(await driver.read(), next);
    assert.equal(mutations(), 2);
    await driver.remove();
    driver.close();
  });

  test(`${name}: adds the first IPv6 prefix and removes the last one`, async () => {
    const { driver } = create();
    await driver.apply({ kind: "replace", firewall: sample }, signal);
    const add = prefixList(["fd00:1::/64"]);
    await driver.apply({ kind: "elements", sets: [{ set: "keep_source", add, remove: [] }] }, signal);
    assert.deepEqual((await driver.read())?.sets.keep_source, [...sample.sets.keep_source, ...add]);
    await driver.apply({ kind: "elements", sets: [{ set: "keep_source", add: [], remove: add }] }, signal);
    assert.deepEqual(await driver.read(), sample);
    await driver.remove();
    driver.close();
  });

  test(`${name}: runs no transaction for an empty change`, async () => {
    const { driver, mutations } = create();
    await driver.apply({ kind: "replace", firewall: sample }, signal);
    const before = mutations();
    await driver.apply({ kind: "elements", sets: [{ set: "keep_source", add: [], remove: [] }] }, signal);
    await driver.apply({ kind: "elements", sets: [] }, signal);
    assert.equal(mutations(), before);
    await driver.remove();
    driver.close();
  });

  test(`${name}: rejects element changes if the table is missing`, async () => {
    const { driver } = create();
    const add = prefixList(["10.0.0.0/8"]);
    await assert.rejects(
      driver.apply({ kind: "elements", sets: [{ set: "keep_source", add, remove: [] }] }, signal),
      {
        code: "FIREWALL_CHANGED",
      },
    );
    driver.close();
  });

  test(`${name}: reports an external flush once, but not its own changes`, async () => {
    const { driver, flush } = create();
    let reported = 0;
    const unwatch = driver.watch(() => reported++);
    await driver.apply({ kind: "replace", firewall: sample }, signal);
    const add = prefixList(["10.9.0.0/16"]);
    await driver.apply({ kind: "elements", sets: [{ set: "keep_source", add, remove: [] }] }, signal);
    assert.equal(reported, 0);
    await flush();
    assert.equal(reported, 1);
    assert.equal(await driver.read(), undefined);
    unwatch();
    await driver.apply({ kind: "replace", firewall: sample }, signal);
    await flush();
    assert.equal(reported, 1, "an unsubscribed listener is not called");
    driver.close();
  });

  test(`${name}: reports a new foreign chain that drops forwarded packets`, async () => {
    const { driver, dropForwarded } = create();
    let reported = 0;
    const unwatch = driver.watchForeign(() => reported++);
    assert.deepEqual(await driver.foreignForwardDrops(), []);
    await driver.apply({ kind: "replace", firewall: sample }, signal);
    assert.equal(reported, 0, "kg's own table is not foreign");
    await dropForwarded();
    assert.equal(reported, 1);
    assert.equal((await driver.foreignForwardDrops()).length, 1);
    unwatch();
    await driver.remove();
    driver.close();
  });

  test(`${name}: lists what it removed`, async () => {
    const { driver } = create();
    await driver.apply({ kind: "replace", firewall: sample }, signal);
    assert.equal((await driver.remove()).length, 1);
    assert.equal(await driver.read(), undefined);
    driver.close();
  });

  test(`${name}: an aborted change throws the signal's reason`, async () => {
    const { driver } = create();
    await assert.rejects(
      driver.apply({ kind: "replace", firewall: sample }, AbortSignal.abort(new Error("stopped"))),
      /stopped/,
    );
    assert.equal(await driver.read(), undefined);
    driver.close();
  });
}
