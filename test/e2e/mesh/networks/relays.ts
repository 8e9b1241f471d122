/** Networks that need a relay. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import {
  type Disruption,
  measureDisruption,
  type Pod,
  readRelays,
  waitForTraffic,
} from "../../../../src/lab/index.ts";
import { eventually, type Network } from "./support.ts";

interface Options {
  /** The number of nodes in the cloud and in each home. */
  readonly sizes?: readonly [number, number, number];
  readonly flags?: readonly string[];
  readonly more?: string;
}

const hosts = (size: number, host: (number: number) => string) =>
  Array.from({ length: size }, (_, index) => `{ ${host(index + 1)} }`).join(", ");

/** The nodes `c1`, `h1` and `o1`, and so on. Home and office are behind symmetric NAT. */
export function twoSymmetricNats({
  sizes: [cloud, home, office] = [1, 1, 1],
  flags = [],
  more = "",
}: Options = {}) {
  return `
name: two symmetric NATs
kg: ${JSON.stringify(["--encapsulate=never", ...flags])}
patience: 60s
places:
  - { name: cloud, lan: 10.1.0.0/24, hosts: [${hosts(cloud, (n) => `name: c${n}, public: 203.0.113.1${n}`)}] }
  - name: home
    lan: 192.168.1.0/24
    nat: { address: 198.51.100.7, kind: symmetric }
    hosts: [${hosts(home, (n) => `name: h${n}`)}]
  - name: office
    lan: 192.168.2.0/24
    nat: { address: 198.51.100.8, kind: symmetric }
    hosts: [${hosts(office, (n) => `name: o${n}`)}]
${more}`;
}

/** The nodes `a1`, `b1` and `c1` have public addresses, and so has `a2` if it is wanted. */
export function threeClouds({ sizes = [1, 1, 1], flags = [] }: Options = {}) {
  const place = (name: string, index: number) =>
    `  - { name: ${name}, lan: 10.1${index}.0.0/24, hosts: [${hosts(sizes[index] ?? 1, (n) => `name: ${name}${n}, public: 203.0.113.${index + 1}${n}`)}] }`;
  return `
name: three clouds
kg: ${JSON.stringify(["--encapsulate=never", ...flags])}
places:
${["a", "b", "c"].map(place).join("\n")}
`;
}

export function podsOf({ lab }: Network, one: string, two: string): readonly [Pod, Pod] {
  const podOf = (node: string) => lab.host(node).pods[0] ?? assert.fail(`${node} has no pod`);
  return [podOf(one), podOf(two)];
}

/** Undefined for a direct tunnel. */
export async function relayOf({ lab }: Network, from: string, to: string): Promise<string | undefined> {
  return (await readRelays(lab.host(from))).get(to);
}

/** Waits until both ends use this relay, or none. */
export function untilRelay(
  network: Network,
  [one, two]: readonly [string, string],
  relay: string | undefined,
  timeout = 60_000,
) {
  return eventually(async () => {
    assert.deepEqual([await relayOf(network, one, two), await relayOf(network, two, one)], [relay, relay]);
  }, timeout);
}

/** Pings and TCP connections in both directions, until traffic flows again after the action. */
export function disrupt(
  network: Network,
  pods: readonly [Pod, Pod],
  action: () => Promise<unknown>,
): Promise<Disruption> {
  return measureDisruption(network.lab, pods, async () => {
    await action();
    await waitForTraffic(pods, 40_000);
    await sleep(1_000);
  });
}

export function assertSurvives({ recovered, connection }: Disruption): void {
  assert.deepEqual({ recovered, connection }, { recovered: true, connection: "ok" });
}

/** Checks all paths with full-size packets, and that the relay's WireGuard link shows nothing of those between the homes. */
export async function assertEncryptedEndToEnd(network: Network): Promise<void> {
  await network.assertReachable();
  await untilRelay(network, ["h1", "o1"], "c1");
  const [home, office] = podsOf(network, "h1", "o1");
  const { lab } = network;
  const plain = await lab.capture("c1", `host ${home.address} and host ${office.address}`, "kilo0");
  // A WireGuard data message starts with 4 and three zero bytes.
  const nested = await lab.capture(
    "c1",
    "udp port 51820 and udp[8:4] = 0x04000000 and greater 1300",
    "kilo0",
  );
  await network.assertReachable("pod-h1 -> pod-o1");
  assert.deepEqual(await plain.stop(), []);
  assert.notEqual((await nested.stop()).length, 0);
}
