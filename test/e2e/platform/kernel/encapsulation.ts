/** `--encapsulate=always`, Kilo's default: inside a location pods' packets travel in IPIP, which only a real kernel has. */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import type { DemoMesh } from "../../../../bench/mesh/demo-mesh.ts";
import {
  allPairs,
  applyFault,
  crossPairs,
  DEMO_KG_FLAGS,
  describeFailures,
  type Lab,
  type LabHost,
  type Path,
  type Pod,
  patient,
  waitForPaths,
} from "../../../../src/lab/index.ts";

/** On the wire of a location: packets of pods as they are, and in IPIP. */
const PLAIN = "net 10.244.0.0/16";
const WRAPPED = "proto 4";

/** @param meshOf gives the demo's mesh, which stands. Its two northern nodes are neighbours, and get the flag. */
export function describeEncapsulation(meshOf: () => DemoMesh): void {
  describe("pods' packets inside a location, encapsulated", () => {
    let lab: Lab;
    let neighbours: readonly LabHost[];
    let pods: readonly Pod[];
    let paths: readonly Path[];

    const restartAll = async (encapsulate: string) => {
      const flags = DEMO_KG_FLAGS.map((flag) =>
        flag === "--encapsulate=never" ? `--encapsulate=${encapsulate}` : flag,
      );
      for (const node of neighbours) {
        await node.stopKg();
        await node.startKg({ flags: ["--wireguard=kernel", "--resync-period=3s", ...flags] });
      }
    };

    before(async () => {
      const mesh = meshOf();
      ({ lab } = mesh);
      neighbours = ["north-1", "north-2"].map((name) => lab.host(name));
      pods = ["north-1", "north-2", "south-1"].map((name) => mesh.pod(name));
      const hosts = await Promise.all(neighbours.map((node) => lab.hostEnd(node)));
      paths = [...allPairs(pods), ...crossPairs(pods, hosts), ...crossPairs(hosts, pods)];
      await restartAll("always");
    });

    const allPathsAreOk = async () =>
      assert.equal(describeFailures(await waitForPaths(paths, { deadline: 30_000 })), "");

    /** How many packets of either kind are on north's wire while one pod there calls the other. */
    const onTheWire = async () => {
      const [from, to] = pods;
      assert.ok(from !== undefined && to !== undefined);
      const captures = [await lab.capture("north", PLAIN), await lab.capture("north", WRAPPED)];
      const { ok } = await from.prober.pings(to.address, from.mtu, 5_000);
      assert.equal(ok, true);
      const [plain = [], wrapped = []] = await Promise.all(captures.map((capture) => capture.stop()));
      return { plain: plain.length > 0, wrapped: wrapped.length > 0 };
    };

    /** Until agents have taken up what they were started with, paths are ok the old way. */
    const untilOnTheWire = (wanted: Awaited<ReturnType<typeof onTheWire>>) =>
      waitUntil(`on the wire is ${JSON.stringify(wanted)}`, async () =>
        isDeepStrictEqual(await onTheWire().catch(() => undefined), wanted),
      );

    test("all paths come up, and on the wire is no pod's packet but in IPIP", async () => {
      await untilOnTheWire({ plain: false, wrapped: true });
      await allPathsAreOk();
    });

    test("what somebody else sends in IPIP is dropped, though it names a pod of the location", async () => {
      const [north1, north2] = [lab.host("north-1"), lab.host("north-2")];
      const stranger = "10.1.0.99";
      // A device beside kg's, with an address that is no node's.
      await north2.run(["ip", "addr", "add", `${stranger}/32`, "dev", "lo"]);
      await north2.run([
        "ip",
        "link",
        "add",
        "forged",
        "type",
        "ipip",
        "local",
        stranger,
        "remote",
        north1.address,
      ]);
      await north2.run(["ip", "link", "set", "forged", "up"]);
      await north2.run(["ip", "route", "add", "198.51.100.77/32", "dev", "forged"]);
      assert.equal(await droppedBy(north1), 0);
      await north2.execute(["ping", "-c", "3", "-i", "0.2", "-W", "1", "198.51.100.77"]);
      assert.equal(await droppedBy(north1), 3);
      await north2.run(["ip", "link", "del", "forged"]);
    });

    test("somebody deletes the device: it is made again", async () => {
      await applyFault(lab, { fault: "delete-link", host: "north-1", link: "kilo-ipip" });
      await waitUntil("the device is there", async () => (await tunnelOf(lab.host("north-1"))) !== "");
      await allPathsAreOk();
    });

    test("with crosssubnet neighbours in one subnet reach each other's pods plainly, and with never the device is down", async () => {
      for (const encapsulate of ["crosssubnet", "never"]) {
        await restartAll(encapsulate);
        await untilOnTheWire({ plain: true, wrapped: false });
        await allPathsAreOk();
      }
      await waitUntil("the device is down", async () =>
        (await tunnelOf(lab.host("north-1"))).includes("state DOWN"),
      );
    });

    test("clean-up takes the device away", async () => {
      const node = lab.host("north-2");
      await node.stopKg();
      const { stdout } = await node.execute([resolve("bin/kg"), "clean-up", `--hostname=${node.name}`]);
      assert.match(stdout, /IPIP link kilo-ipip/);
      assert.equal(await tunnelOf(node), "");
    });
  });
}

/** What `ip link` says of the encapsulation device; empty: there is none. */
async function tunnelOf(node: LabHost): Promise<string> {
  return (await node.execute(["ip", "-o", "link", "show", "kilo-ipip"])).stdout;
}

/** Packets that the rule against strangers has dropped. */
async function droppedBy(node: LabHost): Promise<number> {
  const { stdout } = await node.execute(["nft", "list", "chain", "inet", "kilomesh", "input"]);
  return Number(/packets (\d+)/.exec(stdout)?.[1]);
}

async function waitUntil(what: string, holds: () => Promise<boolean>): Promise<void> {
  const end = Date.now() + patient(20_000);
  while (!(await holds())) {
    assert.ok(Date.now() < end, `still not so: ${what}`);
    await sleep(200);
  }
}
