import { join } from "node:path";
import { Lab, type Scenario, waitUntilSettled } from "../../../src/lab/index.ts";
import { type Benchmark, median, quantity, repeat, using } from "../../harness.ts";
import { streamBetween } from "../stream.ts";

const ROUNDS = 5;
const STREAM_SECONDS = 3;

const PATHS = { "Plain routes": [], VXLAN: ["--vxlan"] };

const SCENARIO: Scenario = {
  name: "in-location",
  places: [
    {
      name: "site",
      lan: "10.1.0.0/24",
      hosts: [1, 2].map((number) => ({
        name: `n${number}`,
        public: `203.0.113.1${number}`,
        role: { kind: "node", podCIDR: `10.244.${number}.0/24` },
      })),
    },
  ],
  hosts: [{ name: "api", public: "203.0.113.2", role: { kind: "control-plane" } }],
};

export const inLocation: Benchmark = {
  name: "in-location",
  title: "VXLAN inside a location",
  method:
    "Two labs have two nodes in one location each, with `--encapsulate=never`, and one of them with `--vxlan`. One iperf3 TCP stream between two pods alternates between the labs, for five rounds of 3 s. The links are virtual and pass large packets whole, so this shows the cost of the encapsulation, and not what a network card reaches.",
  run: () =>
    using(startLocation(PATHS["Plain routes"]), (plain) =>
      using(startLocation(PATHS.VXLAN), async (vxlan) => {
        const rounds = await repeat(
          ROUNDS,
          async () => [await plain.stream(), await vxlan.stream()] as const,
        );
        const rows = Object.keys(PATHS).map((name, index) => [
          name,
          quantity(median(rounds.map((round) => round[index] ?? 0))),
        ]);
        const value = median(rounds.map(([direct, encapsulated]) => encapsulated / direct));
        return {
          table: [["Path", "Pod to pod, Mbit/s"], ...rows],
          figures: [
            {
              name: "Pod throughput with VXLAN relative to plain routes",
              value,
              unit: "",
              goal: 0.75,
              kind: "minimum",
            },
          ],
        };
      }),
    ),
};

async function startLocation(flags: readonly string[]) {
  const lab = await Lab.start(SCENARIO, {
    program: join(process.cwd(), "dist/lab.cjs"),
    kg: [join(process.cwd(), "bin/kg")],
  });
  try {
    await lab.startKg(["--encapsulate=never", ...flags]);
    const [from, to] = await lab.addPodOnEveryNode(30_000);
    if (from === undefined || to === undefined) throw new Error("the lab has fewer than two pods");
    await waitUntilSettled(lab.nodes);
    const isEncapsulated = (await lab.host(from.host).run(["ip", "route"])).includes("encap");
    if (isEncapsulated !== flags.length > 0) throw new Error("the pods' traffic takes the wrong path");
    return { stream: () => streamBetween(lab, from, to, STREAM_SECONDS), stop: () => lab.stop() };
  } catch (error) {
    await lab.stop();
    throw error;
  }
}
