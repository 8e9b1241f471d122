/** A UDP socket on a lab host that a test controls. It sends on request, and records what it receives. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import type { Lab } from "../../../../src/lab/index.ts";

export interface Datagram {
  readonly from: string;
  readonly port: number;
  readonly text: string;
  /** Unix time of arrival in milliseconds. */
  readonly at: number;
}

/**
 * Reads `ADDRESS PORT TEXT` lines and sends them, appending the time to a trailing `@`. Prints each received
 * datagram in the same form with its arrival time, and with `echo` sends it back.
 */
const PROGRAM = `
const [port, echo] = process.argv.slice(1);
const socket = require("node:dgram").createSocket({ type: "udp4", recvBufferSize: 4 << 20 });
socket.on("message", (data, { address, port }) => {
  console.log(address, port, data.toString(), Date.now());
  if (echo) socket.send(data, port, address);
});
socket.bind(Number(port), () => console.log("ready"));
require("node:readline").createInterface({ input: process.stdin }).on("line", (line) => {
  const [address, port, text] = line.split(" ");
  socket.send(text.replace(/@$/, "@" + Date.now()), Number(port), address);
});
`;

export class UdpSocket {
  readonly received: Datagram[] = [];
  readonly #child: ChildProcess;

  private constructor(child: ChildProcess) {
    this.#child = child;
  }

  static async open(lab: Lab, host: string, port: number, echo = false): Promise<UdpSocket> {
    const node = [process.execPath, "-e", PROGRAM, String(port), ...(echo ? ["echo"] : [])];
    const child = spawn("nsenter", ["-t", String(lab.host(host).target.pid), "-n", "--", ...node], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    const end = new UdpSocket(child);
    const lines = createInterface({ input: child.stdout });
    await once(lines, "line");
    lines.on("line", (line) => {
      const [from = "", fromPort, text = "", at] = line.split(" ");
      end.received.push({ from, port: Number(fromPort), text, at: Number(at) });
    });
    return end;
  }

  send(address: string, port: number, text: string): void {
    this.#child.stdin?.write(`${address} ${port} ${text}\n`);
  }

  /** Waits up to two seconds for a datagram with this text. */
  async get(text: string): Promise<Datagram | undefined> {
    for (let tries = 0; tries < 200; tries += 1) {
      const found = this.received.find((datagram) => datagram.text === text);
      if (found !== undefined) return found;
      await sleep(10);
    }
    return undefined;
  }

  async close(): Promise<void> {
    this.#child.kill("SIGKILL");
    if (this.#child.exitCode === null && this.#child.signalCode === null) await once(this.#child, "exit");
  }
}
