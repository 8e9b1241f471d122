/** Writes a `MeshGraph` as DOT, Mermaid or JSON. Text from the cluster is never interpreted as markup. */

import { printable, unicodeEscape } from "../../text/index.ts";
import { type GraphLink, type MeshGraph, nodeLabel } from "./model.ts";

/** The same bytes as Kilo's `kgctl graph`, including the irregular white space. */
export function graphDot({ subnet, groups, peers, links }: MeshGraph): string {
  // A Peer may have a Node's name. Object names cannot contain a colon, so the prefix makes it unique.
  const nodeNames = new Set(groups.flatMap(({ nodes }) => nodes.map(({ name }) => name)));
  const peerId = (name: string) => dotId(nodeNames.has(name) ? `peer:${name}` : name);
  const edges = links.map(({ type, from, to }) =>
    type === "peer"
      ? `${dotId(from)}->${peerId(to)}[ dir=both, style=dashed ]`
      : `${dotId(from)}->${dotId(to)}[ dir=both ]`,
  );
  const locations = groups.map(({ name, nodes }) =>
    dotCluster(
      `location_${name}`,
      name,
      nodes.map((node) => {
        const label = nodeLabel(node).map(dotText).join("\\n");
        return `${dotId(node.name)} [ label="${label}", ${node.leader ? "rank=1, " : ""}shape=ellipse ]`;
      }),
    ),
  );
  const peerNodes = peers.map(({ name, endpoint = "" }) => {
    return `${peerId(name)} [ label="${dotText(name)}\\n${dotText(endpoint)}\n", shape=ellipse ]`;
  });
  const attributes = [`label="${subnet}"`, "labelloc=t", "outputorder=nodesfirst", "overlap=false"];
  const statements = [...attributes, ...edges, ...locations, dotCluster("peers", "peers", peerNodes)];
  return `${dotBlock("digraph kilo", statements)}\n`;
}

function dotCluster(id: string, label: string, nodes: readonly string[]): string {
  const attributes = [`label="${dotText(label)}"`, 'style="dashed,rounded"'];
  return dotBlock(`subgraph ${dotId(`cluster_${id}`)}`, [...attributes, ...nodes]);
}

function dotBlock(head: string, statements: readonly string[]): string {
  return `${head} {\n${statements.map((statement) => `\t${statement};\n`).join("")}\n}\n`;
}

function dotId(name: string): string {
  return `"${dotText(name)}"`;
}

/** Graphviz expands backslash escapes and HTML entities in quoted strings. */
function dotText(text: string): string {
  return visible(text).replaceAll(/["\\]/g, "\\$&").replaceAll("&", "&amp;");
}

const MERMAID_LINKS: Record<GraphLink["type"], string> = { local: "---", tunnel: "===", peer: "-.-" };

/** Ids are numbers, because a name could be a Mermaid keyword such as `end`. */
export function graphMermaid({ groups, peers, links }: MeshGraph): string {
  const nodeIds = new Map(groups.flatMap(({ nodes }) => nodes).map(({ name }, i) => [name, `n${i}`]));
  const peerIds = new Map(peers.map(({ name }, i) => [name, `p${i}`]));
  const subgraph = (id: string, label: string, members: readonly string[]) => [
    `subgraph ${id}[${mermaidLabel([label])}]`,
    ...members.map((member) => `  ${member}`),
    "end",
  ];
  const peerNodes = peers.map(({ name, endpoint }) => {
    return `${peerIds.get(name)}([${mermaidLabel(endpoint === undefined ? [name] : [name, endpoint])}])`;
  });
  const lines = [
    ...groups.flatMap(({ name, nodes }, i) =>
      subgraph(
        `g${i}`,
        name,
        nodes.map((node) => `${nodeIds.get(node.name)}[${mermaidLabel(nodeLabel(node).slice(1))}]`),
      ),
    ),
    ...(peers.length === 0 ? [] : subgraph("peers", "peers", peerNodes)),
    ...links.map(({ type, from, to }) => {
      return `${nodeIds.get(from)} ${MERMAID_LINKS[type]} ${(type === "peer" ? peerIds : nodeIds).get(to)}`;
    }),
  ];
  return `flowchart LR\n${lines.map((line) => `  ${line}\n`).join("")}`;
}

/**
 * What becomes an entity code in a label. Mermaid reads HTML, Markdown and directives there, so this is all
 * punctuation but that of addresses. It also reads icon names and URLs, and some keywords anywhere in a line.
 */
const MERMAID_SPECIAL = /[^\p{L}\p{N} ./:-]|:(?=fa-|\/)|s(?=tyle)|c(?=lassDef)|d(?=irection)/gu;

function mermaidLabel(lines: readonly string[]): string {
  const encode = (character: string) => `#${character.codePointAt(0)};`;
  return `"${lines.map((line) => visible(line).replaceAll(MERMAID_SPECIAL, encode)).join("<br>")}"`;
}

export function graphJson(graph: MeshGraph): string {
  return `${JSON.stringify(graph, undefined, 2).split("\n").map(printable).join("\n")}\n`;
}

/** Also spells out the two noncharacters that XML, and so SVG, does not allow. */
function visible(text: string): string {
  return printable(text).replaceAll(/[\ufffe\uffff]/g, unicodeEscape);
}
