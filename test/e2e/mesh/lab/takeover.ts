/** Replaces Kilo's agents with ours under traffic, and then changes the mesh. */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { startWireguardGo } from "../../../../src/lab/hosts/wireguard-go.ts";
import {
  allPairs,
  describeFailures,
  Lab,
  type Pod,
  type Scenario,
  scaledTimeout,
  waitForPaths,
  waitUntilSettled,
} from "../../../../src/lab/index.ts";
import {
  createKey,
  type KiloLocation,
  type KiloNode,
  kiloAnnotations,
  leaveKiloState,
} from "./kilo-state.ts";

const API = "203.0.113.200";

const NUMBERS = { n1: 1, n2: 2, s1: 3, w1: 4 } as const;
type Name = keyof typeof NUMBERS;

const SCENARIO: Scenario = {
  name: "takeover",
  places: Object.entries<Name[]>({ north: ["n1", "n2"], south: ["s1"], west: ["w1"] }).map(
    ([site, names], at) => ({
      name: site,
      lan: `10.${at + 1}.0.0/24`,
      hosts: names.map((name) => ({
        name,
        public: `203.0.113.${NUMBERS[name]}`,
        role: { kind: "node", podCIDR: `10.244.${NUMBERS[name]}.0/24` },
      })),
    }),
  ),
  hosts: [{ name: "api", public: API, role: { kind: "control-plane" } }],
};

/** @param inKernel use kernel WireGuard and IPIP, instead of wireguard-go without encapsulation */
export function testTakeover(inKernel: boolean): void {
  const flags = inKernel ? ["--wireguard=kernel"] : ["--encapsulate=never"];
  const pods = new Map<Name, Pod>();
  /** The nodes for which the test checks in as Kilo. */
  const kilos = new Map<Name, () => Promise<void>>();
  let checkIns: NodeJS.Timeout;
  let lab: Lab;

  const pod = (name: Name) => pods.get(name) ?? assert.fail(`no pod on ${name}`);
  const shell = (name: Name, script: string) => lab.host(name).run(["sh", "-c", script]);
  const addPod = async (name: Name) =>
    pods.set(name, await lab.host(name).addPod(name, scaledTimeout(30_000)));

  async function assertAllPathsWork(): Promise<void> {
    const paths = await waitForPaths(allPairs([...pods.values()]), { deadline: 60_000 });
    assert.equal(describeFailures(paths), "");
    for (const { from, result } of paths) assert.equal(result.source, from.address);
  }

  async function waitFor(name: Name, script: string): Promise<void> {
    const end = Date.now() + scaledTimeout(30_000);
    while ((await lab.host(name).execute(["sh", "-c", script])).status !== 0) {
      assert.ok(Date.now() < end, `timed out on ${name}: ${script}\n${lab.host(name).kg?.tail()}`);
      await sleep(scaledTimeout(200));
    }
  }

  async function kiloNode(name: Name): Promise<KiloNode> {
    const host = lab.host(name);
    if (inKernel) await shell(name, "ip link add kilo0 type wireguard");
    else await startWireguardGo(host, "kilo0");
    const [podCIDR, endpoint] = [`10.244.${NUMBERS[name]}.0/24`, `203.0.113.${NUMBERS[name]}:51820`];
    return { host, podCIDR, endpoint, publicKey: await createKey(host) };
  }

  before(async () => {
    const wireguard = inKernel ? "kernel" : "userspace";
    lab = await Lab.start(SCENARIO, { program: resolve("dist/lab.cjs"), kg: [resolve("bin/kg")], wireguard });
    const locations: KiloLocation[] = [
      { tunnelAddress: "10.4.0.1", nodes: [await kiloNode("n1"), await kiloNode("n2")] },
      { tunnelAddress: "10.4.0.2", nodes: [await kiloNode("s1")] },
    ];
    for (const location of locations)
      for (const node of location.nodes) {
        const name = node.host.name as Name;
        await leaveKiloState(node, locations, inKernel);
        await addPod(name);
        kilos.set(name, () =>
          lab.controlPlane.patchNode(name, { metadata: { annotations: kiloAnnotations(node, location) } }),
        );
      }
    await shell("n2", `ip route add 172.20.0.0/24 via ${lab.host("n1").address} proto static`);
    const checkIn = () => Promise.all([...kilos.values()].map((each) => each()));
    await checkIn();
    checkIns = setInterval(() => checkIn().catch(() => {}), 10_000);
    await assertAllPathsWork();
  });

  after(() => {
    clearInterval(checkIns);
    return lab?.stop();
  });

  test("replacing the agents one by one loses no ping", async () => {
    // Emulation cannot sustain more than one stream. The last of the others is masqueraded.
    const targets = inKernel ? [pod("s1").address] : [pod("s1").address, pod("n1").address, API];
    const streams = await Promise.all(targets.map((to) => lab.stream(pod("n2"), to)));
    for (const name of ["n2", "n1", "s1"] as const) {
      await kilos.get(name)?.();
      kilos.delete(name);
      await lab.host(name).startKg({ flags });
      await waitFor(name, "! iptables-save | grep -qi 'kilo[-:]'");
    }
    // Transfers during the streams would overflow wireguard-go's queues.
    await waitUntilSettled(
      lab.nodes.filter(({ kg }) => kg !== undefined),
      { paths: [] },
    );
    const results = await Promise.all(streams.map((stream) => stream.stop()));
    const logs = lab.nodes.map((node) => node.kg?.tail() ?? "").join("\n");
    assert.ok(
      results.every(({ received, lost }) => received > 0 && lost === 0),
      `${JSON.stringify(results)}\n${logs}`,
    );
    await assertAllPathsWork();
  });

  test("only the administrator's route is left", async () => {
    const foreign =
      "ip route show table all proto static | cut -d' ' -f1; ip rule | grep 1107 | grep -v 'proto 171' || true";
    assert.deepEqual([await shell("n1", foreign), await shell("n2", foreign)], ["", "172.20.0.0/24\n"]);
    if (inKernel) assert.match(await shell("n2", "ip -br address show tunl0"), /DOWN\s*$/);
  });

  test("the leader can change, and a new node's pods see true source addresses", async () => {
    await lab.controlPlane.patchNode("n2", { metadata: { annotations: { "kilo.squat.ai/leader": "true" } } });
    await waitFor("n1", `ip route show 10.244.3.0/24 | grep -q 'via ${lab.host("n2").address}'`);
    await lab.host("w1").startKg({ flags });
    await addPod("w1");
    await assertAllPathsWork();
  });
}
