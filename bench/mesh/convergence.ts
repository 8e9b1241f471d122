import { describeFailures } from "../../src/lab/index.ts";
import { type Benchmark, count, repeat, seconds, using } from "../harness.ts";
import { DemoMesh } from "./demo-mesh.ts";

export const convergence: Benchmark = {
  name: "convergence",
  title: "Mesh: convergence",
  method:
    "The demo's five nodes in three locations, one of them behind NAT, started three times. The time runs from the start of the last agent until every path answers a ping, provided that all then carry 1 MB at the first attempt.",
  async run() {
    const starts = await repeat(3, () => using(DemoMesh.build(), (mesh) => mesh.start()));
    const failed = starts.flatMap((start) => start.failed);
    return {
      figures: [
        seconds(
          "Paths between public nodes work",
          starts.map((start) => start.public),
          2,
        ),
        seconds(
          "Paths to the node behind NAT work",
          starts.map((start) => start.behindNat),
          8,
        ),
        count("Paths that never work", failed.length, 0, describeFailures(failed).replaceAll("\n", "; ")),
      ],
    };
  },
};
