/** Runs `kgctl connect` on a host of a lab. Each host has its own network, /run and /var/lib/kilo. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { Daemon } from "../../../src/lab/hosts/daemon.ts";
import { type Lab, type LabHost, scaledTimeout } from "../../../src/lab/index.ts";
import { KGCTL } from "./support.ts";

export async function eventually(what: () => string, condition: () => Promise<boolean> | boolean) {
  const deadline = Date.now() + scaledTimeout(30_000);
  while (!(await condition())) {
    assert.ok(Date.now() < deadline, what());
    await sleep(50);
  }
}

export class Laptop {
  readonly host: LabHost;
  readonly kubeconfig: string;
  /** The program to run. */
  kgctl = KGCTL;
  readonly #runs: Daemon[] = [];

  constructor(lab: Lab, name: string) {
    this.host = lab.host(name);
    this.kubeconfig = lab.state.write(`${name}.kubeconfig`, lab.controlPlane.kubeconfigOf("admin"));
  }

  /** Starts the command and waits until it reports a handshake. */
  connect(...args: string[]) {
    return this.connectWith([], ...args);
  }

  /** @param prefix a command that runs kgctl */
  async connectWith(prefix: readonly string[], ...args: string[]) {
    const daemon = await this.host.startDaemon(
      `connect-${this.#runs.length + 1}`,
      [...prefix, this.kgctl, "connect", ...args],
      {
        KUBECONFIG: this.kubeconfig,
      },
    );
    this.#runs.push(daemon);
    const output = () => readFileSync(daemon.log, "utf8");
    const says = (pattern: RegExp) =>
      eventually(
        () => `${pattern} is not in:\n${output()}`,
        () => pattern.test(output()) || (!daemon.running && assert.fail(`kgctl connect ended:\n${output()}`)),
      );
    await says(/the tunnel is up/);
    const stop = (signal: NodeJS.Signals) => {
      daemon.signal(signal);
      return daemon.ended;
    };
    return { output, says, stop };
  }

  /** Ends the runs that a failed test has left, so that the next tests do not fail because of them. */
  async stopRuns(): Promise<void> {
    for (const daemon of this.#runs.filter(({ running }) => running)) {
      daemon.signal("SIGINT");
      await daemon.ended;
    }
  }

  /** Runs a command that must fail, and returns its message. */
  async refusal(args: readonly string[], prefix: readonly string[] = []): Promise<string> {
    const { status, stdout, stderr } = await this.host.execute([...prefix, this.kgctl, "connect", ...args], {
      environment: { KUBECONFIG: this.kubeconfig },
      signal: AbortSignal.timeout(scaledTimeout(30_000)),
    });
    assert.equal(status, 1, stdout + stderr);
    return stderr;
  }

  reaches(address: string): Promise<void> {
    return eventually(
      () => `${this.host.name} does not reach ${address}`,
      async () =>
        (await this.host.execute(["fping", "-r0", `-t${scaledTimeout(200)}`, address])).status === 0,
    );
  }

  /** The link through which the kernel sends to an address. */
  async linkTo(address: string): Promise<string> {
    return JSON.parse(await this.host.run(["ip", "-json", "route", "get", address]))[0].dev;
  }

  /** Everything that a run may leave on the machine. */
  async footprint() {
    const links: { ifname: string }[] = JSON.parse(await this.host.run(["ip", "-json", "link"]));
    return {
      links: links.map(({ ifname }) => ifname),
      routes: await this.host.run(["ip", "route"]),
      files: await this.host.run([
        "find",
        "/var/lib/kilo",
        "/run",
        "-path",
        "*/connect/*",
        "-o",
        "-name",
        "*.sock",
      ]),
      processes: this.host.processes("wireguard-go").length,
    };
  }
}
