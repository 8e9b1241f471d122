/** A dual-stack mesh with a Service, a machine on the gateways' LAN, and a laptop that routes all of them. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type ExecTarget, run } from "../../../src/lab/hosts/command.ts";
import { type LabHost, scaledTimeout, waitUntilSettled } from "../../../src/lab/index.ts";
import { SINK_PORT } from "../../../src/lab/probes/prober/protocol.ts";
import { kgctl } from "../kgctl/support.ts";
import { eventually, Network } from "../mesh/networks/support.ts";

export const SERVICE = ["10.96.4.7", "fd00:96::7"] as const;
export const PRINTER = "10.1.0.50";
/** A mock on the printer. No test sends anything to the address of a real metadata service. */
export const LINK_LOCAL = "169.254.77.7";
export const INTERNET = "198.51.100.80";

/** No access list in these tests has this port. */
export const OTHER_PORT = 6000;

const scenario = (flags: readonly string[]) => `
name: access
podFamilies: [IPv4, IPv6]
kg: [--encapsulate=never, --failover-hold=1h, "--service-cidr=10.96.0.0/12,fd00:96::/112", ${flags.join(", ")}]
places:
  - name: a
    lan: 10.1.0.0/24
    lan6: fd00:1::/64
    hosts:
      - { name: a1, public: 203.0.113.11 }
      - { name: a2, public: 203.0.113.12 }
      - { name: a3, public: 203.0.113.13 }
      - { name: printer, kind: machine, private: ${PRINTER} }
  - { name: b, lan: 10.2.0.0/24, hosts: [{ name: b1, public: 203.0.113.21 }] }
hosts:
  - { name: laptop, kind: machine, public: 198.51.100.2 }
  - { name: web, kind: machine, public: ${INTERNET} }
`;

/** Prints the targets that answer a TCP connection attempt, even if only with a reset. */
const CONNECT = `
const [timeout, ...targets] = process.argv.slice(1);
for (const target of targets) {
  const [host, port] = target.split(" ");
  const socket = require("net").connect({ host, port, timeout: Number(timeout) });
  const end = (answered) => { if (answered) console.log(target); socket.destroy(); };
  socket.on("connect", () => end(true)).on("timeout", () => end(false));
  socket.on("error", (error) => end(error.code === "ECONNREFUSED"));
}`;

/** @param targets each as `ADDRESS PORT` */
export async function answering(from: ExecTarget, targets: readonly string[]): Promise<string[]> {
  const output = await run(from, [process.execPath, "-e", CONNECT, `${scaledTimeout(2500)}`, ...targets]);
  return targets.filter((target) => output.split("\n").includes(target));
}

/** Counts the packets that match and arrive in a namespace. Returns the function that reads the count. */
export async function countArrivals(target: ExecTarget, matches: readonly string[]) {
  const counters = matches.map((match) => `${match} counter;`).join(" ");
  const rules = `table inet seen { chain arrivals { type filter hook prerouting priority -450; ${counters} }; }`;
  await run(target, ["nft", rules]);
  return async () => {
    const counts = (await run(target, ["nft", "list table inet seen"])).match(/(?<=packets )\d+/g);
    return (counts ?? assert.fail("no counter")).reduce((sum, count) => sum + Number(count), 0);
  };
}

export class AccessMesh {
  readonly network: Network;
  readonly laptop: LabHost;

  private constructor(network: Network) {
    this.network = network;
    this.laptop = network.lab.host("laptop");
  }

  static async start(...flags: string[]): Promise<AccessMesh> {
    const mesh = new AccessMesh(await Network.start(scenario(flags)));
    try {
      await mesh.lab.publishAgents();
      await mesh.network.sh("printer", `ip address add ${LINK_LOCAL}/32 dev lo`);
      for (const name of ["a1", "a2"]) await mesh.prepareGateway(name);
      await waitUntilSettled(mesh.lab.nodes);
      return mesh;
    } catch (error) {
      await mesh.network.stop();
      throw error;
    }
  }

  get lab() {
    return this.network.lab;
  }

  /** The pod behind the Service. Its node is never the leader. */
  get pod() {
    return this.lab.host("a3").pods[0] ?? assert.fail("a3 has no pod");
  }

  /** Translates the Service's addresses as kube-proxy would, and routes the link-local mock. */
  async prepareGateway(name: string): Promise<void> {
    const [pod4, pod6] = this.pod.addresses;
    const rules = `table inet services { chain services { type nat hook prerouting priority -100;
      ip daddr ${SERVICE[0]} tcp dport 5432 dnat ip to ${pod4}:${SINK_PORT};
      ip6 daddr ${SERVICE[1]} tcp dport 5432 dnat ip6 to [${pod6}]:${SINK_PORT};
      ip daddr ${SERVICE[0]} dnat ip to ${pod4};
      ip6 daddr ${SERVICE[1]} dnat ip6 to ${pod6}; }; }`;
    await this.lab.host(name).run(["nft", rules]);
    await this.network.sh(name, `ip route replace ${LINK_LOCAL} via ${PRINTER}`);
  }

  /** Everything that the laptop tries, by name. */
  get targets(): Record<string, string> {
    const [pod4, pod6] = this.pod.addresses;
    const [remote4, remote6] = this.lab.host("b1").pods[0]?.addresses ?? [];
    const other = (address: string | undefined) => `${address} ${OTHER_PORT}`;
    return {
      service4: `${SERVICE[0]} 5432`,
      service6: `${SERVICE[1]} 5432`,
      otherPort4: other(SERVICE[0]),
      otherPort6: other(SERVICE[1]),
      backend4: `${pod4} ${SINK_PORT}`,
      backend6: `${pod6} ${SINK_PORT}`,
      remotePod4: other(remote4),
      remotePod6: other(remote6),
      gateway: "10.1.0.11 1107",
      node: other("10.1.0.13"),
      lan: other(PRINTER),
      linkLocal: other(LINK_LOCAL),
      internet: other(INTERNET),
    };
  }

  /** The names of the targets that answer the laptop. */
  async reached(names = Object.keys(this.targets)): Promise<string[]> {
    const { targets } = this;
    const found = await answering(
      this.laptop.target,
      names.map((name) => targets[name] ?? ""),
    );
    return names.filter((name) => found.includes(targets[name] ?? ""));
  }

  /** Waits until the laptop reaches exactly these targets. */
  assertReaches(names: readonly string[]): Promise<void> {
    return eventually(async () => assert.deepEqual(await this.reached(), names));
  }

  /**
   * Runs `kgctl peer add`, and starts its file on the laptop.
   * @param widens whether the laptop adds every target to its allowed IPs for a1
   */
  async addPeer(name: string, flags: readonly string[], widens = true) {
    const file = join(this.lab.state.path, `${name}.conf`);
    const { status, stderr } = await kgctl(this.lab, "peer", "add", name, "--file", file, ...flags);
    assert.equal(status, 0, stderr);
    const addresses = /with address (.*)\.$/m.exec(stderr)?.[1]?.split(", ") ?? [];
    const more = `10.96.0.0/12, fd00:96::/112, ${PRINTER}/32, ${LINK_LOCAL}/32, ${INTERNET}/32`;
    if (widens) writeFileSync(file, readFileSync(file, "utf8").replace("AllowedIPs = ", `$&${more}, `));
    // WireGuard repeats an unanswered handshake only after 5 s.
    for (const leader of ["a1", "b1"])
      await eventually(async () =>
        assert.ok((await this.network.sh(leader, "wg show all allowed-ips")).includes(`${addresses[0]}/32`)),
      );
    await this.laptop.run(["wg-quick", "up", file]);
    return { addresses, stderr, down: () => this.laptop.run(["wg-quick", "down", file]) };
  }

  async patchPeer(name: string, spec: object): Promise<void> {
    const path = `/apis/kilo.squat.ai/v1alpha1/peers/${name}`;
    await this.lab.controlPlane.api.expect("PATCH", path, { spec }, "application/merge-patch+json");
  }
}
