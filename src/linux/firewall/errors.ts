/**
 * - `FIREWALL_REFUSED`: nft failed; the message includes the first line of its error output
 * - `FIREWALL_CHANGED`: set elements cannot be changed because the table is missing or was modified
 * - `FIREWALL_LISTING`: the output of nft cannot be parsed
 * - `FIREWALL_CRASHED`: nft was killed by a signal, so its output cannot be trusted
 * - `FIREWALL_TIMEOUT`: nft did not exit in time
 */
export type FirewallErrorCode =
  | "FIREWALL_REFUSED"
  | "FIREWALL_CHANGED"
  | "FIREWALL_LISTING"
  | "FIREWALL_CRASHED"
  | "FIREWALL_TIMEOUT";

export class FirewallError extends Error {
  readonly code: FirewallErrorCode;

  constructor(code: FirewallErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = "FirewallError";
    this.code = code;
  }
}
