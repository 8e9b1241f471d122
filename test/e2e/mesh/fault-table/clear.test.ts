/**
 * Nothing in clear, whatever is taken away: pods send all the time to what belongs to the mesh, and a capture looks at every wire between
 * places. What closes has a second lock behind it, so that there is no moment without, but in two cases, which last until they are repaired:
 * the routes of Peers' prefixes (in these an administrator may have longer routes of his own, so that the firewall cannot judge), and policy
 * rules on a follower whose only link leads to its leader and to the internet (so that the firewall cannot tell one from the other).
 */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { runIp } from "../../../../src/lab/hosts/command.ts";
import { generateKeyPair } from "../../../../src/lab/hosts/peers/configuration.ts";
import { applyFault, type LabHost, type Scenario } from "../../../../src/lab/index.ts";
import { FaultMesh, PEERS, THREE_PLACES, untilReady } from "./mesh.ts";

/** With a follower that has one link only: it reaches its leader and the internet by the same. */
const FOLLOWER_AT_HOME: Scenario = {
  ...THREE_PLACES,
  places: THREE_PLACES.places?.map((place) =>
    place.name === "home"
      ? {
          ...place,
          hosts: [...place.hosts, { name: "h2", role: { kind: "node", podCIDR: "10.244.6.0/24" } }],
        }
      : place,
  ),
};

/** A Peer around what hosts need without the mesh: endpoints of tunnels and the API server, a LAN, internal IPs of nodes. */
const AROUND_THE_UNDERLAY = ["203.0.113.0/24", "198.51.100.0/24", "10.1.0.0/16", "192.168.0.0/16"];

/** In each of its prefixes, in the subnet, in another Peer's prefix, in pod CIDRs: addresses at which nobody is. */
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

/** Milliseconds. Promised are 2 s, which `make prove WHAT=holds` judges. */
const REPAIR_TIME = 20_000;

/** Milliseconds without a packet after which all is repaired: pods send hundreds meanwhile. */
const QUIET = 1_500;

/** Milliseconds between two pings of a pod: fewer than an agent needs to see and repair anything. */
const PING_INTERVAL = 3;

/** All that kg has in the kernel but the device: what a network service deletes that knows only its own. */
const DELETE_ROUTES = "ip route flush table main proto 171; ip route flush table 1107";
const DELETE_RULES = "while ip rule del table 1107 2>/dev/null; do :; done";

describe("nothing that pods send leaves in clear", () => {
  let mesh: FaultMesh;
  let packets: () => readonly string[];

  before(async () => {
    mesh = await FaultMesh.up({ scenario: FOLLOWER_AT_HOME });
    const spec = {
      publicKey: generateKeyPair().publicKey,
      allowedIPs: [...AROUND_THE_UNDERLAY, "10.5.0.0/24"],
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

  /** Does something and gives it time to be repaired; after that nothing may be seen any more. Tells what was seen meanwhile. */
  async function seenAfter(happen: () => Promise<unknown>): Promise<readonly string[]> {
    const before = packets().length;
    await happen();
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

  test("at rest, and the capture would have seen one", async () => {
    assert.deepEqual(await seenAfter(async () => {}), []);
    const node = mesh.host("s1");
    const seen = await seenAfter(async () => {
      await runIp(node.site, ["route add 10.244.99.0/24 via 192.0.2.1 dev eth0 onlink"]);
      await node.execute(["ping", "-c", "1", "-W", "0.2", "203.0.113.99"]);
    });
    assert.equal(seen.length, 1, "the host itself may");
  });

  test("agents are killed, then tunnel processes: nobody is there to repair anything", async () => {
    assert.deepEqual(await seenAfter(everywhere(async (node) => node.kg?.kill())), []);
    assert.deepEqual(await seenAfter(everywhere((node) => node.execute(["ip", "link", "del", "kilo0"]))), []);
    const back = everywhere(async (node) => {
      await node.startKg();
      await untilReady(node);
    });
    assert.deepEqual(await seenAfter(back), []);
  });

  test("mesh links are deleted, and links to leaders set down and up", async () => {
    const deleted = everywhere((node) => node.execute(["ip", "link", "del", "kilo0"]));
    assert.deepEqual(await seenAfter(deleted), []);
    const flapped = () => runIp(mesh.host("n2").site, ["link set eth1 down", "link set eth1 up"]);
    assert.deepEqual(await seenAfter(flapped), []);
    const cut = async () => {
      const heal = await applyFault(mesh.lab, { fault: "cut", host: "n2", link: "lan" });
      await sleep(2_000);
      await heal();
    };
    assert.deepEqual(await seenAfter(cut), []);
  });

  test("all firewall rules are flushed", async () => {
    const flushed = everywhere((node) => node.run(["nft", "flush", "ruleset"]));
    assert.deepEqual(await seenAfter(flushed), []);
  });

  test("all routes of kg are deleted, unreachable ones too", async () => {
    const deleted = everywhere((node) => node.run(["sh", "-c", DELETE_ROUTES]));
    const seen = (await seenAfter(deleted)).filter((packet) => !isOfHome(packet));
    assert.deepEqual(
      seen.filter((packet) => TO_MESH.test(packet)),
      [],
    );
  });

  test("all policy rules of kg are deleted", async () => {
    const deleted = everywhere((node) => node.run(["sh", "-c", DELETE_RULES]));
    const seen = await seenAfter(deleted);
    assert.deepEqual(
      seen.filter((packet) => !isOfHome(packet)),
      [],
    );
  });

  test("the mesh is whole again after all that", () => mesh.settle());
});

/** To the subnet or a pod. */
const TO_MESH = /> 10\.(?:4|244)\./;

/** Where the follower with the single link is. */
function isOfHome(packet: string): boolean {
  return / home +In /.test(packet);
}
