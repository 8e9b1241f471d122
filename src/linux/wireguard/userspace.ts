/**
 * Starts and stops wireguard-go. So that it outlives the agent, it runs in its own session and has no pipes
 * to the agent (a closed pipe would kill it). The next agent finds it by its socket and adopts it unchanged.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { open, rm } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { errorMessage } from "../../runtime/index.ts";
import { requireTools } from "../tools.ts";
import { DeviceError } from "./errors.ts";
import { POLL_MS, processOfDevice, waitForExit, waitForLinkRemoval } from "./process.ts";
import { isListening, socketPath } from "./uapi-client.ts";

/**
 * wireguard-go normally responds within 60 ms, and an early exit is detected immediately. The long timeout is
 * for machines that are overloaded at boot, where a short one would kill every attempt.
 */
const START_TIMEOUT_MS = 10_000;

/** How often to check an adopted wireguard-go. If it exits, the restart is delayed by at most this long. */
const WATCH_INTERVAL_MS = 500;

export interface UserspaceOptions {
  /** The link name. */
  readonly name: string;
}

/**
 * Starts wireguard-go unless it is already running. Throws `MissingToolError`, or `DEVICE_START` if
 * /dev/net/tun is unavailable, another link has the name, or wireguard-go exits.
 */
export async function startUserspace(options: UserspaceOptions, signal: AbortSignal): Promise<void> {
  const socket = socketPath(options.name);
  if (await isListening(socket, signal)) return;
  const child = await launch(await prepare(options, socket), options.name);
  child.unref();
  try {
    await waitUntilListening(options.name, socket, child, signal);
  } catch (error) {
    child.kill("SIGKILL");
    throw error;
  }
}

/**
 * Runs wireguard-go as a child until it exits or the signal aborts. If one is already running, waits for that
 * one to exit instead. Resolves to how it ended, such as `exit code 1`, `SIGKILL` or `gone`. Throws like
 * `startUserspace`.
 */
export async function runUserspace(options: UserspaceOptions, signal: AbortSignal): Promise<string> {
  const { name } = options;
  const socket = socketPath(name);
  if (await isListening(socket, signal)) {
    while (await isListening(socket, signal)) await sleep(WATCH_INTERVAL_MS, undefined, { signal });
    return "gone";
  }
  const child = await launch(await prepare(options, socket), name);
  const ended = new Promise<string>((resolve) => {
    child.once("exit", (code, killedBy) => resolve(killedBy ?? `exit code ${code}`));
  });
  const end = () => child.kill("SIGTERM");
  signal.addEventListener("abort", end, { once: true });
  if (signal.aborted) end();
  return ended.finally(() => signal.removeEventListener("abort", end));
}

/** Stops wireguard-go, which also removes its link. Resolves to whether it was running. */
export async function stopUserspace(options: UserspaceOptions): Promise<boolean> {
  const socket = socketPath(options.name);
  const wasListening = await isListening(socket);
  const pid = await processOfDevice(options.name);
  // wireguard-go watches its socket and exits when the file is removed.
  await rm(socket, { force: true });
  if (pid === undefined) return wasListening;
  const ended = await waitForExit(pid);
  if (!ended && (await processOfDevice(options.name)) === pid) process.kill(pid, "SIGKILL");
  await waitForLinkRemoval(options.name);
  return true;
}

/** Checks that wireguard-go can start, and resolves to its path. */
async function prepare(options: UserspaceOptions, socket: string): Promise<string> {
  const program = requireTools(["wireguard-go"])["wireguard-go"];
  await checkTun(options.name);
  await checkNameIsFree(options.name);
  // Remove the stale socket of a killed wireguard-go now, to avoid connecting to it during startup.
  await rm(socket, { force: true });
  return program;
}

/**
 * Disables logging, because an error line for every failed handshake could fill the disk.
 *
 * Waits for the spawn to succeed: killing a child that failed to start would signal this process's own group.
 */
async function launch(program: string, name: string): Promise<ChildProcess> {
  const child = spawn(program, ["-f", name], {
    detached: true,
    stdio: "ignore",
    cwd: "/",
    env: { PATH: process.env.PATH ?? "", LOG_LEVEL: "silent" },
  });
  await once(child, "spawn").catch((cause: Error) => {
    throw new DeviceError("DEVICE_START", `cannot start wireguard-go for ${name}: ${cause.message}`, {
      cause,
    });
  });
  return child;
}

async function waitUntilListening(
  name: string,
  socket: string,
  child: ChildProcess,
  signal: AbortSignal,
): Promise<void> {
  let failure: Error | undefined;
  child.once("exit", (code, killedBy) => {
    const how = code === null ? `was killed by ${killedBy}` : `exited with code ${code}`;
    failure = new DeviceError(
      "DEVICE_START",
      `cannot start wireguard-go for ${name}: it ${how}; run "LOG_LEVEL=error wireguard-go -f ${name}" to see why`,
    );
  });
  const deadline = performance.now() + START_TIMEOUT_MS;
  while (!(await isListening(socket, signal))) {
    if (failure !== undefined) throw failure;
    if (performance.now() > deadline) {
      throw new DeviceError(
        "DEVICE_TIMEOUT",
        `cannot start wireguard-go for ${name}: no socket in ${START_TIMEOUT_MS / 1000} s (${socket})`,
      );
    }
    await sleep(POLL_MS, undefined, { signal });
  }
}

async function checkTun(name: string): Promise<void> {
  try {
    const tun = await open("/dev/net/tun", "r+");
    await tun.close();
  } catch (error) {
    throw new DeviceError(
      "DEVICE_START",
      `cannot create ${name}: /dev/net/tun is needed for userspace WireGuard (${errorMessage(error)})`,
      { cause: error },
    );
  }
}

/** The link of a killed wireguard-go disappears shortly after its socket stops responding. */
async function checkNameIsFree(name: string): Promise<void> {
  if (await waitForLinkRemoval(name)) return;
  throw new DeviceError(
    "DEVICE_START",
    `cannot create ${name}: a link with this name exists and does not belong to a running wireguard-go; remove it with "ip link delete ${name}" or start kg with a different --interface`,
  );
}
