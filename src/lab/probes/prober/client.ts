/** Starts a prober process and sends it requests. */
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { LabError } from "../../errors.ts";
import { BASE_ENVIRONMENT } from "../../hosts/command.ts";
import { scaledTimeout } from "../../wait.ts";
import {
  type Hello,
  type HttpResult,
  type PingsResult,
  type ProberResponse,
  type Request,
  readResponse,
  type TcpKind,
  type TransferResult,
} from "./protocol.ts";

export interface ProberOptions {
  readonly name: string;
  /** Process id of the host's PID 1. */
  readonly hostPid: number;
  /** Path of the `lab` bundle, which has the hidden command `prober`. */
  readonly program: string;
  /** `own` creates a network namespace for a pod, which lives as long as the prober. */
  readonly network: "own" | "host";
}

/** A request without its ID. */
type RequestBody = Request extends infer R ? (R extends Request ? Omit<R, "id"> : never) : never;

/** Milliseconds to wait for a response beyond the request's own timeout. */
const GRACE = 2000;

/** A running prober. It exits with its host or the lab. All timeouts are scaled on slow machines. */
export class Prober {
  readonly name: string;
  readonly hello: Hello;
  readonly #child: ChildProcessByStdio<Writable, Readable, Readable>;
  readonly #waiting = new Map<number, (response: ProberResponse) => void>();
  #nextId = 1;

  private constructor(name: string, hello: Hello, child: ChildProcessByStdio<Writable, Readable, Readable>) {
    this.name = name;
    this.hello = hello;
    this.#child = child;
  }

  /** Starts a prober and waits until it listens. */
  static async start(options: ProberOptions): Promise<Prober> {
    const node = [
      process.execPath,
      "--max-semi-space-size=1",
      "--optimize-for-size",
      options.program,
      "prober",
    ];
    const own = ["unshare", "--net", "--", "sh", "-c", 'ip link set lo up; exec "$@"', "lab-pod", ...node];
    const enter = ["-t", String(options.hostPid), "-p", "-n", "-u", "-i", "--"];
    const child = spawn("nsenter", [...enter, ...(options.network === "own" ? own : node)], {
      stdio: ["pipe", "pipe", "pipe"],
      env: BASE_ENVIRONMENT,
      detached: true,
    });
    let errorText = "";
    child.on("error", (error) => {
      errorText += error.message;
    });
    child.stdin.on("error", () => undefined);
    child.stderr.on("data", (data: Buffer) => {
      errorText += data.toString();
    });
    const prober = await new Promise<Prober | undefined>((resolve) => {
      let started: Prober | undefined;
      const lines = createInterface({ input: child.stdout });
      lines.on("line", (line) => {
        if (started !== undefined) return started.#receive(readResponse(line));
        started = new Prober(options.name, JSON.parse(line) as Hello, child);
        resolve(started);
      });
      lines.on("close", () => resolve(undefined));
    });
    if (prober === undefined) {
      throw new LabError(
        "process",
        `cannot start the prober of ${options.name}: ${errorText.trim() || "it exited"}`,
      );
    }
    return prober;
  }

  get running(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** Sends a small ping and a full-size ping. @param timeout milliseconds for each */
  async pings(to: string, mtu: number, timeout: number, expectsSmallerMtu = false): Promise<PingsResult> {
    const each = scaledTimeout(timeout);
    const response = await this.#request(
      { kind: "pings", to, mtu, timeout: each, expectsSmallerMtu },
      2 * each + GRACE,
    );
    return response?.kind === "pings"
      ? response
      : { ok: false, lost: 0, reason: `no response from the prober of ${this.name}` };
  }

  /** Transfers a megabyte to the prober at an address. @param timeout milliseconds */
  transfer(to: string, timeout: number): Promise<TransferResult> {
    return this.connection("transfer", to, timeout);
  }

  /** Acts on a TCP connection to the prober at an address. @param timeout milliseconds */
  async connection(kind: TcpKind, to: string, timeout: number): Promise<TransferResult> {
    const own = scaledTimeout(timeout);
    const response = await this.#request({ kind, to, timeout: own }, own + GRACE);
    return response?.kind === kind
      ? response
      : { ok: false, reason: `no response from the prober of ${this.name}` };
  }

  /** Fetches a URL from the prober's network namespace. */
  async http(url: string, timeout = 2000): Promise<HttpResult> {
    const own = scaledTimeout(timeout);
    const response = await this.#request({ kind: "http", url, timeout: own }, own + GRACE);
    return response?.kind === "http" ? response : { body: `no response from the prober of ${this.name}` };
  }

  /** Kills the prober, which also removes its own network namespace. Idempotent. */
  async stop(): Promise<void> {
    if (!this.running) return;
    const ended = new Promise<void>((resolve) => this.#child.once("exit", () => resolve()));
    process.kill(this.hello.outer, "SIGKILL");
    await ended;
  }

  #request(request: RequestBody, timeout: number): Promise<ProberResponse | undefined> {
    const id = this.#nextId;
    this.#nextId += 1;
    return new Promise((resolve) => {
      const finish = (response: ProberResponse | undefined): void => {
        clearTimeout(timer);
        this.#child.off("exit", onExit);
        this.#waiting.delete(id);
        resolve(response);
      };
      const onExit = (): void => finish(undefined);
      const timer = setTimeout(() => finish(undefined), timeout);
      this.#child.once("exit", onExit);
      this.#waiting.set(id, finish);
      if (this.running) this.#child.stdin.write(`${JSON.stringify({ id, ...request })}\n`);
      else finish(undefined);
    });
  }

  #receive(response: ProberResponse | undefined): void {
    if (response !== undefined) this.#waiting.get(response.id)?.(response);
  }
}
