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

export const LABEL = { width: 80, height: 30 };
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

export function routeOf(link: Link, layout: Layout): Route {
  const [a, b] = [layout.placed.get(link.source), layout.placed.get(link.target)];
  if (a === undefined) return [];
  if (link.kind === "local" && a.shape === "pill" && a.side === b?.side)
    return [...intoGutter(a), ...intoGutter(b).reverse()];
  const route = (channel?: number) => {
    if (b !== undefined) return [...exit(a, b, channel), ...exit(b, a, channel).reverse()];
    const { centre } = layout;
    const direction = TOWARDS_MIDDLE[a.side];
    const distance = direction.x === 0 ? Math.abs(a.y - centre.y) / 3 : MIDDLE * 0.3;
    return [...exit(a, centre, channel), move(centre, direction, -distance), centre];
  };
  // A line from below a column runs along the channel if it would otherwise touch the column.
  const isBlocked = ({ x, y }: Point) => Math.abs(x) > MIDDLE - 12 && y < layout.floor + 12;
  const direct = route();
  if (![a, b].some((end) => end?.side === "below" && Math.abs(end.x) > MIDDLE - 12)) return direct;
  const points = pointsOf(direct);
  // The line must come close to the column that it ends in.
  const end = [a, b].find((each) => each?.side === "left" || each?.side === "right");
  const isAtEnd = ({ x, y }: Point) => end !== undefined && x * end.x > 0 && Math.abs(y - end.y) < 6;
  return points.some((point) => isBlocked(point) && !isAtEnd(point))
    ? route(bottomOf(layout.frame) + CHANNEL / 2)
    : direct;
}

/** From an item's edge into the space between the front and the back of its box. */
function intoGutter(from: Placed): Point[] {
  const sign = from.isBack ? 1 : -1;
  const port = portOf(from, sign);
  return [port, move(port, TOWARDS_MIDDLE[from.side], (sign * GUTTER) / 2)];
}

/** From an item's edge into the middle. */
function exit(from: Placed, to: Point & Partial<Placed>, channel: number | undefined): Point[] {
  const port = portOf(from);
  const direction = TOWARDS_MIDDLE[from.side];
  const [dx, dy] = [Math.abs(to.x - from.x), Math.abs(to.y - from.y)];
  // A line between two items in the same column curves out more if it is longer, so it encloses shorter ones.
  if (from.side === to.side)
    return [port, move(port, direction, Math.min(MIDDLE * 0.8, 30 + (dx + dy) * 0.2))];
  if (direction.y === 0) {
    const isVertical = to.side === "above" || to.side === "below";
    const reach = isVertical ? Math.abs(entryOf(to.x) - port.x) * 0.3 : MIDDLE * 0.55;
    return [port, move(port, direction, Math.max(to.side === "below" ? 55 : 24, reach))];
  }
  if (from.side === "above" || channel === undefined) return [port, move(port, direction, dy * 0.2)];
  const x = entryOf(from.x);
  return [port, { x: from.x, y: channel }, { x, y: channel }, { x, y: channel - Math.min(dy / 4, 110) }];
}

/** Where a line from below enters the middle. */
const entryOf = (x: number) => (Math.abs(x) <= MIDDLE - 12 ? x : Math.sign(x) * MIDDLE * 0.55);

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
 * Puts each label on its own line, clear of boxes, other labels and other lines. If there is no such spot, a
 * label may cover lines that are less important than its own, and that of a fault or a hop any line.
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
  const rank = ({ kind, marks, state, isExternal }: Link) =>
    isFaulty(state) || marks.has("encrypted") ? 2 : kind === "tunnel" && !isExternal ? 1 : 0;
  for (const link of labelled.sort((a, b) => rank(b) - rank(a))) {
    const own = points.get(link) ?? [];
    const others = [...points].filter(([other]) => other !== link);
    const [best] = own
      .flatMap((point, index) => {
        if (taken.some((rect) => contains(rect, point))) return [];
        const area = { ...point, width: LABEL.width + 6, height: LABEL.height + 6 };
        const covered = others.filter(([, line]) => line.some((each) => contains(area, each)));
        if (rank(link) < 2 && covered.some(([other]) => rank(other) >= rank(link))) return [];
        return { point, cost: covered.length + Math.abs(index / own.length - 0.5) };
      })
      .sort((a, b) => a.cost - b.cost);
    if (best === undefined) continue;
    labels.set(link, best.point);
    taken.push(padded({ ...best.point, ...LABEL }));
  }
  return labels;
}
