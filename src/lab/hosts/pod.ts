/** A pod is a network namespace attached by CNI, with a prober as its only process. */

import { LabError } from "../errors.ts";
import { Prober } from "../probes/prober/index.ts";
import { attach, detach, waitForNetwork } from "./cni.ts";
import { type ExecTarget, run } from "./command.ts";

export class Pod {
  readonly name: string;
  /** The name of its host. */
  readonly host: string;
  readonly prober: Prober;
  readonly #hostTarget: ExecTarget;
  #addresses: readonly string[] = [];
  #mtu = 0;

  private constructor(name: string, host: string, hostTarget: ExecTarget, prober: Prober) {
    this.name = name;
    this.host = host;
    this.#hostTarget = hostTarget;
    this.prober = prober;
  }

  /** Starts the pod without a network, so that its startup time is not part of later measurements. */
  static async create(name: string, host: string, hostTarget: ExecTarget, program: string): Promise<Pod> {
    const prober = await Prober.start({ name, hostPid: hostTarget.pid, program, network: "own" });
    return new Pod(name, host, hostTarget, prober);
  }

  /** Only the pod's network namespace, for tools such as `ip` and `tcpdump`. */
  get target(): ExecTarget {
    return {
      name: this.name,
      pid: this.prober.hello.outer,
      enter: "network",
      wrappers: this.#hostTarget.wrappers,
    };
  }

  /** The IPv4 address, or else the IPv6 address. @throws LabError `missing` before the pod is attached */
  get address(): string {
    const [address] = this.#addresses;
    if (address === undefined)
      throw new LabError("missing", `cannot reach pod ${this.name}: not attached yet`);
    return address;
  }

  /** One for each family, IPv4 first. */
  get addresses(): readonly string[] {
    return this.#addresses;
  }

  /** The MTU of `eth0`. */
  get mtu(): number {
    return this.#mtu;
  }

  /** Runs the host's CNI plugins. @param timeout how long to wait for a CNI configuration, in milliseconds */
  async attach(timeout: number, signal?: AbortSignal): Promise<void> {
    await waitForNetwork(this.#hostTarget, timeout, signal);
    this.#addresses = await attach(this.#hostTarget, this.#sandbox);
    const links = JSON.parse(await run(this.target, ["ip", "-j", "link", "show", "eth0"])) as {
      mtu?: number;
    }[];
    this.#mtu = links[0]?.mtu ?? 0;
  }

  /** Runs CNI DEL and stops the pod. */
  async remove(): Promise<void> {
    if (this.#addresses.length > 0) await detach(this.#hostTarget, this.#sandbox);
    await this.prober.stop();
  }

  get #sandbox(): { id: string; namespace: string } {
    return { id: `lab-${this.name}`, namespace: `/proc/${this.prober.hello.inner}/ns/net` };
  }
}
