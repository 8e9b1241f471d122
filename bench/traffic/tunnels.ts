/**
 * Two nodes in different locations, connected by the mesh and by a hand-configured ("raw") WireGuard tunnel.
 */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import {
  applyFault,
  Lab,
  type LabHost,
  type Pod,
  type Scenario,
  waitUntilSettled,
} from "../../src/lab/index.ts";
import { pollUntil } from "../../src/lab/wait.ts";
import { streamBetween } from "./stream.ts";

export interface Tunnels {
  readonly wireguard: "userspace" | "kernel";
  readonly mtu: number;
  /** The far host's address in each tunnel. */
  readonly addresses: { readonly raw: string; readonly mesh: string };
  /** Mbit/s received from one TCP stream between a pod on each host. */
  podStream(seconds: number): Promise<number>;
  /** The same through the raw tunnel, while the agents are frozen and their firewall is removed. */
  rawPodStream(seconds: number): Promise<number>;
  /** The mean round-trip time in milliseconds. */
  roundTrip(address: string, pings: number): Promise<number>;
  /** Lowers the MTU of the internet between the hosts, with or without ICMP errors. */
  shrinkPath(bytes: number, answer: boolean): Promise<unknown>;
  stop(): Promise<void>;
}

const SCENARIO: Scenario = {
  name: "traffic",
  places: [
    site("near", "10.1.0.0/24", "203.0.113.11", "10.244.1.0/24"),
    site("far", "10.2.0.0/24", "203.0.113.21", "10.244.2.0/24"),
  ],
  hosts: [{ name: "api", public: "203.0.113.2", role: { kind: "control-plane" } }],
};

export const RAW = { link: "wg-raw", port: 51_999, table: "99", near: "10.99.0.1", far: "10.99.0.2" };

const POD_RANGE = "10.244.0.0/16";

const MESH_LINK = "kilo0";

const TIMEOUT_MS = 30_000;

export async function buildTunnels(): Promise<Tunnels> {
  const wireguard = process.env.WIREGUARD === "kernel" ? "kernel" : "userspace";
  const program = join(process.cwd(), "dist/lab.cjs");
  const lab = await Lab.start(SCENARIO, { program, kg: [join(process.cwd(), "bin/kg")], wireguard });
  try {
    const [near, far] = [lab.host("near"), lab.host("far")];
    await lab.startKg([`--wireguard=${wireguard}`, "--encapsulate=never"]);
    const pods = await lab.addPodOnEveryNode(TIMEOUT_MS);
    // Until the nodes have seen each other, both have the first tunnel address.
    await waitUntilSettled([near, far]);
    const { mtu, addresses } = await linkOf(far);
    const [mesh = ""] = addresses;
    await connectRaw(near, far, mtu, wireguard);
    const [nearPod, farPod] = [podOf(pods, near), podOf(pods, far)];
    return new LabTunnels(lab, { near, far, nearPod, farPod, mtu, mesh, wireguard });
  } catch (error) {
    await lab.stop();
    throw error;
  }
}

interface Setup {
  readonly near: LabHost;
  readonly far: LabHost;
  readonly nearPod: Pod;
  readonly farPod: Pod;
  readonly mtu: number;
  readonly mesh: string;
  readonly wireguard: Tunnels["wireguard"];
}

class LabTunnels implements Tunnels {
  readonly wireguard: Tunnels["wireguard"];
  readonly mtu: number;
  readonly addresses: Tunnels["addresses"];
  readonly #lab: Lab;
  readonly #setup: Setup;

  constructor(lab: Lab, setup: Setup) {
    this.#lab = lab;
    this.#setup = setup;
    this.wireguard = setup.wireguard;
    this.mtu = setup.mtu;
    this.addresses = { raw: RAW.far, mesh: setup.mesh };
  }

  rawPodStream(seconds: number): Promise<number> {
    const { near, far, nearPod, farPod } = this.#setup;
    return withoutMesh(
      [
        [near, farPod.address],
        [far, nearPod.address],
      ],
      () => this.podStream(seconds),
    );
  }

  podStream(seconds: number): Promise<number> {
    const { nearPod, farPod } = this.#setup;
    return streamBetween(this.#lab, nearPod, farPod, seconds);
  }

  async roundTrip(address: string, pings: number): Promise<number> {
    const command = ["ping", "-q", "-n", "-c", String(pings), "-i", "0.005", "-W", "1", address];
    const text = await this.#setup.near.run(command);
    const mean = /= [\d.]+\/([\d.]+)\//.exec(text)?.[1];
    if (mean === undefined) throw new Error(`cannot read what ping printed: ${text}`);
    return Number(mean);
  }

  shrinkPath(bytes: number, answer: boolean): Promise<unknown> {
    return applyFault(this.#lab, { fault: "mtu", host: "far", bytes, answer });
  }

  stop(): Promise<void> {
    return this.#lab.stop();
  }
}

/** Measures while each host's agent is frozen, its firewall is removed, and one address takes the raw tunnel. */
export async function withoutMesh(
  ends: readonly (readonly [LabHost, string])[],
  measure: () => Promise<number>,
): Promise<number> {
  for (const [host, address] of ends) {
    host.signalPids([host.kg?.pid ?? Number.NaN], "SIGSTOP");
    await host.run([
      "sh",
      "-ec",
      `nft delete table inet kilomesh; ip rule add pref 100 to ${address} lookup ${RAW.table}`,
    ]);
  }
  const rate = await measure();
  for (const [host] of ends) {
    await host.run(["ip", "rule", "del", "pref", "100"]);
    host.signalPids([host.kg?.pid ?? Number.NaN], "SIGCONT");
    const isRestored = async () =>
      (await host.execute(["nft", "list", "table", "inet", "kilomesh"])).status === 0;
    if (!(await pollUntil(isRestored, { timeoutMs: TIMEOUT_MS, intervalMs: 100 })))
      throw new Error(`${host.name} did not restore its firewall`);
  }
  // The agents' repair goes on after the table is back, and must not compete with the next stream.
  await sleep(1_500);
  return rate;
}

function podOf(pods: readonly Pod[], host: LabHost): Pod {
  const pod = pods.find((candidate) => candidate.host === host.name);
  if (pod === undefined) throw new Error(`there is no pod on ${host.name}`);
  return pod;
}

async function connectRaw(
  near: LabHost,
  far: LabHost,
  mtu: number,
  wireguard: Tunnels["wireguard"],
): Promise<void> {
  const [nearKey, farKey] = [await makeLink(near, wireguard), await makeLink(far, wireguard)];
  await configure(near, { own: RAW.near, other: RAW.far, key: farKey, endpoint: publicAddress(far), mtu });
  await configure(far, { own: RAW.far, other: RAW.near, key: nearKey, endpoint: publicAddress(near), mtu });
}

/** Returns the link's public key. */
export async function makeLink(host: LabHost, wireguard: Tunnels["wireguard"]): Promise<string> {
  const { link, port } = RAW;
  if (wireguard === "kernel") await host.run(["ip", "link", "add", link, "type", "wireguard"]);
  else await host.startDaemon("wg-raw", ["wireguard-go", "-f", link], { LOG_LEVEL: "silent" });
  const script = `for try in $(seq 200); do wg show ${link} >/dev/null 2>&1 && break; sleep 0.02; done
wg genkey >/run/raw.key && wg set ${link} private-key /run/raw.key listen-port ${port} && wg show ${link} public-key`;
  return (await host.run(["sh", "-c", script])).trim();
}

interface RawEnd {
  readonly own: string;
  readonly other: string;
  readonly key: string;
  readonly endpoint: string;
  readonly mtu: number;
}

async function configure(host: LabHost, { own, other, key, endpoint, mtu }: RawEnd): Promise<void> {
  const { link, port } = RAW;
  await host.run([
    "wg",
    "set",
    link,
    "peer",
    key,
    "allowed-ips",
    `${other}/32,${POD_RANGE}`,
    "endpoint",
    `${endpoint}:${port}`,
  ]);
  await host.run(["ip", "addr", "add", `${own}/24`, "dev", link]);
  await host.run(["ip", "link", "set", link, "mtu", String(mtu), "up"]);
  await host.run(["ip", "route", "add", POD_RANGE, "dev", link, "table", RAW.table]);
}

function publicAddress(host: LabHost): string {
  const { publicAddress: address } = host.resolved;
  if (address === undefined) throw new Error(`${host.name} has no public address`);
  return address;
}

async function linkOf(
  host: LabHost,
): Promise<{ readonly mtu: number; readonly addresses: readonly string[] }> {
  const { stdout } = await host.execute(["ip", "-j", "-4", "addr", "show", "dev", MESH_LINK]);
  const [link] = JSON.parse(stdout || "[]") as { mtu: number; addr_info: { local: string }[] }[];
  return { mtu: link?.mtu ?? 0, addresses: (link?.addr_info ?? []).map(({ local }) => local) };
}

function site(name: string, lan: string, address: string, podCIDR: string) {
  return {
    name: `${name}-site`,
    lan,
    hosts: [{ name, public: address, role: { kind: "node" as const, podCIDR } }],
  };
}
