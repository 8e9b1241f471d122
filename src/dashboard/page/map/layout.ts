/**
 * Places the locations in two columns, an odd one above, and Peers and joined clusters in a row below. Every
 * item with tunnels faces the empty middle, so that no line has to cross a box.
 */
import { type Box, type Groups, type Item, isBox } from "./groups.ts";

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
  readonly side: "left" | "right" | "above" | "below";
  readonly isBack?: boolean;
}

export interface Layout {
  /** The outline of this cluster. */
  readonly frame: Rect;
  /** Of the empty middle. */
  readonly centre: Point;
  /** Where the columns end. */
  readonly floor: number;
  /** By id. A box comes before its contents. */
  readonly placed: ReadonlyMap<string, Placed>;
}

/** Half the width of the empty middle. */
export const MIDDLE = 165;
const COLUMN_WIDTH = 340;
const PADDING = 10;
export const GUTTER = 24;
export const TITLE_HEIGHT = 30;
const PILL = { width: (COLUMN_WIDTH - 2 * PADDING - GUTTER) / 2, height: 38, gap: 6 };
const ROW_HEIGHT = 20;
const TILE = { width: 108, height: 62, gap: 6 };
const FRAME_PADDING = 16;
/** The space between the cluster and the row below it. */
export const CHANNEL = 44;
/** Few locations are spread over this height, which leaves room for the labels of their tunnels. */
const MIN_HEIGHT = 470;
/** The most items that a location above the middle has side by side. */
const MAX_ABOVE = 6;

const sum = (numbers: readonly number[]) => numbers.reduce((a, b) => a + b, 0);

export function layOut({ locations, outside }: Groups): Layout {
  const [first] = locations;
  // Three gateways are as wide as the middle.
  const isAbove =
    [1, 3, 5].includes(locations.length) &&
    first !== undefined &&
    isBox(first) &&
    linesOf(first) <= MAX_ABOVE &&
    (first.front.length <= 3 || locations.length === 1);
  const above = isAbove ? placeAbove(first) : [];
  const top = above[0] === undefined ? 0 : bottomOf(above[0]) + 12;
  const rest = locations.slice(isAbove ? 1 : 0);
  const half = splitOf(rest);
  const columns = [rest.slice(0, half), rest.slice(half)];
  const gap = rest.every(isBox) ? 12 : 2;
  const needed = columns.map((column) => sum(column.map((item) => heightOf(item) + gap)));
  const height = Math.max(...needed, (locations.length > 2 ? MIN_HEIGHT : MIN_HEIGHT / 2) - top, 100);
  const placed = columns.flatMap((column, index) => {
    const spare = height - (needed[index] ?? 0);
    // Boxes are spread out, and rows stay together.
    const margin = column.every(isBox) ? spare / column.length : 0;
    // Below a location, the spare height goes to the tunnels that come down from it.
    let y = top + (gap + spare - margin * (column.length - 1)) * (isAbove ? 0.75 : 0.5);
    return column.flatMap((item) => {
      const contents = placeInColumn(item, index === 0 ? "left" : "right", y);
      y += heightOf(item) + gap + margin;
      return contents;
    });
  });
  const frame = {
    x: 0,
    y: (top + height - TITLE_HEIGHT) / 2,
    width: 2 * FRAME_PADDING + (half === 0 ? (above[0]?.width ?? COLUMN_WIDTH) : 2 * (MIDDLE + COLUMN_WIDTH)),
    height: top + height + TITLE_HEIGHT + FRAME_PADDING,
  };
  const all = [...above, ...placed, ...placeBelow(outside, bottomOf(frame) + CHANNEL)];
  const centre = { x: 0, y: top + height / 2 };
  return {
    frame,
    centre,
    floor: Math.max(0, ...placed.map(bottomOf)),
    placed: new Map(all.map((each) => [each.item.id, each])),
  };
}

/** How many locations the left column gets. Boxes keep their side, and rows move to even out the columns. */
function splitOf(locations: readonly Item[]): number {
  if (locations.every(isBox)) return Math.ceil(locations.length / 2);
  const heights = locations.map(heightOf);
  const index = heights.findIndex(
    (height, each) => sum(heights.slice(0, each)) + height / 2 > sum(heights) / 2,
  );
  return index < 0 ? locations.length : index;
}

export const bottomOf = ({ y, height }: Rect) => y + height / 2;

function heightOf(item: Item): number {
  if (!isBox(item)) return ROW_HEIGHT;
  return TITLE_HEIGHT + linesOf(item) * (PILL.height + PILL.gap) - PILL.gap + PADDING;
}

const linesOf = ({ front, back }: Box) => Math.max(front.length, back.length);

function placeAbove(box: Box): Placed[] {
  const pitch = PILL.width + PILL.gap;
  const offset = box.back.length === 0 ? GUTTER / 2 : PILL.height + GUTTER;
  const pills = (items: readonly Item[], isBack: boolean) =>
    items.map((item, index): Placed => {
      const x = (index - (items.length - 1) / 2) * pitch;
      const y = TITLE_HEIGHT + PILL.height / 2 + (isBack ? 0 : offset);
      return { item, shape: "pill", side: "above", isBack, x, y, width: PILL.width, height: PILL.height };
    });
  const width = Math.max(COLUMN_WIDTH, linesOf(box) * pitch - PILL.gap + 2 * PADDING);
  const height = TITLE_HEIGHT + offset + PILL.height + PADDING;
  return [
    { item: box, shape: "box", side: "above", x: 0, y: height / 2, width, height },
    ...pills(box.front, false),
    ...pills(box.back, true),
  ];
}

function placeInColumn(item: Item, side: "left" | "right", top: number): Placed[] {
  const sign = side === "left" ? -1 : 1;
  const height = heightOf(item);
  const outline = {
    item,
    side,
    x: sign * (MIDDLE + COLUMN_WIDTH / 2),
    y: top + height / 2,
    width: COLUMN_WIDTH,
    height,
  };
  if (!isBox(item)) return [{ ...outline, shape: "row" }];
  // Without a back column, only the lines between gateways need the gutter.
  const width =
    item.back.length > 0 ? PILL.width : 2 * PILL.width + (item.front.length > 1 ? GUTTER / 2 : GUTTER);
  const pills = (items: readonly Item[], isBack: boolean) =>
    items.map((each, index): Placed => {
      const line = index + (linesOf(item) - items.length) / 2;
      const x = sign * (MIDDLE + PADDING + width / 2 + (isBack ? PILL.width + GUTTER : 0));
      const y = top + TITLE_HEIGHT + PILL.height / 2 + line * (PILL.height + PILL.gap);
      return { item: each, shape: "pill", side, isBack, x, y, width, height: PILL.height };
    });
  return [{ ...outline, shape: "box" }, ...pills(item.front, false), ...pills(item.back, true)];
}

/** The title of a box is at its bottom, because the lines arrive at the top. */
function placeBelow(items: readonly Item[], top: number): Placed[] {
  const pitch = TILE.width + TILE.gap;
  const widthOf = (item: Item) =>
    isBox(item) ? item.front.length * pitch - TILE.gap + 2 * PADDING : TILE.width;
  const tile = (item: Item, x: number): Placed => {
    const { width, height } = TILE;
    return { item, shape: "tile", side: "below", x, y: top + PADDING + height / 2, width, height };
  };
  let left = -(sum(items.map(widthOf)) + PADDING * (items.length - 1)) / 2;
  return items.flatMap((item) => {
    const width = widthOf(item);
    const x = left + width / 2;
    left += width + PADDING;
    if (!isBox(item)) return tile(item, x);
    const height = PADDING + TILE.height + TITLE_HEIGHT;
    return [
      { item, shape: "box", side: "below", x, y: top + height / 2, width, height },
      ...item.front.map((each, index) => tile(each, x + (index - (item.front.length - 1) / 2) * pitch)),
    ];
  });
}

/** The closest item in a direction, preferring those in a straight line. A box counts as its title. */
export function neighbour(
  { placed }: Layout,
  from: string | undefined,
  direction: Point,
): Placed | undefined {
  const anchor = ({ shape, side, x, y, height }: Placed) =>
    shape === "box" ? { x, y: y + ((side === "below" ? 1 : -1) * (height - TITLE_HEIGHT)) / 2 } : { x, y };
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
