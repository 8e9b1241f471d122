import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { CONFIRM_REMOVAL } from "../../../src/clustermesh/index.ts";
import { type Hub, sleep, until } from "./clusters.ts";
import { untilPeers, useMeshFixture } from "./fixture.ts";

describe("the confirm-removal annotation", () => {
  const { startMesh, run } = useMeshFixture();

  it("removes held Peers at once, and does not apply to the next mass removal", async () => {
    const { hub, b } = await startMesh();
    run(hub);
    const peers = ["m--b--b-1", "m--b--b-2"];
    const nodes = ["b-1", "b-2"];
    await untilPeers(hub, peers);
    for (const node of nodes) b.removeNode(node);
    await untilRemovalHeld(hub);
    confirm(hub, "b, nobody");
    await untilPeers(hub, []);
    const annotation = () => hub.mesh("m")?.metadata.annotations?.[CONFIRM_REMOVAL];
    await until("the annotation", annotation, (text) => text === undefined);

    for (const node of nodes) b.addNode(node);
    await untilPeers(hub, peers);
    await until(
      "RemovalHeld to clear",
      () => statusText(hub),
      (text) => !text.includes("RemovalHeld"),
    );
    for (const node of nodes) b.removeNode(node);
    await untilRemovalHeld(hub);
    await sleep(1_000);
    assert.deepEqual(hub.peers(), peers);
  });
});

function confirm(hub: Hub, names: string): void {
  const mesh = hub.mesh("m");
  const annotations = { ...mesh?.metadata.annotations, [CONFIRM_REMOVAL]: names };
  hub.api.put(JSON.parse(JSON.stringify({ ...mesh, metadata: { ...mesh?.metadata, annotations } })));
}

function untilRemovalHeld(hub: Hub): Promise<string> {
  return until(
    "RemovalHeld",
    () => statusText(hub),
    (text) => text.includes("RemovalHeld"),
  );
}

function statusText(hub: Hub): string {
  return JSON.stringify(hub.mesh("m")?.status ?? {});
}
