/** The cluster-wide default, access that expires, and `kgctl connect`. The tests run in order. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { applyFault, scaledTimeout, waitUntilSettled } from "../../../src/lab/index.ts";
import { read } from "../../repo/checks/sources.ts";
import { Laptop } from "../kgctl/laptop.ts";
import { kgctlOutput } from "../kgctl/support.ts";
import { eventually } from "../mesh/networks/support.ts";
import { AccessMesh, SERVICE } from "./support.ts";

describe("a cluster with --peer-access=mesh", () => {
  let mesh: AccessMesh;
  const allBut = (...names: string[]) => Object.keys(mesh.targets).filter((name) => !names.includes(name));

  before(async () => {
    mesh = await AccessMesh.start("--peer-access=mesh");
  });
  after(() => mesh?.network.stop());

  test("a Peer without a list reaches only pods, nodes and Services", async (t) => {
    t.after((await mesh.addPeer("ordinary", [])).down);
    await mesh.assertReaches(allBut("lan", "linkLocal", "internet"));
  });

  test("--all-traffic adds the internet, but not the gateway's LAN", async (t) => {
    t.after((await mesh.addPeer("travel", ["--all-traffic", "--via=a1"], false)).down);
    await mesh.assertReaches(allBut("lan", "linkLocal"));
  });

  test("the contractor of docs/recipes reaches only the database", async (t) => {
    const command = /^kgctl peer add (\S+) (.*) --file \S+$/m.exec(read("docs/recipes/contractor.md"));
    const [, name = "", flags = ""] = command ?? assert.fail("the recipe adds no Peer");
    const { down } = await mesh.addPeer(name, flags.split(" "), false);
    t.after(() => down().then(() => kgctlOutput(mesh.lab, "peer", "remove", name)));
    const inTunnel = allBut("lan", "linkLocal", "internet");
    await eventually(async () => assert.deepEqual(await mesh.reached(inTunnel), ["service4"]));
    assert.match(
      await kgctlOutput(mesh.lab, "peer", "list"),
      /^contractor .* 10\.96\.4\.7:5432\/tcp \(expiry /m,
    );
  });

  test("access ends on time while the agent and the API server are down", async (t) => {
    const flags = [`--allow=${SERVICE[0]}:5432/tcp`, "--via=a1", `--expires=${scaledTimeout(20_000)}ms`];
    const { down, stderr } = await mesh.addPeer("guest", flags, false);
    t.after(down);
    const end = Date.parse(/access ends at (\S+)\./.exec(stderr)?.[1] ?? "");
    const heals = [
      await applyFault(mesh.lab, { fault: "stop", host: "a1" }),
      await applyFault(mesh.lab, { fault: "api-away" }),
    ];
    const reaches = async () => (await mesh.reached(["service4"])).length > 0;
    assert.equal(await reaches(), true);
    await sleep(end - Date.now());
    assert.equal(await reaches(), false);
    for (const heal of heals.reverse()) await heal();
    assert.match(
      await kgctlOutput(mesh.lab, "peer", "list"),
      /^guest +no .* nothing .*\n[\s\S]*Peer guest: expired at/m,
    );
    await eventually(async () => {
      const allowedIPs = await mesh.network.sh("a1", "wg show kilo0 allowed-ips");
      assert.equal(allowedIPs.match(/10\.5\.0\./g)?.length, 2);
    });
  });

  test("under kgctl connect, a connection to an allowed pod survives a failover", async () => {
    await waitUntilSettled(mesh.lab.nodes, { paths: [], leaders: ["a1"] });
    const { addresses } = mesh.pod;
    const run = await new Laptop(mesh.lab, "laptop").connect(`--allow=${addresses.join(",")}`);
    const isAllowed = () =>
      eventually(async () =>
        assert.deepEqual(await mesh.reached(["backend4", "backend6", "remotePod4", "node"]), [
          "backend4",
          "backend6",
        ]),
      );
    await isAllowed();
    const prober = await mesh.laptop.prober();
    for (const address of addresses) assert.equal((await prober.connection("open", address, 5_000)).ok, true);
    // As with kube-proxy, the new gateway drops what conntrack finds invalid.
    await applyFault(mesh.lab, { fault: "drop-invalid", host: "a2" });
    await applyFault(mesh.lab, { fault: "power-off", host: "a1" });
    await isAllowed();
    for (const address of addresses) {
      const { ok, reason } = await prober.connection("close", address, 30_000);
      assert.equal(ok, true, reason);
    }
    assert.equal(await run.stop("SIGINT"), 0, run.output());
  });
});
