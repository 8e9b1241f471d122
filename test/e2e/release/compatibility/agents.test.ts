/** Upgrades the agents from a release and rolls them back, under traffic. The tests run in order. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import {
  allPairs,
  connectPeers,
  DEMO,
  DEMO_KG_FLAGS,
  Lab,
  type LabHost,
  type Path,
  waitUntilReady,
  waitUntilSettled,
} from "../../../../src/lab/index.ts";
import { QUICK_FAILBACK } from "../../mesh/failover/support.ts";
import { TIMEOUT_MS } from "../../mesh/fault-table/mesh.ts";
import {
  assertExtends,
  assertIncludes,
  assertNoLoss,
  assertPaths,
  CURRENT,
  httpGet,
  IS_FIRST_RELEASE,
  metricTypes,
  RELEASED,
} from "./released.ts";

const PORT = 1107;
const FLAGS = [...DEMO_KG_FLAGS, "--wireguard=userspace", ...(IS_FIRST_RELEASE ? [] : [QUICK_FAILBACK])];

describe("released and current agents", () => {
  let lab: Lab;
  let paths: Path[];
  let stored: Awaited<ReturnType<typeof storedState>>;
  let metrics: string[];

  before(async () => {
    lab = await Lab.start(DEMO, { program: `${CURRENT}/dist/lab.cjs`, kg: [`${RELEASED}/bin/kg`] });
    const [pods] = await Promise.all([lab.addPodOnEveryNode(TIMEOUT_MS), lab.startKg(FLAGS)]);
    await assertPaths(allPairs(pods));
    paths = allPairs([...pods, ...(await connectPeers(lab, DEMO_KG_FLAGS))]);
    await waitUntilSettled(lab.nodes, { paths });
    stored = await storedState();
    metrics = await metricTypes(lab.host("north-1"), PORT);
  });
  after(() => lab?.stop());

  test("upgrading a leader in one location and a follower in another loses no packet", () =>
    rollOut(CURRENT, ["north-1", "south-2"]));

  test("upgrading the rest loses no packet", async () => {
    await rollOut(CURRENT, ["north-2", "south-1"]);
    // Relays add to the hosts, and so does failover, which 36eba79 lacks. They stay off until the state has been compared.
    await rollOut(CURRENT, ["home-1"], ["--relay=false", ...(IS_FIRST_RELEASE ? ["--failover=false"] : [])]);
  });

  test("keys, CNI files, links, routes, annotations and Peers are unchanged", async () => {
    assertExtends(await storedState(), stored);
  });

  test("turning the new features on loses no packet, and only adds to the hosts", async () => {
    await rollOut(CURRENT, ["home-1"]);
    assert.notEqual(await lab.host("north-2").run(["wg", "show", "kilo0", "peers"]), "");
    const { hosts, objects } = await storedState();
    assertExtends(objects, stored.objects);
    // The allowed IPs of a remote leader gain its probe address and those for relays.
    const entries = (text = "") =>
      text.split("\n").flatMap((line) => (line.includes("\t") ? line.split(/\s/) : line));
    for (const [index, host] of hosts.entries()) assertIncludes(entries(host), entries(stored.hosts[index]));
  });

  test("metrics and HTTP routes are still served", async () => {
    const node = lab.host("north-1");
    assertIncludes(await metricTypes(node, PORT), metrics);
    for (const path of ["/health", "/livez", "/readyz"])
      assert.notEqual(await httpGet(node, PORT, path), undefined, path);
  });

  test("rolling some back loses no packet", () => rollOut(RELEASED, ["north-1", "south-2"]));

  test("each version hands a location over to the other", async () => {
    for (const name of ["north-2", "south-2"]) {
      await lab.controlPlane.patchNode(name, {
        metadata: { annotations: { "kilo.squat.ai/leader": "true" } },
      });
    }
    // Checks only the pods' paths, because the laptop's static file still names the former leaders.
    await waitUntilSettled(lab.nodes, { leaders: ["north-2", "south-2"] });
    for (const name of ["north-2", "south-2"])
      assert.match((await httpGet(lab.host(name), PORT, "/metrics")) ?? "", /^kilo_leader 1$/m);
  });

  test("the current clean-up removes what the released agent left", async () => {
    const node = lab.host("south-2");
    const traces = () =>
      node.run(["sh", "-c", "ip link; ip route show table all; nft list tables; ls /etc/cni/net.d"]);
    await node.stopKg();
    assert.match(await traces(), /kilo0.*kilomesh.*10-kilo/s);
    await node.run([`${CURRENT}/bin/kg`, "clean-up", ...node.kgFlags]);
    assert.doesNotMatch(await traces(), /kilo|unreachable/);
  });

  async function rollOut(version: string, names: readonly string[], extraFlags: readonly string[] = []) {
    await assertNoLoss(lab, async () => {
      for (const name of names) await replaceAgent(lab.host(name), version, extraFlags);
      await waitUntilSettled(lab.nodes, { paths: [] });
    });
    await assertPaths(paths);
  }

  async function replaceAgent(node: LabHost, version: string, extraFlags: readonly string[]) {
    await node.stopKg();
    await node.startKg({
      ...node.kgOptions,
      flags: [...FLAGS, ...extraFlags],
      command: [`${version}/bin/kg`],
    });
    await waitUntilReady(node);
    assert.ok((await node.run(["ps", "-ewwo", "args"])).includes(`${version}/bin/../dist/`));
  }

  async function storedState() {
    const script =
      "sha256sum /var/lib/kilo/key; cat /etc/cni/net.d/*; ip -4 -o addr; ip -4 route show table all; ip rule; wg show all allowed-ips | sort";
    const { items } = await lab.controlPlane.objects();
    const changing = /^(resourceVersion|managedFields|status)$|\/(last-seen|agent|discovered-endpoints)$/;
    return {
      hosts: await Promise.all(
        lab.nodes.map(async (node) => {
          const state = await node.run(["sh", "-ec", script]);
          // The releases remove the fallback route of the node's own pods once the bridge has an address.
          const ownPods = /^(\S+) dev kube-bridge proto kernel scope link src/m.exec(state)?.[1];
          return state.replace(`unreachable ${ownPods} proto 171 metric 4000000000 \n`, "");
        }),
      ),
      objects: JSON.parse(JSON.stringify(items, (key, value) => (changing.test(key) ? undefined : value))),
    };
  }
});
