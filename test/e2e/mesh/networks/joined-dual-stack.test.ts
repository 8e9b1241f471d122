/** Two dual-stack clusters, each with a leader and a follower, joined by the real controller. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { describeFailures, joinClusters, type Scenario, waitForPaths } from "../../../../src/lab/index.ts";
import { crossPairs, inEachFamily } from "../../../../src/lab/probes/paths.ts";
import type { SiteSpec } from "../../../../src/lab/scenario/scenario.ts";
import { startLab } from "../../kgctl/support.ts";
import { eventually } from "./support.ts";

const CLUSTERS = ["one", "two"].map((name, index) => {
  const n = index + 1;
  const ranges = { pods: `10.1${n}.0.0/16`, services: `10.2${n}.0.0/16`, tunnels: `10.3${n}.0.0/16` };
  return { name, n, ...ranges, pods6: `fd00:1${n}::/56` };
});

/** Cluster `two` has IPv6 as its primary family, and an IPv6 LAN. */
function site({ name, n }: (typeof CLUSTERS)[number]): SiteSpec {
  const hosts = [1, 2].map((i) => {
    const [v4, v6] = [`10.1${n}.${i}.0/24`, `fd00:1${n}:0:${i}::/64`];
    const pods = n === 1 ? { podCIDR: v4, secondaryPodCIDR: v6 } : { podCIDR: v6, secondaryPodCIDR: v4 };
    // With an IPv6 default route, packets that miss the tunnel show up in the capture.
    const uplink = { public: `203.0.113.${n}${i}`, public6: `2001:db8::${n}${i}` };
    return { name: `${name}-${i}`, cluster: name, ...uplink, role: { kind: "node", ...pods } } as const;
  });
  return { name, lan: `10.${n}.0.0/24`, lan6: n === 2 ? "fd00:2::/64" : undefined, hosts };
}

const SCENARIO: Scenario = {
  name: "joined dual-stack",
  clusters: CLUSTERS.map(({ name, tunnels }) => ({
    name,
    kg: ["--encapsulate=never", `--subnet=${tunnels}`],
  })),
  places: CLUSTERS.map(site),
  hosts: CLUSTERS.map(({ name, n }) => {
    return { name: `api-${name}`, cluster: name, public: `203.0.113.${n}`, role: { kind: "control-plane" } };
  }),
};

const MESH = "/apis/kilo.squat.ai/v1alpha1/namespaces/clustermesh/clustermeshes/all";

test("dual-stack clusters are joined over IPv4 with a warning, and in both families once both are listed", async (t) => {
  const lab = await startLab(SCENARIO);
  t.after(() => lab.stop());
  await Promise.all([
    lab.addPodOnEveryNode(),
    ...lab.clusters.map((cluster) => cluster.startKg(["--wireguard=userspace"])),
  ]);
  const [one = [], two = []] = lab.clusters.map(({ nodes }) => nodes.flatMap(({ pods }) => pods));
  const paths = inEachFamily([...crossPairs(one, two), ...crossPairs(two, one)]);
  const ipv4 = paths.filter(({ to }) => !to.address.includes(":"));
  assert.deepEqual([ipv4.length, paths.length], [8, 16]);

  const joined = await joinClusters(lab, { hub: "one", members: CLUSTERS });
  const status = async () => JSON.stringify(await joined.hub.controlPlane.api.expect("GET", MESH));
  assert.equal(describeFailures(await waitForPaths(ipv4, { deadline: 30_000 })), "");
  await eventually(async () =>
    assert.match(await status(), /fd00:11:0:1::\/64.*only over IPv4.*fd00:12:0:1::\/64.*only over IPv4/),
  );

  await joined.setMembers(CLUSTERS.map((cluster) => ({ ...cluster, more: [cluster.pods6] })));
  for (const { name } of lab.nodes) {
    const remote = name.startsWith("one") ? "fd00:12:0:2::/64" : "fd00:11:0:2::/64";
    await eventually(async () =>
      assert.notEqual(await lab.host(name).run(["ip", "-6", "route", "show", remote]), ""),
    );
  }
  // Without an IPv6 route into the mesh, packets would leave masqueraded, so any other ICMPv6 echo counts too.
  const capture = await lab.capture(
    "internet",
    "net fc00::/7 or net 10.0.0.0/8 or (ip6 and tcp) or (icmp6 and ip6[40] = 128)",
  );
  const checked = await waitForPaths(paths, { deadline: 30_000 });
  assert.equal(describeFailures(checked), "");
  for (const { from, result } of checked) assert.equal(result.source, from.address);
  assert.deepEqual(await capture.stop(), []);
  await eventually(async () => assert.doesNotMatch(await status(), /NodePodCIDROutOfRange/));
});
