/** Checks that the chart's capabilities and RBAC rules are sufficient for agents, and all needed. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { AGENT_ACCESS } from "../../../../src/api/index.ts";
import { allPairs, DEMO_KG_FLAGS, describeFailures, Lab, waitForPaths } from "../../../../src/lab/index.ts";
import { twoLocations } from "../../../e2e/mesh/lab/two-locations.ts";
import { readAudit, refusedCalls, unusedGrants } from "./audit.ts";

/** Root with only CAP_NET_ADMIN and no privilege escalation, like the container in charts/kilomesh. */
const POD_PRIVILEGES = ["setpriv", "--bounding-set=-all,+net_admin", "--inh-caps=-all", "--no-new-privs"];

/**
 * Agents take the Lease and write Events only when an object has a problem. This Peer passes CRD validation,
 * but its allowed IP has host bits set.
 */
const BAD_PEER = {
  apiVersion: "kilo.squat.ai/v1alpha1",
  kind: "Peer",
  metadata: { name: "bad" },
  spec: { publicKey: Buffer.alloc(32, 101).toString("base64"), allowedIPs: ["10.9.0.7/24"] },
};

const PEERS = "/apis/kilo.squat.ai/v1alpha1/peers";

/** Problems are reported after 5 s and resolved after a minute; the rest is slack for a busy machine. */
const TIMEOUT_MS = 150_000;

/** Agents list only when the server lacks WatchList. */
const WATCH_LIST_FALLBACK = ["list nodes", "list peers.kilo.squat.ai", "list configmaps"];

describe("agent permissions", () => {
  let lab: Lab;
  before(async () => {
    lab = await Lab.start(twoLocations("access"), {
      program: join(process.cwd(), "dist/lab.cjs"),
      kg: [...POD_PRIVILEGES, join(process.cwd(), "bin/kg")],
      api: "real",
    });
    const [pods] = await Promise.all([lab.addPodOnEveryNode(TIMEOUT_MS), lab.startKg(DEMO_KG_FLAGS)]);
    assert.equal(describeFailures(await waitForPaths(allPairs(pods), { deadline: TIMEOUT_MS })), "");
  });
  after(() => lab?.stop());

  it("are sufficient for a mesh with an invalid Peer, and all are used", async () => {
    await lab.controlPlane.api.expect("POST", PEERS, BAD_PEER);
    await until(() => !unused().includes("create events in default"));
    // The Event is patched a minute after the problem is resolved.
    await lab.controlPlane.api.expect("DELETE", `${PEERS}/${BAD_PEER.metadata.name}`);
    await until(() => unused().length === 0);
    assert.deepEqual(unused(), []);
    assert.deepEqual(refusedCalls(log()), []);
  });

  const log = () => readAudit(join(lab.state.path, "audit.log"));

  function unused(): string[] {
    return unusedGrants(AGENT_ACCESS, log()).filter(
      (name) => !WATCH_LIST_FALLBACK.some((old) => name.startsWith(old)),
    );
  }
});

/** Returns on timeout too, because the caller's assertion gives a better failure message. */
async function until(condition: () => boolean): Promise<void> {
  const deadline = Date.now() + TIMEOUT_MS;
  while (!condition() && Date.now() < deadline) await sleep(500);
}
