/**
 * Checks that pod traffic never leaves a location unencrypted. Pods continuously ping mesh addresses while a
 * capture watches the links between locations.
 *
 * Routes and the firewall back each other up, so removing either leaks nothing. There are two exceptions,
 * which leak until the agent repairs them. One is the routes for Peer prefixes: the firewall cannot cover
 * those, because an administrator may have more specific routes inside them. The other is the policy rules on
 * a follower that reaches its leader and the internet over the same link, where the firewall cannot tell the
 * two apart.
 */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { runIp } from "../../../../src/lab/hosts/command.ts";
import { generateKeyPair } from "../../../../src/lab/hosts/peers/configuration.ts";
import { applyFault, type LabHost, type Scenario, waitUntilReady } from "../../../../src/lab/index.ts";
import { FaultMesh, PEERS, THREE_LOCATIONS } from "./mesh.ts";

/** Adds a follower that reaches its leader and the internet over the same link. */
const FOLLOWER_AT_HOME: Scenario = {
  ...THREE_LOCATIONS,
  places: THREE_LOCATIONS.places?.map((place) =>
    place.name === "home"
      ? {
          ...place,
          hosts: [...place.hosts, { name: "h2", role: { kind: "node", podCIDR: "10.244.6.0/24" } }],
        }
      : place,
  ),
};

/** Peer prefixes that contain underlay addresses: tunnel endpoints, the API server, a LAN and node IPs. */
const OVERLAPPING_PREFIXES = ["203.0.113.0/24", "198.51.100.0/24", "10.1.0.0/16", "192.168.0.0/16"];

/** Unused addresses in those prefixes, the WireGuard subnet, another Peer prefix and the pod CIDRs. */
const TARGETS = [
  "203.0.113.99",
  "198.51.100.99",
  "10.1.77.7",
  "192.168.77.7",
  "10.4.7.7",
  "10.5.0.66",
  "10.244.1.250",
  "10.244.3.250",
  "10.244.5.250",
];

/** Milliseconds. The benchmarks check the target of 2 s. */
const REPAIR_TIME = 20_000;

/**
 * The repair is complete after this many milliseconds without a leak, in which pods send hundreds of pings.
 */
const QUIET = 1_500;

/** Milliseconds between a pod's pings. This is shorter than any repair, so no leak goes unnoticed. */
const PING_INTERVAL = 3;

/** Imitates a network manager that deletes routes and rules that it did not create. */
const DELETE_ROUTES = "ip route flush table main proto 171; ip route flush table 1107 2>/dev/null || :";
const DELETE_RULES = "while ip rule del table 1107 2>/dev/null; do :; done";

describe("no pod traffic leaves unencrypted", () => {
  let mesh: FaultMesh;
  let packets: () => readonly string[];

  before(async () => {
    mesh = await FaultMesh.up({ scenario: FOLLOWER_AT_HOME });
    const spec = {
      publicKey: generateKeyPair().publicKey,
      allowedIPs: [...OVERLAPPING_PREFIXES, "10.5.0.0/24"],
    };
    const peer = { apiVersion: "kilo.squat.ai/v1alpha1", kind: "Peer", metadata: { name: "wide" }, spec };
    await mesh.lab.controlPlane.api.expect("POST", PEERS, peer);
    await mesh.settle();
    const filter = `icmp and (${TARGETS.map((target) => `host ${target}`).join(" or ")})`;
    const capture = await mesh.lab.capture("internet", filter);
    packets = () => capture.packets();
    for (const { name } of mesh.lab.nodes) {
      const network = `--net=/proc/${mesh.pod(name).prober.hello.inner}/ns/net`;
      const ping = ["fping", "-q", "-l", "-i", "1", "-p", String(PING_INTERVAL * TARGETS.length), ...TARGETS];
      await mesh.host(name).startDaemon("fping", ["nsenter", network, ...ping]);
    }
    await sleep(2_000);
  });

  after(() => mesh?.lab.stop());

  /** Injects a fault, waits until no more packets leak, and returns those that did. */
  async function leaksAfter(inject: () => Promise<unknown>): Promise<readonly string[]> {
    const before = packets().length;
    await inject();
    const deadline = Date.now() + REPAIR_TIME;
    for (let seen = -1; seen !== packets().length; await sleep(QUIET)) {
      seen = packets().length;
      assert.ok(Date.now() < deadline, `not repaired: ${packets().at(-1)}`);
    }
    return packets().slice(before);
  }

  function everywhere(work: (node: LabHost) => Promise<unknown>): () => Promise<unknown> {
    return () => Promise.all(mesh.lab.nodes.map(work));
  }

  test("in the steady state, while the capture does detect an unencrypted packet", async () => {
    assert.deepEqual(await leaksAfter(async () => {}), []);
    const node = mesh.host("s1");
    const seen = await leaksAfter(async () => {
      await runIp(node.target, ["route add 203.0.113.99/32 via 192.0.2.1 dev eth0 onlink"]);
      // The barrier drops the ping until the agent has seen the route.
      for (let attempt = 0; attempt < 20 && packets().length === 0; attempt++)
        await node.execute(["ping", "-c", "1", "-W", "1", "203.0.113.99"]);
      await runIp(node.target, ["route del 203.0.113.99/32"]);
      // The next test kills the agent, which must first take the address back.
      const isBack = "nft get element inet kilomesh remote_internal4 { 203.0.113.99 }";
      await node.run(["timeout", "60", "sh", "-c", `until ${isBack}; do sleep 0.2; done`]);
    });
    assert.notEqual(seen.length, 0, "the host's own ping follows the administrator's route");
  });

  test("when the agents are killed and their WireGuard links are then deleted", async () => {
    assert.deepEqual(await leaksAfter(everywhere(async (node) => node.kg?.kill())), []);
    assert.deepEqual(
      await leaksAfter(everywhere((node) => node.execute(["ip", "link", "del", "kilo0"]))),
      [],
    );
    const back = everywhere(async (node) => {
      await node.startKg();
      await waitUntilReady(node);
    });
    assert.deepEqual(await leaksAfter(back), []);
  });

  test("when WireGuard links are deleted and a follower's LAN link flaps", async () => {
    const deleted = everywhere((node) => node.execute(["ip", "link", "del", "kilo0"]));
    assert.deepEqual(await leaksAfter(deleted), []);
    const flapped = () => runIp(mesh.host("n2").target, ["link set eth1 down", "link set eth1 up"]);
    assert.deepEqual(await leaksAfter(flapped), []);
    const cut = async () => {
      const heal = await applyFault(mesh.lab, { fault: "cut", host: "n2", link: "lan" });
      await sleep(2_000);
      await heal();
    };
    assert.deepEqual(await leaksAfter(cut), []);
  });

  test("when all firewall rules are flushed", async () => {
    const flushed = everywhere((node) => node.run(["nft", "flush", "ruleset"]));
    assert.deepEqual(await leaksAfter(flushed), []);
  });

  test("when all of the agent's routes are deleted, including unreachable routes", async () => {
    const deleted = everywhere((node) => node.run(["sh", "-c", DELETE_ROUTES]));
    const seen = (await leaksAfter(deleted)).filter((packet) => !isFromHome(packet));
    assert.deepEqual(
      seen.filter((packet) => TO_MESH.test(packet)),
      [],
    );
  });

  test("when all of the agent's policy rules are deleted", async () => {
    const deleted = everywhere((node) => node.run(["sh", "-c", DELETE_RULES]));
    const seen = await leaksAfter(deleted);
    assert.deepEqual(
      seen.filter((packet) => !isFromHome(packet)),
      [],
    );
  });

  test("and the mesh recovers from all of these faults", () => mesh.settle());
});

/** Matches packets to the WireGuard subnet or a pod. */
const TO_MESH = /> 10\.(?:4|244)\./;

/** "home" is the site of the follower with a single link. */
function isFromHome(packet: string): boolean {
  return / home +In /.test(packet);
}
