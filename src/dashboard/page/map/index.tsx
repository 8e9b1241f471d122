/** The map of the mesh: its controls, its keyboard use, and the state of what is expanded. */
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { printable } from "../format.ts";
import type { Selection } from "../selection.ts";
import { type CanvasEvents, MapCanvas } from "./canvas.ts";
import { elementsOf } from "./elements.ts";
import { type Expansions, groupMesh, type Item } from "./groups.ts";
import { layOut, neighbour, type Point } from "./layout.ts";
import { Legend } from "./legend.tsx";
import { type Link, labelOf, linkMesh, selectionOf } from "./links.ts";
import { idOf, type MapInput } from "./members.ts";
import "./map.css";

interface MeshMapProps extends MapInput {
  /** The colours are read from the stylesheet again when this changes. */
  readonly theme: "light" | "dark";
  /** Whether the whole status is out of date. */
  readonly isStale: boolean;
  /** Undefined clears the selection. `isSecondEnd` is set if Shift was held on a node or Peer. */
  readonly onSelect: (selection: Selection | undefined, isSecondEnd: boolean) => void;
}

const DIRECTIONS: Readonly<Record<string, Point>> = {
  ArrowLeft: { x: -1, y: 0 },
  ArrowRight: { x: 1, y: 0 },
  ArrowUp: { x: 0, y: -1 },
  ArrowDown: { x: 0, y: 1 },
};

const ZOOM_STEP = 1.3;

const KEYS =
  "Arrow keys move, Enter selects, Shift+Enter picks the other end of a path, Space expands or collapses, plus and minus zoom, and 0 fits.";

/** Fills its parent, which must have a height. */
export function MeshMap(props: MeshMapProps) {
  const { cluster, status, tunnels, selection, pathEnds, trace, forecast, matches, theme, onSelect } = props;
  const [expansions, setExpansions] = useState<Expansions>(new Map());
  const [focused, setFocused] = useState<string>();
  const [announcement, announce] = useState("");
  const container = useRef<HTMLDivElement>(null);
  const canvas = useRef<MapCanvas>(null);
  const toggledAt = useRef<Point | undefined>(undefined);

  const { layout, links, note, elements } = useMemo(() => {
    const input = { cluster, status, tunnels, selection, pathEnds, trace, forecast, matches };
    const groups = groupMesh(input, expansions);
    const layout = layOut(groups);
    const { links, note } = linkMesh(input, groups);
    return { layout, links, note, elements: elementsOf(cluster, layout, links) };
  }, [cluster, status, tunnels, selection, pathEnds, trace, forecast, matches, expansions]);

  const itemAt = (id: string | undefined) => layout.placed.get(id ?? "")?.item;
  const linkAt = (id: string | undefined) => links.find((link) => link.id === id);
  const toggle = (item: Item | undefined) => {
    if (item?.toggle === undefined) return;
    const [id, isExpanded] = item.toggle;
    toggledAt.current = layout.placed.get(item.id);
    // The ranges inside start collapsed again.
    setExpansions(new Map([...expansions].filter(([key]) => !key.startsWith(`${id}/`))).set(id, isExpanded));
    announce(`${item.name} ${isExpanded ? "expanded" : "collapsed"}`);
  };
  const reset = () => {
    toggledAt.current = undefined;
    setExpansions(new Map());
    canvas.current?.fit();
  };
  const activate = (item: Item, isShiftHeld: boolean) => {
    if (item.selects === undefined) return toggle(item);
    const isSecondEnd = isShiftHeld && (item.selects.kind === "Node" || item.selects.kind === "Peer");
    onSelect(item.selects, isSecondEnd);
    announce(`${item.name} ${isSecondEnd ? "is the other end of the path" : "selected"}`);
  };
  const describeLink = (link: Link) =>
    `${itemAt(link.source)?.name} – ${itemAt(link.target)?.name}\n${labelOf(link)}`;

  // Cytoscape keeps the listeners that it was created with, so they call those of the latest render.
  const events = useRef<CanvasEvents>(null);
  events.current = {
    onClick(id, isShiftHeld) {
      const [item, link] = [itemAt(id), linkAt(id)];
      setFocused(undefined);
      if (item !== undefined) activate(item, isShiftHeld);
      else onSelect(link && selectionOf(link), false);
    },
    onDoubleClick: (id) => itemAt(id)?.selects && toggle(itemAt(id)),
    onHover(id) {
      const [item, link] = [itemAt(id), linkAt(id)];
      const title = item ? describe(item) : link && describeLink(link);
      if (title === undefined) container.current?.removeAttribute("title");
      else container.current?.setAttribute("title", title);
    },
  };

  useEffect(() => {
    if (container.current === null) return;
    const created = new MapCanvas(container.current, {
      onClick: (...values) => events.current?.onClick(...values),
      onDoubleClick: (id) => events.current?.onDoubleClick(id),
      onHover: (id) => events.current?.onHover(id),
    });
    canvas.current = created;
    return () => created.destroy();
  }, []);
  useEffect(() => canvas.current?.readTheme(), [theme]);
  useEffect(() => canvas.current?.draw(elements), [elements]);
  useEffect(() => canvas.current?.refit(toggledAt.current), [expansions]);
  useEffect(() => canvas.current?.focus(focused), [elements, focused]);

  const selectedId = selection === undefined || selection.kind === "Tunnel" ? undefined : idOf(selection);
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const item = itemAt(focused);
    const direction = DIRECTIONS[event.key];
    if (direction !== undefined) {
      const next = (item ? undefined : itemAt(selectedId)) ?? neighbour(layout, focused, direction)?.item;
      if (next !== undefined) {
        setFocused(next.id);
        canvas.current?.reveal(next.id);
        announce(describe(next));
      }
    } else if (event.key === "Enter") item && activate(item, event.shiftKey);
    else if (event.key === " ") toggle(item);
    else if (event.key === "+" || event.key === "=") canvas.current?.zoomBy(ZOOM_STEP);
    else if (event.key === "-") canvas.current?.zoomBy(1 / ZOOM_STEP);
    else if (event.key === "0") canvas.current?.fit();
    else return;
    event.preventDefault();
  };

  const selected = itemAt(selectedId);
  const hint =
    focused === undefined ? "Click to select. Shift-click a second node or Peer to see the path." : KEYS;
  return (
    <div class={props.isStale ? "mesh-map mesh-map-stale" : "mesh-map"}>
      {/* Cytoscape adds an inline stylesheet, which the CSP forbids, unless an element has this id. */}
      <span id="__________cytoscape_stylesheet" hidden />
      <div class="mesh-map-bar">
        <p>{note ?? hint}</p>
        {selected?.toggle && (
          <button type="button" onClick={() => toggle(selected)}>
            {selected.toggle[1] ? "Expand" : "Collapse"}
          </button>
        )}
        {expansions.size > 0 && (
          <button type="button" onClick={reset}>
            Reset groups
          </button>
        )}
        <button type="button" aria-label="Zoom out" onClick={() => canvas.current?.zoomBy(1 / ZOOM_STEP)}>
          −
        </button>
        <button type="button" aria-label="Zoom in" onClick={() => canvas.current?.zoomBy(ZOOM_STEP)}>
          +
        </button>
        <button type="button" onClick={() => canvas.current?.fit()}>
          Fit
        </button>
      </div>
      <div
        ref={container}
        class="mesh-map-canvas"
        role="application"
        aria-label={`Map of ${printable(cluster)}. ${KEYS}`}
        // biome-ignore lint/a11y/noNoninteractiveTabindex: the map handles its own keys
        tabIndex={0}
        onKeyDown={onKeyDown}
        onBlur={() => setFocused(undefined)}
      />
      <Legend shows={trace ? "path" : forecast ? "forecast" : "tunnels"} />
      <p class="visually-hidden" aria-live="polite">
        {announcement}
      </p>
    </div>
  );
}

function describe({ name, icon, selects, captions, toggle }: Item): string {
  const role = selects?.kind === "Node" && icon !== "node" ? [icon === "gateway" ? "leader" : icon] : [];
  const state = toggle === undefined ? [] : [toggle[1] ? "collapsed" : "expanded"];
  return [...new Set([`${selects?.kind ?? "Group"} ${name}`, ...role, ...captions, ...state])].join(", ");
}
