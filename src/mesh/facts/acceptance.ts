/**
 * The prefixes that a cluster accepts from other clusters. The list is in a ConfigMap, so that a ClusterMesh
 * controller that may write Peers cannot widen it.
 */
import { containsPrefix, type Prefix } from "../../ip/index.ts";
import { accessEntryTexts, readAccessList } from "../access/list.ts";
import { readPrefixList } from "./annotations.ts";

export interface Acceptance {
  /** Whether a Peer from the `source` cluster may have this prefix. */
  readonly accepts: (source: string, prefix: Prefix) => boolean;
  /** Whether the cluster has a non-empty list, even one with only invalid entries. */
  readonly hasList: (source: string) => boolean;
  /** The entries of the cluster's list that are not valid prefixes. */
  readonly invalidEntries: (source: string) => readonly string[];
  /** The clusters that have an access list. */
  readonly limits: readonly ClusterLimit[];
}

export interface ClusterLimit extends ReturnType<typeof readAccessList> {
  readonly name: string;
  /** The prefixes that are accepted from the cluster. */
  readonly sources: readonly Prefix[];
}

/**
 * Version 0.1.0 and the admission policies look up a Peer's source label among all keys. No label value starts with an
 * underscore, so a hub cannot have an access list read as accepted networks.
 */
const ALLOW_PREFIX = "_allow.";

/**
 * Parses the data of the `ACCEPT_CONFIG_MAP`. Each key is a cluster name, and its value lists prefixes
 * separated by commas or white space. A cluster without a key may announce nothing. Invalid entries allow
 * nothing and are returned in `invalid`. The key `_allow.NAME` holds a cluster's access list. If the ConfigMap does not exist, everything is accepted.
 */
export function readAcceptance(data: Readonly<Record<string, string>>): {
  readonly acceptance: Acceptance;
  readonly invalid: readonly { readonly source: string; readonly text: string }[];
} {
  const entries = Object.entries(data).sort(([a], [b]) => (a < b ? -1 : 1));
  const lists = entries
    .filter(([key]) => !key.startsWith(ALLOW_PREFIX))
    .map(([source, text]) => ({ source, ...readPrefixList(text.trim().replaceAll(/\s+/g, ",")) }));
  const known = new Map(lists.map((list) => [list.source, list]));
  const limits = entries
    .filter(([key]) => key.startsWith(ALLOW_PREFIX))
    .map(([key, text]): ClusterLimit => {
      const name = key.slice(ALLOW_PREFIX.length);
      return { name, sources: known.get(name)?.prefixes ?? [], ...readAccessList(accessEntryTexts(text)) };
    });
  return {
    acceptance: {
      accepts: (source, prefix) =>
        known.get(source)?.prefixes.some((outer) => containsPrefix(outer, prefix)) === true,
      hasList: (source) => {
        const { prefixes = [], invalid = [] } = known.get(source) ?? {};
        return prefixes.length + invalid.length > 0;
      },
      invalidEntries: (source) => known.get(source)?.invalid ?? [],
      limits,
    },
    invalid: lists.flatMap(({ source, invalid }) => invalid.map((text) => ({ source, text }))),
  };
}
