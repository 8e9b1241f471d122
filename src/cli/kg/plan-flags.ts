/** The flags of `kg plan`, including its substitutes for DNS and the clock. */

import { isTimestamp, PAUSED } from "../../health/index.ts";
import { type Address, parseAddress } from "../../ip/index.ts";
import { lastSeenOf, type NodeObject, type Resolve } from "../../mesh/index.ts";
import { isDnsName } from "../../wireguard/index.ts";
import { UsageError } from "../framework/errors.ts";
import { choiceFlag, optionalFlag, repeatedFlag } from "../framework/flag-types.ts";
import { type FlagValues, flagError } from "../framework/flags.ts";
import { checkStdinOnce, RECURSIVE_FLAG } from "../manifests/index.ts";
import { TOPOLOGY_FLAGS } from "./flags.ts";

export const PLAN_FLAGS = {
  files: repeatedFlag({
    name: "filename",
    short: "f",
    value: "FILE",
    help: "Nodes and Peers as YAML or JSON: a file, a directory, or - for standard input; repeatable",
  }),
  recursive: RECURSIVE_FLAG,
  hostname: optionalFlag({ name: "hostname", value: "NAME", help: "Name of the Node to plan" }),
  peer: optionalFlag({ name: "peer", value: "NAME", help: "Name of the Peer to plan, instead of a Node" }),
  against: optionalFlag({
    name: "against",
    value: "FILE",
    help: "Show what would change on a node that is configured from the objects in this file",
  }),
  output: choiceFlag({
    name: "output",
    short: "o",
    choices: ["text", "json", "conf"],
    default: "text",
    help: "Output format; conf prints a wg-quick file and needs --peer",
  }),
  now: optionalFlag({
    name: "now",
    value: "TIME",
    help: "Time of the plan, as Unix seconds or RFC 3339; defaults to the newest check-in in the input. Does not apply to --against",
  }),
  resolve: repeatedFlag({
    name: "resolve",
    value: "NAME=IP",
    help: "Address of a DNS name, since kg plan makes no lookups; repeatable, also for one name",
  }),
  ...TOPOLOGY_FLAGS,
} as const;

export type PlanFlags = FlagValues<typeof PLAN_FLAGS>;

/** @throws UsageError for flags that are missing or exclude each other */
export function checkPlanFlags({ files, hostname, peer, against, output }: PlanFlags): void {
  const invalid = (reason: string) => new UsageError(`cannot plan: ${reason}`);
  if (files.length === 0) throw invalid("-f FILE is required (- for standard input)");
  if (hostname === undefined && peer === undefined) throw invalid("--hostname or --peer is required");
  if (hostname !== undefined && peer !== undefined) throw invalid("use --hostname or --peer, not both");
  if (peer !== undefined && against !== undefined) throw invalid("--against needs --hostname");
  if (peer === undefined && output === "conf") throw invalid("-o conf needs --peer");
  checkStdinOnce([...files, against]);
}

/** A resolver for the `NAME=IP` values of `--resolve`. Addresses keep their order. @throws UsageError */
export function staticResolver(entries: readonly string[]): Resolve {
  const addresses = new Map<string, Address[]>();
  for (const text of entries) {
    const equals = text.indexOf("=");
    const name = text.slice(0, Math.max(equals, 0)).toLowerCase();
    const address = parseAddress(text.slice(equals + 1));
    if (!isDnsName(name) || address === undefined)
      throw flagError(PLAN_FLAGS.resolve, `expected NAME=IP, such as vpn.example.com=192.0.2.1 (${text})`);
    addresses.set(name, [...(addresses.get(name) ?? []), address]);
  }
  return (name) => addresses.get(name);
}

/** Returns Unix seconds. @throws UsageError */
export function parseNow(text: string): number {
  if (/^\d{1,12}$/.test(text)) return Number(text);
  const rfc3339 = /^\d{4}-\d\d-\d\d[Tt]\d\d:\d\d:\d\d(\.\d+)?([Zz]|[+-]\d\d:\d\d)$/;
  const milliseconds = rfc3339.test(text) ? Date.parse(text) : Number.NaN;
  if (!Number.isNaN(milliseconds)) return Math.floor(milliseconds / 1000);
  throw flagError(PLAN_FLAGS.now, `expected Unix seconds or a time such as 2026-01-31T12:00:00Z (${text})`);
}

const RECENT_SECONDS = 60;

/**
 * The newest check-in, in Unix seconds, or 0. If some check-ins are close to this machine's time, only those
 * count: otherwise one node with a fast clock would make all others look stale.
 */
export function newestLastSeen(nodes: readonly NodeObject[], now = Date.now() / 1000): number {
  const all = nodes.map(lastSeenOf);
  const times = all.filter(isTimestamp);
  const newest = (some: readonly number[]) => some.reduce((max, time) => Math.max(max, time), 0);
  return (
    newest(times.filter((time) => Math.abs(time - now) <= RECENT_SECONDS)) ||
    newest(times) ||
    (all.includes(PAUSED) ? Math.floor(now) : 0)
  );
}
