/** Tests `--encapsulate=always`, Kilo's default, which needs a kernel with IPIP. */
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
  scaledTimeout,
  waitForPaths,
} from "../../../../src/lab/index.ts";

/** Capture filters for plain pod packets and for IPIP. */
const PLAIN = "net 10.244.0.0/16";
const WRAPPED = "proto 4";

/** @param meshOf returns the running demo mesh. The tests change the flag on the two nodes in "north". */
export function describeEncapsulation(meshOf: () => DemoMesh): void {
  describe("IPIP encapsulation inside a location", () => {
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
      const hosts = await Promise.all(neighbours.map((node) => lab.hostPathEnd(node)));
      paths = [...allPairs(pods), ...crossPairs(pods, hosts), ...crossPairs(hosts, pods)];
      await restartAll("always");
    });

    const allPathsAreOk = async () =>
      assert.equal(describeFailures(await waitForPaths(paths, { deadline: 30_000 })), "");

    /** Which kinds of packet appear on the LAN while one pod pings its neighbour. */
    const onTheWire = async () => {
      const [from, to] = pods;
      assert.ok(from !== undefined && to !== undefined);
      const captures = [await lab.capture("north", PLAIN), await lab.capture("north", WRAPPED)];
      const { ok } = await from.prober.pings(to.address, from.mtu, 5_000);
      assert.equal(ok, true);
      const [plain = [], wrapped = []] = await Promise.all(captures.map((capture) => capture.stop()));
      return { plain: plain.length > 0, wrapped: wrapped.length > 0 };
    };

    /** Path checks alone would pass on the old configuration, before the restarted agents have reconciled. */
    const untilOnTheWire = (expected: Awaited<ReturnType<typeof onTheWire>>) =>
      waitUntil(`the capture shows ${JSON.stringify(expected)}`, async () =>
        isDeepStrictEqual(await onTheWire().catch(() => undefined), expected),
      );

    test("all paths work, and pod packets appear on the LAN only inside IPIP", async () => {
      await untilOnTheWire({ plain: false, wrapped: true });
      await allPathsAreOk();
    });

    test("IPIP packets from an address that belongs to no node are dropped", async () => {
      const [north1, north2] = [lab.host("north-1"), lab.host("north-2")];
      const foreignAddress = "10.1.0.99";
      // Add a second IPIP link whose source address belongs to no node.
      await north2.run(["ip", "addr", "add", `${foreignAddress}/32`, "dev", "lo"]);
      await north2.run([
        "ip",
        "link",
        "add",
        "forged",
        "type",
        "ipip",
        "local",
        foreignAddress,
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

    test("a deleted IPIP link is re-created", async () => {
      await applyFault(lab, { fault: "delete-link", host: "north-1", link: "kilo-ipip" });
      await waitUntil("the IPIP link exists", async () => (await tunnelOf(lab.host("north-1"))) !== "");
      await allPathsAreOk();
    });

    test("crosssubnet does not encapsulate inside a subnet, and never also sets the link down", async () => {
      for (const encapsulate of ["crosssubnet", "never"]) {
        await restartAll(encapsulate);
        await untilOnTheWire({ plain: true, wrapped: false });
        await allPathsAreOk();
      }
      await waitUntil("the IPIP link is down", async () =>
        (await tunnelOf(lab.host("north-1"))).includes("state DOWN"),
      );
    });
  });
}

/** Removes the mesh from a node that has an IPIP link. */
export async function assertCleanUpRemovesLink(node: LabHost): Promise<void> {
  await node.stopKg();
  const { stdout } = await node.execute([resolve("bin/kg"), "clean-up", `--hostname=${node.name}`]);
  assert.match(stdout, /IPIP link kilo-ipip/);
  assert.equal(await tunnelOf(node), "");
}

/** Returns the `ip link` line of the IPIP link, or an empty string if there is none. */
async function tunnelOf(node: LabHost): Promise<string> {
  return (await node.execute(["ip", "-o", "link", "show", "kilo-ipip"])).stdout;
}

/** Reads the counter of the rule that drops IPIP from unknown sources. */
async function droppedBy(node: LabHost): Promise<number> {
  const { stdout } = await node.execute(["nft", "list", "chain", "inet", "kilomesh", "input"]);
  return Number(/packets (\d+)/.exec(stdout)?.[1]);
}

async function waitUntil(what: string, condition: () => Promise<boolean>): Promise<void> {
  const end = Date.now() + scaledTimeout(20_000);
  while (!(await condition())) {
    assert.ok(Date.now() < end, `timed out waiting until ${what}`);
    await sleep(200);
  }
}
