/** Three lab clusters in one ClusterMesh, with real agents, the real controller and real traffic. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  applyFault,
  CLUSTER_RANGES,
  type ClusterEnds,
  crossesClusterBoundary,
  describeFailures,
  type JoinedClusters,
  type Lab,
  type Path,
  pathsAmong,
  waitForPaths,
  waitUntilClosed,
} from "../../../src/lab/index.ts";
import {
  deleteMesh,
  deleteNode,
  peersIn,
  registerNode,
  renameEntry,
  tracesOn,
  waitForNoTraces,
} from "./lab-operations.ts";
import { MEMBERS, startJoined } from "./start-joined.ts";

/** Generous, for a busy machine. The benchmarks measure the actual times. */
const TIMEOUT_MS = 40_000;

/** Time for the agents to apply a change that has no visible effect to wait for. */
const SETTLE_MS = 2_000;

/** The node that one test disconnects for good. */
const LOST_NODE = "two-1";

describe("joined clusters", () => {
  let lab: Lab;
  let sides: ClusterEnds[];
  let joined: JoinedClusters;

  before(async () => {
    ({ lab, sides, joined } = await startJoined(TIMEOUT_MS));
  });

  after(() => lab?.stop());

  const side = (name: string): ClusterEnds => {
    const found = sides.find((candidate) => candidate.name === name);
    assert.ok(found !== undefined);
    return found;
  };

  const assertOk = async (paths: readonly Path[]): Promise<void> => {
    assert.ok(paths.length > 0);
    const checked = await waitForPaths(paths, { deadline: TIMEOUT_MS });
    assert.equal(describeFailures(checked), "");
  };

  test("every pod reaches every pod, and the services of the other clusters", async () => {
    const paths = pathsAmong(sides);
    assert.equal(paths.length, 56);
    await assertOk(paths);
  });

  test("no cluster traffic between sites is visible outside WireGuard, over IPv4 or IPv6", async () => {
    const capture = await lab.captureLeaks(
      MEMBERS.flatMap(({ pods, services, tunnels }) => [pods, services, tunnels]),
    );
    await assertOk(pathsAmong(sides));
    assert.deepEqual(await capture.stop(), []);
  });

  test("renaming an entry loses no packet and leaks none outside WireGuard", async () => {
    const [from, to] = [lab.host("one-2"), side("three").pods[2]];
    const [pod] = from.pods;
    assert.ok(pod !== undefined && to !== undefined);
    const capture = await lab.captureLeaks(MEMBERS.map(({ pods }) => pods));
    const stream = await lab.stream(pod, to.address);
    await renameEntry(joined.hub, "three", "drei");
    await sleep(SETTLE_MS);
    await renameEntry(joined.hub, "drei", "three");
    await sleep(SETTLE_MS);
    const { lost, sent } = await stream.stop();
    assert.ok(sent > 100);
    assert.equal(lost, 0);
    assert.deepEqual(await capture.stop(), []);
    await assertOk(pathsAmong(sides));
  });

  test("a removed node becomes unreachable from other clusters, and an added one reachable", async () => {
    const node = lab.host("three-2");
    const isOf = ({ from, to }: Path): boolean => from.name === node.name || to.name === node.name;
    const paths = pathsAmong([side("one"), side("two"), side("three")]).filter(
      (path) => isOf(path) && crossesClusterBoundary(side("three"), path),
    );
    const object = await deleteNode(lab.cluster("three"), node);
    assert.deepEqual(await waitUntilClosed(paths, { deadline: TIMEOUT_MS }), []);
    // Simulates a new machine with the same name, which generates a new key.
    await node.run(["rm", "-r", "/var/lib/kilo/key"]);
    await registerNode(lab.cluster("three"), node, object);
    await assertOk(paths);
  });

  test("a node with only public IPv6 is reachable again after a reboot or a link failure", async () => {
    const node = lab.host("three-2");
    await node.reboot();
    const [pod] = node.pods;
    assert.ok(pod !== undefined);
    const { address, mtu, prober } = pod;
    const pods = side("three").pods.map((end) =>
      end.name === node.name ? { name: node.name, address, mtu, prober } : end,
    );
    sides = sides.map((each) => (each.name === "three" ? { ...each, pods } : each));
    const paths = pathsAmong(sides).filter(
      (path) => path.to.name === node.name && crossesClusterBoundary(side("three"), path),
    );
    await assertOk(paths);
    const heal = await applyFault(lab, { fault: "cut", host: node.name });
    assert.deepEqual(await waitUntilClosed(paths, { deadline: TIMEOUT_MS }), []);
    await heal();
    await assertOk(paths);
  });

  test("services stay reachable through exactly one other node when the anchor is removed", async () => {
    const services = CLUSTER_RANGES.two.services;
    const carriers = async (): Promise<string[]> => {
      const peers = await peersIn(lab.cluster("one"));
      return peers.filter(({ allowedIPs }) => allowedIPs.includes(services)).map(({ name }) => name);
    };
    assert.deepEqual(await carriers(), ["all--two--two-1"]);
    await applyFault(lab, { fault: "cut", host: LOST_NODE });
    await deleteNode(lab.cluster("two"), lab.host(LOST_NODE));
    const paths = pathsAmong(sides).filter(({ to }) => to === side("two").service);
    await assertOk(paths);
    assert.deepEqual(await carriers(), ["all--two--two-2"]);
  });

  test("a cluster that leaves is cut off, and no host keeps state for the other side", async () => {
    assert.notDeepEqual(await tracesOn(lab.host("one-2"), addressPrefixes("three")), []);
    await joined.setMembers(MEMBERS.filter(({ name }) => name !== "three"));
    const paths = pathsAmong(sides).filter((path) => crossesClusterBoundary(side("three"), path));
    assert.deepEqual(await waitUntilClosed(paths, { deadline: TIMEOUT_MS }), []);
    const rest = pathsAmong([side("one"), side("two")]).filter(
      ({ from, to }) => ![from.name, to.name].includes(LOST_NODE),
    );
    await assertOk(rest);
    await assertNoTraces("three", ["one", "two"]);
    for (const other of ["one", "two"] as const) await assertNoTraces(other, ["three"]);
  });

  test("deleting the ClusterMesh removes all Peers and all host state for other clusters", async () => {
    await deleteMesh(joined.hub);
    for (const cluster of lab.clusters) assert.deepEqual(await peersIn(cluster), [], cluster.name);
    await assertNoTraces("one", ["two"]);
    await assertNoTraces("two", ["one"]);
  });

  /** Asserts that no node of the clusters in `where` has state for the networks of `gone`. */
  async function assertNoTraces(gone: keyof typeof CLUSTER_RANGES, where: readonly string[]): Promise<void> {
    const nodes = where.flatMap((name) => lab.cluster(name).nodes).filter(({ name }) => name !== LOST_NODE);
    for (const node of nodes)
      assert.deepEqual(await waitForNoTraces(node, addressPrefixes(gone)), [], `${gone} on ${node.name}`);
  }
});

/** The text prefixes of the addresses in a cluster's networks. */
function addressPrefixes(cluster: keyof typeof CLUSTER_RANGES): string[] {
  const { pods, services, tunnels } = CLUSTER_RANGES[cluster];
  return [pods, services, tunnels].map((range) => ` ${range.replace("0.0/16", "")}`);
}
