/** The probes that run inside the prober process: pings and TCP connections. */
import { type ChildProcess, spawn } from "node:child_process";
import { connect, isIPv6 } from "node:net";
import { type PingsResult, SINK_PORT, TRANSFER_BYTES, type TransferResult } from "./protocol.ts";

/** Bytes of the IP and ICMP headers, which `ping -s` does not include. */
const PING_HEADERS = { IPv4: 28, IPv6: 48 };

/**
 * On a smaller underlay the agent keeps its links at this size and lowers only its routes. An error that names a
 * lower MTU is therefore expected, and the ping is repeated with that size.
 */
const MIN_LINK_MTU = 1280;

/** Such an error is also expected for jumbo frames, which stop at a tunnel to a public endpoint. */
const ETHERNET_MTU = 1500;

/** And for exactly the room that a relayed tunnel has: less the IPv4 or IPv6, UDP and WireGuard headers, and padding. */
const NESTING_BYTES = [60, 80];

const BLOCK = Buffer.alloc(TRANSFER_BYTES, "kilomesh ");

/** Seconds between attempts. */
const PING_INTERVAL = "0.3";

/**
 * Sends a small ping and then a full-size ping with DF set. Each is repeated until it is answered, because
 * this checks reachability; `PingStream` measures loss.
 * @param timeout milliseconds for each of the two
 * @param expectsSmallerMtu whether to follow any error that names an MTU
 */
export async function probePings(
  to: string,
  mtu: number,
  timeout: number,
  expectsSmallerMtu = false,
): Promise<PingsResult> {
  const plain = await ping(to, 56, timeout);
  if (plain.rtt === undefined) return { ok: false, lost: plain.lost, reason: `ping: ${plain.reason}` };
  for (let size = mtu; ; ) {
    const full = await ping(to, size - PING_HEADERS[isIPv6(to) ? "IPv6" : "IPv4"], timeout);
    const lost = plain.lost + full.lost;
    if (full.rtt !== undefined) return { ok: true, rtt: Math.min(plain.rtt, full.rtt), lost };
    const smaller = reportedMtu(full.reason) ?? size;
    const isRelayed = NESTING_BYTES.some((bytes) => smaller === Math.floor((mtu - bytes) / 16) * 16);
    const isExpected = expectsSmallerMtu || isRelayed || smaller < MIN_LINK_MTU || size > ETHERNET_MTU;
    if (smaller >= size || !isExpected)
      return { ok: false, rtt: plain.rtt, lost, reason: `ping of ${size} bytes: ${full.reason}` };
    size = smaller;
  }
}

/** The MTU in an error such as `Frag needed and DF set (mtu = 1320)` or `Packet too big: mtu=1320`. */
function reportedMtu(reason = ""): number | undefined {
  const mtu = /mtu ?[=:] ?(\d+)/.exec(reason)?.[1];
  return mtu === undefined ? undefined : Number(mtu);
}

/** Sends a megabyte to the prober at an address. @param timeout milliseconds */
export async function probeTransfer(to: string, timeout: number): Promise<TransferResult> {
  const started = performance.now();
  const result = await connectToSink(to).finish(BLOCK, timeout);
  if (!result.ok) return { ok: false, reason: `transfer: ${result.reason}` };
  return { ...result, duration: performance.now() - started };
}

/** By destination. */
const connections = new Map<string, ReturnType<typeof connectToSink>>();

const TRICKLE = BLOCK.subarray(0, 1000);
const TRICKLE_INTERVAL_MS = 100;

/** Opens a connection that keeps sending, so that a reset or a changed source address would break it. */
export function openConnection(to: string, timeout: number): Promise<TransferResult> {
  const connection = connectToSink(to);
  const { socket, within } = connection;
  connections.set(to, connection);
  const timer = setInterval(() => socket.writable && socket.write(TRICKLE), TRICKLE_INTERVAL_MS);
  socket.on("close", () => clearInterval(timer));
  return within(timeout, new Promise((resolve) => socket.on("connect", () => resolve({ ok: true }))));
}

export async function closeConnection(to: string, timeout: number): Promise<TransferResult> {
  const connection = connections.get(to);
  connections.delete(to);
  return connection?.finish(TRICKLE, timeout) ?? { ok: false, reason: "the sender has restarted" };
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
      /unreachable|exceeded|too long|Frag needed|too big|not permitted|filtered|prohibited|ENOENT|EMFILE/i.test(
        line,
      ),
    );
  return {
    lost,
    reason: errorText?.replace(/^(ping|From [^ ]+ icmp_seq=\d+|From [^ ]+):? /, "").trim() ?? "no answer",
  };
}

/** Connects to a prober's sink. `finish` sends the last data, and waits for the receiver to confirm the count. */
function connectToSink(to: string) {
  const socket = connect({ host: to, port: SINK_PORT, noDelay: true });
  let reply = "";
  socket.on("data", (data) => {
    reply += data.toString();
  });
  const ended = new Promise<TransferResult>((resolve) => {
    socket.on("error", (error) => resolve({ ok: false, reason: error.message }));
    socket.on("end", () => {
      const [bytes = "", source] = reply.trim().split(" ");
      const ok = bytes === String(socket.bytesWritten);
      resolve(ok ? { ok, source } : { ok, reason: `only ${bytes} bytes arrived` });
    });
  });
  const within = async (timeout: number, step: Promise<TransferResult>): Promise<TransferResult> => {
    const timer = setTimeout(() => socket.destroy(new Error("timeout")), timeout);
    return Promise.race([step, ended]).finally(() => clearTimeout(timer));
  };
  const finish = (data: Buffer, timeout: number): Promise<TransferResult> => {
    socket.end(data);
    return within(timeout, ended).finally(() => socket.destroy());
  };
  return { socket, within, finish };
}
