/** Renders input for `nft -f -`. */
import { comparePrefixes, FAMILIES, type Family, type Prefix } from "../../ip/index.ts";
import { type Firewall, type SetChange, setsOf } from "../../mesh/index.ts";
import {
  DROPPED_SECONDS,
  droppedSetName,
  type FixedChain,
  type Hook,
  IP_KEYWORD,
  kernelSetName,
  TABLE,
  type TableLinks,
  type VerdictMap,
} from "./chain.ts";
import { fixedChains, VXLAN_LOCK, VXLAN_LOCK_TABLE } from "./rules.ts";

const REMOVE_VXLAN_LOCK = [`add table ${VXLAN_LOCK_TABLE}`, `delete table ${VXLAN_LOCK_TABLE}`];

/**
 * Replaces the table in one transaction, so it is never absent. Tracked connections keep their NAT mappings.
 */
export function renderTable(firewall: Firewall, links: TableLinks): string {
  return [
    // `delete` fails if the table does not exist, so add it first.
    `add table ${TABLE}`,
    `delete table ${TABLE}`,
    `table ${TABLE} {`,
    ...setsOf(firewall).flatMap(([name, prefixes]) =>
      FAMILIES.flatMap((family) => renderSet(kernelSetName(name, family), family, prefixes)),
    ),
    ...(firewall.controlPlanePorts ? FAMILIES.flatMap(renderDroppedSet) : []),
    ...renderChains(fixedChains(firewall, links)),
    "}",
    ...REMOVE_VXLAN_LOCK,
    ...(firewall.guardsVxlan ? [`table ${VXLAN_LOCK_TABLE} {`, ...renderChains([VXLAN_LOCK]), "}"] : []),
    "",
  ].join("\n");
}

/** Changes set elements in one transaction. Removals come first, because additions may overlap them. */
export function renderElements(changes: readonly SetChange[]): string {
  const remove = changes.flatMap((change) => elementLines("delete", change, change.remove));
  const add = changes.flatMap((change) => elementLines("add", change, change.add));
  return [...remove, ...add, ""].join("\n");
}

/** Removes the table. Succeeds even if it does not exist. */
export function renderRemoval(): string {
  return [`add table ${TABLE}`, `delete table ${TABLE}`, ...REMOVE_VXLAN_LOCK, ""].join("\n");
}

function renderSet(name: string, family: Family, prefixes: readonly Prefix[]): string[] {
  const elements = ofFamily(prefixes, family);
  return [
    `  set ${name} {`,
    // Not `type ipv4_addr`: nft 1.1.3 stores that in a form which crashes nft 1.0.6, and the host may
    // have the older version.
    `    typeof ${IP_KEYWORD[family]} daddr`,
    "    flags interval",
    ...(elements.length === 0 ? [] : [`    elements = { ${elements.join(", ")} }`]),
    "  }",
  ];
}

function renderDroppedSet(family: Family): string[] {
  const lines = [
    `typeof ${IP_KEYWORD[family]} daddr`,
    "size 64",
    "flags dynamic,timeout",
    `timeout ${DROPPED_SECONDS}s`,
  ];
  return [`  set ${droppedSetName(family)} {`, ...lines.map((line) => `    ${line}`), "  }"];
}

function renderMap({ name, family, elements }: VerdictMap): string[] {
  return [
    `  map ${name} {`,
    `    typeof ${IP_KEYWORD[family]} daddr : verdict`,
    "    flags interval",
    `    elements = { ${elements.map(([{ text }, chain]) => `${text} : goto ${chain}`).join(", ")} }`,
    "  }",
  ];
}

function renderChains(chains: readonly FixedChain[]): string[] {
  return chains.flatMap((chain) => [
    ...(chain.maps ?? []).flatMap(renderMap),
    `  chain ${chain.name} {`,
    ...(chain.hook === undefined ? [] : [`    ${hookText(chain.hook)}`]),
    ...chain.rules.map((rule) => `    ${rule.text} comment "${rule.comment}"`),
    "  }",
  ]);
}

function hookText(hook: Hook): string {
  return `type ${hook.type} hook ${hook.name} priority ${hook.priority}; policy accept;`;
}

function elementLines(verb: "add" | "delete", change: SetChange, prefixes: readonly Prefix[]): string[] {
  return FAMILIES.flatMap((family) => {
    const elements = ofFamily(prefixes, family);
    if (elements.length === 0) return [];
    return [`${verb} element ${TABLE} ${kernelSetName(change.set, family)} { ${elements.join(", ")} }`];
  });
}

function ofFamily(prefixes: readonly Prefix[], family: Family): string[] {
  return prefixes
    .filter((prefix) => prefix.family === family)
    .sort(comparePrefixes)
    .map((prefix) => prefix.text);
}
