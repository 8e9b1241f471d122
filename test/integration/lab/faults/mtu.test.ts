import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { applyFault, type Lab } from "../../../../src/lab/index.ts";
import { ADDRESS, duringFault, plainLab, reaches } from "./plain-hosts.ts";

describe("mtu", () => {
  let lab: Lab;

  before(async () => {
    lab = await plainLab();
  });

  after(() => lab?.stop());

  /** Returns the output of ping. `do` sets the DF bit, and `dont` allows fragmentation. */
  const ping = async (from: string, to: string, bytes: number, fragment: "do" | "dont"): Promise<string> => {
    const command = ["ping", "-c", "2", "-i", "0.2", "-W", "2", "-M", fragment, "-s", String(bytes - 28), to];
    return (await lab.host(from).execute(command)).stdout;
  };

  test("passes packets up to the MTU, and answers larger ones with an ICMP error in both directions", async () => {
    await duringFault(lab, { fault: "mtu", host: "a", bytes: 1300 }, async () => {
      for (const [from, to] of [
        ["a", ADDRESS.b],
        ["b", ADDRESS.a],
      ] as const) {
        assert.match(await ping(from, to, 1300, "do"), / 2 received/);
        assert.match(await ping(from, to, 1301, "do"), /(Frag needed|Message too long).*mtu = ?1300/is);
      }
      assert.equal(await reaches(lab, "b", ADDRESS.c1, 1500), true);
    });
    await flushPmtuCache();
    assert.equal(await reaches(lab, "a", ADDRESS.b, 1500), true);
    assert.equal(await reaches(lab, "b", ADDRESS.a, 1500), true);
  });

  test("packets that may be fragmented pass", async () => {
    await duringFault(lab, { fault: "mtu", host: "a", bytes: 1300 }, async () => {
      assert.match(await ping("c1", ADDRESS.a, 1400, "dont"), / 2 received/);
    });
    await flushPmtuCache();
  });

  test("with answer: false, drops larger packets silently", async () => {
    await duringFault(lab, { fault: "mtu", host: "a", bytes: 1300, answer: false }, async () => {
      for (const [from, to] of [
        ["a", ADDRESS.b],
        ["b", ADDRESS.a],
      ] as const) {
        assert.match(await ping(from, to, 1300, "do"), / 2 received/);
        const output = await ping(from, to, 1301, "do");
        assert.match(output, / 0 received/);
        assert.doesNotMatch(output, /error|needed|long/i);
      }
    });
    assert.equal(await reaches(lab, "a", ADDRESS.b, 1500), true);
  });

  test("applies to all hosts behind a site's NAT", async () => {
    await duringFault(lab, { fault: "mtu", host: "home", bytes: 1400, answer: false }, async () => {
      assert.equal(await reaches(lab, "h1", ADDRESS.a, 1400), true);
      assert.equal(await reaches(lab, "h1", ADDRESS.a, 1401), false);
      assert.equal(await reaches(lab, "h1", ADDRESS.h2, 1500), true);
      assert.equal(await reaches(lab, "b", ADDRESS.a, 1500), true);
    });
  });

  test("stays in effect when any link is cut and restored", async () => {
    await duringFault(lab, { fault: "mtu", host: "a", bytes: 1300, answer: false }, async () => {
      for (const host of ["a", "b"]) await (await applyFault(lab, { fault: "cut", host }))();
      assert.equal(await reaches(lab, "a", ADDRESS.b, 1300), true);
      assert.equal(await reaches(lab, "a", ADDRESS.b, 1301), false);
      assert.equal(await reaches(lab, "b", ADDRESS.a, 1301), false);
    });
  });

  test("is rejected for a host without its own uplink", async () => {
    await assert.rejects(applyFault(lab, { fault: "mtu", host: "h1", bytes: 1400 }), /no uplink of its own/);
  });

  /** Flushes the cached path MTUs, which outlive the fault. */
  const flushPmtuCache = async (): Promise<void> => {
    for (const host of lab.hosts) await host.run(["ip", "route", "flush", "cache"]);
  };
});
