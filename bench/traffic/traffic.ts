import { type Benchmark, median, quantity, repeat, using } from "../harness.ts";
import { buildTunnels } from "./tunnels.ts";

const ROUNDS = 5;
const SLICES = 3;

/** TCP slow start takes about 1 % of this. */
const SLICE_SECONDS = 2;
const PINGS = 100;

export const traffic: Benchmark = {
  name: "traffic",
  title: "Throughput and latency",
  method:
    "Two hosts in different locations are connected by the mesh, and by a second WireGuard tunnel with the same MTU that is configured with `wg` and `ip`. One iperf3 TCP stream between the same two pods alternates between the tunnels, for five rounds, and so do pings between the hosts. While the stream uses plain WireGuard, the hosts have no firewall and no connection tracking. The ratio is the median of the rounds' ratios. `WIREGUARD=kernel` selects the kernel's WireGuard.",
  run: () =>
    using(buildTunnels(), async (tunnels) => {
      // Complete the handshakes before measuring.
      for (const address of Object.values(tunnels.addresses)) await tunnels.roundTrip(address, PINGS);
      const streams = await repeat(ROUNDS, () =>
        alternate((path) =>
          path === "raw" ? tunnels.rawPodStream(SLICE_SECONDS) : tunnels.podStream(SLICE_SECONDS),
        ),
      );
      const trips = await repeat(ROUNDS, () =>
        alternate((path) => tunnels.roundTrip(tunnels.addresses[path], PINGS)),
      );
      const cells = (path: "raw" | "mesh") =>
        [streams, trips].map((rounds) => quantity(median(rounds.map((round) => round[path]))));
      return {
        table: [
          ["Path", "Pod to pod, Mbit/s", "Round trip between hosts, ms"],
          ["Plain WireGuard", ...cells("raw")],
          ["Mesh", ...cells("mesh")],
        ],
        figures: [
          {
            name: "Pod throughput of the mesh relative to plain WireGuard",
            value: median(streams.map(({ raw, mesh }) => mesh / raw)),
            unit: "",
            goal: 0.97,
            kind: "minimum",
            note: `${tunnels.wireguard} WireGuard, MTU ${tunnels.mtu}`,
          },
        ],
      };
    }),
};

/**
 * Alternates between the tunnels, so that other load on the machine affects both equally. Returns the means.
 */
async function alternate(measure: (path: "raw" | "mesh") => Promise<number>) {
  let [raw, mesh] = [0, 0];
  for (let slice = 0; slice < SLICES; slice++) {
    if (slice % 2 === 0) raw += await measure("raw");
    mesh += await measure("mesh");
    if (slice % 2 === 1) raw += await measure("raw");
  }
  return { raw: raw / SLICES, mesh: mesh / SLICES };
}
