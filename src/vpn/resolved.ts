/**
 * Has systemd-resolved send the queries for the cluster's names through the tunnel, and no others. The settings
 * belong to the link, so they end with it, also after a crash.
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { CLUSTERSET_DOMAIN } from "../clustermesh/index.ts";
import { errorMessage } from "../runtime/index.ts";
import type { ClientDns } from "./peers/client-config.ts";
import { VpnError } from "./report.ts";

const TIMEOUT_MS = 10_000;

/** @throws VpnError */
export async function useClusterDns(link: string, { servers, search }: ClientDns): Promise<void> {
  // A domain with `~` only selects the server. The others are also search domains.
  const domains = [...search, `~${CLUSTERSET_DOMAIN}`];
  // The servers come last, so that they never get the machine's other queries.
  await resolvectl("default-route", link, "false");
  await resolvectl("domain", link, ...domains);
  await resolvectl("dns", link, ...servers.map(({ text }) => text));
}

async function resolvectl(...args: readonly string[]): Promise<void> {
  try {
    await promisify(execFile)("resolvectl", args, { timeout: TIMEOUT_MS });
  } catch (cause) {
    const { code, stderr } = cause as { code?: unknown; stderr?: string };
    const reason = code === "ENOENT" ? "resolvectl is not installed" : stderr?.trim() || errorMessage(cause);
    throw new VpnError(`cannot use --dns, which needs systemd-resolved: ${reason}`, { cause });
  }
}
