import { execFileSync } from "node:child_process";
import { type Benchmark, median, quantity } from "../harness.ts";

const ROUNDS = 41;

/** Runs as `npm install` links it. `NODE_EXTRA_CA_CERTS` would slow every start, and flatter the ratio. */
function milliseconds(...args: string[]): number {
  const start = performance.now();
  execFileSync("node", args, { env: { PATH: process.env.PATH } });
  return performance.now() - start;
}

export const help: Benchmark = {
  name: "kgctl-help",
  title: "Start of kgctl",
  method: `The wall time of \`kgctl --help\` and of \`node -e 0\`, alternating, ${ROUNDS} times each.`,
  async run() {
    const rounds = Array.from({ length: ROUNDS }, () => ({
      node: milliseconds("-e", "0"),
      kgctl: milliseconds("dist/kgctl.cjs", "--help"),
    }));
    const node = median(rounds.map((round) => round.node));
    const kgctl = median(rounds.map((round) => round.kgctl));
    const note = `${quantity(kgctl, "ms")} against ${quantity(node, "ms")}`;
    return {
      figures: [
        {
          name: "`kgctl --help` relative to `node -e 0`",
          value: kgctl / node,
          unit: "",
          goal: 2,
          kind: "time",
          note,
        },
      ],
    };
  },
};
