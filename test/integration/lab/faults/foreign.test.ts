import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { applyFault, type Lab } from "../../../../src/lab/index.ts";
import { ADDRESS, duringFault, plainLab, reaches } from "./plain-hosts.ts";

describe("interference on a host", () => {
  let lab: Lab;

  before(async () => {
    lab = await plainLab();
    // Route c2's traffic to b through c1, so that c1 forwards packets.
    await lab.host("c2").run(["ip", "route", "add", ADDRESS.b, "via", ADDRESS.c1lan, "dev", "eth1"]);
    await lab
      .host("c1")
      .run([
        "sh",
        "-c",
        "nft add table ip masq; nft 'add chain ip masq out { type nat hook postrouting priority 100; }'; nft add rule ip masq out oifname eth0 masquerade",
      ]);
    assert.equal(await reaches(lab, "c2", ADDRESS.b), true);
  });

  after(() => lab?.stop());

  for (const fault of ["drop-forwarding", "foreign-policy"] as const) {
    test(`${fault}: the host stops forwarding, but its own traffic works`, async () => {
      await duringFault(lab, { fault, host: "c1" }, async () => {
        assert.equal(await reaches(lab, "c2", ADDRESS.b), false);
        assert.equal(await reaches(lab, "c1", ADDRESS.b), true);
        assert.equal(await reaches(lab, "a", ADDRESS.c1), true);
        assert.equal(await reaches(lab, "c2", ADDRESS.c1lan), true);
      });
      assert.equal(await reaches(lab, "c2", ADDRESS.b), true);
    });
  }

  test("foreign-route diverts traffic, and healing tolerates a route that is already gone", async () => {
    const route = `${ADDRESS.a}/32 via ${ADDRESS.c2lan} dev eth1`;
    await duringFault(lab, { fault: "foreign-route", host: "c1", route }, async () => {
      assert.match(await lab.host("c1").run(["ip", "route", "get", ADDRESS.a]), /via 10\.1\.0\.12 dev eth1/);
      assert.match(await lab.host("c2").run(["ip", "route", "get", ADDRESS.a]), /dev eth0/);
    });
    const heal = await applyFault(lab, { fault: "foreign-route", host: "c1", route });
    await lab.host("c1").run(["ip", "route", "del", ADDRESS.a]);
    await heal();
    await assert.rejects(
      applyFault(lab, { fault: "foreign-route", host: "c1", route: "nonsense" }),
      /ip route add/,
    );
  });

  test("foreign-route replaces an existing route only with replace: true", async () => {
    const host = lab.host("c1");
    await host.run(["ip", "route", "add", "10.99.0.0/24", "via", ADDRESS.c2lan]);
    const spec = { fault: "foreign-route", host: "c1", route: "10.99.0.0/24 dev eth0" } as const;
    await assert.rejects(applyFault(lab, spec), /File exists/);
    const heal = await applyFault(lab, { ...spec, replace: true });
    assert.match(await host.run(["ip", "route", "show", "10.99.0.0/24"]), /dev eth0/);
    await heal();
    assert.equal(await host.run(["ip", "route", "show", "10.99.0.0/24"]), "");
  });

  test("delete-route deletes only the given route", async () => {
    const host = lab.host("c1");
    for (const route of ["10.98.0.0/24", "10.98.1.0/24"])
      await host.run(["ip", "route", "add", route, "via", ADDRESS.c2lan]);
    await (await applyFault(lab, { fault: "delete-route", host: "c1", route: "10.98.0.0/24" }))();
    const left = await host.run(["ip", "route", "show", "root", "10.98.0.0/16"]);
    assert.match(left, /^10\.98\.1\.0\/24 [^\n]*\n$/);
    await host.run(["ip", "route", "del", "10.98.1.0/24"]);
    await assert.rejects(
      applyFault(lab, { fault: "delete-route", host: "c1", route: "10.98.0.0/24" }),
      /No such process/,
    );
  });

  test("foreign-rule sends packets to another routing table", async () => {
    const rule = `to ${ADDRESS.a} lookup 77 priority 10`;
    await lab.host("c1").run(["ip", "route", "add", "unreachable", "default", "table", "77"]);
    await duringFault(lab, { fault: "foreign-rule", host: "c1", rule }, async () => {
      assert.equal(await reaches(lab, "c1", ADDRESS.a), false);
      assert.equal(await reaches(lab, "c1", ADDRESS.b), true);
    });
    assert.equal(await reaches(lab, "c1", ADDRESS.a), true);
  });

  test("flush-firewall removes all rules, on that host only", async () => {
    await lab.host("c2").run(["nft", "add", "table", "ip", "kept"]);
    const heal = await applyFault(lab, { fault: "flush-firewall", host: "c1" });
    await heal();
    assert.equal(await lab.host("c1").run(["nft", "list", "ruleset"]), "");
    assert.match(await lab.host("c2").run(["nft", "list", "ruleset"]), /table ip kept/);
  });
});
