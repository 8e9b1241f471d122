import { setTimeout as sleep } from "node:timers/promises";
import {
  type Benchmark,
  count,
  type Figure,
  median,
  megabytes,
  quantity,
  repeat,
  seconds,
  using,
} from "../harness.ts";
import { memoryOf } from "../process.ts";
import { Hub } from "./hub.ts";

const SIZE = { clusters: 50, nodes: 200, locations: 10 };

/** The controller's limit for concurrent writes to one cluster. */
const CONCURRENT_WRITES = 8;

/** The first changes include JIT compilation, which a long-running controller has behind it. */
const WARM_UP_CHANGES = 200;

export const controller: Benchmark = {
  name: "controller",
  title: "ClusterMesh controller",
  method:
    "`kg clustermesh` joins 50 clusters of 200 nodes in 10 locations each. Their API servers are stand-ins, reached over TLS, and the nodes do not check in. A cold start runs until every pair of clusters is planned and the first Peer writes are sent, and is the median of three. The controller is then restarted with all Peers in place. A node change is measured after 200 others, and includes its 49 writes and the status update; the goal was set for planning alone. The memory goal is the chart's default limit.",
  async run() {
    return {
      figures: [
        ...(await using(Hub.start({ ...SIZE, granularity: "location" }), (hub) =>
          measure(hub, "`location`", 20),
        )),
        ...(await using(Hub.start({ ...SIZE, granularity: "full" }), (hub) => measure(hub, "`full`", 100))),
      ],
    };
  },
};

async function measure(hub: Hub, label: string, changeGoalMs: number): Promise<Figure[]> {
  const starts = await repeat(3, async () => {
    await hub.startController(true);
    const cpu = await hub.untilIdle(() => hub.applies >= SIZE.clusters * CONCURRENT_WRITES);
    return { cpu, peak: memoryOf(hub.pid).peak };
  });
  const peers = await hub.fill();
  await hub.startController(false);
  await hub.untilIdle(() => hub.isReady());
  const needlessWrites = hub.applies;
  await repeat(WARM_UP_CHANGES, () => {
    hub.moveNode();
    return sleep(250);
  });
  const changes = await repeat(9, async () => {
    const before = await hub.untilIdle();
    const expected = hub.applies + SIZE.clusters - 1;
    hub.moveNode();
    return (await hub.untilIdle(() => hub.applies >= expected)) - before;
  });
  const peak = Math.max(memoryOf(hub.pid).peak, ...starts.map((start) => start.peak));
  return [
    seconds(
      `${label}, cold start: CPU`,
      starts.map(({ cpu }) => cpu),
      5,
      `${quantity(peers)} Peers`,
    ),
    megabytes(`${label}: peak resident memory`, peak, 256),
    count(`${label}, restart with nothing to change: Peer writes`, needlessWrites),
    {
      name: `${label}, one node changes: CPU`,
      value: median(changes) * 1000,
      unit: "ms",
      goal: changeGoalMs,
      kind: "unmet",
    },
  ];
}
