/** Helpers for setting up a host in the test run's network namespace. */
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import type { HostDriver } from "../../../../src/linux/index.ts";

/** The entries of a fresh namespace: sysctl defaults, loopback, and the fallback tunnels of some kernels. */
const FRESH = /^(all|default|lo|(ifb|sit|tunl|ip6tnl|gre|gretap|erspan|ip_vti|ip6_vti|ip6gre)\d)$/;

/**
 * Throws unless the network namespace is fresh, because these tests change links and routes.
 * `node scripts/suites.mjs linux` creates one.
 */
export function requireFreshNamespace(): void {
  const links = readdirSync("/proc/sys/net/ipv4/conf").filter((name) => !FRESH.test(name));
  if (links.length === 0) return;
  throw new Error(
    `cannot test here: this network namespace has links (${links.join(", ")}); run node scripts/suites.mjs linux`,
  );
}

/** Runs `ip` and returns its output. */
export function ip(args: string): string {
  return execFileSync("ip", args.split(" "), { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] });
}

/** Runs many `ip` commands in one process. */
export function ipBatch(lines: readonly string[]): void {
  execFileSync("ip", ["-batch", "-"], { input: `${lines.join("\n")}\n`, stdio: ["pipe", "ignore", "pipe"] });
}

/** Creates the private link, with a default route. */
export function createUplink(): void {
  ipBatch([
    "link set lo up",
    "link add eth0 type veth peer name eth0p",
    "link set eth0p up",
    "link set eth0 up",
    "addr add 10.0.0.1/24 dev eth0",
    "addr add fd00::1/64 dev eth0 nodad",
    "route add default via 10.0.0.254 dev eth0",
  ]);
}

/** Removes the links of a host, and the routes and rules that a test left behind. */
export function emptyNamespace(): void {
  for (const name of ["eth0", "kilo0"]) removeLink(name);
  for (const family of ["-4", "-6"]) {
    ip(`${family} route flush table all proto 171`);
    for (const line of ip(`${family} rule list`).split("\n")) {
      const priority = line.split(":")[0] ?? "";
      if (line.includes("11070:")) ip(`${family} rule del priority ${priority}`);
    }
  }
}

/** Waits long enough for the events of all changes so far to be delivered. */
export async function settle(): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, 150));
}

/** Polls until the condition holds, and throws after two seconds. */
export async function until(what: string, condition: () => boolean): Promise<void> {
  for (let i = 0; i < 200; i++) {
    if (condition()) return;
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
  throw new Error(`timed out waiting for ${what}`);
}

/** Returns an array that collects the kinds of the driver's drift events. */
export function listenTo(driver: HostDriver): string[] {
  const kinds: string[] = [];
  driver.watch((event) => kinds.push(event.kind));
  return kinds;
}

function removeLink(name: string): void {
  try {
    ip(`link del ${name}`);
  } catch {
    // The link may not exist.
  }
}
