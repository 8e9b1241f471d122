import { setTimeout as sleep } from "node:timers/promises";
import { type Benchmark, each, median, quantity, repeat, seconds, using } from "../harness.ts";
import { buildTunnels, type Tunnels } from "./tunnels.ts";

const PATHS = [1460, 1400, 1280].flatMap((bytes) => [true, false].map((answer) => ({ bytes, answer })));

const STREAMS = 5;
const STREAM_SECONDS = 2;
const GIVE_UP_SECONDS = 120;

export const smallPaths: Benchmark = {
  name: "small-paths",
  title: "Throughput on a small path",
  method:
    "One iperf3 TCP stream runs between pods in two locations, first on a path of 1500 bytes. A router beyond the hosts' links then shrinks the path. Recovery ends with the first new stream of 2 s that reaches half of the earlier rate. Each rate is the median of five streams, and each row has a new mesh.",
  async run() {
    const rows = await each(PATHS, (path) => using(buildTunnels(), (tunnels) => measure(tunnels, path)));
    return {
      table: [
        ["Path, bytes", "ICMP errors", "Mbit/s at 1500", "Mbit/s afterwards", "Recovery, s"],
        ...rows.map(({ bytes, answer, before, after, recovery }) => [
          String(bytes),
          answer ? "yes" : "no",
          ...[before, after, recovery].map((value) => quantity(value)),
        ]),
      ],
      figures: [
        {
          name: "Throughput relative to a path of 1500 bytes, worst",
          value: Math.min(...rows.map(({ before, after }) => after / before)),
          unit: "",
          goal: 0.7,
          kind: "minimum",
        },
        seconds("Recovery, worst", [Math.max(...rows.map(({ recovery }) => recovery))], 60),
      ],
    };
  },
};

async function measure(tunnels: Tunnels, path: (typeof PATHS)[number]) {
  const stream = () => tunnels.podStream(STREAM_SECONDS);
  const before = median(await repeat(STREAMS, stream));
  await tunnels.shrinkPath(path.bytes, path.answer);
  const start = performance.now();
  const elapsed = () => (performance.now() - start) / 1_000;
  let rate = 0;
  // iperf3 fails if the path also swallows its control messages.
  while (rate < before / 2 && elapsed() < GIVE_UP_SECONDS) rate = await stream().catch(() => sleep(100, 0));
  const recovery = elapsed();
  return { ...path, before, recovery, after: median(await repeat(STREAMS, stream)) };
}
