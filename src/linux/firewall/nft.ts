/** Runs `nft` and `iptables-legacy` with limits on time and output size. */
import { type ChildProcess, spawn } from "node:child_process";
import { systemClock, withTimeout } from "../../runtime/index.ts";
import { FirewallError } from "./errors.ts";

/** Loading 10,000 elements takes under 1 s, but another program may hold the nftables lock for a while. */
const TIMEOUT_MS = 30_000;

/** A listing with tens of thousands of rules is about 10 MB. */
const MAX_STDOUT_BYTES = 64 * 1024 * 1024;

/** Enough for the first errors. nft prints one for each rejected line, and there can be 10,000. */
const MAX_STDERR_LENGTH = 8 * 1024;

export interface ProgramResult {
  readonly status: number;
  readonly stdout: string;
  /** Truncated. */
  readonly stderr: string;
}

/**
 * Runs a program until it exits. Throws `FirewallError` if it cannot start, crashes or times out, and the
 * abort reason if the signal aborts.
 */
export function runProgram(
  program: string,
  args: readonly string[],
  input: string,
  signal?: AbortSignal,
): Promise<ProgramResult> {
  return withTimeout(
    { clock: systemClock, milliseconds: TIMEOUT_MS, reason: timeoutError(program), signal },
    (limited) => runUntilAborted(program, args, input, limited),
  );
}

function runUntilAborted(
  program: string,
  args: readonly string[],
  input: string,
  signal: AbortSignal,
): Promise<ProgramResult> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const child: ChildProcess = spawn(program, args, { stdio: ["pipe", "pipe", "pipe"] });
    const chunks: Buffer[] = [];
    let size = 0;
    let stderr = "";
    let failure: unknown;

    function stop(reason: unknown): void {
      failure ??= reason;
      child.kill("SIGKILL");
    }
    const onAbort = (): void => stop(signal.reason);
    signal.addEventListener("abort", onAbort, { once: true });

    child.on("error", (cause) => {
      failure ??= new FirewallError("FIREWALL_REFUSED", `cannot start ${program}: ${cause.message}`, cause);
    });
    child.on("close", (status, killedBy) => {
      signal.removeEventListener("abort", onAbort);
      if (failure !== undefined) reject(failure);
      else if (status === null) reject(crashError([program, ...args].join(" "), killedBy));
      else resolve({ status, stdout: Buffer.concat(chunks).toString(), stderr });
    });
    // The pipes are missing if the spawn failed because no file descriptors were left.
    child.stdout?.on("data", (chunk: Buffer) => {
      chunks.push(chunk);
      size += chunk.length;
      if (size > MAX_STDOUT_BYTES)
        stop(new FirewallError("FIREWALL_LISTING", `cannot read the output of ${program}: it is too long`));
    });
    child.stderr?.on("data", (chunk: Buffer) => {
      if (stderr.length < MAX_STDERR_LENGTH) stderr += chunk.toString();
    });
    // The program may exit before reading all input. Its stderr has the reason.
    child.stdin?.on("error", () => undefined);
    child.stdin?.end(input);
  });
}

/** Runs `nft -f -`. Throws as `runProgram` does. */
export async function loadRules(nft: string, text: string, signal?: AbortSignal): Promise<ProgramResult> {
  const outcome = await runProgram(nft, ["-f", "-"], text, signal);
  if (!outcome.stderr.includes("Not a regular file")) return outcome;
  // Node.js passes a socket as stdin, and some versions of nft read only files and pipes, so use a
  // here-document. `exec` keeps nft a direct child, so that a crash is detected and a timeout kills it.
  return runProgram("sh", ["-c", 'exec "$0" -f - <<END\n$(cat)\nEND', nft], text, signal);
}

/** The first non-empty line. */
export function firstLine(stderr: string): string {
  return (
    stderr
      .split("\n")
      .map((line) => line.trim())
      .find((line) => line !== "") ?? "no reason given"
  );
}

function crashError(command: string, signal: NodeJS.Signals | null): FirewallError {
  const hint =
    signal === "SIGSEGV"
      ? "; it may be older than another program that writes firewall rules on this host"
      : "";
  return new FirewallError("FIREWALL_CRASHED", `cannot run ${command}: it crashed (${signal})${hint}`);
}

function timeoutError(program: string): FirewallError {
  return new FirewallError(
    "FIREWALL_TIMEOUT",
    `cannot run ${program}: it did not exit within ${TIMEOUT_MS / 1000} s`,
  );
}
