import assert from "node:assert/strict";
import { test } from "node:test";
import { address, planInput, prefix, twoLocations } from "../../mesh/fixtures.test-kit.ts";
import { readAccessList } from "../../mesh/index.ts";
import { accessFor, accessWarnings } from "./access.ts";

const ANY = planInput("");
const MESH = planInput("", { options: { peerAccess: "mesh" } });
const NONE = { allow: [], expires: undefined };
const DNS = [address("10.96.0.10")];

test("a Peer that needs no list of its own stays readable for every agent", () => {
  assert.equal(accessFor(NONE, MESH, DNS), undefined);
  assert.equal(accessFor({ ...NONE, allTraffic: true }, ANY, DNS), undefined);
});

test("--all-traffic and --dns add what they need to a list", () => {
  assert.deepEqual(accessFor({ ...NONE, allTraffic: true }, MESH), { allow: ["mesh", "internet"] });
  assert.deepEqual(accessFor({ ...NONE, allow: readAccessList(["10.0.0.7"]).allow }, ANY, DNS), {
    allow: ["10.0.0.7", "10.96.0.10:53/udp", "10.96.0.10:53/tcp"],
  });
});

test("an expiry counts from the API server's time", () => {
  assert.deepEqual(accessFor({ ...NONE, expires: 3_600_000 }, ANY), { expires: "2023-11-14T23:13:20Z" });
});

test("warns of agents without access lists, and of a Service range that the agents do not know", () => {
  const nodes = twoLocations({ a2: { kilo: true }, b1: { version: "0.1.0+level3" } });
  assert.match(
    accessWarnings({ allow: [] }, [], { ...ANY, nodes }).join(),
    /agents on a2, b1 have no access lists/,
  );
  assert.deepEqual(accessWarnings(undefined, [], { ...ANY, nodes }), []);
  assert.match(
    accessWarnings(undefined, [prefix("10.96.0.0/12")], MESH).join(),
    /not in the agents' mesh.serviceCIDRs/,
  );
});
