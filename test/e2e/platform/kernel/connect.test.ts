/** `kgctl connect` with kernel WireGuard. The thorough tests, on wireguard-go, are in ../../kgctl. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DEMO_KG_FLAGS, scaledTimeout } from "../../../../src/lab/index.ts";
import { Laptop } from "../../kgctl/laptop.ts";
import { startLab } from "../../kgctl/support.ts";

test("kgctl connect uses kernel WireGuard, and cleans up after a crash and a signal", async (t) => {
  const lab = await startLab(
    {
      name: "kernel-connect",
      places: [
        {
          name: "north",
          lan: "10.1.0.0/24",
          hosts: [
            { name: "north-1", public: "203.0.113.1", role: { kind: "node", podCIDR: "10.244.1.0/24" } },
          ],
        },
      ],
      hosts: [
        { name: "api", public: "203.0.113.200", role: { kind: "control-plane" } },
        { name: "laptop", public: "198.51.100.200" },
      ],
    },
    { wireguard: "kernel" },
  );
  t.after(() => lab.stop());
  const [[pod]] = await Promise.all([
    lab.addPodOnEveryNode(scaledTimeout(30_000)),
    lab.startKg([...DEMO_KG_FLAGS, "--wireguard=kernel"]),
  ]);
  const laptop = new Laptop(lab, "laptop");
  const untouched = await laptop.footprint();

  await (await laptop.connect()).stop("SIGKILL");
  const run = await laptop.connect();
  assert.match(run.output(), /removed kilo0 .* left behind\ndeleted Peer laptop/);
  const [link] = JSON.parse(await laptop.host.run(["ip", "-details", "-json", "link", "show", "kilo0"]));
  assert.equal(link.linkinfo.info_kind, "wireguard");
  await laptop.reaches(pod?.address ?? "");

  await laptop.host.run(["ip", "link", "del", "kilo0"]);
  await run.says(/kilo0 disappeared/);
  await laptop.reaches(pod?.address ?? "");

  assert.equal(await run.stop("SIGINT"), 0, run.output());
  assert.deepEqual(await laptop.footprint(), untouched);
  assert.deepEqual(
    (await lab.controlPlane.objects()).items.map(({ kind }) => kind),
    ["Node"],
  );
});
