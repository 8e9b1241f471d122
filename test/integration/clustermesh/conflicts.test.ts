import { describe, it } from "node:test";
import { keyOf, type RunningController, until } from "./clusters.ts";
import { putPeer, untilPeers, useMeshFixture } from "./fixture.ts";

describe("the conflicts metric", () => {
  const { startMesh, run } = useMeshFixture();
  const untilConflicts = (running: RunningController, expected: number) => {
    return until(
      "conflicts",
      () => running.metric("conflicts"),
      (count) => count === expected,
    );
  };

  it("counts nodes whose key is used by a foreign Peer", async () => {
    const { hub, b } = await startMesh();
    for (const node of ["a-1", "a-2"]) putPeer(b, `laptop-${node}`, keyOf(node), {});
    const running = run(hub);
    await untilPeers(hub, ["m--b--b-1", "m--b--b-2"]);
    await untilConflicts(running, 2);
    b.api.delete({ apiVersion: "kilo.squat.ai/v1alpha1", kind: "Peer", name: "laptop-a-1" });
    await untilConflicts(running, 1);
  });

  it("counts a second mesh that joins the same two clusters", async () => {
    const { hub, b } = await startMesh();
    const running = run(hub);
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    await untilConflicts(running, 0);
    hub.putMesh("n", [{ cluster: hub }, { cluster: b }]);
    await untilConflicts(running, 1);
  });
});
