import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { INTERNET, makeBlueprint } from "../scenario/blueprint.ts";
import { internetRoutes } from "./internet.ts";

describe("internetRoutes", () => {
  const { links } = makeBlueprint({
    name: "two",
    places: [
      { name: "home", lan: "192.168.1.0/24", nat: { address: "198.51.100.7" }, hosts: [{ name: "h" }] },
    ],
    hosts: [{ name: "a", public: "203.0.113.1" }],
  });
  const uplinks = links.filter((link) => link.near.namespace === INTERNET);

  test("adds one route for each public address", () => {
    assert.deepEqual(internetRoutes(uplinks, new Map()), [
      "route replace 198.51.100.7/32 dev home",
      "route replace 203.0.113.1/32 dev a",
    ]);
  });

  test("sets a path MTU on the route to the uplink and on all routes from it", () => {
    assert.deepEqual(internetRoutes(uplinks, new Map([["a", { bytes: 1300, table: 10_001 }]])), [
      "route replace 198.51.100.7/32 dev home",
      "route replace 198.51.100.7/32 dev home mtu 1300 table 10001",
      "route replace 203.0.113.1/32 dev a mtu 1300",
    ]);
  });
});
