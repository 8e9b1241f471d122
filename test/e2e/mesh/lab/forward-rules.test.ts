/** `--iptables-forward-rules`, and the documented alternative for Docker. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { DEMO_KG_FLAGS, type Lab, type Path, waitUntilClosed } from "../../../../src/lab/index.ts";
import { pollUntil } from "../../../../src/lab/wait.ts";
import { assertPaths, IPTABLES, startAgents, startDroppingHosts } from "./dropping-hosts.ts";

/** These tests break the leaders' forwarding and expect it to be repaired, so no standby may take over first. */
const FLAGS = [...DEMO_KG_FLAGS, "--resync-period=4s", "--failover-timeout=10m"];

describe("hosts that drop forwarded packets", () => {
  let lab: Lab;
  let paths: Path[];

  const sh = (host: string, script: string) => lab.host(host).run(["sh", "-ec", script]);
  const between = (from: string, to: string) =>
    paths.filter((path) => path.from.name === from && path.to.name === to);

  async function untilDrops(host: string, count: number): Promise<void> {
    const metrics = () => sh(host, "curl -s --noproxy '*' 127.0.0.1:1107/metrics || true");
    const isReported = async () => (await metrics()).includes(`\nkilomesh_foreign_forward_drops ${count}\n`);
    assert.ok(
      await pollUntil(isReported, { timeoutMs: 30_000, intervalMs: 200 }),
      `${host} reports ${count} drops`,
    );
  }

  before(async () => {
    lab = await startDroppingHosts();
    paths = await startAgents(lab, [...FLAGS, "--iptables-forward-rules"]);
  });

  after(() => lab?.stop());

  test("all paths work, and no agent reports a drop", async () => {
    await assertPaths(paths);
    for (const host of Object.keys(IPTABLES)) await untilDrops(host, 0);
  });

  test("pods on one bridge reach each other through iptables", async () => {
    for (const name of ["a1", "a2"]) {
      const host = lab.host(name);
      await sh(name, "echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables");
      const [from] = host.pods;
      assert.ok(from);
      await assertPaths([{ from, to: await host.addPod(`second-${name}`) }]);
    }
  });

  test("a neighbour reaches a follower's pod through the leader", async () => {
    await sh("neighbour", "ip route add 10.244.12.0/24 via 10.1.0.11; ping -c1 -w30 10.244.12.2");
  });

  test("a leader does not become a router for its neighbours", async () => {
    await sh(
      "neighbour",
      "ip route add 203.0.113.100 via 10.1.0.11; ip route add 10.244.21.0/24 via 10.1.0.11",
    );
    await sh("a1", "iptables-nft -Z FORWARD");
    await sh("neighbour", "for to in 203.0.113.100 10.244.21.2; do ping -c1 -W0.3 $to || true; done");
    assert.match(await sh("a1", "iptables-nft -nvL FORWARD"), /policy DROP 2 packets/);
  });

  test("the rules return after a firewall reload, and a network policy still applies", async () => {
    for (const name of ["a1", "b1"] as const)
      await sh(name, `${IPTABLES[name]} -w -F; ${IPTABLES[name]} -w -X`);
    const path = between("a2", "b2");
    assert.equal(path.length, 1);
    await assertPaths(path);
    await sh("b1", "iptables-legacy -w -A FORWARD -s 10.1.0.12 -j DROP");
    assert.deepEqual(await waitUntilClosed(path, { deadline: 30_000 }), []);
    await sh("b1", "iptables-legacy -w -D FORWARD -s 10.1.0.12 -j DROP");
  });

  test("without the flag the rules are removed, and the documented rules for Docker replace them", async () => {
    const documented =
      readFileSync("docs/operate/alerts.md", "utf8").match(/^ +iptables .*DOCKER-USER.*/gm) ?? [];
    for (const name of ["a1", "b1"] as const) {
      const [host, program] = [lab.host(name), IPTABLES[name]];
      const add = (lines: string[]) =>
        sh(name, lines.join("\n").replaceAll("iptables ", `${program} -w `).replaceAll("10.42.", "10.244."));
      await host.stopKg();
      await add(["iptables -N DOCKER-USER", "iptables -I FORWARD -j DOCKER-USER"]);
      // Rules for pods alone leave the traffic of nodes blocked, so they must not clear the alert.
      await add(documented.filter((line) => !line.includes("kilo0")));
      await host.startKg({ flags: FLAGS });
      await untilDrops(name, 1);
      assert.doesNotMatch(await sh(name, `${program} -w -S`), /KILOMESH/);
      await add(documented.filter((line) => line.includes("kilo0")));
      // The agent would check again by itself, but only after a minute.
      await sh(name, "nft add table ip unrelated");
      await untilDrops(name, 0);
    }
    await assertPaths(paths);
  });

  test("kg clean-up removes the rules", async () => {
    for (const name of ["a2", "b2"] as const) {
      const host = lab.host(name);
      await host.stopKg();
      assert.match(await host.run([...host.kgCommand, "clean-up", ...host.kgFlags]), /removed kg's chains/);
      assert.doesNotMatch(await sh(name, `${IPTABLES[name]} -S`), /KILOMESH/);
    }
  });
});
