/** How the VPN client talks to its user: in sentences, each said once. */
import type { Severity } from "../telemetry/index.ts";

export type Report = (severity: Severity, message: string) => void;

/** The client cannot start or continue. The message says how to fix that. */
export class VpnError extends Error {
  readonly code = "vpn";
}

/** A local network that overlaps the nodes' causes one warning per node. */
const MAX_WARNINGS = 10;

/** Returns a function that takes the current warnings, and reports those that the last call did not have. */
export function warnOfNew(report: Report): (warnings: readonly string[]) => void {
  let previous: ReadonlySet<string> = new Set();
  return (warnings) => {
    const added = warnings.filter((warning) => !previous.has(warning));
    for (const [index, warning] of added.entries()) report(index < MAX_WARNINGS ? "warn" : "debug", warning);
    if (added.length > MAX_WARNINGS)
      report("warn", `${added.length - MAX_WARNINGS} more warnings; --log-level=debug shows them`);
    previous = new Set(warnings);
  };
}

const MAX_LISTED = 5;

/** A full mesh has as many leaders and endpoints as nodes. */
export function abbreviate(items: readonly string[]): string {
  const more = items.length - MAX_LISTED;
  return items.slice(0, MAX_LISTED).join(", ") + (more > 0 ? ` and ${more} more` : "");
}
