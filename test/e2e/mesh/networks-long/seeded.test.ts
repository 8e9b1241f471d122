/** Many drawn networks. docs/development/testing.md describes the environment variables. */
import { after, describe, test } from "node:test";
import { FIRST_RELAY_SEED } from "../../../property/networks/generator.ts";
import { assertSound, runSeed } from "../networks/seeded.ts";

const { NETWORKS = "8", NETWORKS_SEED = `1,${FIRST_RELAY_SEED}`, NETWORKS_JOBS = "3" } = process.env;

const SEEDS = NETWORKS_SEED.split(",").flatMap((first) =>
  Array.from({ length: Number(NETWORKS) }, (_, index) => Number(first) + index),
);

describe("seeded networks", { concurrency: Number(NETWORKS_JOBS) }, () => {
  const totals = {
    networks: 0,
    "with a relay": 0,
    "paths working": 0,
    "paths named": 0,
    "paths failed": 0,
    "false alarms": 0,
    leaks: 0,
  };

  for (const seed of SEEDS) {
    test(`seed ${seed}`, async (t) => {
      const outcome = await runSeed(seed);
      t.diagnostic(`${outcome.scenario.description}: ${outcome.working} working, ${outcome.named} named`);
      totals.networks += 1;
      totals["with a relay"] += Number(outcome.isRelayed);
      totals["paths working"] += outcome.working;
      totals["paths named"] += outcome.named;
      totals["paths failed"] += outcome.faults.length;
      totals["false alarms"] += outcome.falseAlarms.length;
      totals.leaks += outcome.leaks.length;
      assertSound(seed, outcome);
    });
  }

  after(() => {
    const counts = Object.entries(totals).map(([name, count]) => `${count} ${name}`);
    process.stdout.write(`Totals: ${counts.join(", ")}\n`);
  });
});
