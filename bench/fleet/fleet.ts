/**
 * One real `kg` among very many Node objects: its own host with a real kernel's routes, an API server with objects as large as real ones, and
 * a WireGuard device of which all peers answer (or a real wireguard-go, of which none does: there is nobody at the other ends).
 */
import { readFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { makeCertificates } from "../../src/lab/control-plane/fake/index.ts";
import { Lab, type LabHost, type Scenario } from "../../src/lab/index.ts";
import type { Granularity } from "../../src/mesh/index.ts";
import { type Memory, memoryOf, preciseCpuOf } from "../readings.ts";
import { OWN_NODE } from "./objects.ts";
import type { FleetServerSettings } from "./server.ts";

export interface FleetSetting {
  readonly nodes: number;
  readonly granularity: Granularity;
  /** @default "answering" */
  readonly device?: "answering" | "wireguard-go" | undefined;
}

/** What one start came to. */
export interface Started {
  /** Seconds of CPU until the agent was still. */
  readonly cpu: number;
  /** Seconds from the start of the process until its last change of the host. */
  readonly seconds: number;
}

/** What the agent has counted since it began. */
export interface Counts {
  readonly applies: number;
  readonly passes: number;
  readonly kernelCalls: number;
  readonly writes: number;
  /** MB of V8's heap in use. */
  readonly heap: number;
}

/** Verbs of the measuring program for the processes inside. */
export const FLEET_SERVER = "--fleet-server";
export const FLEET_DEVICE = "--fleet-device";

type Kg = Awaited<ReturnType<LabHost["startDaemon"]>>;

const API = { address: "203.0.113.2", port: 6443 };
const LINK = "kilo0";
const SOCKET = `/run/wireguard/${LINK}.sock`;

/** `p0-0` and its API server, each on the internet; the 4,999 others exist as objects only. */
const SCENARIO: Scenario = {
  name: "fleet",
  places: [
    {
      name: "p0",
      lan: "172.16.0.0/24",
      hosts: [{ name: OWN_NODE, private: "172.16.0.11", public: "203.0.113.11" }],
    },
  ],
  hosts: [{ name: "api", public: API.address }],
};

/** An agent is still when it has used no more CPU than this in a while: the check-in and the look at forwarding cost less. */
const STILL_CPU_SECONDS = 0.03;
const STILL_MS = 1_000;

/** What the agent logs after each pass that changed something. */
const CHANGED = "changed the host";

/** The quiet time before a pass, with what the change needs to get here. */
const DEBOUNCE_MS = 250;

/** Beyond any first convergence. */
const PATIENCE_MS = 120_000;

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

  /** Builds the hosts, and the API server with all objects. `kg` does not run yet. */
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
      await lab.host("api").startDaemon("fleet-server", [...measuringProgram(FLEET_SERVER), file]);
      const [client] = Object.values(clients);
      if (client === undefined) throw new Error("there is no client certificate");
      const kubeconfig = lab.state.write("fleet.kubeconfig", kubeconfigText(ca, client));
      const fleet = new Fleet(setting, lab, control, kubeconfig);
      await fleet.#waitForServer();
      if (setting.device !== "wireguard-go") await fleet.#startDevice();
      return fleet;
    } catch (error) {
      await lab.stop();
      throw error;
    }
  }

  /** Starts `kg` and waits until it is still. */
  async start(): Promise<Started> {
    await this.launch();
    const cpu = await this.untilStill(() => this.logged(CHANGED).length > 0);
    return { cpu, seconds: this.#secondsToLastChange() };
  }

  /** Starts `kg` and waits until it has changed the host, however busy it is then. */
  async startOnly(): Promise<Started> {
    const kg = await this.launch();
    const deadline = Date.now() + PATIENCE_MS;
    while (this.logged(CHANGED).length === 0) {
      if (Date.now() > deadline) throw new Error(`kg does not begin: ${kg.tail(3)}`);
      await sleep(20);
    }
    return { cpu: this.cpu, seconds: this.#secondsToLastChange() };
  }

  /** Starts `kg` and waits for nothing. */
  async launch(): Promise<Kg> {
    const { granularity } = this.setting;
    const flags = [`--kubeconfig=${this.#kubeconfig}`, `--hostname=${OWN_NODE}`, "--wireguard=userspace"];
    const mesh = ["--encapsulate=never", `--mesh-granularity=${granularity}`];
    const command = [join(process.cwd(), "bin/kg"), ...flags, ...mesh];
    this.#kg = await this.host.startDaemon("kg", command);
    return this.#kg;
  }

  /** Ends `kg` as an update does. */
  async stopAgent(): Promise<void> {
    await this.#kg?.stop();
  }

  /** How many peers the device has. */
  async peers(): Promise<number> {
    const text = await this.host.run(["wg", "show", LINK, "peers"]);
    return text.split("\n").filter((line) => line !== "").length;
  }

  #secondsToLastChange(): number {
    const [last] = this.logged(CHANGED).slice(-1);
    return (Date.parse(String(last?.ts)) - (this.#kg?.startedAt ?? 0)) / 1000;
  }

  get pid(): number {
    if (this.#kg === undefined || !this.#kg.running) throw new Error(`kg does not run: ${this.#kg?.tail(3)}`);
    return this.#kg.pid;
  }

  /** Seconds of CPU since the process began. */
  get cpu(): number {
    return preciseCpuOf(this.pid);
  }

  get memory(): Memory {
    return memoryOf(this.pid);
  }

  /** Lines of the agent's log with this message. */
  logged(message: string): Record<string, unknown>[] {
    const text = readFileSync(this.#kg?.log ?? "", "utf8");
    return text
      .split("\n")
      .filter((line) => line.includes(message))
      .map((line) => JSON.parse(line));
  }

  /** Waits until it has begun, and then until the agent is still. Resolves to the agent's CPU by then, in seconds. */
  async untilStill(hasBegun: () => boolean = () => true): Promise<number> {
    const deadline = Date.now() + PATIENCE_MS;
    while (!hasBegun()) {
      if (Date.now() > deadline) throw new Error(`kg does not begin: ${this.#kg?.tail(3)}`);
      await sleep(20);
    }
    for (;;) {
      const before = this.cpu;
      await sleep(STILL_MS);
      const used = this.cpu - before;
      if (used < STILL_CPU_SECONDS) return before;
      if (Date.now() > deadline) throw new Error(`kg is not still: ${used} CPU s in the last second`);
    }
  }

  /**
   * Does something that calls for a pass, and waits until that is over. Resolves to the agent's CPU for it, in seconds: from before to the moment
   * at which the agent is still again.
   */
  async costOf(work: () => Promise<void>): Promise<number> {
    const { passes } = await this.counts();
    await sleep(DEBOUNCE_MS);
    const before = this.cpu;
    await work();
    const deadline = Date.now() + PATIENCE_MS;
    for (;;) {
      await sleep(DEBOUNCE_MS);
      const after = await this.untilStill();
      // On a busy machine the pass may not have begun when the agent looks still.
      if ((await this.counts()).passes > passes) return after - before;
      if (Date.now() > deadline) throw new Error("a change made no pass");
    }
  }

  async counts(): Promise<Counts> {
    const { status, body } = await (await this.host.prober()).http("http://127.0.0.1:1107/metrics", 10_000);
    if (status !== 200) throw new Error(`cannot read the metrics: ${status ?? body}`);
    const of = (name: string) => {
      const lines = body.split("\n").filter((line) => line.startsWith(name));
      return lines.reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(" ") + 1)), 0);
    };
    return {
      applies: of("kilomesh_applies_total"),
      passes: of("kilo_reconciles_total"),
      kernelCalls: of("kilomesh_kernel_calls_total"),
      writes: of("kilomesh_api_writes_total"),
      heap: of("nodejs_heap_size_used_bytes") / 2 ** 20,
    };
  }

  /** All other nodes check in from now on. @param seconds for each to come round; 0 ends it. Resolves to how many there were so far */
  async checkIns(seconds: number): Promise<number> {
    return Number(await this.#tell(`/check-ins?seconds=${seconds}`));
  }

  /** All other nodes check in at once: for the next 60 s nobody is silent. */
  async checkInAll(): Promise<void> {
    await this.#tell("/check-in-all");
  }

  /** An annotation of another node changes. */
  async annotate(node: number, name: string, text: string): Promise<void> {
    const fields = new URLSearchParams({ node: String(node), name, text });
    await this.#tell(`/annotate?${fields}`);
  }

  stop(): Promise<void> {
    return this.#lab.stop();
  }

  async #startDevice(): Promise<void> {
    await this.host.run(["ip", "tuntap", "add", "dev", LINK, "mode", "tun"]);
    await this.host.startDaemon("device", [...measuringProgram(FLEET_DEVICE), SOCKET]);
    for (let tries = 0; tries < 500; tries++) {
      if ((await this.host.execute(["test", "-S", SOCKET])).status === 0) return;
      await sleep(20);
    }
    throw new Error("the device does not start");
  }

  async #waitForServer(): Promise<void> {
    for (let tries = 0; tries < 1_000; tries++) {
      const answer = await this.#tell("/").catch(() => undefined);
      if (answer !== undefined) return;
      await sleep(50);
    }
    throw new Error("the fleet's API server does not start");
  }

  #tell(path: string): Promise<string> {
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

function measuringProgram(verb: string): string[] {
  return [process.execPath, process.argv[1] ?? "", verb];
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
