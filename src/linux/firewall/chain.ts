/**
 * The parts that kg's nftables table is made of.
 *
 * Each rule has a comment with a digest of its text. The comment identifies the rule in a listing, however
 * the installed nft version prints it. The comments are therefore stored state: changing a rule or its
 * description makes an upgraded agent replace the table.
 */
import { createHash } from "node:crypto";
import type { Family, Prefix } from "../../ip/index.ts";
import { type AnySetName, NFT_TABLE } from "../../mesh/index.ts";

/** One table for both IPv4 and IPv6. */
export const TABLE_FAMILY = "inet";
export const TABLE = `${TABLE_FAMILY} ${NFT_TABLE}`;

/** The nft keyword for the header of each address family. */
export const IP_KEYWORD = { 4: "ip", 6: "ip6" } as const;

/** The standard `mangle` priority: after connection tracking, before filtering. */
export const MANGLE_PRIORITY = -150;

/** The standard `filter` priority. A drop in any chain is final, so the order of chains does not matter. */
export const FILTER_PRIORITY = 0;

/** The names of the links that the rules mention, by role. */
export interface TableLinks {
  readonly mesh: string;
  readonly private?: string | undefined;
  readonly tunnel?: string | undefined;
}

export interface FixedChain {
  readonly name: string;
  /** Undefined for a chain that packets enter only by a jump, or not at all. */
  readonly hook?: Hook | undefined;
  readonly rules: readonly FixedRule[];
  /** The maps that its rules use. */
  readonly maps?: readonly VerdictMap[];
}

/** Selects a chain by address. It has a name because nft 1.0.6 crashes on an anonymous map written by 1.1.3. */
export interface VerdictMap {
  readonly name: string;
  readonly family: Family;
  readonly elements: readonly (readonly [Prefix, chain: string])[];
}

export interface Hook {
  readonly type: "nat" | "filter";
  readonly name: "prerouting" | "postrouting" | "forward" | "input" | "output";
  /** Lower priorities run first. */
  readonly priority: number;
}

export function filterHook(name: Hook["name"], priority = FILTER_PRIORITY): Hook {
  return { type: "filter", name, priority };
}

export interface FixedRule {
  /** Without the comment. */
  readonly text: string;
  readonly comment: string;
}

/** An nftables set holds one address family, so each logical set has two. */
export function kernelSetName(set: AnySetName, family: Family): string {
  return `${set}${family}`;
}

/** How long the barrier remembers the destination of a packet that it has dropped. */
export const DROPPED_SECONDS = 10;

/** The set in which the barrier notes the destinations of the packets that it drops. */
export function droppedSetName(family: Family): string {
  return `dropped${family}`;
}

/** Expressions that match a packet's source, destination or next hop against a set, for one address family. */
function matchesFor(family: Family) {
  const ip = IP_KEYWORD[family];
  const match = (expression: string) => (set: AnySetName) => `${expression} @${kernelSetName(set, family)}`;
  return {
    ip,
    from: match(`${ip} saddr`),
    notFrom: match(`${ip} saddr !=`),
    to: match(`${ip} daddr`),
    notTo: match(`${ip} daddr !=`),
    via: match(`rt ${ip} nexthop`),
    notVia: match(`rt ${ip} nexthop !=`),
    noteDropped: `update @${droppedSetName(family)} { ${ip} daddr }`,
  };
}

export type Matches = ReturnType<typeof matchesFor>;
export const IPV4 = matchesFor(4);
export const IPV6 = matchesFor(6);

/** Eight hex digits are enough to distinguish versions of a rule. The digest is not a security measure. */
export function rule(text: string, description: string): FixedRule {
  const digest = createHash("sha256").update(text).digest("hex").slice(0, 8);
  return { text, comment: `kilomesh: ${description} [${digest}]` };
}
