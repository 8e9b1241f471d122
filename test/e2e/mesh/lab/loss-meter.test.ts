/** The loss meter with the real fping, on outages of known length and with a sender that fails. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { applyFault, type Lab, scaledTimeout } from "../../../../src/lab/index.ts";
import { ADDRESS, plainLab } from "../../../integration/lab/faults/plain-hosts.ts";

describe("the loss meter", () => {
  let lab: Lab;
  before(async () => {
    lab = await plainLab();
  });
  after(() => lab?.stop());

  const start = () => lab.stream(lab.host("a"), ADDRESS.b);
  const signal = (name: NodeJS.Signals) => assert.equal(lab.host("a").signalProcesses("fping", name), 1);

  const OUTAGES = {
    "dropped packets": () => applyFault(lab, { fault: "drop", from: "a", to: "b" }),
    // fping prints nothing for pings that it cannot send.
    "an unreachable route": async () => {
      await lab.host("a").run(["ip", "route", "add", "unreachable", ADDRESS.b]);
      return () => lab.host("a").run(["ip", "route", "del", "unreachable", ADDRESS.b]);
    },
  };

  for (const [cause, begin] of Object.entries(OUTAGES)) {
    // Shorter and longer than the time after which a ping counts as lost.
    for (const length of [scaledTimeout(500), scaledTimeout(4000)]) {
      test(`measures ${length} ms of ${cause}`, async () => {
        const stream = await start();
        const began = Date.now();
        const heal = await begin();
        await sleep(length);
        await heal();
        const atMost = Date.now() - began;
        await sleep(scaledTimeout(500));
        const { lost, outages } = await stream.stop();
        const [outage = assert.fail("no outage"), ...others] = outages;
        assert.deepEqual([others, outage.until !== undefined], [[], true]);
        assertBetween(outage.duration, length, atMost + scaledTimeout(500));
        assertBetween(lost, length / scaledTimeout(20), atMost / scaledTimeout(10) + 2);
      });
    }

    test(`reports ${cause} until the end as not recovered`, async (t) => {
      const stream = await start();
      const began = Date.now();
      t.after(await begin());
      await sleep(scaledTimeout(1000));
      const atMost = Date.now() - began;
      const { lost, longestGap, outages } = await stream.stop();
      assert.deepEqual(
        outages.map(({ until }) => until),
        [undefined],
      );
      assertBetween(longestGap, scaledTimeout(1000), atMost + scaledTimeout(500));
      assertBetween(lost, 50, atMost / scaledTimeout(10) + 20);
    });
  }

  test("fails when the sender was paused during an outage", async () => {
    const stream = await start();
    signal("SIGSTOP");
    const heal = await OUTAGES["dropped packets"]();
    await sleep(scaledTimeout(1500));
    await heal();
    signal("SIGCONT");
    await sleep(300);
    await assert.rejects(stream.stop(), { code: "measurement", message: /stalled/ });
  });

  test("fails, and does not hang, when the sender stays paused", async () => {
    const stream = await start();
    signal("SIGSTOP");
    await assert.rejects(stream.stop(), { code: "measurement", message: /fping hung/ });
  });

  for (const name of ["SIGKILL", "SIGINT"] as const) {
    test(`fails when ${name} ended the sender`, async () => {
      const stream = await start();
      await sleep(500);
      signal(name);
      await assert.rejects(stream.stop(), { code: "measurement", message: /ended early/ });
    });
  }
});

function assertBetween(value: number, least: number, most: number): void {
  assert.ok(value >= least && value <= most, `${value} is not between ${least} and ${most}`);
}
