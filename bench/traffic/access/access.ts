import { createHash } from "node:crypto";
import { join } from "node:path";
import { connectPeers, Lab, type Scenario, waitUntilSettled } from "../../../src/lab/index.ts";
import { pollUntil } from "../../../src/lab/wait.ts";
import { type Benchmark, median, quantity, repeat, using } from "../../harness.ts";
import { streamBetween } from "../stream.ts";

const PEERS = 1_000;
const ROUNDS = 9;
const STREAM_SECONDS = 3;
const PEERS_PATH = "/apis/kilo.squat.ai/v1alpha1/peers";

const SCENARIO: Scenario = {
  name: "access",
  places: [
    {
      name: "site",
      lan: "10.1.0.0/24",
      hosts: [{ name: "gateway", public: "203.0.113.11", role: { kind: "node", podCIDR: "10.244.1.0/24" } }],
    },
  ],
  hosts: [
    { name: "api", public: "203.0.113.2", role: { kind: "control-plane" } },
    { name: "laptop", public: "198.51.100.2", role: { kind: "peer", allowedIPs: ["10.5.200.1/32"] } },
  ],
};

export const access: Benchmark = {
  name: "access",
  title: "Access lists",
  method: `Two labs have one gateway and ${quantity(PEERS)} Peers each. In one of them, every Peer has a different list of five entries and an expiry. One iperf3 TCP stream from a Peer to a pod, which the last of its entries allows, alternates between the labs for ${ROUNDS} rounds of ${STREAM_SECONDS} s. The other Peers are idle.`,
  run: () =>
    using(startGateway(false), (open) =>
      using(startGateway(true), async (limited) => {
        const rounds = await repeat(
          ROUNDS,
          async () => [await open.stream(), await limited.stream()] as const,
        );
        const rows = ["Without lists", "With lists"].map((name, index) => [
          name,
          quantity(median(rounds.map((round) => round[index] ?? 0))),
        ]);
        const value = median(rounds.map(([without, withLists]) => withLists / without));
        const name = `Throughput with ${quantity(PEERS)} limited Peers relative to none`;
        return {
          table: [["Peers", "Peer to pod, Mbit/s"], ...rows],
          figures: [{ name, value, unit: "", goal: 0.95, kind: "minimum" }],
        };
      }),
    ),
};

async function startGateway(isLimited: boolean) {
  const program = join(process.cwd(), "dist/lab.cjs");
  const lab = await Lab.start(SCENARIO, { program, kg: [join(process.cwd(), "bin/kg")] });
  const fields = (index: number, prefix: string) => {
    const allow = [
      ...[80, 443, 5432, 6379].map((port) => `10.96.${index >> 8}.${index & 255}:${port}/tcp`),
      "10.244.1.0/24/tcp",
    ];
    const access = { allowedIPs: [prefix], allow, expires: "2100-01-01T00:00:00Z" };
    return isLimited ? { allowedIPs: [], access } : { allowedIPs: [prefix] };
  };
  try {
    const { api } = lab.controlPlane;
    const gateway = lab.host("gateway");
    await lab.startKg(["--encapsulate=never"]);
    const [pod] = await lab.addPodOnEveryNode(30_000);
    if (pod === undefined) throw new Error("the lab has no pod");
    await connectPeers(lab, ["--encapsulate=never"]);
    await api.expect(
      "PATCH",
      `${PEERS_PATH}/laptop`,
      { spec: fields(0, "10.5.200.1/32") },
      "application/merge-patch+json",
    );
    for (let index = 1; index < PEERS; index++) {
      const publicKey = createHash("sha256").update(`peer ${index}`).digest("base64");
      const spec = { publicKey, ...fields(index, `10.5.${index >> 8}.${index & 255}/32`) };
      const metadata = { name: `peer-${index}` };
      await api.expect("POST", PEERS_PATH, {
        apiVersion: "kilo.squat.ai/v1alpha1",
        kind: "Peer",
        metadata,
        spec,
      });
    }
    const count = async (command: string) => Number(await gateway.run(["sh", "-c", `${command} || true`]));
    const isApplied = async () =>
      (await count("wg show kilo0 allowed-ips | grep -c /32")) === PEERS &&
      (await count("nft list table inet kilomesh | grep -c 'chain from_list'")) === (isLimited ? PEERS : 0);
    if (!(await pollUntil(isApplied, { timeoutMs: 120_000, intervalMs: 1_000 })))
      throw new Error("the gateway did not apply all Peers");
    await waitUntilSettled(lab.nodes);
    const laptop = { host: "laptop", prober: await lab.host("laptop").prober() };
    return { stream: () => streamBetween(lab, laptop, pod, STREAM_SECONDS), stop: () => lab.stop() };
  } catch (error) {
    await lab.stop();
    throw error;
  }
}
