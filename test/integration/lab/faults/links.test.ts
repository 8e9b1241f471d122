import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { applyFault, type Lab } from "../../../../src/lab/index.ts";
import { ADDRESS, duringFault, plainLab, reaches, snapshot } from "./plain-hosts.ts";

describe("link faults", () => {
  let lab: Lab;

  before(async () => {
    lab = await plainLab();
  });

  after(() => lab?.stop());

  const carrier = async (host: string, link: string): Promise<boolean> =>
    (await lab.host(host).run(["ip", "-o", "link", "show", link])).includes("LOWER_UP");

  describe("cut", () => {
    test("removes the carrier from all of a host's links, keeps its addresses, and leaves other hosts alone", async () => {
      await duringFault(lab, { fault: "cut", host: "c1" }, async () => {
        assert.equal(await carrier("c1", "eth0"), false);
        assert.equal(await carrier("c1", "eth1"), false);
        assert.match(await lab.host("c1").run(["ip", "-o", "addr"]), /203\.0\.113\.11\/32/);
        assert.equal(await reaches(lab, "a", ADDRESS.c1), false);
        assert.equal(await reaches(lab, "a", ADDRESS.c2), true);
      });
      assert.equal(await reaches(lab, "a", ADDRESS.c1), true);
    });

    test("can affect one link and leave the other", async () => {
      await duringFault(lab, { fault: "cut", host: "c1", link: "internet" }, async () => {
        assert.equal(await reaches(lab, "a", ADDRESS.c1), false);
        assert.equal(await reaches(lab, "c2", ADDRESS.c1lan), true);
      });
      await duringFault(lab, { fault: "cut", host: "c1", link: "lan" }, async () => {
        assert.equal(await reaches(lab, "a", ADDRESS.c1), true);
        assert.equal(await reaches(lab, "c2", ADDRESS.c1lan), false);
      });
    });

    test("disconnects a site from the internet, but leaves its LAN working", async () => {
      await duringFault(lab, { fault: "cut", host: "home" }, async () => {
        assert.equal(await reaches(lab, "h1", ADDRESS.a), false);
        assert.equal(await reaches(lab, "h1", ADDRESS.h2), true);
      });
    });

    test("survives a reboot, and healing applies an address that changed meanwhile", async () => {
      const heal = await applyFault(lab, { fault: "cut", host: "b" });
      await applyFault(lab, { fault: "reboot", host: "b" });
      const healAddress = await applyFault(lab, { fault: "address", host: "b", address: "203.0.113.99" });
      assert.equal(await carrier("b", "eth0"), false);
      await heal();
      assert.equal(await reaches(lab, "a", "203.0.113.99"), true);
      await healAddress();
      assert.equal(await reaches(lab, "a", "203.0.113.99"), false);
      assert.equal(await reaches(lab, "a", ADDRESS.b), true);
    });

    test("is rejected for a link that the host does not have", async () => {
      await assert.rejects(applyFault(lab, { fault: "cut", host: "a", link: "lan" }), /it has no such link/);
    });
  });

  test("flap toggles the carrier repeatedly, and healing leaves it up", async () => {
    const seen: boolean[] = [];
    await duringFault(lab, { fault: "flap", host: "b", down: 100, up: 100 }, async () => {
      for (let attempt = 0; attempt < 40; attempt += 1) {
        seen.push(await carrier("b", "eth0"));
        await sleep(20);
      }
      assert.equal(await reaches(lab, "a", ADDRESS.c1), true);
    });
    const changes = seen.filter((up, index) => index > 0 && up !== seen[index - 1]).length;
    assert.ok(changes >= 4, `${changes} changes of carrier`);
    await sleep(300);
    assert.equal(await carrier("b", "eth0"), true);
    assert.equal(await reaches(lab, "a", ADDRESS.b), true);
  });

  test("delete-link deletes the link, and healing does nothing", async () => {
    await lab.host("a").run(["ip", "link", "add", "kilo0", "type", "bridge"]);
    const before = await snapshot(lab);
    const heal = await applyFault(lab, { fault: "delete-link", host: "a" });
    const after = await snapshot(lab);
    assert.ok(before.a?.includes("kilo0") && !after.a?.includes("kilo0"));
    assert.equal(after.b, before.b);
    await heal();
    assert.deepEqual(await snapshot(lab), after);
    await assert.rejects(applyFault(lab, { fault: "delete-link", host: "a" }), /Cannot find device/);
  });
});
