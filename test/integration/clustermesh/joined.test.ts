/** Three clusters that one ClusterMesh joins: with real agents, the real controller, and all that lies between them. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  applyFault,
  CLUSTER_RANGES,
  crossesBorder,
  describeFailures,
  type JoinedClusters,
  type Lab,
  type Path,
  pathsAmong,
  type Side,
  waitForPaths,
  waitUntilClosed,
} from "../../../src/lab/index.ts";
import {
  deleteMesh,
  forgetNode,
  peersIn,
  registerNode,
  renameEntry,
  tracesLeft,
  tracesOn,
} from "./objects.ts";
import { MEMBERS, startJoined } from "./start-joined.ts";

/** Milliseconds. What is claimed of times is measured elsewhere: this is for machines that do much else. */
const PATIENCE = 40_000;

/** Milliseconds in which agents have followed a change that harms nobody, so that there is nothing to wait for. */
const SEEN = 2_000;

/** The node that is lost on the way. */
const CUT = "two-1";

describe("joined clusters", () => {
  let lab: Lab;
  let sides: Side[];
  let joined: JoinedClusters;

  before(async () => {
    ({ lab, sides, joined } = await startJoined(PATIENCE));
  });

  after(() => lab?.stop());

  const side = (name: string): Side => {
    const found = sides.find((candidate) => candidate.name === name);
    assert.ok(found !== undefined);
    return found;
  };

  const assertOk = async (paths: readonly Path[]): Promise<void> => {
    assert.ok(paths.length > 0);
    const checked = await waitForPaths(paths, { deadline: PATIENCE });
    assert.equal(describeFailures(checked), "");
  };

  test("every pod reaches every pod, and the services of the other clusters", async () => {
    const paths = pathsAmong(sides);
    assert.equal(paths.length, 56);
    await assertOk(paths);
  });

  test("between places nothing of the clusters is seen outside of WireGuard, also over IPv6", async () => {
    const capture = await lab.captureLeaks(
      MEMBERS.flatMap(({ pods, services, tunnels }) => [pods, services, tunnels]),
    );
    await assertOk(pathsAmong(sides));
    assert.deepEqual(await capture.stop(), []);
  });

  test("an entry that gets another name costs no packet, and nothing is seen outside of WireGuard", async () => {
    const [from, to] = [lab.host("one-2"), side("three").pods[2]];
    const [pod] = from.pods;
    assert.ok(pod !== undefined && to !== undefined);
    const capture = await lab.captureLeaks(MEMBERS.map(({ pods }) => pods));
    const stream = await lab.stream(pod, to.address);
    await renameEntry(joined.hub, "three", "drei");
    await sleep(SEEN);
    await renameEntry(joined.hub, "drei", "three");
    await sleep(SEEN);
    const { lost, sent } = await stream.stop();
    assert.ok(sent > 100);
    assert.equal(lost, 0);
    assert.deepEqual(await capture.stop(), []);
    await assertOk(pathsAmong(sides));
  });

  test("a node that leaves its cluster is gone from the others; one that is added is reached from them", async () => {
    const node = lab.host("three-2");
    const isOf = ({ from, to }: Path): boolean => from.name === node.name || to.name === node.name;
    const paths = pathsAmong([side("one"), side("two"), side("three")]).filter(
      (path) => isOf(path) && crossesBorder(side("three"), path),
    );
    const object = await forgetNode(lab.cluster("three"), node);
    assert.deepEqual(await waitUntilClosed(paths, { deadline: PATIENCE }), []);
    // Another machine of that name: it makes a key of its own.
    await node.run(["rm", "-r", "/var/lib/kilo/key"]);
    await registerNode(lab.cluster("three"), node, object);
    await assertOk(paths);
  });

  test("a node with public IPv6 only that loses power, or its cable for a while, is reached again", async () => {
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
      (path) => path.to.name === node.name && crossesBorder(side("three"), path),
    );
    await assertOk(paths);
    const heal = await applyFault(lab, { fault: "cut", host: node.name });
    assert.deepEqual(await waitUntilClosed(paths, { deadline: PATIENCE }), []);
    await heal();
    await assertOk(paths);
  });

  test("the anchor's node is gone: the services behind it are reached through one other", async () => {
    const services = CLUSTER_RANGES.two.services;
    const carriers = async (): Promise<string[]> => {
      const peers = await peersIn(lab.cluster("one"));
      return peers.filter(({ allowedIPs }) => allowedIPs.includes(services)).map(({ name }) => name);
    };
    assert.deepEqual(await carriers(), ["all--two--two-1"]);
    await applyFault(lab, { fault: "cut", host: CUT });
    await forgetNode(lab.cluster("two"), lab.host(CUT));
    const paths = pathsAmong(sides).filter(({ to }) => to === side("two").service);
    await assertOk(paths);
    assert.deepEqual(await carriers(), ["all--two--two-2"]);
  });

  test("a cluster that leaves reaches nobody, and nothing of it is left on any host, nor of others on its own", async () => {
    assert.notDeepEqual(await tracesOn(lab.host("one-2"), textsOf("three")), []);
    await joined.setMembers(MEMBERS.filter(({ name }) => name !== "three"));
    const paths = pathsAmong(sides).filter((path) => crossesBorder(side("three"), path));
    assert.deepEqual(await waitUntilClosed(paths, { deadline: PATIENCE }), []);
    const rest = pathsAmong([side("one"), side("two")]).filter(
      ({ from, to }) => ![from.name, to.name].includes(CUT),
    );
    await assertOk(rest);
    await assertNothingOf("three", ["one", "two"]);
    for (const other of ["one", "two"] as const) await assertNothingOf(other, ["three"]);
  });

  test("without the ClusterMesh each cluster is alone, and no Peer is left", async () => {
    await deleteMesh(joined.hub);
    for (const cluster of lab.clusters) assert.deepEqual(await peersIn(cluster), [], cluster.name);
    await assertNothingOf("one", ["two"]);
    await assertNothingOf("two", ["one"]);
  });

  /** Looks on the nodes of some clusters for the ranges of another one. */
  async function assertNothingOf(gone: keyof typeof CLUSTER_RANGES, where: readonly string[]): Promise<void> {
    const nodes = where.flatMap((name) => lab.cluster(name).nodes).filter(({ name }) => name !== CUT);
    for (const node of nodes)
      assert.deepEqual(await tracesLeft(node, textsOf(gone)), [], `${gone} on ${node.name}`);
  }
});

/** How addresses in the ranges of a cluster begin. */
function textsOf(cluster: keyof typeof CLUSTER_RANGES): string[] {
  const { pods, services, tunnels } = CLUSTER_RANGES[cluster];
  return [pods, services, tunnels].map((range) => ` ${range.replace("0.0/16", "")}`);
}
