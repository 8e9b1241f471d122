import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { it } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { PEER_CRD } from "../../api/index.ts";
import { createKubeClient } from "../../kube/index.ts";
import { startApiServer } from "../../lab/control-plane/fake/index.ts";
import { checkInPatch } from "../../mesh/index.ts";
import { flagValues } from "../framework/flags.ts";
import { MESH_FLAGS, watchMesh } from "./cluster.ts";

it("watchMesh takes no snapshot for a live node's check-in, unless its version changes", async (t) => {
  const now = Math.floor(Date.now() / 1_000);
  const node = (at: number, version: string) => ({
    apiVersion: "v1",
    kind: "Node",
    metadata: { name: "a", annotations: checkInPatch({ now: at, version }) },
  });
  const api = await startApiServer({ objects: JSON.parse(JSON.stringify([PEER_CRD, node(now, "1.0.0")])) });
  const client = createKubeClient({ config: { server: api.url, source: "test", credentials: () => ({}) } });
  const events = new EventEmitter();
  const stop = await watchMesh(client, flagValues(MESH_FLAGS, []).values, {
    onSnapshot: ({ input }) => void events.emit("snapshot", JSON.stringify(input.nodes)),
    onError: (error) => events.emit("error", error),
    resyncMs: 600_000,
  });
  t.after(async () => {
    await stop();
    client.close();
    await api.close();
  });
  await once(events, "snapshot");
  const next = once(events, "snapshot");
  api.put(node(now + 1, "1.0.0"));
  // Longer than the debounce, which would otherwise merge the two changes.
  await delay(200);
  api.put(node(now + 2, "1.0.0+nat"));
  assert.match(String(await next), /\+nat/);
});
