/** A rebuilt cluster has a new CA and new credentials, keys and UIDs. */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { type Certificates, makeCertificates } from "../../../src/lab/control-plane/fake/index.ts";
import { fastClock, keyOf, startCluster, type TestCluster, until, userOf } from "./clusters.ts";
import { specOf, untilPeers, untilReady, useMeshFixture } from "./fixture.ts";

describe("a cluster that is rebuilt under the same name", () => {
  const { startMesh, run } = useMeshFixture();
  const certificates: Certificates[] = [];
  let folder = "";
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "kilomesh-rebuilt-"));
    for (const name of ["old", "new"]) certificates.push(await makeCertificates(join(folder, name)));
  });
  after(() => rm(folder, { recursive: true }));

  const testRebuild = async (isAtOldAddress: boolean) => {
    const { hub, c } = await startMesh(2);
    const old = await startCluster("b", 2, 2, { certificates: certificates[0] });
    let rebuilt = old;
    try {
      old.api.put(KUBE_SYSTEM);
      const uid = uidOf(old);
      hub.putSecret(old);
      run(hub, { clock: fastClock(20) });
      await until("Peers of a and c in b", old.peers, (peers) => peers.length === 4);
      await until("Peers of b", hub.peers, (peers) => peers.includes("m--b--b-2"));
      await old.api.close();

      const port = isAtOldAddress ? Number(new URL(old.api.url).port) : 0;
      rebuilt = await startCluster("b", 2, 0, { certificates: certificates[1], port });
      rebuilt.api.put(KUBE_SYSTEM);
      assert.notEqual(uidOf(rebuilt), uid);
      delete rebuilt.tokens.first;
      rebuilt.tokens.second = userOf("second");
      hub.putSecret(rebuilt, { token: "second" });
      await until(
        "RemovalHeld",
        () => JSON.stringify(hub.mesh("m")?.status),
        (status) => status.includes("RemovalHeld"),
      );
      // One node reuses an old name, and the other reuses an old pod CIDR under a new name.
      rebuilt.addNode("b-1", { key: keyOf("new-1") });
      rebuilt.addNode("new-2");

      await untilPeers(rebuilt, ["m--a--a-1", "m--a--a-2", "m--c--c-1", "m--c--c-2"]);
      for (const [target, others] of [
        [hub, "c"],
        [c, "a"],
      ] as const) {
        await untilPeers(target, [
          "m--b--b-1",
          "m--b--new-2",
          `m--${others}--${others}-1`,
          `m--${others}--${others}-2`,
        ]);
        assert.equal(specOf(target, "m--b--b-1").publicKey, keyOf("new-1"));
      }
      await untilReady(hub);
    } finally {
      await rebuilt.api.close();
    }
  };

  it("gets new Peers once its Secret has the new kubeconfig", () => testRebuild(false));
  it("gets new Peers even if it has the same server address", () => testRebuild(true));
});

const KUBE_SYSTEM = { apiVersion: "v1", kind: "Namespace", metadata: { name: "kube-system" } };

function uidOf({ api }: TestCluster): string | undefined {
  return api.get({ apiVersion: "v1", kind: "Namespace", name: "kube-system" })?.metadata.uid;
}
