/** The order of writes in a failover, and what happens when an admission policy denies one. */
import assert from "node:assert/strict";
import test from "node:test";
import { StatusError } from "../../kube/index.ts";
import { PEER_ANNOTATIONS } from "../../mesh/index.ts";
import { Semaphore } from "../../runtime/index.ts";
import { type DesiredPeer, type ObservedPeer, parseObservedPeer } from "../plan/index.ts";
import { key } from "../plan/plan.test-kit.ts";
import type { ObservedPeers, PeerSink } from "./sink.ts";
import { writePeers } from "./write.ts";

function peer(number: number, address: string, annotations: Record<string, string> = {}): DesiredPeer {
  const publicKey = key(number);
  const spec = { publicKey, allowedIPs: [`${address}/32`] };
  return { ...parseObservedPeer({ metadata: { name: `p${number}`, annotations }, spec }), publicKey };
}

const leader = (number: number) => peer(number, "10.1.0.1");
const standby = (number: number) =>
  peer(number, `10.1.200.${number}`, { [PEER_ANNOTATIONS.probeAddress]: `10.1.200.${number}` });

/** @param denied Peers whose text contains it are denied */
async function write(existing: readonly ObservedPeer[], apply: readonly DesiredPeer[], denied = "nothing") {
  const peers = new Map(existing.map((each) => [each.name, each]));
  const log: string[] = [];
  const target: Pick<PeerSink, "writeLimit" | "apply" | "remove"> = {
    writeLimit: new Semaphore(8),
    async apply(each) {
      if (each.text.includes(denied)) throw new StatusError(403, "Forbidden", "denied");
      peers.set(each.name, each);
      log.push(`apply ${each.name}`);
    },
    async remove({ name }) {
      peers.delete(name);
      log.push(`remove ${name}`);
    },
  };
  const error = await writePeers(
    { apply, remove: [], heldBack: [], conflicts: [] },
    {
      target: target as PeerSink,
      observed: { get: (name: string) => peers.get(name) } as ObservedPeers,
      signal: new AbortController().signal,
      canWrite: () => true,
      onMoved() {},
      onAnnotationsDenied: () => log.push("annotations denied"),
    },
  );
  return { error, log };
}

test("new standbys are written after the Peers that carry traffic", async () => {
  assert.deepEqual((await write([], [standby(1), leader(2)])).log, ["apply p2", "apply p1"]);
});

test("a previous leader that may not become a standby is removed before the new one takes over", async () => {
  const result = await write([leader(1), standby(2)], [standby(1), leader(2)], "10.1.200.1");
  assert.deepEqual(result, { error: undefined, log: ["remove p1", "apply p2"] });
});

test("a Peer whose annotations are denied is written without them", async () => {
  const annotated = peer(1, "10.1.0.1", { [PEER_ANNOTATIONS.segment]: "10.1.0.1" });
  const result = await write([], [annotated], PEER_ANNOTATIONS.segment);
  assert.deepEqual(result, { error: undefined, log: ["apply p1", "annotations denied"] });
});

test("any other denial is an error", async () => {
  assert.ok((await write([], [leader(1)], "10.1.0.1")).error instanceof StatusError);
});
