/** What others have already, with API servers of the lab: it is left to them, and the metric for it counts. */
import { describe, it } from "node:test";
import { keyOf, type Running, until } from "./clusters.ts";
import { hasPeers, joining, putPeer } from "./joining.ts";

describe("the metric for conflicts", () => {
  const { joined, run } = joining();
  const countsTo = (running: Running, wanted: number) => {
    return until(
      "conflicts",
      () => running.metric("conflicts"),
      (count) => count === wanted,
    );
  };

  it("counts nodes whose key a Peer of somebody else has", async () => {
    const { hub, b } = await joined();
    for (const node of ["a-1", "a-2"]) putPeer(b, `laptop-${node}`, keyOf(node), {});
    const running = run(hub);
    await hasPeers(hub, ["m--b--b-1", "m--b--b-2"]);
    await countsTo(running, 2);
    b.api.delete({ apiVersion: "kilo.squat.ai/v1alpha1", kind: "Peer", name: "laptop-a-1" });
    await countsTo(running, 1);
  });

  it("counts a mesh that joins two clusters that another one joins already", async () => {
    const { hub, b } = await joined();
    const running = run(hub);
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    await countsTo(running, 0);
    hub.putMesh("n", [{ cluster: hub }, { cluster: b }]);
    await countsTo(running, 1);
  });
});
