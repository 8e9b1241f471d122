/** The curves of the lines, and the positions of their labels. */
import {
  bottomOf,
  CHANNEL,
  GUTTER,
  type Layout,
  MIDDLE,
  type Placed,
  type Point,
  type Rect,
} from "./layout.ts";
import { isFaulty, type Link } from "./links.ts";

/** The start, the control points and the end of a quadratic B-spline, which is how Cytoscape draws it. */
export type Route = readonly Point[];

export const LABEL = { width: 74, height: 30 };
/** With more lines, only faulty and highlighted ones get labels. With more of those, none does. */
const MAX_LABELS = 20;

const TOWARDS_MIDDLE = {
  left: { x: 1, y: 0 },
  right: { x: -1, y: 0 },
  above: { x: 0, y: 1 },
  below: { x: 0, y: -1 },
};

const move = (from: Point, { x, y }: Point, distance: number) => ({
  x: from.x + x * distance,
  y: from.y + y * distance,
});

/** The centre of the edge that faces the middle, or of the opposite one. */
function portOf(placed: Placed, sign = 1): Point {
  const direction = TOWARDS_MIDDLE[placed.side];
  return move(placed, direction, (sign * (direction.x === 0 ? placed.height : placed.width)) / 2);
}

export function routeOf({ kind, source, target }: Link, layout: Layout): Route {
  const [a, b] = [layout.placed.get(source), layout.placed.get(target)];
  if (a === undefined) return [];
  if (b === undefined) {
    const { x, y } = TOWARDS_MIDDLE[a.side];
    const distance = x === 0 ? Math.abs(a.y - layout.centre.y) / 2 : MIDDLE / 2;
    return [...exit(a, layout.centre, layout), move(layout.centre, { x, y }, -distance), layout.centre];
  }
  if (kind === "local" && a.shape === "pill" && a.side === b.side) {
    // Through the gutter between the front and the back of the box.
    const [from, to] = [a, b].map((end) => {
      const sign = end.isBack ? 1 : -1;
      const port = portOf(end, sign);
      return [port, move(port, TOWARDS_MIDDLE[end.side], (sign * GUTTER) / 2)];
    });
    return [...(from ?? []), ...(to ?? []).reverse()];
  }
  return [...exit(a, b, layout), ...exit(b, a, layout).reverse()];
}

/** From an item's edge into the middle. */
function exit(from: Placed, to: Point & Partial<Placed>, { frame }: Layout): Point[] {
  const port = portOf(from);
  const direction = TOWARDS_MIDDLE[from.side];
  const [dx, dy] = [Math.abs(to.x - from.x), Math.abs(to.y - from.y)];
  // Lines within one side reach further out the longer they are, so that they nest.
  if (from.side === to.side)
    return [port, move(port, direction, Math.min(MIDDLE * 0.8, 30 + (dx + dy) * 0.2))];
  if (direction.y === 0) {
    const reach =
      to.side === "above" || to.side === "below" ? Math.abs(entryOf(to.x) - port.x) * 0.3 : MIDDLE * 0.55;
    return [port, move(port, direction, Math.max(24, reach))];
  }
  if (from.side === "above" || entryOf(from.x) === from.x) return [port, move(port, direction, dy * 0.2)];
  // It is below a column, so the line first runs along the channel.
  const y = bottomOf(frame) + CHANNEL / 2;
  return [
    port,
    { x: from.x, y },
    { x: entryOf(from.x), y },
    { x: entryOf(from.x), y: y - Math.min(dy / 2, 110) },
  ];
}

/** Where a line from below enters the middle. */
const entryOf = (x: number) => (Math.abs(x) <= MIDDLE - 30 ? x : Math.sign(x) * MIDDLE * 0.55);

/** Points along the curve, close enough together that no label fits between two. */
export function pointsOf(route: Route): Point[] {
  const mix = (a: Point, b: Point, t: number) => ({ x: a.x + (b.x - a.x) * t, y: a.y + (b.y - a.y) * t });
  return route.slice(1, -1).flatMap((control, index, controls) => {
    const [before = control, after = control] = [route[index], route[index + 2]];
    const start = index === 0 ? before : mix(before, control, 0.5);
    const end = index === controls.length - 1 ? after : mix(control, after, 0.5);
    const steps = Math.ceil(Math.hypot(end.x - start.x, end.y - start.y) / 10) + 1;
    return Array.from({ length: steps }, (_, step) =>
      mix(mix(start, control, step / steps), mix(control, end, step / steps), step / steps),
    );
  });
}

export const contains = ({ x, y, width, height }: Rect, point: Point) =>
  Math.abs(point.x - x) < width / 2 && Math.abs(point.y - y) < height / 2;

/**
 * Puts each label on its own line, clear of boxes, other labels and other lines. Only the labels of faulty and
 * highlighted tunnels, and of those between locations, may cover another line if there is no free spot.
 */
export function placeLabels(routes: ReadonlyMap<Link, Route>, { placed }: Layout): Map<Link, Point> {
  const all = [...routes.keys()].filter(({ kind }) => kind !== "local");
  const isNotable = ({ kind, marks, state }: Link) =>
    kind === "tunnel" && (marks.size > 0 || isFaulty(state));
  // The other lines fade while some are highlighted.
  const lines = all.some(({ marks }) => marks.size > 0) ? all.filter(isNotable) : all;
  const labelled =
    lines.length > MAX_LABELS ? lines.filter(isNotable) : lines.filter(({ kind }) => kind === "tunnel");
  const labels = new Map<Link, Point>();
  if (labelled.length > MAX_LABELS) return labels;
  const points = new Map(lines.map((link) => [link, pointsOf(routes.get(link) ?? [])]));
  const padded = ({ x, y, width, height }: Rect) => ({
    x,
    y,
    width: width + LABEL.width + 12,
    height: height + LABEL.height + 4,
  });
  const taken = [...placed.values()].map(padded);
  const mayCover = (link: Link) => isNotable(link) || !link.isExternal;
  for (const link of labelled.sort((a, b) => Number(mayCover(b)) - Number(mayCover(a)))) {
    const own = points.get(link) ?? [];
    const others = [...points.values()].filter((line) => line !== own);
    const [best] = own
      .flatMap((point, index) => {
        if (taken.some((rect) => contains(rect, point))) return [];
        const area = { ...point, width: LABEL.width + 6, height: LABEL.height + 6 };
        const crossings = others.filter((line) => line.some((each) => contains(area, each))).length;
        return { point, cost: crossings + Math.abs(index / own.length - 0.5) };
      })
      .sort((a, b) => a.cost - b.cost);
    if (best === undefined || (best.cost >= 1 && !mayCover(link))) continue;
    labels.set(link, best.point);
    taken.push(padded({ ...best.point, ...LABEL }));
  }
  return labels;
}
