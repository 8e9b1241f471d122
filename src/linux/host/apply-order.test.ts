import assert from "node:assert/strict";
import test from "node:test";
import { parsePrefix } from "../../ip/index.ts";
import { type LinkChange, MAIN_TABLE } from "../../mesh/index.ts";
import type { PublicKey } from "../../wireguard/index.ts";
import { generateKey } from "../index.ts";
import { applyInOrder, type MeshResult } from "./apply-order.ts";

interface Options {
  readonly result?: MeshResult;
  /** Whether the device still needs its key. */
  readonly isNew?: boolean;
}

async function orderWith(
  mesh: LinkChange | undefined,
  { result = "configured", isNew = true }: Options = {},
) {
  const order: string[] = [];
  const unexpected = () => assert.fail("the change has no such part");
  const destination = parsePrefix("10.2.0.11/32") ?? assert.fail();
  const route = { kind: "unicast", destination, link: "mesh", table: MAIN_TABLE, metric: 0 } as const;
  await applyInOrder(
    {
      mesh,
      device: {
        listenPort: 51820,
        privateKey: isNew ? generateKey() : undefined,
        peers: [{ kind: "remove", publicKey: "key" as PublicKey }],
      },
      setRoutes: [route],
      removeRoutes: [],
      addRules: [],
      removeRules: [],
    },
    {
      changeMesh: ({ mesh, device }) => {
        if (mesh) order.push("link");
        if (device?.listenPort) order.push("port");
        if (device?.peers.length) order.push("peers");
        return result;
      },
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
  assert.deepEqual(await orderWith(undefined), ["routes", "port", "peers"]);
  assert.deepEqual(await orderWith({ ...UNCHANGED, mtu: 1380 }), ["routes", "link", "port", "peers"]);
});

test("a link is created or set up before the routes that use it, and gets its peers after them", async () => {
  assert.deepEqual(await orderWith({ ...UNCHANGED, create: true }), ["link", "port", "routes", "peers"]);
  assert.deepEqual(await orderWith({ ...UNCHANGED, up: true }), ["link", "port", "routes", "peers"]);
});

test("a device that could not be created or configured gets no peers", async () => {
  for (const result of ["missing", "unconfigured"] as const)
    assert.deepEqual(await orderWith({ ...UNCHANGED, create: true }, { result }), ["link", "port", "routes"]);
});

test("a follower's device has its peers before traffic moves to it", async () => {
  assert.deepEqual(await orderWith({ ...UNCHANGED, up: true }, { isNew: false }), [
    "link",
    "port",
    "peers",
    "routes",
  ]);
});
