/**
 * Places the locations in two columns, and Peers and joined clusters in a row below. Every item with tunnels
 * faces the empty middle, so that no line has to cross a box. The result depends only on what is drawn.
 */
import { type Box, type Groups, type Item, isBox } from "./groups.ts";
import { BUNDLE, isFaulty, type Link } from "./links.ts";

export interface Point {
  readonly x: number;
  readonly y: number;
}

/** The point is its centre. */
export interface Rect extends Point {
  readonly width: number;
  readonly height: number;
}

export interface Placed extends Rect {
  readonly item: Item;
  /** A `tile` has its text below its icon. A `row` is a collapsed location, or a range of them. */
  readonly shape: "box" | "pill" | "row" | "tile";
  /** The left column, the row below, or the right column. */
  readonly side: -1 | 0 | 1;
  readonly isBack?: boolean;
}

export interface Layout {
  /** The outline of this cluster. */
  readonly frame: Rect;
  /** By id. A box comes before its contents. */
  readonly placed: ReadonlyMap<string, Placed>;
}

/** Half the width of the empty middle. */
const MIDDLE = 165;
const COLUMN_WIDTH = 340;
const PADDING = 10;
const GUTTER = 24;
export const TITLE_HEIGHT = 30;
const PILL = { width: (COLUMN_WIDTH - 2 * PADDING - GUTTER) / 2, height: 38, gap: 6 };
const ROW_HEIGHT = 22;
const TILE = { width: 108, height: 62, gap: 6 };
const FRAME_PADDING = 16;
/** The space between the cluster and the row below it. */
const CHANNEL = 44;
/** Few locations are spread over this height, which leaves room for the labels of their tunnels. */
const MIN_HEIGHT = 440;
export const LABEL = { width: 72, height: 30 };
/** With more labels, only those of faulty and highlighted tunnels are shown. */
const MAX_LABELS = 16;

const sum = (numbers: readonly number[]) => numbers.reduce((a, b) => a + b, 0);

export function layOut({ locations, outside }: Groups): Layout {
  const half = Math.ceil(locations.length / 2);
  const columns = [locations.slice(0, half), locations.slice(half)] as const;
  const gap = locations.every(isBox) ? 12 : 3;
  const needed = columns.map((column) => sum(column.map(heightOf)) + gap * (column.length - 1));
  const height = Math.max(...needed, half > 1 ? MIN_HEIGHT : 0);
  const placed = columns.flatMap((column, index) => {
    const side = index === 0 ? -1 : 1;
    const spare = height - sum(column.map(heightOf));
    // Rows stay together. Boxes are spread out, and a single one is centred.
    const step = column.length > 1 && column.every(isBox) ? spare / (column.length - 1) : gap;
    let top = (spare - step * (column.length - 1)) / 2;
    return column.flatMap((item) => {
      const contents = placeLocation(item, side, top);
      top += heightOf(item) + step;
      return contents;
    });
  });
  const frame = {
    x: 0,
    y: (height - TITLE_HEIGHT + PADDING) / 2 - PADDING / 2,
    width: 2 * (MIDDLE + COLUMN_WIDTH + FRAME_PADDING),
    height: height + TITLE_HEIGHT + 2 * FRAME_PADDING,
  };
  placed.push(...placeOutside(outside, bottomOf(frame) + CHANNEL));
  return { frame, placed: new Map(placed.map((each) => [each.item.id, each])) };
}

const bottomOf = ({ y, height }: Rect) => y + height / 2;

function heightOf(item: Item): number {
  if (!isBox(item)) return ROW_HEIGHT;
  return TITLE_HEIGHT + linesOf(item) * (PILL.height + PILL.gap) - PILL.gap + PADDING;
}

const linesOf = ({ front, back }: Box) => Math.max(front.length, back.length);

function placeLocation(item: Item, side: -1 | 1, top: number): Placed[] {
  const height = heightOf(item);
  const outline = {
    item,
    side,
    x: side * (MIDDLE + COLUMN_WIDTH / 2),
    y: top + height / 2,
    width: COLUMN_WIDTH,
    height,
  };
  if (!isBox(item)) return [{ ...outline, shape: "row" }];
  const pills = (items: readonly Item[], isBack: boolean) =>
    items.map((each, index): Placed => {
      const line = index + (linesOf(item) - items.length) / 2;
      const x = side * (MIDDLE + PADDING + PILL.width / 2 + (isBack ? PILL.width + GUTTER : 0));
      const y = top + TITLE_HEIGHT + PILL.height / 2 + line * (PILL.height + PILL.gap);
      return { item: each, shape: "pill", side, isBack, x, y, width: PILL.width, height: PILL.height };
    });
  return [{ ...outline, shape: "box" }, ...pills(item.front, false), ...pills(item.back, true)];
}

/** The title of a box is at its bottom, because the lines arrive at the top. */
function placeOutside(items: readonly Item[], top: number): Placed[] {
  const pitch = TILE.width + TILE.gap;
  const widthOf = (item: Item) =>
    isBox(item) ? item.front.length * pitch - TILE.gap + 2 * PADDING : TILE.width;
  const tile = (item: Item, x: number): Placed => {
    const { width, height } = TILE;
    return { item, shape: "tile", side: 0, x, y: top + PADDING + height / 2, width, height };
  };
  let left = -(sum(items.map(widthOf)) + PADDING * (items.length - 1)) / 2;
  return items.flatMap((item) => {
    const width = widthOf(item);
    const x = left + width / 2;
    left += width + PADDING;
    if (!isBox(item)) return tile(item, x);
    const height = PADDING + TILE.height + TITLE_HEIGHT;
    return [
      { item, shape: "box", side: 0, x, y: top + height / 2, width, height },
      ...item.front.map((each, index) => tile(each, x + (index - (item.front.length - 1) / 2) * pitch)),
    ];
  });
}

/** The start, the control points and the end of a quadratic B-spline, which is how Cytoscape draws it. */
export type Route = readonly Point[];

export function routeOf({ kind, source, target }: Link, { frame, placed }: Layout): Route {
  const [a, b] = [placed.get(source), placed.get(target)];
  if (a === undefined) return [];
  if (target === BUNDLE || b === undefined) {
    const out = exit(a, frame, MIDDLE / 2);
    return [...out, { x: a.side * MIDDLE * 0.35, y: frame.y + (a.side === 0 ? 20 : 0) }, frame];
  }
  if (kind === "local" && a.shape === "pill" && b.shape === "pill" && a.side === b.side) {
    // Through the gutter between the two columns of the box.
    const x = a.side * (MIDDLE + PADDING + PILL.width + GUTTER / 2);
    const port = ({ isBack, side, y }: Placed) => ({ x: x + ((isBack ? side : -side) * GUTTER) / 2, y });
    return [port(a), { x, y: a.y }, { x, y: b.y }, port(b)];
  }
  // Lines within a column reach further out the longer they are, so that they nest.
  const reach = a.side === b.side ? Math.min(MIDDLE * 0.9, 35 + Math.abs(a.y - b.y) * 0.22) : MIDDLE * 0.6;
  const [from, to] = [exit(a, frame, reach), exit(b, frame, reach)];
  // A line from below turns towards a column at its own distance from it, and not in an S.
  if (a.side === 0) from.push(turn(from, to));
  if (b.side === 0) to.push(turn(to, from));
  return [...from, ...to.reverse()];
}

function turn(below: Route, column: Route): Point {
  const [start = { x: 0, y: 0 }, end = start] = [below.at(-1), column.at(-1)];
  return { x: (start.x + end.x) / 2, y: start.y + (end.y - start.y) * 0.6 };
}

/** From an item's edge into the middle. */
function exit({ side, x, y, width, height }: Placed, frame: Rect, reach: number): Point[] {
  if (side !== 0)
    return [
      { x: x - (side * width) / 2, y },
      { x: side * (MIDDLE - reach), y },
    ];
  const start = { x, y: y - height / 2 };
  const bottom = bottomOf(frame);
  const limit = MIDDLE - 30;
  if (Math.abs(x) <= limit) return [start, { x, y: bottom }];
  // It is below a column, so the line first runs along the channel.
  const entry = Math.sign(x) * limit * 0.6;
  return [start, { x, y: bottom + CHANNEL / 3 }, { x: entry, y: bottom + CHANNEL / 3 }];
}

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

/** Puts each label where the fewest other lines pass, and never on another label or a box. */
export function placeLabels(routes: ReadonlyMap<Link, Route>): Map<Link, Point> {
  const tunnels = [...routes.keys()].filter(({ kind }) => kind === "tunnel");
  const highlighted = tunnels.filter(({ marks }) => marks.size > 0);
  const faulty = tunnels.filter(({ state }) => isFaulty(state));
  const isCrowded = tunnels.length > MAX_LABELS || [...routes.keys()].some(({ kind }) => kind === "bundle");
  // The other lines fade while some are highlighted, so a label may cover them.
  const lines = highlighted.length > 0 ? highlighted : isCrowded ? faulty : tunnels;
  const labels = new Map<Link, Point>();
  if (lines.length > MAX_LABELS) return labels;
  const points = new Map(lines.map((link) => [link, pointsOf(routes.get(link) ?? [])]));
  const clearance = { width: 2 * LABEL.width + 4, height: 2 * LABEL.height + 4 };
  for (const [link, own] of [...points].sort(([, a], [, b]) => a.length - b.length)) {
    const others = [...points].flatMap(([other, each]) => (other === link ? [] : [each]));
    let best = Number.POSITIVE_INFINITY;
    const taken = [...labels.values()];
    for (const [index, point] of own.entries()) {
      if (Math.abs(point.x) > MIDDLE - LABEL.width / 2 - 2 || index < 3 || index > own.length - 4) continue;
      if (taken.some((other) => contains({ ...point, ...clearance }, other))) continue;
      const area = { ...point, width: LABEL.width + 6, height: LABEL.height + 6 };
      const crossings = others.filter((line) => line.some((each) => contains(area, each))).length;
      const cost = crossings + Math.abs(index / own.length - 0.5);
      if (cost >= best) continue;
      best = cost;
      labels.set(link, point);
    }
  }
  return labels;
}

/** The closest item in a direction, preferring those in a straight line. A box counts as its title. */
export function neighbour(
  { placed }: Layout,
  from: string | undefined,
  direction: Point,
): Placed | undefined {
  const anchor = ({ shape, side, x, y, height }: Placed) =>
    shape === "box" ? { x, y: y + ((side === 0 ? 1 : -1) * (height - TITLE_HEIGHT)) / 2 } : { x, y };
  const current = placed.get(from ?? "");
  if (current === undefined) return placed.values().next().value;
  const origin = anchor(current);
  const candidates = [...placed.values()].flatMap((each) => {
    const [dx, dy] = [anchor(each).x - origin.x, anchor(each).y - origin.y];
    const along = dx * direction.x + dy * direction.y;
    // Up and down stay in the column, but must still stop at a title, which is centred over two.
    const aside = direction.x === 0 ? Math.max(0, Math.abs(dx) - COLUMN_WIDTH / 3) : Math.abs(dy) * 2;
    return along > 1 ? { each, cost: along + 2 * aside + Math.abs(dx) / 100 } : [];
  });
  return candidates.sort((a, b) => a.cost - b.cost)[0]?.each;
}
