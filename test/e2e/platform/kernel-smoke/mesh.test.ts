/** A smoke test of kernel WireGuard, which most users run. The thorough tests are in ../kernel. */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { test } from "node:test";
import {
  allPairs,
  DEMO_KG_FLAGS,
  describeFailures,
  Lab,
  scaledTimeout,
  waitForPaths,
} from "../../../../src/lab/index.ts";
import { twoLocations } from "../../mesh/lab/two-locations.ts";

test("pods in two locations reach each other over kernel WireGuard", async (t) => {
  const lab = await Lab.start(twoLocations("kernel-smoke"), {
    program: resolve("dist/lab.cjs"),
    kg: [resolve("bin/kg")],
    wireguard: "kernel",
  });
  t.after(() => lab.stop());
  const [pods] = await Promise.all([
    lab.addPodOnEveryNode(scaledTimeout(30_000)),
    lab.startKg([...DEMO_KG_FLAGS, "--wireguard=kernel"]),
  ]);
  assert.equal(describeFailures(await waitForPaths(allPairs(pods), { deadline: 60_000 })), "");

  for (const node of lab.nodes) {
    const [link] = JSON.parse(await node.run(["ip", "-details", "-stats", "-json", "link", "show", "kilo0"]));
    assert.equal(link.linkinfo.info_kind, "wireguard");
    // Checking a path sends 1 MB over TCP.
    assert.ok(link.stats64.rx.bytes > 1_000_000, `${node.name} received ${link.stats64.rx.bytes} bytes`);
  }
});
