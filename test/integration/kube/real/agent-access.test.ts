/** Agents under exactly the rights of their chart, on the host and at the API server: enough, and none that they do not use. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { AGENT_ACCESS } from "../../../../src/api/index.ts";
import { allPairs, DEMO_KG_FLAGS, describeFailures, Lab, waitForPaths } from "../../../../src/lab/index.ts";
import { twoPlaces } from "../../../e2e/mesh/lab/two-places.ts";
import { readAudit, refusedCalls, unusedGrants } from "./audit.ts";

/** Root with one capability, and no way to more: the container of charts/kilomesh. */
const AS_IN_ITS_POD = ["setpriv", "--bounding-set=-all,+net_admin", "--inh-caps=-all", "--no-new-privs"];

/** Only an object with a fault makes an agent ask for the Lease and write an Event; the definition refuses what nobody can use. */
const BAD_PEER = {
  apiVersion: "kilo.squat.ai/v1alpha1",
  kind: "Peer",
  metadata: { name: "bad" },
  spec: { publicKey: Buffer.alloc(32, 101).toString("base64"), allowedIPs: ["10.9.0.7/24"] },
};

const PEERS = "/apis/kilo.squat.ai/v1alpha1/peers";

/** Problems are told after 5 s and taken back after a minute; a busy machine needs more. */
const PATIENCE_MS = 150_000;

/** What a server without WatchList is asked for instead of a watch: the newest one has it. */
const ONLY_WITH_OLDER = ["list nodes", "list peers.kilo.squat.ai", "list configmaps"];

describe("the rights of agents", () => {
  let lab: Lab;
  before(async () => {
    lab = await Lab.start(twoPlaces("access"), {
      program: join(process.cwd(), "dist/lab.cjs"),
      kg: [...AS_IN_ITS_POD, join(process.cwd(), "bin/kg")],
      api: "real",
    });
    const [pods] = await Promise.all([lab.addPodOnEveryNode(PATIENCE_MS), lab.startKg(DEMO_KG_FLAGS)]);
    assert.equal(describeFailures(await waitForPaths(allPairs(pods), { deadline: PATIENCE_MS })), "");
  });
  after(() => lab?.stop());

  it("are enough for a mesh with a bad Peer in it, and each of them is used", async () => {
    await lab.controlPlane.api.expect("POST", PEERS, BAD_PEER);
    await until(() => !unused().includes("create events in default"));
    // That a problem is over is said a minute later, by a patch of its Event.
    await lab.controlPlane.api.expect("DELETE", `${PEERS}/${BAD_PEER.metadata.name}`);
    await until(() => unused().length === 0);
    assert.deepEqual(unused(), []);
    assert.deepEqual(refusedCalls(log()), []);
  });

  const log = () => readAudit(join(lab.state.path, "audit.log"));

  /** What is granted and was never asked for. */
  function unused(): string[] {
    return unusedGrants(AGENT_ACCESS, log()).filter(
      (name) => !ONLY_WITH_OLDER.some((old) => name.startsWith(old)),
    );
  }
});

/** Returns also when the time is over: what is asserted next says more. */
async function until(condition: () => boolean): Promise<void> {
  const deadline = Date.now() + PATIENCE_MS;
  while (!condition() && Date.now() < deadline) await sleep(500);
}
