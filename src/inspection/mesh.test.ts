import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { it } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { PEER_CRD } from "../api/index.ts";
import { createKubeClient } from "../kube/index.ts";
import { startApiServer } from "../lab/control-plane/fake/index.ts";
import { checkInPatch } from "../mesh/index.ts";
import { systemClock } from "../runtime/index.ts";
import { watchMesh } from "./mesh.ts";
import { SELECTION } from "./selection.test-kit.ts";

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
  const stop = await watchMesh(client, SELECTION, {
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

it("watchMesh dates a skipped check-in by its arrival, and follows a stale node's return at once", async (t) => {
  const start = Math.floor(Date.now() / 1_000);
  const node = (name: string, seconds: number, version = "1.0.0") => ({
    apiVersion: "v1",
    kind: "Node",
    metadata: { name, annotations: checkInPatch({ now: start + seconds, version }) },
  });
  const objects = JSON.parse(JSON.stringify([PEER_CRD, node("a", 0), node("b", 0)]));
  const api = await startApiServer({ objects });
  const client = createKubeClient({ config: { server: api.url, source: "test", credentials: () => ({}) } });
  const elapsed = systemClock.elapsed.bind(systemClock);
  let skippedMs = 0;
  t.mock.method(systemClock, "elapsed", () => elapsed() + skippedMs);
  const events = new EventEmitter();
  const stop = await watchMesh(client, SELECTION, {
    onSnapshot: ({ input: { liveness } }) => {
      const alive = ["a", "b"].filter((name) => liveness?.isAlive({ name, lastSeen: start }, "receipt"));
      events.emit("snapshot", alive.join());
    },
    onError: (error) => events.emit("error", error),
    resyncMs: 600_000,
  });
  t.after(async () => {
    await stop();
    client.close();
    await api.close();
  });
  assert.deepEqual(await once(events, "snapshot"), ["a,b"]);
  skippedMs = 30_000;
  api.put(node("a", 30));
  await delay(200);
  skippedMs = 61_000;
  api.put(node("a", 61, "1.0.1"));
  assert.deepEqual(await once(events, "snapshot"), ["a"]);
  api.put(node("b", 62));
  assert.deepEqual(await once(events, "snapshot"), ["a,b"]);
});
