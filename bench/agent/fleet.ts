/** One real agent among thousands of Node objects, on a lab host with its own API server. */
import { readFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { makeCertificates } from "../../src/lab/control-plane/fake/index.ts";
import { Lab, type LabHost, type Scenario } from "../../src/lab/index.ts";
import type { Granularity } from "../../src/mesh/index.ts";
import type { PublicKey } from "../../src/wireguard/index.ts";
import { type Memory, memoryOf, preciseCpuOf } from "../process.ts";
import type { FleetServerSettings } from "./api-server.ts";
import type { FakeAgentSettings } from "./fake-agents.ts";
import { endpointOf, internalAddress, keysOf, NODES_PER_LOCATION, OWN_NODE } from "./nodes.ts";
import { answerForNeighbours, createAnsweringLink, IN_FAR_END, routeRepliesBack } from "./responders.ts";

export interface FleetSetting {
  readonly nodes: number;
  readonly granularity: Granularity;
  /** By default a fake device, whose peers all respond. With wireguard-go, none does. */
  readonly device?: "wireguard-go";
  /** Of the measured node, with granularity `location`. @default "leader" */
  readonly role?: "leader" | "standby";
  /** Whether all agents run with `--check-ins=false`. */
  readonly isPaused?: boolean;
  /** The built checkout whose agent is measured. @default this one */
  readonly checkout?: string;
}

/** The agent's counters. */
export interface Counts {
  readonly applies: number;
  readonly reconciles: number;
  readonly kernelCalls: number;
}

/** Arguments that make the benchmark program run as a daemon inside the lab. */
export const FLEET_SERVER = "--fleet-server";
export const FLEET_DEVICE = "--fleet-device";
export const FLEET_AGENTS = "--fleet-agents";

/** The default of `--failover-port`. */
const FAILOVER_PORT = 1108;

/** The default of `--port`. */
const WIREGUARD_PORT = 51_820;

type Kg = Awaited<ReturnType<LabHost["startDaemon"]>>;

const API = { address: "203.0.113.2", port: 6443 };
const LINK = "kilo0";
const SOCKET = `/run/wireguard/${LINK}.sock`;

const NEIGHBOURS = "neighbours";

/** The measured node, the API server and a host that answers probes. All other nodes exist only as objects. */
const SCENARIO: Scenario = {
  name: "fleet",
  places: [
    {
      name: "p0",
      lan: "172.16.0.0/24",
      hosts: [
        { name: OWN_NODE, private: "172.16.0.11", public: "203.0.113.11" },
        { name: NEIGHBOURS, private: "172.16.0.2" },
      ],
    },
  ],
  hosts: [{ name: "api", public: API.address }],
};

/** The agent is idle when it uses less CPU than this in `IDLE_MS`. Its periodic checks cost less. */
const IDLE_CPU_SECONDS = 0.03;
const IDLE_MS = 1_000;

/** The agent logs this after each reconcile that changed the host. */
const CHANGED = "changed the host";

/** Covers the agent's debounce and the delivery of the change. */
const DEBOUNCE_MS = 250;

const TIMEOUT_MS = 120_000;

export class Fleet {
  readonly setting: FleetSetting;
  readonly host: LabHost;
  readonly #lab: Lab;
  readonly #control: string;
  readonly #kubeconfig: string;
  #kg: Kg | undefined;

  private constructor(setting: FleetSetting, lab: Lab, control: string, kubeconfig: string) {
    this.setting = setting;
    this.#lab = lab;
    this.host = lab.host(OWN_NODE);
    this.#control = control;
    this.#kubeconfig = kubeconfig;
  }

  /** Builds the hosts and the API server. Does not start the agent. */
  static async build(setting: FleetSetting): Promise<Fleet> {
    const lab = await Lab.start(SCENARIO, { program: join(process.cwd(), "dist/lab.cjs"), kg: [] });
    try {
      const { ca, server, clients } = await makeCertificates(lab.state.folder("pki"), {
        hosts: [API.address],
        clients: [{ name: `system:node:${OWN_NODE}`, groups: ["system:nodes"] }],
      });
      const control = join(lab.state.path, "control.sock");
      const now = Math.floor(Date.now() / 1000);
      const settings: FleetServerSettings = { ...setting, now, ...API, control, ca, server };
      const file = lab.state.write("fleet-server.json", JSON.stringify(settings));
      await lab.host("api").startDaemon("fleet-server", [...benchProgram(FLEET_SERVER), file]);
      const [client] = Object.values(clients);
      if (client === undefined) throw new Error("there is no client certificate");
      const kubeconfig = lab.state.write("fleet.kubeconfig", kubeconfigText(ca, client));
      const fleet = new Fleet(setting, lab, control, kubeconfig);
      await fleet.#waitForServer();
      await answerForNeighbours(lab.host(NEIGHBOURS));
      if (setting.role === "standby") await fleet.annotate(1, "kilo.squat.ai/leader", "true");
      if (setting.device !== "wireguard-go") await fleet.#startDevice();
      return fleet;
    } catch (error) {
      await lab.stop();
      throw error;
    }
  }

  /** Starts the agent. Returns the CPU seconds until it is idle, and the seconds until its last change. */
  async start(): Promise<{ readonly cpu: number; readonly seconds: number }> {
    await this.startWithoutSettling();
    return { cpu: await this.untilIdle(), seconds: this.#secondsToLastChange() };
  }

  /** Starts the agent, and returns the seconds until it has configured the host. */
  async startWithoutSettling(): Promise<number> {
    const kg = await this.launch();
    const deadline = Date.now() + TIMEOUT_MS;
    while (this.logged(CHANGED).length === 0) {
      if (Date.now() > deadline) throw new Error(`kg did not configure the host: ${kg.tail(3)}`);
      await sleep(20);
    }
    const seconds = this.#secondsToLastChange();
    if (this.setting.device !== undefined) return seconds;
    await routeRepliesBack(this.host, LINK);
    if (this.setting.granularity === "location") await this.#startAgents();
    return seconds;
  }

  /** Starts the agent without waiting for it. */
  async launch(): Promise<Kg> {
    const { granularity, checkout = process.cwd() } = this.setting;
    const flags = [`--kubeconfig=${this.#kubeconfig}`, `--hostname=${OWN_NODE}`, "--wireguard=userspace"];
    const mesh = ["--encapsulate=never", `--mesh-granularity=${granularity}`];
    if (this.setting.isPaused) flags.push("--check-ins=false");
    const command = [join(checkout, "bin/kg"), ...flags, ...mesh];
    this.#kg = await this.host.startDaemon("kg", command);
    return this.#kg;
  }

  async stopAgent(): Promise<void> {
    await this.#kg?.stop();
  }

  /** The number of WireGuard peers. */
  async peers(): Promise<number> {
    const text = await this.host.run(["wg", "show", LINK, "peers"]);
    return text.split("\n").filter((line) => line !== "").length;
  }

  #secondsToLastChange(): number {
    const [last] = this.logged(CHANGED).slice(-1);
    return (Date.parse(String(last?.ts)) - (this.#kg?.startedAt ?? 0)) / 1000;
  }

  get pid(): number {
    if (this.#kg === undefined || !this.#kg.running)
      throw new Error(`kg is not running: ${this.#kg?.tail(3)}`);
    return this.#kg.pid;
  }

  /** CPU seconds since the agent started. */
  get cpu(): number {
    return preciseCpuOf(this.pid);
  }

  get memory(): Memory {
    return memoryOf(this.pid);
  }

  logged(message: string): Record<string, unknown>[] {
    const text = readFileSync(this.#kg?.log ?? "", "utf8");
    return text
      .split("\n")
      .filter((line) => line.includes(message))
      .map((line) => JSON.parse(line));
  }

  /** Returns the agent's CPU seconds at the moment it became idle. */
  async untilIdle(): Promise<number> {
    const deadline = Date.now() + TIMEOUT_MS;
    for (;;) {
      const before = this.cpu;
      await sleep(IDLE_MS);
      const used = this.cpu - before;
      if (used < IDLE_CPU_SECONDS) return before;
      if (Date.now() > deadline) throw new Error(`kg is not idle: ${used} CPU s in the last second`);
    }
  }

  /**
   * Returns the CPU seconds that the agent uses from the start of `work` until it has reconciled and is idle.
   */
  async costOf(work: () => Promise<void>): Promise<number> {
    const { reconciles } = await this.counts();
    await sleep(DEBOUNCE_MS);
    const before = this.cpu;
    await work();
    const deadline = Date.now() + TIMEOUT_MS;
    for (;;) {
      await sleep(DEBOUNCE_MS);
      const after = await this.untilIdle();
      // On a busy machine the agent can look idle before the reconcile begins.
      if ((await this.counts()).reconciles > reconciles) return after - before;
      if (Date.now() > deadline) throw new Error("the change caused no reconcile");
    }
  }

  async metrics(): Promise<string> {
    const { status, body } = await (await this.host.prober()).http(
      "http://127.0.0.1:1107/metrics",
      TIMEOUT_MS,
    );
    if (status !== 200) throw new Error(`cannot read the metrics: ${status ?? body}`);
    return body;
  }

  async counts(): Promise<Counts> {
    const body = await this.metrics();
    const of = (name: string) => {
      const lines = body.split("\n").filter((line) => line.startsWith(name));
      return lines.reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(" ") + 1)), 0);
    };
    return {
      applies: of("kilomesh_applies_total"),
      reconciles: of("kilo_reconciles_total"),
      kernelCalls: of("kilomesh_kernel_calls_total"),
    };
  }

  /** Makes every other node check in once in `seconds`. */
  async checkIns(seconds: number): Promise<void> {
    await this.#command(`/check-ins?seconds=${seconds}`);
  }

  /** Starts the kubelets' updates, which change nothing that the agent reads. */
  async startKubelets(): Promise<void> {
    await this.#command("/kubelets");
  }

  /** Makes all other nodes check in now. */
  async checkInAll(): Promise<void> {
    await this.#command("/check-in-all");
  }

  /** Makes one node check in with this agent version. */
  async checkIn(node: number, version: string): Promise<void> {
    await this.#command(`/check-in?${new URLSearchParams({ node: String(node), text: version })}`);
  }

  async annotate(node: number, name: string, text: string): Promise<void> {
    const fields = new URLSearchParams({ node: String(node), name, text });
    await this.#command(`/annotate?${fields}`);
  }

  /** Gives the first node of the last location, which is a leader in every granularity, another port. */
  moveLeader(round: number): Promise<void> {
    const leader = this.setting.nodes - NODES_PER_LOCATION;
    return this.annotate(leader, "kilo.squat.ai/endpoint", endpointOf(leader, 40_000 + round));
  }

  stop(): Promise<void> {
    return this.#lab.stop();
  }

  async #startDevice(): Promise<void> {
    await createAnsweringLink(this.host, LINK);
    await this.host.startDaemon("device", [...benchProgram(FLEET_DEVICE), SOCKET]);
    for (let tries = 0; tries < 500; tries++) {
      if ((await this.host.execute(["test", "-S", SOCKET])).status === 0) return;
      await sleep(20);
    }
    throw new Error("the device did not start");
  }

  /** Remote gateways listen on their probe addresses, which are in the upper half of the subnet. */
  async #startAgents(): Promise<void> {
    const indexes = Array.from({ length: this.setting.nodes }, (_, index) => index);
    const byKey = new Map<string, number>(indexes.map((index) => [keysOf(index).publicKey, index]));
    const peers = await this.host.run(["wg", "show", LINK, "allowed-ips"]);
    const remote = Array.from(
      peers.matchAll(/^(\S+)\s.*?\b(10\.4\.(?:12[89]|1[3-9]\d|2\d\d)\.\d+)\/32/gm),
      ([, key = "", address = ""]) => [byKey.get(key) ?? 0, address] as const,
    );
    const local = indexes
      .slice(1, NODES_PER_LOCATION)
      .map((index) => [index, internalAddress(index)] as const);
    const publicKey = this.logged("generated a private key")[0]?.publicKey as PublicKey;
    const program = (name: string, nodes: FakeAgentSettings["nodes"], wireguardPort?: number) => {
      const settings: FakeAgentSettings = { publicKey, port: FAILOVER_PORT, wireguardPort, nodes };
      return [...benchProgram(FLEET_AGENTS), this.#lab.state.write(`${name}.json`, JSON.stringify(settings))];
    };
    await this.host.startDaemon("gateways", [...IN_FAR_END, ...program("gateways", remote)]);
    await this.#lab.host(NEIGHBOURS).startDaemon("agents", program("neighbours", local, WIREGUARD_PORT));
  }

  async #waitForServer(): Promise<void> {
    for (let tries = 0; tries < 1_000; tries++) {
      const answer = await this.#command("/").catch(() => undefined);
      if (answer !== undefined) return;
      await sleep(50);
    }
    throw new Error("the fleet's API server did not start");
  }

  #command(path: string): Promise<string> {
    return new Promise((resolve, reject) => {
      const outgoing = request({ socketPath: this.#control, path, method: "POST" }, (response) => {
        let text = "";
        response.setEncoding("utf8");
        response.on("data", (part: string) => {
          text += part;
        });
        response.on("end", () => resolve(text.trim()));
      });
      outgoing.on("error", reject);
      outgoing.end();
    });
  }
}

function benchProgram(role: string): string[] {
  return [process.execPath, process.argv[1] ?? "", role];
}

function kubeconfigText(ca: string, client: { readonly cert: string; readonly key: string }): string {
  const data = (pem: string) => Buffer.from(pem).toString("base64");
  return JSON.stringify({
    apiVersion: "v1",
    kind: "Config",
    "current-context": "fleet",
    clusters: [
      {
        name: "fleet",
        cluster: {
          server: `https://${API.address}:${API.port}`,
          "certificate-authority-data": data(ca),
        },
      },
    ],
    contexts: [{ name: "fleet", context: { cluster: "fleet", user: "node" } }],
    users: [
      {
        name: "node",
        user: { "client-certificate-data": data(client.cert), "client-key-data": data(client.key) },
      },
    ],
  });
}
