/** Follows docs/reference/showconf.md on two lab clusters, one of them behind NAT, and a laptop. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { after, before, describe, test } from "node:test";
import { executeLocally } from "../../../src/lab/hosts/command.ts";
import {
  allPairs,
  CLUSTER_RANGES,
  type ClusterEnds,
  crossPairs,
  describeFailures,
  type Lab,
  type Path,
  type Scenario,
  startClusterEnds,
  waitForPaths,
} from "../../../src/lab/index.ts";
import { pollUntil } from "../../../src/lab/wait.ts";
import { kgctlOutput, startLab } from "./support.ts";

const TIMEOUT_MS = 40_000;
const { one: ONE, two: TWO } = CLUSTER_RANGES;

const node = (cluster: string, number: number, podCIDR: string, annotations = {}) =>
  ({ name: `${cluster}-${number}`, cluster, role: { kind: "node", podCIDR, annotations } }) as const;
const LEADER = { "kilo.squat.ai/leader": "true" };
const KEEPALIVE = { "kilo.squat.ai/persistent-keepalive": "2" };

const SCENARIO: Scenario = {
  name: "showconf",
  clusters: [ONE, TWO].map(({ name, granularity, tunnels, services }) => ({
    name,
    kg: [
      "--encapsulate=never",
      `--mesh-granularity=${granularity}`,
      `--subnet=${tunnels}`,
      `--service-cidr=${services}`,
    ],
  })),
  places: [
    {
      name: "cloud",
      lan: "10.1.0.0/24",
      hosts: [
        { ...node("one", 1, "10.11.1.0/24"), public: "203.0.113.11" },
        { ...node("one", 2, "10.11.2.0/24", LEADER), public: "203.0.113.12" },
      ],
    },
    {
      name: "home",
      lan: "192.168.2.0/24",
      nat: { address: "198.51.100.7" },
      hosts: [node("two", 1, "10.12.1.0/24", KEEPALIVE), node("two", 2, "10.12.2.0/24", KEEPALIVE)],
    },
  ],
  hosts: [
    { name: "api-one", cluster: "one", public: "203.0.113.2", role: { kind: "control-plane" } },
    { name: "api-two", cluster: "two", public: "198.51.100.2", role: { kind: "control-plane" } },
    { name: "laptop", public: "203.0.113.200" },
  ],
};

const [printPeer = "", configurePeer = "", joinClusters = ""] = [
  ...readFileSync("docs/reference/showconf.md", "utf8").matchAll(/^```sh\n(.*?)^```/gms),
].map(([, script]) => script);

describe("docs/reference/showconf.md", () => {
  let lab: Lab;
  let one: ClusterEnds;
  let two: ClusterEnds;
  let folder: string;

  before(async () => {
    lab = await startLab(SCENARIO);
    folder = dirname(lab.file("peer.ini"));
    const start = (ranges: typeof ONE | typeof TWO) =>
      startClusterEnds(lab.cluster(ranges.name), {
        ranges,
        kgFlags: ["--wireguard=userspace"],
        podTimeout: TIMEOUT_MS,
      });
    [one, two] = await Promise.all([start(ONE), start(TWO)]);
    await assertOk([...allPairs(one.pods), ...allPairs(two.pods)]);
  });

  after(() => lab?.stop());

  test("wg setconf connects a laptop with a preshared key to the pods", async () => {
    const laptop = lab.host("laptop");
    const onLaptop = (script: string) => laptop.run(["sh", "-ec", `cd ${folder}\n${script}`]);
    const publicKey = (await onLaptop("umask 077; wg genkey | tee key | wg pubkey")).trim();
    const presharedKey = execFileSync("wg", ["genpsk"], { encoding: "utf8" }).trim();
    const peer = {
      apiVersion: "kilo.squat.ai/v1alpha1",
      kind: "Peer",
      metadata: { name: "laptop" },
      spec: { publicKey, presharedKey, allowedIPs: ["10.5.0.1/32"], persistentKeepalive: 2 },
    };
    await asAdministrator(`echo '${JSON.stringify(peer)}' | kubectl apply -f -\n${printPeer}`);
    await laptop.startDaemon("wireguard-go", ["wireguard-go", "-f", "wg0"]);
    await until(() => existsSync(`/proc/${laptop.target.pid}/root/run/wireguard/wg0.sock`));
    await onLaptop(configurePeer);
    for (const { address } of one.pods)
      await until(async () => (await laptop.execute(["ping", "-c", "1", "-W", "1", address])).status === 0);
  });

  test("wg setconf of a leader's configuration gives what its agent has configured", async () => {
    const [laptop, leader] = [lab.host("laptop"), lab.host("two-1")];
    const file = lab.state.write(
      "two-1.ini",
      await kgctlOutput(lab.cluster("two"), "showconf", "node", "two-1"),
    );
    await laptop.startDaemon("copy", ["wireguard-go", "-f", "copy"]);
    await until(() => existsSync(`/proc/${laptop.target.pid}/root/run/wireguard/copy.sock`));
    await laptop.run(["wg", "setconf", "copy", file]);
    for (const field of ["listen-port", "allowed-ips", "endpoints", "persistent-keepalive"]) {
      const expected = await leader.run(["wg", "show", "kilo0", field]);
      assert.notEqual(expected, "");
      const words = (text: string) => text.split(/\s+/).sort();
      assert.deepEqual(words(await laptop.run(["wg", "show", "copy", field])), words(expected), field);
    }
  });

  test("exported leaders join the clusters", async () => {
    const { stdout, stderr } = await asAdministrator(joinClusters);
    assert.deepEqual(stdout.match(/(?<=\/)\S+(?= created)/g), ["one-2", "two-1", "two-2"]);
    assert.match(stderr, /Node one-1 is not a leader.* is one-2\n/);
    // Towards the NAT first, before traffic from behind it can open the way.
    await assertOk(crossPairs(one.pods.slice(0, 1), two.pods).filter(({ from }) => one.pods.includes(from)));
    await assertOk([
      ...allPairs([...one.pods, ...two.pods]),
      ...crossPairs(two.pods, [one.service]),
      ...crossPairs(one.pods, [two.service]),
    ]);
  });

  async function asAdministrator(script: string) {
    const [KUBECONFIG1 = "", KUBECONFIG2 = ""] = lab.clusters.map(
      ({ controlPlane }) => controlPlane.kubeconfig,
    );
    const environment = {
      PATH: `${resolve("bin")}:${process.env.PATH}`,
      HOME: folder,
      KUBECONFIG: KUBECONFIG1,
      KUBECONFIG1,
      KUBECONFIG2,
      SERVICE_CIDR1: ONE.services,
      SERVICE_CIDR2: TWO.services,
    };
    const result = await executeLocally(["sh", "-ec", `cd ${folder}\n${script}`], { environment });
    assert.equal(result.status, 0, result.stderr);
    return result;
  }
});

async function assertOk(paths: readonly Path[]): Promise<void> {
  assert.ok(paths.length > 0);
  assert.equal(describeFailures(await waitForPaths(paths, { deadline: TIMEOUT_MS })), "");
}

async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  assert.ok(await pollUntil(condition, { timeoutMs: TIMEOUT_MS, intervalMs: 50 }), `timed out: ${condition}`);
}
