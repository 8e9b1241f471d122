/** A mesh in which the path to each remote location can shrink in its own way. */
import assert from "node:assert/strict";
import { applyFault, type Pod, waitUntilSettled } from "../../../../src/lab/index.ts";
import { eventually, Network } from "./support.ts";

export interface SmallPath {
  /** The only node of the remote location. */
  readonly host: string;
  readonly bytes: number;
  /** Whether routers send ICMP errors. */
  readonly answer: boolean;
  /** What remains after WireGuard's 60 bytes, rounded down to its padding of 16. 1392 is avoided. */
  readonly mtu: number;
}

/** Location a has the leader a1 and the follower a2. All links have jumbo frames. */
export async function startMesh(paths: readonly SmallPath[]): Promise<Network> {
  const remote = paths.map(
    ({ host }, at) =>
      `  - { name: at-${host}, lan: 10.1.${at}.0/24, hosts: [{ name: ${host}, public: 203.0.113.${at + 1}, mtu: 9000 }] }`,
  );
  const network = await Network.start(`
name: small paths
ends: [pods]
podFamilies: [IPv4, IPv6]
kg: [--encapsulate=never, --failover=false]
places:
  - name: a
    lan: 10.0.1.0/24
    hosts: [{ name: a1, public: 198.51.100.1, mtu: 9000 }, { name: a2, public: 198.51.100.2, mtu: 9000 }]
${remote.join("\n")}
`);
  try {
    await waitUntilSettled(network.lab.nodes, { paths: await network.paths("pod-a2 -> *"), timeout: 45_000 });
  } catch (error) {
    await network.stop();
    throw error;
  }
  return network;
}

export function podOn(network: Network, node: string): Pod {
  return network.lab.host(node).pods[0] ?? assert.fail();
}

export function shrink({ lab }: Network, { host, bytes, answer }: SmallPath) {
  return applyFault(lab, { fault: "mtu", host, bytes, answer });
}

/** The MTU of a node's route to another node's pod, if it is below the link's. */
export async function routeMtu(network: Network, from: string, to: string): Promise<number | undefined> {
  const route = await network.sh(from, `ip route get fibmatch ${podOn(network, to).address}`);
  const mtu = / mtu (\d+)/.exec(route)?.[1];
  return mtu === undefined ? undefined : Number(mtu);
}

const ECHO_SERVER = `net.createServer((socket) => socket.on("error", () => {}).pipe(socket)).listen(7, () => console.log("up"))`;

/** Blocks of this size make wireguard-go send in batches. */
const ECHO_CLIENT = `
  const block = Buffer.alloc(256 * 1024);
  const socket = net.connect(7, process.argv[1], () => socket.write(block));
  let [bytes, blocks] = [0, 0];
  socket.on("data", (data) => {
    if ((bytes += data.length) < block.length) return;
    bytes = 0;
    console.log(++blocks);
    setTimeout(() => socket.write(block), 250);
  });`;

/**
 * Opens a connection that keeps sending bulk data both ways. Returns a count of the blocks that have come back.
 * The IPv4 connection starts the server, so open it first.
 */
export async function openBulkConnection(network: Network, from: string, to: string, family: 4 | 6 = 4) {
  const start = async (node: string, name: string, ...args: string[]) => {
    const enter = ["nsenter", `--net=/proc/${podOn(network, node).prober.hello.inner}/ns/net`];
    return network.lab.host(node).startDaemon(name, [...enter, process.execPath, "-e", ...args]);
  };
  const address = podOn(network, to).addresses.find((text) => text.includes(":") === (family === 6));
  if (family === 4) {
    const server = await start(to, "echo", ECHO_SERVER);
    await eventually(() => assert.match(server.tail(), /up/));
  }
  const client = await start(from, `bulk-${to}-${family}`, ECHO_CLIENT, address ?? assert.fail());
  const blocks = () => Number(client.tail(1).trim());
  await eventually(() => assert.ok(blocks() > 0, client.tail()));
  return blocks;
}

/** With batches rejected, wireguard-go passes 0.3 Mbit/s at most, and these 4 MB would take two minutes. */
export async function assertBulkFlows(blocks: () => number, what: string): Promise<void> {
  const before = blocks();
  await eventually(() => assert.ok(blocks() >= before + 8, `${what}: ${blocks() - before} blocks`), 60_000);
}
