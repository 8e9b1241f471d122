/** Healthy meshes of other shapes than the demo's give no finding. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { DEMO, DEMO_KG_FLAGS, type Lab } from "../../../src/lab/index.ts";
import { SESSION_SECONDS } from "../../../src/wireguard/index.ts";
import { HUB, startJoined } from "../../integration/clustermesh/start-joined.ts";
import { doctor, untilFinding, untilHealthy } from "../kgctl/doctor-support.ts";
import { startMesh } from "../kgctl/support.ts";
import { eventually } from "../mesh/fault-table/mesh.ts";
import { twoLocations } from "../mesh/lab/two-locations.ts";

// It starts first and is checked last, so that the other tests fill the wait.
let idle: Lab;
before(async () => {
  ({ lab: idle } = await startMesh(twoLocations("idle"), [...DEMO_KG_FLAGS, "--probe-paths=false"]));
});
after(() => idle?.stop());

for (const granularity of ["full", "cross"]) {
  test(`a mesh with granularity ${granularity} is healthy`, async (t) => {
    const { lab } = await startMesh(DEMO, ["--encapsulate=never", `--mesh-granularity=${granularity}`]);
    t.after(() => lab.stop());
    assert.equal((await doctor(lab)).result, "healthy");
  });
}

test("joined clusters are healthy, until the hub loses a member's kubeconfig", async (t) => {
  const { lab } = await startJoined(60_000);
  t.after(() => lab.stop());
  await lab.publishAgents();
  for (const cluster of lab.clusters) {
    await eventually(
      "the other clusters' Peers exist",
      async () => (await doctor(cluster)).summary.peers >= 3,
      60_000,
    );
    await untilHealthy(cluster);
  }

  const hub = lab.cluster(HUB);
  const { api } = hub.controlPlane;
  const { items } = Object(await api.expect("GET", "/apis/kilo.squat.ai/v1alpha1/clustermeshes"));
  const [{ namespace, name }] = items.map(({ metadata }: { metadata: object }) => metadata);
  const secrets = `/api/v1/namespaces/${namespace}/secrets`;
  const { data } = Object(await api.expect("GET", `${secrets}/two`));
  await api.expect("DELETE", `${secrets}/two`);
  const { cause } = await untilFinding(hub, `error clustermesh-not-ready ${namespace}/${name}`, 90_000);
  assert.match(cause, /^cluster two: /);
  await api.expect("POST", secrets, { apiVersion: "v1", kind: "Secret", metadata: { name: "two" }, data });
  await untilHealthy(hub);
});

test("an idle tunnel is healthy after its session has expired", async () => {
  const secondsSinceHandshake = async () => {
    const [, latest] = (await idle.host("north-1").run(["wg", "show", "kilo0", "latest-handshakes"])).split(
      "\t",
    );
    return Date.now() / 1_000 - Number(latest);
  };
  await sleep(Math.max(0, SESSION_SECONDS + 2 - (await secondsSinceHandshake())) * 1_000);
  assert.ok((await secondsSinceHandshake()) > SESSION_SECONDS, "the tunnel was not idle");
  assert.equal((await doctor(idle)).result, "healthy");
});
