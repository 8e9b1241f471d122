/** Runs short commands in namespaces and collects their output. */
import { type ChildProcess, spawn } from "node:child_process";
import { homedir } from "node:os";
import { join } from "node:path";
import { CommandError } from "../errors.ts";

/** The namespaces in which a command runs, identified by a process in them. */
export interface ExecTarget {
  readonly name: string;
  /** The PID in the lab's namespace. */
  readonly pid: number;
  /** `network` enters only the network namespace, and keeps the lab's mounts and PIDs. @default "whole" */
  readonly enter?: "whole" | "network" | undefined;
  /** Where to register the `nsenter` wrappers of daemons. See `Namespace.wrappers`. */
  readonly wrappers?: Set<ChildProcess> | undefined;
}

export interface CommandOptions {
  /** Written to standard input. */
  readonly input?: string | undefined;
  readonly environment?: Readonly<Record<string, string>> | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface CommandResult {
  /** The exit status, or 137 if a signal killed the command. */
  readonly status: number;
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * The folder with the image's wireguard-go, which scripts/wireguard-go.sh fills. A distribution's own program
 * may lack the offloads, and then differs in speed and in how it treats a small path.
 */
const WIREGUARD_GO =
  process.env.KILOMESH_WIREGUARD_GO ||
  join(process.env.XDG_CACHE_HOME || join(homedir(), ".cache"), "kilomesh/wireguard-go/image");

/** The environment of all lab processes. Only PATH is inherited, to keep their behaviour predictable. */
export const BASE_ENVIRONMENT: Readonly<Record<string, string>> = {
  PATH: `${WIREGUARD_GO}:${process.env.PATH ?? ""}:/usr/local/sbin:/usr/sbin:/sbin:/usr/local/bin:/usr/bin:/bin`,
  LC_ALL: "C.UTF-8",
};

function enterCommand(target: ExecTarget): string[] {
  const flags = target.enter === "network" ? ["-n"] : ["-m", "-u", "-i", "-n", "-p"];
  return ["nsenter", "-t", String(target.pid), ...flags, "--"];
}

/** Runs a command. A non-zero exit status is not an error. */
export async function execute(
  target: ExecTarget,
  command: readonly string[],
  options: CommandOptions = {},
): Promise<CommandResult> {
  // Node.js gives a child a socket as standard input, but some versions of nft read only files and pipes.
  const pipe = command[0] === "nft" && options.input !== undefined ? ["sh", "-c", 'cat | "$@"', "sh"] : [];
  return executeLocally([...enterCommand(target), ...pipe, ...command], options);
}

/** Like `execute`, but in the lab's own namespaces. */
export async function executeLocally(
  command: readonly string[],
  options: CommandOptions = {},
): Promise<CommandResult> {
  const [program = "", ...rest] = command;
  const child: ChildProcess = spawn(program, rest, {
    stdio: ["pipe", "pipe", "pipe"],
    env: { ...BASE_ENVIRONMENT, ...options.environment },
    detached: true,
    signal: options.signal,
  });
  const ended = new Promise<number>((resolve, reject) => {
    child.on("error", reject);
    child.on("close", (code) => resolve(code ?? 137));
  });
  const stdout: Buffer[] = [];
  const stderr: Buffer[] = [];
  // There are no pipes if the spawn failed for lack of file descriptors.
  child.stdout?.on("data", (data: Buffer) => stdout.push(data));
  child.stderr?.on("data", (data: Buffer) => stderr.push(data));
  // A command may exit without reading its input. The exit status reports any failure.
  child.stdin?.on("error", () => undefined);
  child.stdin?.end(options.input ?? "");
  const status = await ended;
  return {
    status,
    stdout: Buffer.concat(stdout).toString(),
    stderr: Buffer.concat(stderr).toString(),
  };
}

/** Runs a command and returns its standard output. @throws CommandError on a non-zero exit status */
export async function run(
  target: ExecTarget,
  command: readonly string[],
  options: CommandOptions = {},
): Promise<string> {
  const result = await execute(target, command, options);
  if (result.status !== 0) {
    const what = `"${command.join(" ").slice(0, 200)}" on ${target.name}`;
    throw new CommandError(what, result.status, result.stderr.trim() || result.stdout);
  }
  return result.stdout;
}

/** Runs `ip -batch` in the target's network namespace. @throws CommandError with the failing line */
export async function runIp(target: ExecTarget, lines: readonly string[]): Promise<void> {
  await runIpBatch(enterCommand({ ...target, enter: "network" }), target.name, lines);
}

/**
 * Runs `ip -batch` in an empty network namespace, to create links between other namespaces. Many kernels
 * reject a link name that exists in the caller's namespace, even if the link is created elsewhere.
 */
export async function runIpIsolated(lines: readonly string[]): Promise<void> {
  await runIpBatch(["unshare", "--net", "--"], "the lab", lines);
}

async function runIpBatch(enter: readonly string[], where: string, lines: readonly string[]): Promise<void> {
  if (lines.length === 0) return;
  const result = await executeLocally([...enter, "ip", "-batch", "-"], { input: `${lines.join("\n")}\n` });
  if (result.status === 0) return;
  const number = Number(/-:(\d+)/.exec(result.stderr)?.[1] ?? 1);
  throw new CommandError(`"ip ${lines[number - 1] ?? ""}" on ${where}`, result.status, result.stderr);
}

/** The value of the last `--name=value` among the flags. */
export function flagValue(flags: readonly string[], name: string): string | undefined {
  return flags.findLast((flag) => flag.startsWith(`--${name}=`))?.slice(`--${name}=`.length);
}
