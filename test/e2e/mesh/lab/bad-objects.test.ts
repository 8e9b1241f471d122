/** Ten bad objects in a mesh of real agents: valid nodes are unaffected, and each problem is reported. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import {
  allPairs,
  checkPaths,
  DEMO_KG_FLAGS,
  describeFailures,
  Lab,
  type LabHost,
  type Pod,
  type Scenario,
  waitForPaths,
  waitUntilReady,
} from "../../../../src/lab/index.ts";

const run = promisify(execFile);

/** Four nodes, so that one is not among the three candidates for the Events Lease. */
const TWO_LOCATIONS: Scenario = {
  name: "bad-objects",
  places: ["north", "south"].map((location, at) => ({
    name: location,
    lan: `10.${at + 1}.0.0/24`,
    hosts: [1, 2].map((number) => ({
      name: `${location}-${number}`,
      public: `203.0.113.${at + 1}${number}`,
      role: { kind: "node", podCIDR: `10.244.${at + 1}${number}.0/24` },
    })),
  })),
  hosts: [{ name: "api", public: "203.0.113.200", role: { kind: "control-plane" } }],
};

/** The expected Events, as `kind/name reason`. The `x-` Nodes have annotations but no host or agent. */
const EVENTS = [
  "node/x-no-cidr NodeWithoutPodCIDR",
  "node/x-no-endpoint AnnotationInvalid",
  "node/x-no-endpoint NodeWithoutEndpoint",
  "node/x-no-key NodeWithoutKey",
  "node/x-stale NodeStale",
  "node/x-wrong-key AnnotationInvalid",
  "node/x-wrong-key NodeWithoutKey",
  "peer/bits HostBitsMasked",
  "peer/no-ips PeerInvalid",
  "peer/no-ips PeerWithoutAllowedIPs",
  "peer/no-key PeerWithoutKey",
  "peer/no-name NameUnresolved",
  "peer/of-a-node DuplicatePrefix",
];

/** The Lease expires 15 s after its last renewal and is taken within 18 s. The rest is for a busy machine. */
const HOLDER_LOST_MS = 40_000;

/** A released Lease is taken at the next poll, well before it would have expired. */
const HANDED_OVER_MS = 10_000;

/** Returns a base64 key that repeats one byte. */
function keyOf(byte: number): string {
  return Buffer.alloc(32, byte).toString("base64");
}

function badNode(name: string, annotations: Readonly<Record<string, string>>, podCIDR?: string): object {
  const now = Math.floor(Date.now() / 1000);
  const good = {
    key: keyOf(name.length),
    endpoint: "192.0.2.1:51820",
    "internal-ip": "10.77.0.1/24",
    "last-seen": `${now}`,
  };
  const all = Object.entries({ ...good, ...annotations }).map(([short, text]) => [
    `kilo.squat.ai/${short}`,
    text,
  ]);
  const lastSeen = annotations["last-seen"] ?? `${now}`;
  return {
    apiVersion: "v1",
    kind: "Node",
    metadata: {
      name,
      labels: { "topology.kubernetes.io/region": "zone-of-the-bad" },
      annotations: { ...Object.fromEntries(all), "kilomesh.io/agent": `1.0.0 ${lastSeen}` },
    },
    spec: podCIDR === undefined ? {} : { podCIDR, podCIDRs: [podCIDR] },
  };
}

function peer(name: string, spec: object): object {
  return { apiVersion: "kilo.squat.ai/v1alpha1", kind: "Peer", metadata: { name }, spec };
}

function badObjects(): object[] {
  return [
    badNode("x-no-cidr", {}),
    badNode("x-no-endpoint", { endpoint: "nonsense" }, "10.244.101.0/24"),
    badNode("x-no-key", { key: "" }, "10.244.102.0/24"),
    badNode("x-wrong-key", { key: "AAAA" }, "10.244.103.0/24"),
    badNode("x-stale", { "last-seen": "1700000000" }, "10.244.104.0/24"),
    peer("bits", { publicKey: keyOf(101), allowedIPs: ["10.101.0.7/24"] }),
    peer("no-ips", { publicKey: keyOf(102), allowedIPs: ["nonsense"] }),
    peer("no-key", { publicKey: keyOf(0), allowedIPs: ["10.103.0.0/24"] }),
    peer("no-name", {
      publicKey: keyOf(104),
      allowedIPs: ["10.104.0.0/24"],
      endpoint: { dnsOrIP: { dns: "nowhere.example" }, port: 51820 },
    }),
    peer("of-a-node", {
      publicKey: keyOf(105),
      allowedIPs: ["10.244.11.0/24", "10.105.0.0/24"],
    }),
  ];
}

describe("ten bad objects at once", () => {
  let lab: Lab;
  let pods: Pod[];

  before(async () => {
    lab = await Lab.start(TWO_LOCATIONS, {
      program: join(process.cwd(), "dist/lab.cjs"),
      kg: [join(process.cwd(), "bin/kg")],
    });
    // Start the pods afterwards. They would slow the agents down, and the first agents would then report the
    // other Nodes as having no key.
    await lab.startKg(DEMO_KG_FLAGS);
    for (const node of lab.nodes) await waitUntilReady(node);
    pods = await lab.addPodOnEveryNode();
    await assertAllOk(30_000);
  });

  after(() => lab?.stop());

  async function kubectl(...args: string[]): Promise<string> {
    const { stdout } = await run("kubectl", ["--kubeconfig", lab.controlPlane.kubeconfig, ...args]);
    return stdout;
  }

  async function assertAllOk(timeout: number): Promise<void> {
    assert.equal(describeFailures(await waitForPaths(allPairs(pods), { deadline: timeout })), "");
  }

  /** Returns the count of each warning Event, by `kind/name reason`. */
  async function events(): Promise<Map<string, number>> {
    const path =
      "jsonpath={range .items[*]}{.involvedObject.kind}/{.involvedObject.name} {.reason} {.count}{'\\n'}{end}";
    const text = await kubectl("get", "events", "--field-selector=type=Warning", "-o", path);
    const lines = text.split("\n").filter((line) => line !== "");
    const pairs = lines.map((line) => {
      const [object = "", reason = "", count = ""] = line.split(" ");
      return [`${object.toLowerCase()} ${reason}`, Number(count)] as const;
    });
    assert.equal(new Set(pairs.map(([name]) => name)).size, pairs.length, `duplicate Events:\n${text}`);
    return new Map(pairs);
  }

  async function holder(): Promise<LabHost | undefined> {
    const path = "jsonpath={.spec.holderIdentity}";
    const identity = await kubectl("get", "lease", "-n", "kube-system", "kilomesh-events", "-o", path);
    return lab.nodes.find(({ name }) => identity.startsWith(`${name}_`));
  }

  /** Waits until another node holds the Lease. */
  async function nextHolder(before: LabHost, timeout: number): Promise<LabHost> {
    const deadline = Date.now() + timeout;
    for (;;) {
      const now = await holder();
      if (now !== undefined && now !== before) return now;
      assert.ok(Date.now() < deadline, `the Lease is still held by ${now?.name}`);
      await sleep(200);
    }
  }

  /** Waits until exactly these Events exist. */
  async function waitForEvents(expected: readonly string[], timeout: number): Promise<Map<string, number>> {
    const deadline = Date.now() + timeout;
    for (;;) {
      const found = await events();
      const names = [...found.keys()].sort();
      if (names.join() === [...expected].sort().join()) return found;
      if (Date.now() > deadline) assert.deepEqual(names, [...expected].sort());
      await sleep(500);
    }
  }

  async function metrics(node: LabHost): Promise<string> {
    return node.run([
      "bash",
      "--norc",
      "-c",
      "exec 3<>/dev/tcp/127.0.0.1/1107; printf 'GET /metrics HTTP/1.0\\r\\n\\r\\n' >&3; cat <&3",
    ]);
  }

  test("no Lease is created while all objects are valid", async () => {
    await assert.rejects(kubectl("get", "lease", "-n", "kube-system", "kilomesh-events"), /NotFound/);
    assert.equal((await events()).size, 0);
  });

  test("each problem becomes one Event, and valid nodes lose no packet", async () => {
    const [first, ...others] = pods;
    assert.ok(first !== undefined);
    const streams = await Promise.all(others.map((pod) => lab.stream(first, pod.address)));
    const file = lab.state.write(
      "bad.json",
      JSON.stringify({ apiVersion: "v1", kind: "List", items: badObjects() }),
    );
    await kubectl("apply", "-f", file);
    const reported = await waitForEvents(EVENTS, 30_000);
    for (const stream of streams) assert.equal((await stream.stop()).lost, 0);
    assert.deepEqual(new Set(reported.values()), new Set([1]));
    assert.equal(describeFailures(await checkPaths(allPairs(pods))), "");
  });

  test("kubectl describe shows the reason, on a Peer and on a Node", async () => {
    const bad = await kubectl("describe", "peer", "no-key");
    assert.match(
      bad,
      /Warning\s+PeerWithoutKey\s+\S+\s+kilomesh.*\s+spec\.publicKey is missing or not 32 bytes/,
    );
    const node = await kubectl("describe", "node", "x-wrong-key");
    assert.match(node, /Warning\s+AnnotationInvalid\s.*cannot parse annotation kilo\.squat\.ai\/key: "AAAA"/);
    assert.match(await kubectl("get", "events"), /NodeStale\s+node\/x-stale\s+last check-in/);
  });

  test("kubectl get shows which Peers are accepted, and why others are not", async () => {
    const expected = [
      "bits True HostBitsMasked",
      "no-ips False PeerInvalid",
      "no-key False PeerWithoutKey",
      "no-name True NameUnresolved",
      "of-a-node False DuplicatePrefix",
    ];
    const path =
      "jsonpath={range .items[*]}{.metadata.name} {.status.conditions[0].status} {.status.conditions[0].reason}{'\\n'}{end}";
    for (const deadline = Date.now() + 30_000; ; await sleep(500)) {
      const reported = (await kubectl("get", "peers", "-o", path)).trim().split("\n");
      if (reported.join() === expected.join()) break;
      if (Date.now() > deadline) assert.deepEqual(reported, expected);
    }
    assert.match(await kubectl("get", "peers", "-o", "wide"), /NAME\s+ACCEPTED\s.*REASON\s/);
  });

  test("each agent logs each problem once and counts it in its metrics", async () => {
    for (const node of lab.nodes) {
      const lines = readFileSync(node.kg?.log ?? "", "utf8").split("\n");
      const names = lines
        .filter((line) => line.includes('"level":"warn"') && line.includes('"object":'))
        .map((line) => JSON.parse(line) as { msg: string; object: string })
        .map(({ msg, object }) => `${object} ${msg}`);
      assert.equal(new Set(names).size, names.length, `${node.name}:\n${names.join("\n")}`);
      assert.ok(names.includes("Peer/no-key peer-without-key"), node.name);
      const text = await metrics(node);
      assert.match(text, /^kilomesh_problems_total\{reason="peer-without-key"\} 1$/m);
      assert.match(text, /^kilomesh_problems\{reason="node-without-key"\} 2$/m);
    }
  });

  test("restarting three agents repeats no Event", async () => {
    const leaseHolder = await holder();
    const others = lab.nodes.filter((node) => node !== leaseHolder).slice(0, 3);
    for (const node of others) {
      await node.restartKg();
      await sleep(1_000);
    }
    await sleep(8_000);
    assert.deepEqual(new Set((await waitForEvents(EVENTS, 5_000)).values()), new Set([1]));
    assert.equal(describeFailures(await checkPaths(allPairs(pods))), "");
  });

  test("a stopped Lease holder hands over before the Lease expires", async () => {
    const leaseHolder = await holder();
    assert.ok(leaseHolder !== undefined);
    await leaseHolder.stopKg();
    const next = await nextHolder(leaseHolder, HANDED_OVER_MS);
    await leaseHolder.startKg();
    assert.notEqual(next, leaseHolder);
  });

  test("another agent takes over the Events when the Lease holder is killed", async () => {
    const leaseHolder = await holder();
    assert.ok(leaseHolder !== undefined);
    await leaseHolder.kg?.kill();
    await nextHolder(leaseHolder, HOLDER_LOST_MS);
    const { api } = lab.controlPlane;
    await api.expect(
      "POST",
      "/apis/kilo.squat.ai/v1alpha1/peers",
      peer("late", { publicKey: keyOf(0), allowedIPs: ["10.9.9.0/24"] }),
    );
    const reported = await waitForEvents([...EVENTS, "peer/late PeerWithoutKey"], 20_000);
    assert.deepEqual(new Set(reported.values()), new Set([1]));
    await leaseHolder.startKg();
    await assertAllOk(20_000);
  });

  test("fixing a problem marks its Event as resolved", async () => {
    await kubectl("delete", "peer", "late");
    await kubectl("patch", "peer", "bits", "--type=merge", "-p", '{"spec":{"allowedIPs":["10.101.0.0/24"]}}');
    await waitForEvents(
      EVENTS.filter((name) => name !== "peer/bits HostBitsMasked"),
      90_000,
    );
    assert.match(
      await kubectl("describe", "peer", "bits"),
      /Normal\s+HostBitsMasked\s.*no longer: allowed IP/,
    );
  });
});
