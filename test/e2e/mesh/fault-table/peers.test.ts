/** Peers that are replaced, and Peer endpoints with unreliable DNS names. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { ApiObject } from "../../../../src/lab/control-plane/objects.ts";
import { generateKeyPair } from "../../../../src/lab/hosts/peers/configuration.ts";
import { applyFault } from "../../../../src/lab/index.ts";
import { FaultMesh, PEERS, resetPeers, WITH_PEERS } from "./mesh.ts";
import { TABLE } from "./table.ts";

const THROUGH_LAPTOP = [
  ["laptop", "n2"],
  ["s1", "laptop"],
] as const;
const THROUGH_OFFICE = [
  ["n2", "office"],
  ["office", "s1"],
] as const;

const OTHERS = [
  ["n2", "s1"],
  ["h1", "n2"],
] as const;

const PORT = 51820;

/**
 * Milliseconds. Covers the 30 s until a name is resolved again and the 2 s until a new answer is accepted.
 */
const DNS_WAIT_MS = 40_000;

/** From TEST-NET-2 (RFC 5737): nothing in the lab answers there. */
const elsewhere = (last: number): string => `198.51.100.${last}`;

describe("external peers of a mesh", () => {
  let mesh: FaultMesh;

  before(async () => {
    mesh = await FaultMesh.up({ scenario: WITH_PEERS });
    await mesh.connect();
    for (const name of ["laptop", "office"]) await setDnsEndpoint(mesh, name, `${name}.example`);
    await mesh.waitForFlows([...THROUGH_LAPTOP, ...THROUGH_OFFICE]);
  });

  after(() => mesh?.down());

  test(TABLE["peer-replaced"].fault, async (t) => {
    const before = await mesh.devices();
    const laptop = await mesh.object("Peer", "laptop");
    const flows = { through: THROUGH_LAPTOP, elsewhere: [["n2", "s1"]] } as const;
    await mesh.assertLoss(t, "peer-replaced", flows, async () => {
      for (const [created, deleted] of [
        ["a-laptop", "laptop"],
        ["laptop", "a-laptop"],
      ] as const) {
        await create(mesh, created, laptop);
        await sleep(2_000);
        await remove(mesh, deleted);
        await sleep(2_000);
      }
    });
    assert.deepEqual(resetPeers(before, await mesh.devices()), []);
  });

  test(TABLE["peer-rekeyed"].fault, async (t) => {
    const laptop = await mesh.object("Peer", "laptop");
    const { privateKey, publicKey } = generateKeyPair();
    const flows = { through: THROUGH_LAPTOP, elsewhere: [["n2", "s1"]] } as const;
    await mesh.assertLoss(t, "peer-replaced", flows, async () => {
      await create(mesh, "laptop-rekeyed", laptop, { publicKey });
      await sleep(3_000);
    });
    await mesh.assertLoss(t, "peer-rekeyed", flows, async () => {
      await remove(mesh, "laptop");
      const take = "cat >/run/key && wg set wg0 private-key /run/key";
      await mesh.host("laptop").run(["sh", "-c", take], { input: privateKey });
    });
  });

  test(`${TABLE["name-nowhere"].fault}; ${TABLE["name-many"].fault}; ${TABLE["name-changing"].fault}`, async (t) => {
    await setDnsAnswers(mesh, "changing.example", [[elsewhere(100)]]);
    for (const name of ["nowhere", "changing"]) {
      await create(mesh, name, await mesh.object("Peer", "office"), {
        publicKey: generateKeyPair().publicKey,
        allowedIPs: [`10.5.1.${name.length}/32`],
        endpoint: dnsEndpoint(`${name}.example`),
      });
    }
    await sleep(3_000);
    const before = await mesh.devices();
    const applies = await mesh.metric("kilomesh_applies_total");
    const office = mesh.host("office").resolved.publicAddress ?? "";
    const others = [elsewhere(71), elsewhere(72), elsewhere(250)];
    await setDnsAnswers(mesh, "laptop.example", [[]]);
    await setDnsAnswers(mesh, "office.example", [
      [office, ...others],
      [...others, office],
      [elsewhere(71), office],
    ]);
    await setDnsAnswers(
      mesh,
      "changing.example",
      Array.from({ length: 50 }, (_, turn) => [elsewhere(100 + turn)]),
    );
    await Promise.all([
      mesh.assertLoss(t, "name-nowhere", { through: THROUGH_LAPTOP, elsewhere: [] }, () =>
        sleep(DNS_WAIT_MS),
      ),
      mesh.assertLoss(t, "name-many", { through: THROUGH_OFFICE, elsewhere: [] }, () => sleep(DNS_WAIT_MS)),
      mesh.assertLoss(t, "name-changing", { through: OTHERS, elsewhere: [] }, () => sleep(DNS_WAIT_MS)),
    ]);
    assert.deepEqual(resetPeers(before, await mesh.devices()), []);
    const updates = (await mesh.metric("kilomesh_applies_total")) - applies;
    assert.ok(
      updates <= 3 * mesh.lab.nodes.length,
      `one changing name caused ${updates} host updates in ${DNS_WAIT_MS / 1000} s`,
    );
  });
});

/** @param answers the addresses to return for each successive query */
function setDnsAnswers(
  mesh: FaultMesh,
  name: string,
  answers: readonly (readonly string[])[],
): Promise<unknown> {
  return applyFault(mesh.lab, { fault: "name", name, answers });
}

function dnsEndpoint(name: string): object {
  return { dnsOrIP: { dns: name }, port: PORT };
}

/** Creates a copy of a Peer, with some spec fields overridden. */
async function create(
  mesh: FaultMesh,
  name: string,
  { apiVersion, kind, spec }: ApiObject,
  overrides: object = {},
): Promise<void> {
  await mesh.lab.controlPlane.api.expect("POST", PEERS, {
    apiVersion,
    kind,
    metadata: { name },
    spec: { ...(spec as object), ...overrides },
  });
}

async function remove(mesh: FaultMesh, name: string): Promise<void> {
  await mesh.lab.controlPlane.api.expect("DELETE", `${PEERS}/${name}`);
}

/** Gives a Peer a DNS endpoint that resolves to its host. */
async function setDnsEndpoint(mesh: FaultMesh, peer: string, name: string): Promise<void> {
  const host = mesh.host(peer);
  await host.run(["wg", "set", "wg0", "listen-port", String(PORT)]);
  await setDnsAnswers(mesh, name, [[host.resolved.publicAddress ?? ""]]);
  const patch = { spec: { endpoint: dnsEndpoint(name) } };
  await mesh.lab.controlPlane.api.expect("PATCH", `${PEERS}/${peer}`, patch, "application/merge-patch+json");
}
