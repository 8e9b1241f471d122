import assert from "node:assert/strict";
import test from "node:test";
import { parsePrefix } from "../../ip/index.ts";
import { type LinkChange, MAIN_TABLE, NO_CHANGES } from "../../mesh/index.ts";
import type { PublicKey } from "../../wireguard/index.ts";
import { generateKey } from "../index.ts";
import { type ApplySteps, applyInOrder, type MeshResult } from "./apply-order.ts";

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

test("access lists are written between the addresses that Peers lose and those that they gain", async () => {
  const named = (name: string) => ({ peers: [{ kind: "remove", publicKey: name as PublicKey } as const] });
  const changes = {
    ...NO_CHANGES,
    firewall: { kind: "elements", sets: [] },
    access: { first: named("first"), ifFirewallFails: named("fallback") },
    device: named("rest"),
  } as const;
  const orderIf = async (failing?: string) => {
    const order: string[] = [];
    const works = (step: string) => order.push(step) > 0 && step !== failing;
    const steps: Partial<ApplySteps> = {
      changeMesh: ({ device }) => (works(device?.peers[0]?.publicKey ?? "") ? "configured" : "unconfigured"),
      changeFirewall: () => works("firewall"),
    };
    await applyInOrder(changes, steps as ApplySteps);
    return order;
  };
  assert.deepEqual(await orderIf(), ["first", "firewall", "rest"]);
  assert.deepEqual(await orderIf("firewall"), ["first", "firewall", "fallback"]);
  assert.deepEqual(await orderIf("first"), ["first", "fallback"]);
});
