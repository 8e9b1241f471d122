/** How faults on WireGuard's packets appear inside the mesh. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  allPairs,
  applyFault,
  describeFailures,
  Lab,
  type PathEnd,
  waitForPaths,
} from "../../../../src/lab/index.ts";
import { THREE_SITES, threeSitesPlans } from "../../../e2e/mesh/lab/stub-agent.ts";
import { stubAgentOptions } from "../../../e2e/mesh/lab/support.ts";
import { duringFault } from "./plain-hosts.ts";

describe("a mesh", () => {
  let lab: Lab;
  let pods: PathEnd[];

  before(async () => {
    lab = await Lab.start(THREE_SITES, await stubAgentOptions(threeSitesPlans()));
    await lab.startKg([]);
    pods = await lab.addPodOnEveryNode();
    const checked = await waitForPaths(allPairs(pods), { deadline: 60_000 });
    assert.equal(describeFailures(checked), "");
  });

  after(() => lab?.stop());

  const pod = (host: string): PathEnd => pods.find((end) => end.name === `pod-${host}`) ?? assert.fail(host);

  /** The minimum of several pings: a delayed packet is never early, but any packet can be late. */
  const roundTrip = async (from: string, to: string): Promise<number> => {
    const times: number[] = [];
    for (let count = 0; count < 7; count += 1) {
      const { ok, rtt, reason } = await pod(from).prober.pings(pod(to).address, 100, 2000);
      assert.equal(ok, true, reason);
      times.push(rtt ?? Number.NaN);
    }
    return Math.min(...times);
  };

  const endpoints = async (host: string): Promise<string> => {
    const shown = await lab.host(host).run(["wg", "show", "kilo0", "endpoints"]);
    return shown.split("\n").sort().join("\n");
  };

  test("under a delay has longer round trips on that path only, keeps its endpoints, and completes transfers", async () => {
    const before = await Promise.all(["n1", "s1", "h1"].map(endpoints));
    await duringFault(
      lab,
      { fault: "delay", from: "n1", to: "s1", milliseconds: 40, jitter: 2 },
      async () => {
        const delayed = await roundTrip("n1", "s1");
        assert.ok(delayed >= 75 && delayed < 160, `${delayed} ms`);
        assert.ok((await roundTrip("n1", "h1")) < 75);
        const sent = await pod("n1").prober.transfer(pod("s1").address, 20_000);
        assert.equal(sent.ok, true, sent.reason);
        assert.deepEqual(await Promise.all(["n1", "s1", "h1"].map(endpoints)), before);
      },
    );
    assert.ok((await roundTrip("n1", "s1")) < 75);
  });

  test("under a delay behind NAT loses no packets and keeps the node's endpoint", async () => {
    const before = await endpoints("n1");
    const heal = await applyFault(lab, { fault: "delay", from: "h1", milliseconds: 30, jitter: 10 });
    // Start the stream after the fault, so that it measures the delay and not the transition.
    const stream = await lab.stream({ target: lab.host("h1").target }, pod("n1").address);
    await sleep(2000);
    const { sent, lost } = await stream.stop();
    assert.equal(lost, 0);
    assert.ok(sent >= 100, `only ${sent} pings`);
    assert.equal(await endpoints("n1"), before);
    await heal();
  });

  test("over a PMTU black hole carries small packets but not full-size ones", async () => {
    const large = async (): Promise<boolean> =>
      (await pod("n1").prober.pings(pod("s1").address, 1420, 700)).ok;
    assert.equal(await large(), true);
    await duringFault(lab, { fault: "mtu", host: "s1", bytes: 1400, answer: false }, async () => {
      assert.equal((await pod("n1").prober.pings(pod("s1").address, 1300, 2000)).ok, true);
      assert.equal(await large(), false);
    });
    assert.equal(await large(), true);
  });

  test("under packet loss keeps the affected path working, and loses nothing on others", async () => {
    await duringFault(lab, { fault: "loss", from: "n1", to: "s1", percent: 30, both: false }, async () => {
      const lossy = await lab.stream(lab.host("n1").pods[0] ?? assert.fail(), pod("s1").address);
      const whole = await lab.stream(lab.host("h1").pods[0] ?? assert.fail(), pod("n1").address);
      await sleep(3000);
      const [one, other] = [await lossy.stop(), await whole.stop()];
      const share = one.lost / one.sent;
      assert.ok(share > 0.12 && share < 0.5, `lost ${share}`);
      assert.equal(other.lost, 0);
    });
  });
});
