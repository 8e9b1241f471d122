/** A cluster that was built from nothing under its old name, with API servers of the lab: another CA, other credentials, keys and UIDs. */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { type Certificates, makeCertificates } from "../../../src/lab/control-plane/fake/index.ts";
import { fastClock, keyOf, startCluster, type TestCluster, until, userOf } from "./clusters.ts";
import { hasPeers, joining, readyOf, specOf } from "./joining.ts";

describe("a cluster that is built from nothing under its old name", () => {
  const { joined, run } = joining();
  const certificates: Certificates[] = [];
  let folder = "";
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "kilomesh-rebuilt-"));
    for (const name of ["old", "new"]) certificates.push(await makeCertificates(join(folder, name)));
  });
  after(() => rm(folder, { recursive: true }));

  const replaces = async (isAtOldAddress: boolean) => {
    const { hub, c } = await joined(2);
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
        "the word",
        () => JSON.stringify(hub.mesh("m")?.status),
        (status) => status.includes("RemovalHeld"),
      );
      // One has its old name, the other the pod network of the node that had another.
      rebuilt.addNode("b-1", { key: keyOf("new-1") });
      rebuilt.addNode("new-2");

      await hasPeers(rebuilt, ["m--a--a-1", "m--a--a-2", "m--c--c-1", "m--c--c-2"]);
      for (const [target, others] of [
        [hub, "c"],
        [c, "a"],
      ] as const) {
        await hasPeers(target, [
          "m--b--b-1",
          "m--b--new-2",
          `m--${others}--${others}-1`,
          `m--${others}--${others}-2`,
        ]);
        assert.equal(specOf(target, "m--b--b-1").publicKey, keyOf("new-1"));
      }
      await until(
        "ready",
        () => readyOf(hub),
        ({ status }) => status === "True",
      );
    } finally {
      await rebuilt.api.close();
    }
  };

  it("replaces its old Peers once its Secret has the new kubeconfig", () => replaces(false));
  it("replaces its old Peers also where it has its old address", () => replaces(true));
});

const KUBE_SYSTEM = { apiVersion: "v1", kind: "Namespace", metadata: { name: "kube-system" } };

function uidOf({ api }: TestCluster): string | undefined {
  return api.get({ apiVersion: "v1", kind: "Namespace", name: "kube-system" })?.metadata.uid;
}
