/** A removal that the mesh's owner confirms, with API servers of the lab. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { CONFIRM_REMOVAL } from "../../../src/clustermesh/index.ts";
import { type Hub, sleep, until } from "./clusters.ts";
import { hasPeers, joining } from "./joining.ts";

describe("a confirmed removal", () => {
  const { joined, run } = joining();

  it("is carried out at once, and does not let the next bad look empty the other clusters", async () => {
    const { hub, b } = await joined();
    run(hub);
    const peers = ["m--b--b-1", "m--b--b-2"];
    const nodes = ["b-1", "b-2"];
    await hasPeers(hub, peers);
    for (const node of nodes) b.removeNode(node);
    await held(hub);
    confirm(hub, "b, nobody");
    await hasPeers(hub, []);
    const annotation = () => hub.mesh("m")?.metadata.annotations?.[CONFIRM_REMOVAL];
    await until("the annotation", annotation, (text) => text === undefined);

    for (const node of nodes) b.addNode(node);
    await hasPeers(hub, peers);
    await until(
      "the end of the word",
      () => wordsOf(hub),
      (text) => !text.includes("RemovalHeld"),
    );
    for (const node of nodes) b.removeNode(node);
    await held(hub);
    await sleep(1_000);
    assert.deepEqual(hub.peers(), peers);
  });
});

function confirm(hub: Hub, names: string): void {
  const mesh = hub.mesh("m");
  const annotations = { ...mesh?.metadata.annotations, [CONFIRM_REMOVAL]: names };
  hub.api.put(JSON.parse(JSON.stringify({ ...mesh, metadata: { ...mesh?.metadata, annotations } })));
}

function held(hub: Hub): Promise<string> {
  return until(
    "the word",
    () => wordsOf(hub),
    (text) => text.includes("RemovalHeld"),
  );
}

function wordsOf(hub: Hub): string {
  return JSON.stringify(hub.mesh("m")?.status ?? {});
}
