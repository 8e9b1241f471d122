/** The look of the map's elements. A state always differs in its icon, text or line pattern, too. */
import type { NodeSingular, StylesheetJson } from "cytoscape";
import { TEXT_INSET } from "./elements.ts";
import { ICONS, type IconName } from "./icons.ts";
import { TITLE_HEIGHT } from "./layout.ts";

type Rule = readonly [selector: string, style: Record<string, unknown>];

/** Reads a CSS variable of the theme, by its name without the dashes. */
type Variable = (name: string) => string;

export function styleOf(variable: Variable): StylesheetJson {
  const rules = [...nodeRules(variable), ...stateRules(variable), ...edgeRules(variable)];
  return rules.map(([selector, style]) => ({ selector, style })) as StylesheetJson;
}

/** The first class that a node has decides its colour, and the badge on its icon. */
const STATES: readonly (readonly [className: string, colour: string, badge?: IconName])[] = [
  ["failed", "error", "failed"],
  ["dropped", "error", "failed"],
  ["promoted", "accent"],
  ["fault", "error", "fault"],
  ["lost", "error", "fault"],
  ["warning", "warning", "fault"],
  ["excluded", "warning", "excluded"],
  ["unknown", "unknown", "unknown"],
  ["stale", "unknown", "stale"],
  ["pending", "unknown", "unknown"],
];

function iconImage(node: NodeSingular, variable: Variable): string {
  const icon: IconName = node.data("icon");
  const [, state, badge] = STATES.find(([name]) => node.hasClass(name)) ?? [];
  const isSmall = node.hasClass("box") || node.hasClass("row");
  const role = node.hasClass("outside")
    ? "peer"
    : icon === "gateway" || icon === "standby"
      ? "accent"
      : "unknown";
  const colour = state ?? role;
  const isSolid = icon === "gateway" && !isSmall;
  const path = (name: IconName, stroke: string, transform: string) =>
    `<path d="${ICONS[name]}" transform="${transform}" fill="none" stroke="${stroke}" stroke-width="1.5" stroke-linecap="round" stroke-linejoin="round"/>`;
  const body = isSmall
    ? path(badge ?? icon, variable(colour), "scale(1.5)")
    : `<rect width="24" height="24" rx="7" fill="${variable(isSolid ? colour : `${colour}-soft`)}"/>` +
      path(badge ?? icon, variable(isSolid ? "surface" : colour), "translate(4 4)");
  // The image is larger than it is drawn, so that it stays sharp when zoomed.
  const svg = `<svg xmlns="http://www.w3.org/2000/svg" width="96" height="96" viewBox="0 0 24 24">${body}</svg>`;
  return `data:image/svg+xml,${encodeURIComponent(svg)}`;
}

function nodeRules(variable: Variable): Rule[] {
  const inset = (pixels: number) => (node: NodeSingular) => pixels - node.data("width");
  const titleOffset = (node: NodeSingular) => (node.data("height") - TITLE_HEIGHT) / 2;
  const icon = (size: number, x: number | string, y: unknown) => ({
    "background-width": size,
    "background-height": size,
    "background-position-x": x,
    "background-position-y": y,
  });
  return [
    ["core", { "active-bg-opacity": 0 }],
    ["node, edge", { "z-index-compare": "manual", "overlay-opacity": 0 }],
    [
      "node",
      {
        "font-family": variable("font").replaceAll('"', ""),
        color: variable("text"),
        "text-valign": "center",
      },
    ],
    ["node[label]", { label: "data(label)" }],
    [
      "node[width]",
      {
        shape: "round-rectangle",
        width: "data(width)",
        height: "data(height)",
        "corner-radius": "9",
        "background-color": variable("surface"),
        "border-width": 1,
        "border-color": variable("border"),
      },
    ],
    [
      ".frame",
      {
        events: "no",
        "z-index": 0,
        "corner-radius": "18",
        "background-opacity": 0.45,
        "font-size": 13,
        "font-weight": 600,
        color: variable("text-muted"),
        "text-halign": "right",
        "text-margin-x": inset(20),
        "text-margin-y": (node: NodeSingular) => 23 - node.data("height") / 2,
      },
    ],
    [
      ".item, .box",
      {
        "background-image": (node: NodeSingular) => iconImage(node, variable),
        "font-size": 12,
        "font-weight": 600,
        "text-halign": "right",
        "text-wrap": "ellipsis",
        "text-max-width": (node: NodeSingular) => node.data("width") - (node.hasClass("tile") ? 4 : 38),
        "z-index": 4,
      },
    ],
    [
      ".box",
      {
        ...icon(14, 10, 8),
        "z-index": 1,
        "corner-radius": "12",
        "background-color": variable("surface-muted"),
        "text-margin-x": inset(TEXT_INSET.box),
        "text-margin-y": (node: NodeSingular) => -titleOffset(node),
      },
    ],
    [
      ".box.outside",
      { ...icon(14, 10, (node: NodeSingular) => node.data("height") - 22), "text-margin-y": titleOffset },
    ],
    [".pill", { ...icon(24, 7, "50%"), "text-margin-x": inset(TEXT_INSET.pill), "text-margin-y": -7 }],
    [".item[icon = 'group']", { "font-weight": 400 }],
    [".row", { ...icon(14, 8, "50%"), "corner-radius": "6", "text-margin-x": inset(TEXT_INSET.row) }],
    [".tile", { ...icon(24, "50%", 6), "text-halign": "center", "text-margin-y": 8 }],

    [
      ".text",
      {
        events: "no",
        width: 1,
        height: 1,
        "background-opacity": 0,
        "z-index": 5,
        "font-size": 11,
        color: variable("text-muted"),
        "text-wrap": "ellipsis",
        "text-max-width": "data(captionWidth)",
      },
    ],
    [".text.start", { "text-halign": "right" }],
    [".text.end", { "text-halign": "left" }],
    [
      ".label",
      { "z-index": 6, "corner-radius": "7", "font-size": 11, "text-wrap": "wrap", "line-height": 1.1 },
    ],
    [".hub", { events: "no", width: 1, height: 1, "background-opacity": 0 }],
  ];
}

function stateRules(variable: Variable): Rule[] {
  const ring = (colour: string, width: number, style = "solid") => ({
    "outline-color": variable(colour),
    "outline-width": width,
    "outline-style": style,
  });
  return [
    ...STATES.toReversed().flatMap(([name, colour]): Rule[] => [
      [`.item.${name}`, { "border-color": variable(colour), "background-color": variable(`${colour}-soft`) }],
      [`.text.${name}`, { color: variable(colour) }],
    ]),
    [".item.unknown, .item.stale, .item.pending, .item.excluded, .item.failed", { "border-style": "dashed" }],
    [".item.unknown, .item.stale, .item.pending", { "border-color": variable("border-strong") }],
    [".item.match", { "underlay-color": variable("accent"), "underlay-opacity": 0.4, "underlay-padding": 4 }],
    [".box.match", { "border-color": variable("accent") }],
    [".item.path, .item.promoted", { "border-width": 2 }],
    [".item.path.ok", { "border-color": variable("accent") }],
    [
      ".item.selected, .box.selected",
      { "border-color": variable("accent"), "border-style": "solid", "border-width": 2.5 },
    ],
    [".focused", { ...ring("text", 2, "dotted"), "outline-offset": 4 }],
    [".label[state != 'active']", { color: variable("text-muted") }],
    [".label.at-risk", { color: variable("warning"), "border-color": variable("warning") }],

    [
      ".label[state = 'broken'], .label[state = 'stale'], .label[state = 'missing'], .label.lost",
      { color: variable("error"), "border-color": variable("error"), "font-weight": 600 },
    ],
  ];
}

function edgeRules(variable: Variable): Rule[] {
  const line = (colour: string, dashes?: number[]) => ({
    "line-color": variable(colour),
    "line-style": dashes ? "dashed" : "solid",
    ...(dashes && { "line-dash-pattern": dashes }),
  });
  const arrow = (end: string) => ({
    [`${end}-arrow-shape`]: "triangle",
    [`${end}-arrow-color`]: variable("accent"),
  });
  return [
    [
      "edge",
      {
        ...line("border-strong"),
        "z-index": 2,
        width: "data(width)",
        "line-cap": "round",
        "curve-style": "unbundled-bezier",
        "edge-distances": "endpoints",
        "source-endpoint": "data(start)",
        "target-endpoint": "data(end)",
        "control-point-weights": "data(weights)",
        "control-point-distances": "data(distances)",
        "arrow-scale": 0.8,
        "underlay-color": variable("accent"),
        "underlay-padding": 5,
      },
    ],
    ["edge.local", { width: 1, events: "no" }],
    ["edge[state = 'active']", { ...line("ok"), opacity: 0.85 }],
    ["edge[state = 'no-handshake'], edge[state = 'unknown']", line("border-strong", [1, 5])],
    ["edge[state = 'idle']", line("border-strong", [7, 5])],
    ["edge.crowded", { width: 1.25, opacity: 0.55 }],
    // The cluster's own tunnels stand out from those to Peers.
    ["edge.external[state = 'active']", { width: 1.25, opacity: 0.45 }],
    ["edge.external.crowded", { width: 1, opacity: 0.25 }],
    ["edge.bundle", { width: 1.5, opacity: 0.4, events: "no" }],
    ["edge.faded", { opacity: 0.2 }],
    ["edge.faded.crowded", { opacity: 0.09 }],
    ["edge.faded.local", { opacity: 0.5 }],
    ["edge.selected", { opacity: 1 }],
    ["edge[state = 'stale']", { ...line("error", [9, 4, 1, 4]), width: 2, opacity: 1, "z-index": 3 }],
    [
      "edge[state = 'broken'], edge[state = 'missing'], edge.lost",
      { ...line("error", [4, 5]), width: 2, opacity: 1, "z-index": 3 },
    ],

    ["edge.at-risk", { ...line("warning", [9, 5]), width: 2, opacity: 1, "z-index": 3 }],
    ["edge.planned", { ...line("accent"), width: 2, opacity: 1, "z-index": 3 }],
    ["edge.encrypted", { ...line("accent"), width: 4, opacity: 1, "z-index": 3, "underlay-opacity": 0.18 }],
    ["edge.unencrypted", { ...line("accent", [2, 4]), width: 2.5, opacity: 1, "z-index": 3 }],
    // The planner does not know that a path is broken, so the trace must not hide it.
    ["edge.encrypted[state = 'broken'], edge.unencrypted[state = 'broken']", line("error", [4, 7])],
    ["edge.forward", arrow("target")],
    ["edge.reverse", arrow("source")],
  ];
}
