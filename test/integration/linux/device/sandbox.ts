/**
 * These tests change links, firewalls and processes, so they run only in their own network and mount
 * namespaces, with an empty WireGuard socket directory. scripts/suites.mjs sets that up. Anything they leave
 * behind disappears with the namespaces.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, readlinkSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

/**
 * Throws unless this process has its own network and mount namespaces. Also mounts a private /run/netns, so
 * that named namespaces are not visible outside.
 */
export function assertSandbox(): void {
  const own = readlinkSync("/proc/self/ns/net");
  // Only scripts/suites/contain.sh sets this variable, and it always creates a mount namespace.
  assert.ok(
    (process.env.KILOMESH_OUTER_NETNS ?? own) !== own,
    "these tests need their own namespaces: node scripts/suites.mjs linux-device",
  );
  if (/ \/run\/netns tmpfs /.test(readFileSync("/proc/self/mounts", "utf8"))) return;
  mkdirSync("/run/netns", { recursive: true });
  run("mount -t tmpfs t /run/netns");
}

/** Runs a command line (quoting is not supported) and returns its output. Throws if it fails. */
export function run(line: string, input = ""): string {
  // Some versions of nft refuse the socket that Node.js gives them as standard input.
  const [program = "", ...args] = line === "nft -f -" ? ["sh", "-c", `cat | ${line}`] : line.split(" ");
  return execFileSync(program, args, { encoding: "utf8", input, stdio: ["pipe", "pipe", "pipe"] });
}

/** Runs each line as a command. */
export function runAll(lines: string): void {
  for (const line of lines.split("\n")) if (line.trim() !== "") run(line.trim());
}

/** Whether the command succeeds. */
export function succeeds(line: string): boolean {
  try {
    run(line);
    return true;
  } catch {
    return false;
  }
}

/** Polls until the condition holds, and throws on timeout. */
export async function until(
  what: string,
  condition: () => Promise<boolean>,
  timeoutMs: number,
): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  while (!(await condition())) {
    assert.ok(performance.now() < deadline, `timed out waiting for ${what}`);
    await sleep(10);
  }
}
