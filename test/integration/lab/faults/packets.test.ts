import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { applyFault, type Lab, LabError } from "../../../../src/lab/index.ts";
import { ADDRESS, duringFault, plainLab, reaches } from "./plain-hosts.ts";

describe("packet faults", () => {
  let lab: Lab;

  before(async () => {
    lab = await plainLab();
  });

  after(() => lab?.stop());

  test("a capture whose tcpdump was killed fails instead of reporting no packets", async () => {
    const capture = await lab.capture("b");
    lab.host("b").signalProcesses("tcpdump", "SIGKILL");
    await assert.rejects(capture.stop(), /cannot complete the capture: tcpdump on b exited early/);
  });

  describe("drop", () => {
    test("affects only the two given hosts", async () => {
      await duringFault(lab, { fault: "drop", from: "a", to: "b" }, async () => {
        assert.equal(await reaches(lab, "a", ADDRESS.b), false);
        assert.equal(await reaches(lab, "b", ADDRESS.a), false);
        assert.equal(await reaches(lab, "a", ADDRESS.c1), true);
        assert.equal(await reaches(lab, "c1", ADDRESS.b), true);
      });
      assert.equal(await reaches(lab, "a", ADDRESS.b), true);
    });

    test("with both: false, drops only one direction", async () => {
      await duringFault(lab, { fault: "drop", from: "a", to: "b", both: false }, async () => {
        const arrived = lab.capture("b", `icmp[icmptype] = icmp-echo and src ${ADDRESS.a}`);
        const answered = lab.capture("a", `icmp[icmptype] = icmp-echo and src ${ADDRESS.b}`);
        const captures = await Promise.all([arrived, answered]);
        assert.equal(await reaches(lab, "a", ADDRESS.b), false);
        assert.equal(await reaches(lab, "b", ADDRESS.a), false);
        const [atB, atA] = await Promise.all(captures.map((capture) => capture.stop()));
        assert.equal(atB?.length, 0);
        assert.equal(atA?.length, 1);
      });
    });

    test("affects either the internet or the LAN, not both", async () => {
      await duringFault(lab, { fault: "drop", from: "c1" }, async () => {
        assert.equal(await reaches(lab, "c1", ADDRESS.a), false);
        assert.equal(await reaches(lab, "c1", ADDRESS.c2lan), true);
      });
      await duringFault(lab, { fault: "drop", from: "c1", to: "c2", way: "lan" }, async () => {
        assert.equal(await reaches(lab, "c1", ADDRESS.a), true);
        assert.equal(await reaches(lab, "c1", ADDRESS.c2lan), false);
      });
    });

    test("leaves other protocols alone", async () => {
      await duringFault(lab, { fault: "drop", from: "a", to: "b", protocol: "udp" }, async () => {
        assert.equal(await reaches(lab, "a", ADDRESS.b), true);
      });
    });

    test("distinguishes hosts behind the same NAT, as source or destination", async () => {
      for (const [from, to] of [
        ["h1", "a"],
        ["a", "h1"],
      ] as const) {
        await duringFault(lab, { fault: "drop", from, to }, async () => {
          assert.equal(await reaches(lab, "h1", ADDRESS.a), false);
          assert.equal(await reaches(lab, "h2", ADDRESS.a), true);
          assert.equal(await reaches(lab, "h1", ADDRESS.b), true);
        });
      }
    });

    test("is rejected for an unknown host, and for the LAN of a host without one", async () => {
      await assert.rejects(applyFault(lab, { fault: "drop", from: "x" }), LabError);
      await assert.rejects(applyFault(lab, { fault: "drop", from: "a", way: "lan" }), /it is not in a site/);
    });
  });

  test("loss drops about the given share, and leaves other hosts alone", async () => {
    const lossOf = async (from: string, to: string): Promise<number> => {
      const { stderr } = await lab
        .host(from)
        .execute(["fping", "-q", "-c", "400", "-i", "1", "-p", "5", "-t", "300", to]);
      return Number(/%loss = \d+\/\d+\/(\d+)%/.exec(stderr)?.[1]);
    };
    await duringFault(lab, { fault: "loss", from: "a", to: "b", percent: 30, both: false }, async () => {
      const lost = await lossOf("a", ADDRESS.b);
      // 30% of 400 packets is 120, with a standard deviation of 9. The bounds allow six deviations.
      assert.ok(lost >= 16 && lost <= 44, `lost ${lost} %`);
      assert.equal(await lossOf("a", ADDRESS.c1), 0);
    });
  });
});
