import assert from "node:assert/strict";
import test from "node:test";
import { parsePrefix } from "../../ip/index.ts";
import { type LinkChange, MAIN_TABLE } from "../../mesh/index.ts";
import { applyInOrder } from "./apply-order.ts";

async function orderWith(mesh: LinkChange | undefined): Promise<string[]> {
  const order: string[] = [];
  const unexpected = () => assert.fail("the change has no such part");
  const destination = parsePrefix("10.2.0.11/32") ?? assert.fail();
  const route = { kind: "unicast", destination, link: "mesh", table: MAIN_TABLE, metric: 0 } as const;
  await applyInOrder(
    { mesh, setRoutes: [route], removeRoutes: [], addRules: [], removeRules: [] },
    {
      changeMesh: () => order.push("device") > 0,
      setRoutes: () => order.push("routes"),
      changeTunnel: unexpected,
      changeVxlan: unexpected,
      setAddresses: unexpected,
      addRules: unexpected,
      changeFirewall: unexpected,
      removeRoutes: unexpected,
      removeRules: unexpected,
      writeCni: unexpected,
    },
  );
  return order;
}

const UNCHANGED = { create: false, addAddresses: [], removeAddresses: [] };

test("the route back to a new node exists before the device accepts its packets", async () => {
  assert.deepEqual(await orderWith(undefined), ["routes", "device"]);
  assert.deepEqual(await orderWith({ ...UNCHANGED, mtu: 1380 }), ["routes", "device"]);
});

test("a link is created or set up before the routes that use it", async () => {
  assert.deepEqual(await orderWith({ ...UNCHANGED, create: true }), ["device", "routes"]);
  assert.deepEqual(await orderWith({ ...UNCHANGED, up: true }), ["device", "routes"]);
});
