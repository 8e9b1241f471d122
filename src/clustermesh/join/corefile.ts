/** What a Corefile does with the clusterset zone, and the edits that make it serve that zone. Pure. */
import { CLUSTERSET_DOMAIN } from "../services/api/names.ts";

const OPTION = `multicluster ${CLUSTERSET_DOMAIN}`;

/** A server block, a plugin in it, or an option of that plugin. */
export interface Directive {
  readonly line: string;
  /** Without braces and comments. */
  readonly words: string[];
  readonly children: Directive[];
}

/** Returns the server blocks and top-level imports. Quotes are not interpreted. */
export function parseCorefile(text: string): Directive[] {
  const root: Directive[] = [];
  const open: Directive[][] = [];
  for (const line of text.split("\n")) {
    let current: Directive | undefined;
    for (const word of wordsOf(line)) {
      const siblings = open.at(-1) ?? root;
      if (word === "{") open.push(siblings.at(-1)?.children ?? []);
      else if (word === "}") open.pop();
      else if (current !== undefined) current.words.push(word);
      else siblings.push({ line: line.trim().replaceAll("\t", " "), words: [word], children: [] });
      current = isBrace(word) ? undefined : siblings.at(-1);
    }
  }
  return root;
}

/** CoreDNS rejects the option unless the `kubernetes` plugin has its zone too. */
export function servesClusterset(block: Directive): boolean {
  return block.children.some((plugin) => {
    const zones = plugin.words.length > 1 ? plugin : block;
    return isOption(plugin) || (plugin.children.some(isOption) && hasZone(zones, CLUSTERSET_DOMAIN));
  });
}

/** Such a block gets the zone's queries instead of the root block, and CoreDNS rejects a second one. */
export function isClustersetBlock(block: Directive): boolean {
  return block.children.length > 0 && hasZone(block, CLUSTERSET_DOMAIN);
}

/** For NodeLocal DNSCache, whose block for reverse lookups always forwards to the cluster's DNS. */
export function forwardsClusterset(blocks: readonly Directive[]): boolean {
  const upstreamOf = (zone: string) => {
    const block = blocks.find((each) => hasZone(each, zone));
    return block?.children.find(({ words }) => words[0] === "forward")?.words[2];
  };
  const root = upstreamOf("");
  return blocks.some(isClustersetBlock) || (root !== undefined && root === upstreamOf("in-addr.arpa"));
}

export function importsServerFiles(blocks: readonly Directive[]): boolean {
  return blocks.some(({ words }) => words[0] === "import" && words[1]?.endsWith("custom/*.server"));
}

/** Extends the `kubernetes` plugin of the root block. Undefined if there is none, or its line is unusual. */
export function pluginEdit(blocks: readonly Directive[]): readonly string[] | undefined {
  const plugins = blocks.filter((block) => hasZone(block, "")).flatMap(({ children }) => children);
  const plugin = plugins.find(isKubernetes);
  const clusterDomain = plugin?.words[1];
  if (plugin === undefined || clusterDomain === undefined || wordsOf(plugin.line).includes("}"))
    return undefined;
  // kubeadm exempts the cluster domain from the cache, where a lookup just before an export would stay NXDOMAIN.
  const exemptions = plugins
    .flatMap(({ children }) => children)
    .filter(({ line, words }) => line.startsWith("disable") && words.includes(clusterDomain))
    .filter((each) => !wordsOf(each.line).includes("}") && !hasZone(each, CLUSTERSET_DOMAIN));
  // The first zone is the cluster domain, so ours goes last.
  const withZone = ({ words }: Directive) => [...new Set([...words, CLUSTERSET_DOMAIN])].join(" ");
  return [
    `- ${plugin.line}`,
    `+ ${withZone(plugin)} {`,
    ...(plugin.children.some(isOption) ? [] : [`+     ${OPTION}`]),
    ...(wordsOf(plugin.line).includes("{") ? [] : ["+ }"]),
    ...exemptions.flatMap((each) => [`- ${each.line}`, `+ ${withZone(each)}`]),
  ];
}

/** A block of its own works with any Corefile, but CoreDNS then watches all Services and EndpointSlices twice. */
export function newServerBlock(blocks: readonly Directive[]): readonly string[] {
  const [zone = ""] = blocks.find(({ children }) => children.some(isKubernetes))?.words ?? [];
  const port = /:\d+(?=,?$)/.exec(zone)?.[0] ?? "";
  const plugin = [`    kubernetes ${CLUSTERSET_DOMAIN} {`, `        ${OPTION}`, "    }"];
  return [`${CLUSTERSET_DOMAIN}${port} {`, ...plugin, "}"].map((line) => `+ ${line}`);
}

/** A text of the Corefile, and what an edit has made of it. */
export type Replacement = readonly [before: string, after: string];

/** Applies the lines of `pluginEdit` or `newServerBlock`. Undefined unless each removed line occurs exactly once. */
export function applyEdit(
  corefile: string,
  edit: readonly string[],
): { text: string; replacements: Replacement[] } | undefined {
  const hunks = edit
    .join("\n")
    .split(/\n(?=- )/)
    .map((hunk) => hunk.split("\n"));
  const replacements: Replacement[] = [];
  let lines = corefile.split("\n");
  for (const hunk of hunks) {
    const [removed] = hunk.filter((line) => line.startsWith("- ")).map((line) => line.slice(2));
    const added = hunk.filter((line) => line.startsWith("+ ")).map((line) => line.slice(2));
    if (removed === undefined) {
      const block = `${corefile === "" || corefile.endsWith("\n") ? "" : "\n"}${added.join("\n")}\n`;
      return { text: corefile + block, replacements: [["", block]] };
    }
    const [before, ...others] = lines.filter((line) => line.trim().replaceAll("\t", " ") === removed);
    if (before === undefined || others.length > 0) return undefined;
    const after = added.map((line) => /^\s*/.exec(before)?.[0] + line).join("\n");
    replacements.push([before, after]);
    lines = lines.map((line) => (line === before ? after : line));
  }
  return { text: lines.join("\n"), replacements };
}

/** Keeps what others have changed since. Undefined if that includes the edit's own lines. */
export function undoEdit(
  corefile: string,
  replacements: readonly Replacement[] | undefined,
): string | undefined {
  if (!replacements?.every(([, after]) => corefile.includes(after))) return undefined;
  return replacements.reduce((text, [before, after]) => text.replace(after, () => before), corefile);
}

function isKubernetes({ words }: Directive): boolean {
  return words[0] === "kubernetes";
}

function isOption(directive: Directive): boolean {
  return directive.words[0] === "multicluster" && hasZone(directive, CLUSTERSET_DOMAIN);
}

/** @param zone without the final dot, so the root is "" */
function hasZone({ words }: Directive, zone: string): boolean {
  return words.some((word) => word.replace(/^dns:\/\/|\.?(:\d+)?,?$/g, "") === zone);
}

function isBrace(word: string): boolean {
  return word === "{" || word === "}";
}

function wordsOf(line: string): readonly string[] {
  return line.replace(/#.*/, "").match(/\S+/g) ?? [];
}
