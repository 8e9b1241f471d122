import assert from "node:assert/strict";
import { test } from "node:test";
import { resolveHosts } from "../scenario/addressing.ts";
import type { HostSpec } from "../scenario/scenario.ts";
import { nodeObject } from "./objects.ts";

const ROLE = { kind: "node", podCIDR: "10.244.1.0/24" } as const;

function addressesOf(host: Partial<HostSpec>, nat?: { address: string }): string[] {
  const hosts = [{ name: "a", role: ROLE, ...host }];
  const [resolved] = resolveHosts({ name: "x", places: [{ name: "p", lan: "10.1.0.0/24", nat, hosts }] });
  assert.ok(resolved !== undefined);
  const { addresses } = nodeObject(resolved, ROLE, "now").status as {
    addresses: { type: string; address: string }[];
  };
  return addresses.filter(({ type }) => type !== "Hostname").map(({ type, address }) => `${type} ${address}`);
}

test("a node's public IPv4 and IPv6 addresses are ExternalIPs", () => {
  assert.deepEqual(addressesOf({ public: "203.0.113.11", public6: "2001:db8::11" }), [
    "InternalIP 10.1.0.11",
    "ExternalIP 203.0.113.11",
    "ExternalIP 2001:db8::11",
  ]);
});

test("an IPv6 address behind a router is an InternalIP", () => {
  assert.deepEqual(addressesOf({ public6: "2001:db8::11" }, { address: "198.51.100.7" }), [
    "InternalIP 10.1.0.11",
    "InternalIP 2001:db8::11",
  ]);
});
