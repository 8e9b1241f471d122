/** Breaks the gateway of a joined cluster under traffic, and measures the outage between the clusters. */
import type { Disruption, FaultSpec } from "../../src/lab/index.ts";
import { JoinedPair } from "../../test/e2e/mesh/failover/joined-clusters.ts";
import { GATEWAY_FAULTS } from "../../test/e2e/mesh/failover/support.ts";
import { type Benchmark, count, repeat, seconds, using } from "../harness.ts";

const RUNS = Number(process.env.FAILOVER_RUNS ?? 20);

const GOAL_SECONDS = 5;

export const joinedFailover: Benchmark = {
  name: "joined-failover",
  title: "Gateway failover between joined clusters",
  method:
    "Two joined clusters have one location each, so the standbys' only witness is the other cluster. The active gateway of one is broken or cordoned 20 times in each way, and repaired after each. 100 pings a second and a TCP connection run in each direction between two followers' pods. The outage is the time between the last reply before the fault and the first one after it.",
  run: () =>
    using(JoinedPair.start(), async (pair) => {
      const series = (fault: (host: string) => FaultSpec): Promise<Disruption[]> =>
        repeat(RUNS, async () => {
          const { heal, ...disruption } = await pair.disruptLeader(fault);
          await heal();
          return disruption;
        });
      const results = {
        "Dead machine": await series(GATEWAY_FAULTS["dead machine"]),
        "Dropped forwarding": await series(GATEWAY_FAULTS["firewall that drops forwarding"]),
        Cordon: await series((host) => ({ fault: "cordon", host })),
      };
      const all = Object.values(results).flat();
      const broken = all.filter(({ recovered, connection }) => !recovered || connection !== "ok");
      return {
        figures: [
          ...Object.entries(results).flatMap(([name, runs]) => {
            const outages = runs.map(({ outage }) => outage / 1000);
            return [
              seconds(`${name}: median outage`, outages, GOAL_SECONDS),
              seconds(`${name}: worst outage`, [Math.max(...outages)], GOAL_SECONDS),
            ];
          }),
          count(`Runs, of ${all.length}, that broke a TCP connection`, broken.length),
        ],
      };
    }),
};
