/** A simulated host, which runs commands, daemons, `kg` and pods. */
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { parsePrefix } from "../../ip/index.ts";
import { LabError } from "../errors.ts";
import type { Underlay } from "../network/underlay.ts";
import { Prober } from "../probes/prober/index.ts";
import { type ResolvedHost, routerAddress } from "../scenario/addressing.ts";
import { familyOf, podCIDRsOf } from "../scenario/scenario.ts";
import { type CommandOptions, type CommandResult, type ExecTarget, execute, run } from "./command.ts";
import { Daemon } from "./daemon.ts";
import { Pod } from "./pod.ts";

/** What all hosts of a lab share. */
export interface HostContext {
  readonly underlay: Underlay;
  /** Path of the built `lab` program. */
  readonly program: string;
  /** The `kg` command, without flags. */
  readonly kg: readonly string[];
  /** Returns the path for one of this host's files, such as a log. */
  readonly file: (name: string) => string;
}

export interface KgOptions {
  /** Runs a different build of `kg` on this host. @default the lab's build */
  readonly command?: readonly string[] | undefined;
  readonly flags?: readonly string[] | undefined;
  readonly environment?: Readonly<Record<string, string>> | undefined;
  /** The agent's name in the scenario. */
  readonly name?: string | undefined;
  /** The name of its log file, without the extension. @default "kg" */
  readonly log?: string | undefined;
  /** Runs before every start. It may return a sidecar, which `stopKg` stops with the agent. */
  readonly prepare?: ((sidecar: Daemon | undefined) => Promise<Daemon | undefined>) | undefined;
}

/** What a scenario file runs on a node. */
export interface Workload {
  /** The agents that the node can run, by name. */
  readonly agents: ReadonlyMap<string, KgOptions>;
  /** Starts the node's first agent, and its pods. */
  readonly start: () => Promise<void>;
}

/** The path of the agent's kubeconfig on a node. */
export const KUBECONFIG = "/etc/kubernetes/kg.conf";

export class LabHost {
  readonly name: string;
  readonly resolved: ResolvedHost;
  /** Only set for the nodes of a scenario file. */
  workload: Workload | undefined;
  readonly #context: HostContext;
  /** By name. The value is undefined while the pod is being created. */
  readonly #pods = new Map<string, Pod | undefined>();
  #prober: Prober | undefined;
  #kg: Daemon | undefined;
  #sidecar: Daemon | undefined;
  #kgOptions: KgOptions = {};
  /** Whether `kg` should be running, and so is started after a reboot. */
  #kgEnabled = false;

  constructor(resolved: ResolvedHost, context: HostContext) {
    this.name = resolved.name;
    this.resolved = resolved;
    this.#context = context;
  }

  /** The host's namespaces. They change with every reboot. */
  get target(): ExecTarget {
    return this.#context.underlay.namespace(this.name);
  }

  get alive(): boolean {
    return this.#context.underlay.namespace(this.name).alive;
  }

  /** Resolves when the current boot ends, through a reboot, a power failure or the death of PID 1. */
  get down(): Promise<void> {
    return this.#context.underlay.namespace(this.name).ended;
  }

  /** The LAN address, or the public address if the host has none. */
  get address(): string {
    const { privateAddress, privateAddress6, publicAddress, publicAddress6 } = this.resolved;
    // A fault may have changed the public address.
    const current = publicAddress && (this.#context.underlay.publicAddress(this.name) ?? publicAddress);
    const address = (privateAddress ?? privateAddress6)?.split("/")[0] ?? current ?? publicAddress6;
    if (address === undefined) throw new LabError("missing", `cannot reach ${this.name}: it has no address`);
    return address;
  }

  /**
   * `address`, and one of the other family if the host's pods have it: its LAN address, or else the address
   * of its pod bridge.
   */
  get addresses(): string[] {
    const { address } = this;
    const { spec, privateAddress6 } = this.resolved;
    const podCIDRs = spec.role?.kind === "node" && this.pods.length > 0 ? podCIDRsOf(spec.role) : [];
    const other = parsePrefix(podCIDRs.find((cidr) => familyOf(cidr) !== familyOf(address)) ?? "");
    if (other === undefined) return [address];
    const lan = other.family === 6 ? privateAddress6?.split("/")[0] : undefined;
    return [address, lan ?? routerAddress(other)];
  }

  /** Runs a command. A non-zero exit status is not an error. */
  execute(command: readonly string[], options?: CommandOptions): Promise<CommandResult> {
    return execute(this.target, command, options);
  }

  /** Runs a command and returns its standard output. @throws CommandError on a non-zero exit status */
  run(command: readonly string[], options?: CommandOptions): Promise<string> {
    return run(this.target, command, options);
  }

  /** Starts a long-running process, which logs to the host's `NAME.log`. */
  startDaemon(
    name: string,
    command: readonly string[],
    environment?: Readonly<Record<string, string>>,
  ): Promise<Daemon> {
    return Daemon.start({
      name: `${name} on ${this.name}`,
      target: this.target,
      command,
      log: this.#context.file(`${name}.log`),
      environment,
    });
  }

  /** The prober in the host's network namespace. It starts on first use. */
  async prober(): Promise<Prober> {
    if (this.#prober?.running) return this.#prober;
    this.#prober = await Prober.start({
      name: this.name,
      hostPid: this.target.pid,
      program: this.#context.program,
      network: "host",
    });
    return this.#prober;
  }

  /** The most recent `kg` process, which may have exited. */
  get kg(): Daemon | undefined {
    return this.#kg;
  }

  /** The options are remembered for `restartKg` and `reboot`. */
  async startKg(options: KgOptions = this.#kgOptions): Promise<Daemon> {
    if (this.#kg?.running)
      throw new LabError("process", `cannot start kg on ${this.name}: it is already running`);
    this.#kgOptions = options;
    this.#kgEnabled = true;
    if (options.prepare !== undefined) this.#sidecar = await options.prepare(this.#sidecar);
    this.#kg = await this.startDaemon(
      options.log ?? "kg",
      [...this.kgCommand, ...this.kgFlags],
      options.environment,
    );
    return this.#kg;
  }

  /** The options of the most recent start. */
  get kgOptions(): KgOptions {
    return this.#kgOptions;
  }

  /** The `kg` command, without flags. */
  get kgCommand(): readonly string[] {
    return this.#kgOptions.command ?? this.#context.kg;
  }

  /** The flags of the most recent start, or the default ones. */
  get kgFlags(): readonly string[] {
    return [`--kubeconfig=${KUBECONFIG}`, `--hostname=${this.name}`, ...(this.#kgOptions.flags ?? [])];
  }

  /** Stops `kg` with SIGTERM, as a DaemonSet update does. It stays stopped across reboots. */
  async stopKg(timeoutMs?: number): Promise<void> {
    this.#kgEnabled = false;
    await Promise.all([this.#kg?.stop(timeoutMs), this.#sidecar?.stop()]);
  }

  /** Kills `kg` and starts it again at once. */
  async restartKg(): Promise<Daemon> {
    await this.#kg?.kill();
    return this.startKg();
  }

  /** In the order in which they were added. */
  get pods(): readonly Pod[] {
    return [...this.#pods.values()].filter((pod) => pod !== undefined);
  }

  /**
   * Creates a pod and attaches it with the host's CNI plugins.
   * @param timeout how long to wait for a CNI configuration, in milliseconds
   */
  async addPod(name: string, timeout = 30_000, signal?: AbortSignal): Promise<Pod> {
    if (this.#pods.has(name))
      throw new LabError("scenario", `cannot add pod ${name} on ${this.name}: it already exists`);
    this.#pods.set(name, undefined);
    const pod = await this.#makePod(name);
    await pod.attach(timeout, signal);
    return pod;
  }

  async #makePod(name: string): Promise<Pod> {
    try {
      const pod = await Pod.create(name, this.name, this.target, this.#context.program);
      this.#pods.set(name, pod);
      return pod;
    } catch (error) {
      this.#pods.delete(name);
      throw error;
    }
  }

  async removePod(name: string): Promise<void> {
    const pod = this.#pods.get(name);
    this.#pods.delete(name);
    await pod?.remove();
  }

  /** The host's processes with this command name, as PIDs in the lab's namespace. */
  processes(name: string): number[] {
    const own = readlinkSync(`/proc/${this.target.pid}/ns/pid`);
    return readdirSync("/proc")
      .filter((entry) => /^\d+$/.test(entry))
      .filter((pid) => ignoringErrors(() => readFileSync(`/proc/${pid}/comm`, "utf8").trim()) === name)
      .filter((pid) => ignoringErrors(() => readlinkSync(`/proc/${pid}/ns/pid`)) === own)
      .map(Number);
  }

  /** Signals all processes with this command name, and returns their number. */
  signalProcesses(name: string, signal: NodeJS.Signals): number {
    const pids = this.processes(name);
    this.signalPids(pids, signal);
    return pids.length;
  }

  /** Signals processes by their PIDs in the lab's namespace. Those that have exited are ignored. */
  signalPids(pids: readonly number[], signal: NodeJS.Signals): void {
    const parents = pids.map((pid) => parentOf(pid));
    for (const pid of pids) ignoringErrors(() => process.kill(pid, signal));
    if (signal !== "SIGCONT" && signal !== "SIGKILL") return;
    // nsenter stops when its child does, but does not resume with it.
    for (const wrapper of this.target.wrappers ?? []) {
      if (wrapper.pid !== undefined && parents.includes(wrapper.pid)) wrapper.kill("SIGCONT");
    }
  }

  /**
   * Power-cycles the host, which keeps its links and disk. `kg` restarts unless it was stopped before. Pods
   * are recreated, and may get different addresses.
   * @param onBoot runs when the links exist, before any program starts
   */
  async reboot(onBoot?: () => Promise<void>): Promise<void> {
    const names = this.pods.map((pod) => pod.name);
    this.#pods.clear();
    await this.#context.underlay.reboot(this.name);
    await onBoot?.();
    if (this.#kgEnabled) {
      await this.#kg?.ended;
      await this.startKg();
    }
    for (const name of names) await this.addPod(name);
  }
}

/** Ignores errors, because a process may exit between being listed and being read or signalled. */
function ignoringErrors<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

function parentOf(pid: number): number | undefined {
  const stat = ignoringErrors(() => readFileSync(`/proc/${pid}/stat`, "utf8"));
  return stat === undefined ? undefined : Number(stat.split(") ").at(-1)?.split(" ")[1]);
}
