/**
 * A cluster like k3s or Talos: workers reach the API server through a proxy on loopback, which connects to the
 * internal IPs of the servers. A node is a server if its name starts with "server".
 */
import assert from "node:assert/strict";
import { execute } from "../../../../src/lab/hosts/command.ts";
import { KUBECONFIG } from "../../../../src/lab/hosts/host.ts";
import type { LabHost } from "../../../../src/lab/index.ts";
import { INTERNET } from "../../../../src/lab/scenario/blueprint.ts";
import { eventually, Network } from "./support.ts";

const LOOPBACK = { host: "127.0.0.1", port: 6444 };
const SERVER_PORT = 6443;

/** Forwards each connection to the next of its targets, and gives up on one after 10 s, as load balancers do. */
const PROXY = `
const { listen, targets } = JSON.parse(process.argv[1]);
let turn = 0;
net.createServer((client) => {
  const server = net.connect(targets[turn++ % targets.length]);
  const close = () => [client, server].forEach((socket) => socket.destroy());
  setTimeout(() => server.connecting && close(), 10000);
  for (const socket of [client, server]) socket.on("error", close);
  client.pipe(server).pipe(client);
}).listen(listen);`;

export class ProxiedCluster {
  readonly network: Network;
  readonly #isStrict: boolean;

  private constructor(network: Network, isStrict: boolean) {
    this.network = network;
    this.#isStrict = isStrict;
  }

  /**
   * The agents use the proxy from their first start. The sites' networks are peered, so that they can.
   * @param isStrict whether the nodes have strict reverse path filtering
   */
  static async start(yaml: string, isStrict = false): Promise<ProxiedCluster> {
    const network = await Network.start(yaml, async (network) => {
      const cluster = new ProxiedCluster(network, isStrict);
      await cluster.setPeering("add");
      for (const node of network.lab.nodes) {
        if (!isServer(node)) await useProxy(node);
        await cluster.#boot(node);
      }
    });
    return new ProxiedCluster(network, isStrict);
  }

  /** Lets the internet route to the internal IP of each node that has a public address, or ends that. */
  async setPeering(action: "add" | "delete"): Promise<void> {
    const { lab } = this.network;
    for (const { address, resolved } of lab.nodes) {
      const gateway = address.includes(":") ? resolved.publicAddress6 : resolved.publicAddress;
      if (gateway === undefined) continue;
      const router = lab.underlay.namespace(INTERNET);
      const link =
        /dev (\S+)/.exec((await execute(router, ["ip", "route", "get", gateway])).stdout)?.[1] ?? "";
      const command = ["ip", "route", action, address, "via", gateway, "dev", link, "onlink"];
      assert.equal((await execute(router, command)).stderr, "");
    }
  }

  /** Drops all packets of a node until `reconnect`. A server keeps its API server, as if that ran on the node. */
  async disconnect(name: string): Promise<void> {
    const { host, port } = this.#apiServer;
    const chain = (hook: string, link: "iif" | "oif", end: "s" | "d") => {
      const api = `${host.includes(":") ? "ip6" : "ip"} ${end}addr ${host} tcp ${end}port ${port} accept;`;
      const rules = `${link} lo accept; ${isServer(this.network.lab.host(name)) ? api : ""} drop;`;
      return `chain ${hook} { type filter hook ${hook} priority -190; ${rules} };`;
    };
    const chains = `${chain("prerouting", "iif", "s")} ${chain("postrouting", "oif", "d")}`;
    await this.network.sh(name, `nft 'table inet cut { ${chains} }'`);
  }

  async reconnect(name: string): Promise<void> {
    await this.network.sh(name, "nft delete table inet cut");
  }

  /** Boots a node whose agent is stopped. It comes up with its proxy, and nothing of the mesh. */
  async reboot(name: string): Promise<void> {
    const node = this.network.lab.host(name);
    await node.reboot(() => this.#boot(node));
  }

  /**
   * Waits until a worker gets an answer through its proxy, as its kubelet must before it starts an agent. A server
   * must get one from another server, as etcd must.
   */
  async assertReachesApi(name: string, timeout = 90_000): Promise<void> {
    const { lab } = this.network;
    const other = lab.nodes.find((node) => isServer(node) && node.name !== name);
    const target = isServer(lab.host(name))
      ? `${other?.address}:${SERVER_PORT}`
      : `${LOOPBACK.host}:${LOOPBACK.port}`;
    await eventually(
      () => this.network.sh(name, `curl -sk -m 5 --noproxy '*' https://${target}/version`),
      timeout,
    );
  }

  /** Waits until the observer's agent reports exactly these nodes as stale, and nobody vouches for them. */
  async assertStale(observer: string, names: readonly string[], timeout = 120_000): Promise<void> {
    await eventually(async () => {
      const status = JSON.parse(await this.network.page(observer, "/status")) as Status;
      const stale = status.mesh.problems.filter(({ reason }) => reason === "node-stale");
      assert.deepEqual(stale.map(({ object }) => object.name).sort(), names.toSorted());
    }, timeout);
  }

  get #apiServer() {
    const { hostname, port } = new URL(this.network.lab.controlPlane.url);
    return { host: hostname.replace(/^\[|\]$/g, ""), port: Number(port) };
  }

  async #boot(node: LabHost): Promise<void> {
    const servers = this.network.lab.nodes
      .filter(isServer)
      .map(({ address }) => ({ host: address, port: SERVER_PORT }));
    const proxy = isServer(node)
      ? { listen: { host: node.address, port: SERVER_PORT }, targets: [this.#apiServer] }
      : { listen: LOOPBACK, targets: servers };
    if (this.#isStrict) await node.run(["sysctl", "-w", "net.ipv4.conf.all.rp_filter=1"]);
    await node.startDaemon("proxy", [process.execPath, "-e", PROXY, JSON.stringify(proxy)]);
  }
}

interface Status {
  readonly mesh: { readonly problems: readonly { reason: string; object: { name: string } }[] };
}

function isServer({ name }: LabHost): boolean {
  return name.startsWith("server");
}

async function useProxy(node: LabHost): Promise<void> {
  const server = `"server": "https://${LOOPBACK.host}:${LOOPBACK.port}", "tls-server-name": "localhost",`;
  await node.run(["sed", "-i", `s|"server": .*|${server}|`, KUBECONFIG]);
}
