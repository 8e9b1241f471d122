/**
 * Two clusters joined by a release, with current agents and real API servers. The tests run in order.
 */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { load } from "js-yaml";
import type { Daemon } from "../../../../src/lab/hosts/daemon.ts";
import {
  CLUSTER_RANGES,
  CLUSTERS,
  Lab,
  type Path,
  pathsAmong,
  startClusterEnds,
  waitUntilSettled,
} from "../../../../src/lab/index.ts";
import { ANNOTATIONS, PEER_ANNOTATIONS } from "../../../../src/mesh/index.ts";
import { eventually, PEERS, TIMEOUT_MS } from "../../mesh/fault-table/mesh.ts";
import {
  assertExtends,
  assertIncludes,
  assertNoLoss,
  assertPaths,
  CURRENT,
  IS_FIRST_RELEASE,
  metricTypes,
  RELEASED,
} from "./released.ts";

const MEMBERS = [CLUSTER_RANGES.one, CLUSTER_RANGES.two];
const NAMESPACE = "kilo-system";
const MESHES = `/apis/kilo.squat.ai/v1alpha1/namespaces/${NAMESPACE}/clustermeshes`;
const SECRETS = `/api/v1/namespaces/${NAMESPACE}/secrets`;

describe("a ClusterMesh created by a release", () => {
  let lab: Lab;
  let kubeconfig: string;
  let controller: Daemon | undefined;
  let paths: Path[];
  const hub = () => lab.host("api-one");
  const api = (cluster: string) => lab.cluster(cluster).controlPlane.api;

  before(async () => {
    const two = <T extends { name: string }>(list: readonly T[] = []) =>
      list.filter(({ name }) => !name.includes("three"));
    const scenario = {
      ...CLUSTERS,
      clusters: two(CLUSTERS.clusters),
      places: two(CLUSTERS.places),
      hosts: two(CLUSTERS.hosts),
    };
    lab = await Lab.start(scenario, {
      program: `${CURRENT}/dist/lab.cjs`,
      kg: [`${CURRENT}/bin/kg`],
      api: "real",
    });
    const options = { kgFlags: ["--wireguard=userspace"], podTimeout: TIMEOUT_MS };
    const sides = await Promise.all(
      MEMBERS.map((ranges) => startClusterEnds(lab.cluster(ranges.name), { ranges, ...options })),
    );
    paths = pathsAmong(sides);
    kubeconfig = `--kubeconfig=${lab.state.write("both.conf", JSON.stringify(bothContexts()))}`;
    await api("one").expect("POST", "/api/v1/namespaces", { metadata: { name: NAMESPACE } });
  });
  after(() => lab?.stop());

  test("the released kgctl and controller connect current agents", async () => {
    await replaceController(RELEASED);
    await eventually("the CRD is served", () =>
      api("one")
        .expect("GET", MESHES)
        .then(Boolean, () => false),
    );
    const networks = MEMBERS.flatMap(({ name, pods, services, tunnels }) => [
      `--pods=${name}=${pods}`,
      `--services=${name}=${services}`,
      `--tunnels=${name}=${tunnels}`,
    ]);
    await kgctl(RELEASED, "join", "--context=two", "--yes", "--keepalive=10", ...networks);
    await waitUntilSettled(lab.nodes, { paths });
  });

  for (const [change, version] of [
    ["upgrading", CURRENT],
    ["rolling back", RELEASED],
  ] as const) {
    test(`${change} the controller keeps Peers, the ClusterMesh and the join Secret, and loses no packet`, async () => {
      const stored = await storedObjects();
      const metrics = await metricTypes(hub(), 8080);
      await assertNoLoss(lab, async () => {
        await replaceController(version);
        // Repairing a Peer in the other cluster shows that the controller is the leader and that the stored
        // credentials work.
        const peer = `${PEERS}/${(await list("two", PEERS))[0]?.name}`;
        await api("two").expect(
          "PATCH",
          peer,
          { spec: { persistentKeepalive: 7 } },
          "application/merge-patch+json",
        );
        await eventually(
          "the Peer is repaired",
          async () => !JSON.stringify(await list("two", PEERS)).includes('"persistentKeepalive":7'),
        );
        await waitUntilSettled(lab.nodes, { paths: [] });
      });
      assertExtends(await storedObjects(), stored);
      if (version === CURRENT) assertIncludes(await metricTypes(hub(), 8080), metrics);
      // Fails unless the mesh is ready.
      for (const client of [RELEASED, CURRENT]) await kgctl(client, "status");
    });
  }

  test("agents pause their check-ins under the current controller, and resume without loss after its rollback", async () => {
    const untilPaused = (expected: boolean) =>
      eventually(`paused is ${expected}`, async () => {
        const { items } = await lab.cluster("two").controlPlane.objects();
        const nodes = items.filter(({ kind }) => kind === "Node");
        return nodes.every(
          ({ metadata }) => (Object(metadata.annotations)[ANNOTATIONS.lastSeen] === "1") === expected,
        );
      });
    const flags = lab.cluster("two").nodes.map(({ kgOptions }) => kgOptions);
    await assertNoLoss(lab, async () => {
      await replaceController(CURRENT);
      for (const node of lab.cluster("two").nodes) {
        await node.stopKg();
        await node.startKg({
          ...node.kgOptions,
          flags: [...(node.kgOptions.flags ?? []), "--check-ins=false"],
        });
      }
      await untilPaused(true);
      await replaceController(RELEASED);
      await untilPaused(false);
    });
    for (const [index, node] of lab.cluster("two").nodes.entries()) {
      await node.stopKg();
      await node.startKg(flags[index]);
    }
  });

  test("the current controller connects released agents in one cluster to current agents in the other", async () => {
    await replaceController(CURRENT);
    for (const node of lab.cluster("two").nodes) {
      await node.stopKg();
      // A new key has to travel through the annotations, the controller and the Peers.
      await node.run(["rm", "/var/lib/kilo/key"]);
      const key = () => node.run(["wg", "show", "kilo0", "public-key"]);
      const former = await key();
      await node.startKg({ ...node.kgOptions, command: [`${RELEASED}/bin/kg`] });
      await eventually("the key is replaced", async () => (await key()) !== former);
    }
    await assertPaths(paths);
  });

  test("the current kgctl removes what the released one created", async () => {
    assert.ok((await storedObjects()).every((objects) => objects.length > 0));
    await kgctl(CURRENT, "leave", "--context=two", "--yes");
    assert.deepEqual(await storedObjects(), [[], [], [], []]);
  });

  function kgctl(version: string, subcommand: string, ...flags: readonly string[]) {
    return hub().run([
      `${version}/bin/kgctl`,
      "clustermesh",
      subcommand,
      kubeconfig,
      "--context=one",
      ...flags,
    ]);
  }

  async function replaceController(version: string) {
    await controller?.stop();
    controller = await hub().startDaemon("clustermesh", [`${version}/bin/kg`, "clustermesh", kubeconfig], {
      POD_NAMESPACE: NAMESPACE,
    });
  }

  function storedObjects() {
    return Promise.all([list("one", MESHES), list("one", SECRETS), list("one", PEERS), list("two", PEERS)]);
  }

  async function list(cluster: string, path: string) {
    const { items } = (await api(cluster).expect("GET", path)) as {
      items: { metadata: Record<string, unknown>; spec: unknown; data: unknown }[];
    };
    // The controller of 36eba79 removes the Peers of standbys.
    const isStandby = ({ annotations }: Record<string, unknown>) =>
      IS_FIRST_RELEASE && PEER_ANNOTATIONS.probeAddress in Object(annotations);
    const others = items.filter(({ metadata }) => !isStandby(metadata));
    return others.map(({ metadata: { name, uid, labels }, spec, data }) => ({
      name,
      uid,
      labels,
      spec,
      data,
    }));
  }

  function bothContexts() {
    const entries = (kind: "clusters" | "users") =>
      MEMBERS.map(({ name }) => {
        const config = load(lab.cluster(name).controlPlane.kubeconfigOf("admin")) as Record<
          typeof kind,
          object[]
        >;
        return { ...config[kind][0], name };
      });
    const contexts = MEMBERS.map(({ name }) => ({ name, context: { cluster: name, user: name } }));
    return {
      apiVersion: "v1",
      kind: "Config",
      "current-context": "one",
      clusters: entries("clusters"),
      users: entries("users"),
      contexts,
    };
  }
});
