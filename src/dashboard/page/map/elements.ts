/** Turns the layout into Cytoscape's elements. Their data and classes are all that the style needs. */
import type { ElementDefinition } from "cytoscape";
import { printable } from "../format.ts";
import { type Item, withoutPrefix } from "./groups.ts";
import { type Layout, type Placed, type Point, TITLE_HEIGHT } from "./layout.ts";
import { BUNDLE, type Link, labelOf, rateOf } from "./links.ts";
import { LABEL, placeLabels, type Route, routeOf } from "./routes.ts";

/** Where the text starts, beside the icon. */
export const TEXT_INSET = { pill: 36, row: 28, box: 28 };
/** Averages, in pixels. The style cuts off what is still too wide. */
const CHARACTER_WIDTH = { name: 7, caption: 6 };

export function elementsOf(cluster: string, layout: Layout, links: readonly Link[]): ElementDefinition[] {
  const { frame, centre, placed } = layout;
  const routes = new Map(links.map((link) => [link, routeOf(link, layout)]));
  const labels = placeLabels(routes, layout);
  const hasHighlight = links.some(({ marks }) => marks.size > 0);
  const isCrowded = links.filter(({ kind }) => kind !== "local").length > 20;
  const node = (id: string, { x, y }: Point, classes: string, data: object = {}): ElementDefinition => ({
    data: { id, ...data },
    position: { x, y },
    classes,
  });
  const size = { width: frame.width, height: frame.height };
  return [
    node("Frame", frame, "frame", { ...size, label: `Cluster ${shorten(printable(cluster), 100)}` }),
    ...(links.some(({ target }) => target === BUNDLE) ? [node(BUNDLE, centre, "hub")] : []),
    ...[...placed.values()].flatMap((each) => {
      const { item, shape, side, width, height } = each;
      const { id, name, icon, tone, marks, members } = item;
      const { label, caption, position, align, captionWidth } = textOf(each);
      const isOutside = side === "below" ? "outside" : "";
      const looks = [shape, isOutside, tone, ...marks].join(" ");
      const data = { name, label, caption, icon, width, height, members: members.length };
      return [
        node(id, each, `${shape === "box" ? "" : "item"} ${looks}`, data),
        node(`Caption ${id}`, position, `text ${align} ${tone} ${marks.join(" ")}`, {
          label: caption,
          captionWidth,
        }),
      ];
    }),
    ...[...routes].map(([link, route]): ElementDefinition => {
      const { id, kind, source, target, state, marks } = link;
      const isFaded = hasHighlight && marks.size === 0;
      // From 1.5 px at 1 kB/s to 4.5 px at 1 GB/s.
      const width = 1.5 + Math.min(3, Math.max(0, Math.log10(rateOf(link) || 1) - 3) / 2);
      const curve = curveOf(route, placed.get(source) ?? centre, placed.get(target) ?? centre);
      return {
        data: { id, source, target, state: state ?? "", label: labelOf(link), width, ...curve },
        classes: [
          kind,
          ...marks,
          link.isExternal ? "external" : "",
          isFaded ? "faded" : "",
          isCrowded ? "crowded" : "",
        ].join(" "),
      };
    }),
    ...[...labels].flatMap(([link, point]) => {
      const label = labelOf(link);
      const [width, height] = label.includes("\n")
        ? [LABEL.width, LABEL.height]
        : [label.length * 6 + 18, 18];
      const data = { label, link: link.id, state: link.state ?? "", width, height };
      return label === "" ? [] : node(`Label ${link.id}`, point, `label ${[...link.marks].join(" ")}`, data);
    }),
  ];
}

/** A Cytoscape node has one label in one font, so the caption is a node of its own. */
function textOf({ item, shape, side, x, y, width, height }: Placed) {
  const text = (nameWidth: number, captionWidth: number, position: Point, align: string) => {
    const [first = "", ...others] = item.captions;
    let caption = first;
    for (const next of others)
      if ((caption.length + next.length + 3) * CHARACTER_WIDTH.caption <= captionWidth)
        caption += ` · ${next}`;
    return {
      label: shortenName(item, nameWidth / CHARACTER_WIDTH.name),
      caption,
      captionWidth,
      position,
      align,
    };
  };
  if (shape === "tile") return text(width - 6, width - 6, { x, y: y + 21 }, "centre");
  const room = width - TEXT_INSET[shape] - (shape === "pill" ? 4 : 10);
  if (shape === "pill") return text(room, room, { x: x - width / 2 + TEXT_INSET.pill, y: y + 8 }, "start");
  const nameWidth = Math.min(item.name.length * CHARACTER_WIDTH.name, side === "below" ? room : room * 0.6);
  const offset = shape === "row" ? 0 : ((side === "below" ? 1 : -1) * (height - TITLE_HEIGHT)) / 2;
  const result = text(nameWidth, room - nameWidth - 8, { x: x + width / 2 - 10, y: y + offset }, "end");
  return result.captionWidth < 45 ? { ...result, caption: "", captionWidth: 1 } : result;
}

/** First drops what the names in a box have in common: the name of the location or cluster, or a domain. */
function shortenName({ id, name, members: [member] }: Item, length: number): string {
  if (name.length <= length || !member || !(id === member.id || id.startsWith(`${member.parent}/`)))
    return shorten(name, length);
  const parent = member.parent.slice(member.parent.indexOf("/") + 1);
  return shorten(withoutPrefix(name, parent).replace(/\.[a-z][^ ]*/g, "…"), length);
}

/** Cuts the middle, because generated names differ at their end. */
function shorten(text: string, length: number): string {
  const characters = [...text];
  if (characters.length <= length) return text;
  const head = Math.floor((length - 1) / 2);
  return `${characters.slice(0, head).join("")}…${characters.slice(head + 1 - Math.floor(length)).join("")}`;
}

/** Cytoscape takes the ends relative to their nodes, and control points relative to the line between the ends. */
function curveOf(route: Route, source: Point, target: Point) {
  const [start = source, end = target] = [route[0], route.at(-1)];
  const [dx, dy] = [end.x - start.x, end.y - start.y];
  const length = Math.hypot(dx, dy);
  const controls = route.slice(1, -1).map(({ x, y }) => ({ x: x - start.x, y: y - start.y }));
  const offset = (point: Point, centre: Point) => `${point.x - centre.x}px ${point.y - centre.y}px`;
  return {
    start: offset(start, source),
    end: offset(end, target),
    weights: controls.map(({ x, y }) => ((x * dx + y * dy) / length ** 2).toFixed(4)).join(" "),
    distances: controls.map(({ x, y }) => ((y * dx - x * dy) / length).toFixed(1)).join(" "),
  };
}
