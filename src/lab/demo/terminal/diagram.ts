/** Draws the topology in the terminal: a box for each segment, with a star for its leader. Pure. */

export interface DiagramNode {
  readonly name: string;
  readonly podCIDR?: string | undefined;
  /** Tunnel address; only leaders have one. */
  readonly tunnelIP?: string | undefined;
  /** The endpoint that other nodes use, e.g. `203.0.113.11:51820`. */
  readonly endpoint?: string | undefined;
}

export interface DiagramSegment {
  readonly name: string;
  readonly nodes: readonly DiagramNode[];
}

export interface DiagramPeer {
  readonly name: string;
  readonly allowedIPs: readonly string[];
}

export interface Diagram {
  /** Pool of tunnel addresses. */
  readonly subnet: string;
  readonly segments: readonly DiagramSegment[];
  readonly peers: readonly DiagramPeer[];
  /** Describes the tunnels. @default the subnet, and that the leaders form a full mesh */
  readonly caption?: string | undefined;
}

/** Blank columns between boxes. */
const GAP = 2;

/** @param width terminal columns; boxes are drawn side by side as far as they fit */
export function drawDiagram(diagram: Diagram, width = 100): string {
  const boxes = diagram.segments.map((segment) =>
    box(printable(segment.name), segment.nodes.flatMap(nodeLines).map(printable)),
  );
  const rows = packRows(boxes, width);
  const { caption = `WireGuard, ${diagram.subnet}: every ★ has a tunnel to every other ★` } = diagram;
  const mesh = ` ${caption} `;
  const bus = (length: number): string => `══${mesh}`.padEnd(Math.max(length, mesh.length + 4), "═");
  const drawn = rows.map((row, index) => drawRow(row, index === rows.length - 1));
  const lines = drawn.flatMap((row) => row.lines);
  const longest = Math.max(0, ...lines.map((line) => line.length));
  return [...lines, bus(longest), ...peerLines(diagram.peers)]
    .map((line) => printable(line.trimEnd()))
    .join("\n");
}

function nodeLines(node: DiagramNode): string[] {
  const star = node.tunnelIP === undefined ? " " : "★";
  const details = [
    node.podCIDR === undefined ? undefined : `pods ${node.podCIDR}`,
    node.tunnelIP === undefined ? undefined : `tunnel ${node.tunnelIP}`,
    node.tunnelIP === undefined || node.endpoint === undefined ? undefined : `at ${node.endpoint}`,
  ];
  return [
    `${star} ${node.name}`,
    ...details.filter((detail) => detail !== undefined).map((detail) => `    ${detail}`),
  ];
}

function box(title: string, content: readonly string[]): string[] {
  const inner = Math.max(title.length + 2, ...content.map((line) => line.length)) + 1;
  return [
    `┌─ ${title} ${"─".repeat(inner - title.length - 2)}┐`,
    ...content.map((line) => `│ ${line.padEnd(inner)}│`),
    `└${"─".repeat(inner + 1)}┘`,
  ];
}

function packRows(boxes: readonly string[][], width: number): string[][][] {
  const rows: string[][][] = [];
  let used = 0;
  for (const lines of boxes) {
    const wide = (lines[0] ?? "").length;
    const row = rows.at(-1);
    if (row === undefined || used + GAP + wide > width) {
      rows.push([lines]);
      used = wide;
    } else {
      row.push(lines);
      used += GAP + wide;
    }
  }
  return rows;
}

/** Draws a row of boxes at equal height. `tied` connects them to the WireGuard line below. */
function drawRow(row: readonly string[][], tied: boolean): { lines: string[] } {
  const tallest = Math.max(0, ...row.map((lines) => lines.length));
  const stretched = row.map((lines) => stretch(lines, tallest));
  const lines = Array.from({ length: tallest }, (_, index) =>
    stretched.map((box) => box[index] ?? "").join(" ".repeat(GAP)),
  );
  if (!tied) return { lines };
  const ties = stretched.map((box) => "    ║".padEnd((box[0] ?? "").length)).join(" ".repeat(GAP));
  return { lines: [...lines, ties] };
}

function stretch(lines: readonly string[], height: number): string[] {
  const blank = `│${" ".repeat((lines[0] ?? "").length - 2)}│`;
  const filler = Array.from({ length: height - lines.length }, () => blank);
  return [...lines.slice(0, -1), ...filler, ...lines.slice(-1)];
}

function peerLines(peers: readonly DiagramPeer[]): string[] {
  return peers.map(
    (peer) => `    ┊ ${peer.name} (external peer, ${peer.allowedIPs.join(", ")}): a tunnel to every ★`,
  );
}

import { hostPrefix, parseInterfaceAddress } from "../../../ip/index.ts";
import { printable } from "../../../text/index.ts";
import type { ApiObject } from "../../control-plane/objects.ts";

const ANNOTATION = "kilo.squat.ai/";
const REGION = "topology.kubernetes.io/region";

interface AnnotatedNode {
  readonly metadata: {
    readonly name: string;
    readonly labels?: Readonly<Record<string, string>> | undefined;
    readonly annotations?: Readonly<Record<string, string>> | undefined;
  };
  readonly spec?: { readonly podCIDR?: string | undefined } | undefined;
}

/** Builds the diagram from what the agents published on Nodes, and from Peers. Sorted by name. */
export function diagramOf(objects: readonly ApiObject[], subnet: string): Diagram {
  const nodes = objects.filter((object) => object.kind === "Node") as unknown as AnnotatedNode[];
  const bySegment = new Map<string, DiagramNode[]>();
  for (const node of [...nodes].sort((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1))) {
    const segment = segmentOf(node);
    bySegment.set(segment, [...(bySegment.get(segment) ?? []), diagramNode(node, objects)]);
  }
  const segments: DiagramSegment[] = [...bySegment].map(([name, members]) => ({ name, nodes: members }));
  const peers = objects.filter((object) => object.kind === "Peer").map(diagramPeer);
  return { subnet, segments: segments.sort((a, b) => (a.name < b.name ? -1 : 1)), peers };
}

function segmentOf(node: AnnotatedNode): string {
  const { name, labels, annotations } = node.metadata;
  return annotations?.[`${ANNOTATION}location`] ?? labels?.[REGION] ?? name;
}

function diagramNode(node: AnnotatedNode, objects: readonly ApiObject[]): DiagramNode {
  const annotations = node.metadata.annotations ?? {};
  const tunnel = annotations[`${ANNOTATION}wireguard-ip`];
  const parsed = tunnel === undefined ? undefined : parseInterfaceAddress(tunnel);
  const key = annotations[`${ANNOTATION}key`];
  return {
    name: node.metadata.name,
    podCIDR: node.spec?.podCIDR,
    tunnelIP: parsed === undefined ? undefined : hostPrefix(parsed.address).base.text,
    endpoint: shownEndpoint(annotations[`${ANNOTATION}endpoint`], learnedEndpoint(key, objects)),
  };
}

/** A node is behind NAT if its peers discovered a different endpoint than the one it announces. */
function shownEndpoint(announced: string | undefined, learned: string | undefined): string | undefined {
  return learned === undefined || learned === announced ? announced : `${learned} (NAT)`;
}

/** The endpoint that another node published for this key in its `discovered-endpoints` annotation. */
function learnedEndpoint(key: string | undefined, objects: readonly ApiObject[]): string | undefined {
  if (key === undefined) return undefined;
  for (const object of objects) {
    const annotations = (object.metadata as AnnotatedNode["metadata"]).annotations ?? {};
    const text = annotations[`${ANNOTATION}discovered-endpoints`];
    const found = entryOf(text ?? "", key);
    if (found?.IP !== undefined)
      return `${found.IP.includes(":") ? `[${found.IP}]` : found.IP}:${found.Port}`;
  }
  return undefined;
}

/** Ignores a malformed annotation, as the agents do. */
function entryOf(text: string, key: string): { IP?: string; Port?: number } | undefined {
  try {
    return (JSON.parse(text) as Record<string, { IP?: string; Port?: number }> | null)?.[key];
  } catch {
    return undefined;
  }
}

function diagramPeer(object: ApiObject): DiagramPeer {
  const spec = object.spec as { allowedIPs?: readonly string[] } | undefined;
  return { name: object.metadata.name, allowedIPs: spec?.allowedIPs ?? [] };
}
