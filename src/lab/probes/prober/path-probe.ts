/** The probes that run inside the prober process: pings and a TCP transfer. */
import { type ChildProcess, spawn } from "node:child_process";
import { connect } from "node:net";
import { type PingsResult, SINK_PORT, TRANSFER_BYTES, type TransferResult } from "./protocol.ts";

/** Bytes of the IPv4 and ICMP headers, which `ping -s` does not include. */
const PING_HEADERS = 28;

const BLOCK = Buffer.alloc(TRANSFER_BYTES, "kilomesh ");

/** Seconds between attempts. */
const PING_INTERVAL = "0.3";

/**
 * Sends a small ping and then a full-size ping with DF set. Each is repeated until it is answered, because
 * this checks reachability; `PingStream` measures loss.
 * @param timeout milliseconds for each of the two
 */
export async function probePings(to: string, mtu: number, timeout: number): Promise<PingsResult> {
  const plain = await ping(to, 56, timeout);
  if (plain.rtt === undefined) return { ok: false, lost: plain.lost, reason: `ping: ${plain.reason}` };
  const full = await ping(to, mtu - PING_HEADERS, timeout);
  const lost = plain.lost + full.lost;
  if (full.rtt === undefined)
    return { ok: false, rtt: plain.rtt, lost, reason: `ping of ${mtu} bytes: ${full.reason}` };
  return { ok: true, rtt: Math.min(plain.rtt, full.rtt), lost };
}

/** Sends a megabyte to the prober at an address. @param timeout milliseconds */
export async function probeTransfer(to: string, timeout: number): Promise<TransferResult> {
  const started = performance.now();
  const failure = await transfer(to, timeout);
  if (failure !== undefined) return { ok: false, reason: `transfer: ${failure}` };
  return { ok: true, duration: performance.now() - started };
}

async function ping(to: string, size: number, timeout: number): Promise<PingResult> {
  const tries = ["-c", "1", "-i", PING_INTERVAL, "-w", String(Math.ceil(timeout / 1000))];
  const child: ChildProcess = spawn("ping", ["-n", ...tries, "-M", "do", "-s", String(size), to], {
    stdio: ["ignore", "pipe", "pipe"],
  });
  // `ping -w` only accepts whole seconds.
  const timer = setTimeout(() => child.kill("SIGINT"), timeout);
  let output = "";
  const ended = new Promise<void>((resolve) => {
    child.on("close", () => resolve());
    child.on("error", (error) => {
      output += error.message;
    });
  });
  // The pipes are missing if the spawn failed for lack of file descriptors.
  for (const stream of [child.stdout, child.stderr]) {
    stream?.on("data", (data: Buffer) => {
      output += data.toString();
    });
  }
  await ended;
  clearTimeout(timer);
  return readPing(output);
}

interface PingResult {
  /** Milliseconds. Undefined if there was no reply. */
  readonly rtt?: number;
  readonly reason?: string;
  readonly lost: number;
}

/** Parses the output of `ping -c 1`. */
export function readPing(output: string): PingResult {
  const [, sent = 0, received = 0] = /(\d+) packets transmitted, (\d+) received/.exec(output) ?? [];
  const lost = Number(sent) - Number(received);
  const time = /time[=<]([\d.]+) ms/.exec(output)?.[1];
  if (time !== undefined) return { rtt: Number(time), lost };
  const errorText = output
    .split("\n")
    .find((line) =>
      /unreachable|exceeded|too long|Frag needed|not permitted|filtered|prohibited|ENOENT|EMFILE/i.test(line),
    );
  return {
    lost,
    reason: errorText?.replace(/^(ping|From [^ ]+ icmp_seq=\d+|From [^ ]+):? /, "").trim() ?? "no answer",
  };
}

/** Sends a megabyte and waits for the receiver to confirm the byte count. Returns the reason if it fails. */
function transfer(to: string, timeout: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ host: to, port: SINK_PORT });
    let reply = "";
    const finish = (reason: string | undefined): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(reason);
    };
    const timer = setTimeout(() => finish("timeout"), timeout);
    socket.on("connect", () => socket.end(BLOCK));
    socket.on("data", (data) => {
      reply += data.toString();
    });
    socket.on("error", (error) => finish(error.message));
    socket.on("end", () =>
      finish(reply.trim() === String(TRANSFER_BYTES) ? undefined : `only ${reply.trim()} bytes arrived`),
    );
  });
}
