/**
 * Disturbs one host at a time, and compares doctor's verdict with the traffic of real pods. DOCTOR_SEEDS=3,17 repeats
 * single draws.
 */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { execute } from "../../../src/lab/hosts/command.ts";
import { DEMO, type Lab, type Pod, scaledTimeout } from "../../../src/lab/index.ts";
import { doctor, headlines, untilHealthy } from "../kgctl/doctor-support.ts";
import { startMesh } from "../kgctl/support.ts";
import { type Disturbance, drawDisturbance, KINDS } from "./disturbances.ts";

const CHOSEN = process.env.DOCTOR_SEEDS?.split(",").map(Number);
const SEEDS = CHOSEN ?? Array.from({ length: 60 }, (_, seed) => seed);

/** The agents repair or bypass some disturbances, and delay that while changes keep coming. */
const REPAIR_MS = 3_000;

describe("kgctl doctor on disturbed hosts", () => {
  let lab: Lab;
  let pods: Pod[];
  const broken: (Disturbance & { isNamed: boolean })[] = [];

  before(async () => {
    ({ lab, pods } = await startMesh(DEMO));
    const script =
      "ip link add other0 type bridge; ip address add 172.31.0.1/24 dev other0; ip link set other0 up";
    for (const host of lab.nodes) await host.run(["sh", "-ec", script]);
  });
  after(() => lab?.stop());

  async function lostPings(): Promise<{ betweenPods: string[]; all: string[] }> {
    const ends = [...pods, ...lab.nodes];
    const pings = ends.flatMap((from) =>
      ends.map(async (to) => {
        const podEnds = [from, to].filter((end) => pods.includes(end as Pod)).length;
        if (from === to || podEnds === 0) return [];
        const { status } = await execute(from.target, ["ping", "-c1", "-i0.3", "-w2", to.address]);
        return status === 0 ? [] : [{ path: `${from.name} -> ${to.name}`, podEnds }];
      }),
    );
    const lost = (await Promise.all(pings)).flat();
    return {
      betweenPods: lost.flatMap(({ path, podEnds }) => (podEnds === 2 ? path : [])),
      all: lost.map(({ path }) => path),
    };
  }

  async function untilWhole(): Promise<void> {
    const deadline = Date.now() + scaledTimeout(60_000);
    for (let { all } = await lostPings(); all.length > 0; { all } = await lostPings())
      assert.ok(Date.now() < deadline, `the mesh has not recovered: ${all.join(", ")}`);
    await untilHealthy(lab, 60_000);
  }

  /** Repeats the diagnosis if the traffic has changed meanwhile. */
  async function observe() {
    for (let lost = await lostPings(); ; ) {
      const report = await doctor(lab);
      const before = lost;
      lost = await lostPings();
      if (before.all.join() === lost.all.join()) return { report, lost };
    }
  }

  for (const seed of SEEDS) {
    test(`draw ${seed}`, async (context) => {
      await untilWhole();
      const nodes = pods.map(({ host: name, address: pod }) => ({
        name,
        pod,
        podCIDR: pod.replace(/\d+$/, "0/24"),
      }));
      const disturbance = drawDisturbance(seed, nodes);
      const host = lab.host(disturbance.node);
      await host.run(["sh", "-ec", disturbance.apply]);
      try {
        await sleep(REPAIR_MS);
        const { report, lost } = await observe();
        const summary = `${host.name}: ${disturbance.apply}: ${lost.betweenPods.length} of ${lost.all.length} lost paths are between pods: ${headlines(report).join("; ") || report.result}`;
        context.diagnostic(summary);
        const details = `${summary}\n${JSON.stringify(report, undefined, 2)}`;
        if (lost.all.length === 0) assert.notEqual(report.result, "error", details);
        if (lost.betweenPods.length === 0) return;
        const isNamed = report.findings[0]?.objects.some(({ name }) => name === host.name) ?? false;
        broken.push({ ...disturbance, isNamed });
        assert.equal(report.result, "error", details);
      } finally {
        await host.run(["sh", "-ec", disturbance.undo]);
      }
    });
  }

  if (CHOSEN === undefined) {
    test("half of the draws break traffic, of every kind, and doctor names their node in 9 of 10", (context) => {
      const missed = broken.filter(({ isNamed }) => !isNamed);
      context.diagnostic(`${broken.length} draws broke traffic; another node was named in ${missed.length}`);
      assert.ok(broken.length >= SEEDS.length / 2);
      assert.deepEqual(new Set(broken.map(({ kind }) => kind)), new Set(KINDS));
      assert.ok(missed.length <= broken.length / 10, JSON.stringify(missed, undefined, 2));
    });
  }
});
