/** Applies elements to Cytoscape, and keeps the viewport. */
import cytoscape, { type Core, type ElementDefinition, type EventObject } from "cytoscape";
import type { Point } from "./layout.ts";
import { styleOf } from "./style.ts";

export interface CanvasEvents {
  /** The id is undefined for the background. */
  readonly onClick: (id: string | undefined, isShiftHeld: boolean) => void;
  readonly onDoubleClick: (id: string) => void;
  readonly onHover: (id: string | undefined) => void;
}

const FIT_PADDING = 14;
/** A small mesh is not enlarged beyond this. */
const MAX_FIT_ZOOM = 1.25;
const MIN_LEGIBLE_ZOOM = 0.7;
const GLOW_MS = 2_000;

export class MapCanvas {
  readonly #cy: Core;
  readonly #container: HTMLElement;
  readonly #resizeObserver: ResizeObserver;
  /** The definitions that are drawn, as JSON by id. */
  #drawn = new Map<string, string>();
  /** Until the user pans or zooms, the viewport shows the whole map, or the part that was expanded. */
  #viewport: "whole" | "part" | "manual" = "whole";

  constructor(container: HTMLElement, events: CanvasEvents) {
    this.#container = container;
    const cy = cytoscape({
      container,
      layout: { name: "preset" },
      minZoom: 0.15,
      maxZoom: 3,
      autoungrabify: true,
      autounselectify: true,
      boxSelectionEnabled: false,
    });
    this.#cy = cy;
    const idOf = ({ target }: EventObject): string | undefined =>
      target === cy ? undefined : (target.data("link") ?? target.id());
    cy.on("tap", (event) => events.onClick(idOf(event), event.originalEvent?.shiftKey === true));
    cy.on("dbltap", "node", ({ target }) => events.onDoubleClick(target.id()));
    cy.on("mouseover", "*", (event) => events.onHover(idOf(event)));
    cy.on("mouseout", "*", () => events.onHover(undefined));
    cy.on("dragpan scrollzoom pinchzoom", () => {
      this.#viewport = "manual";
    });
    this.#resizeObserver = new ResizeObserver(() => {
      cy.resize();
      if (this.#viewport === "whole") this.fit();
    });
    this.#resizeObserver.observe(container);
  }

  readTheme(): void {
    const style = getComputedStyle(this.#container);
    this.#cy.style(styleOf((name) => style.getPropertyValue(`--${name}`).trim()));
  }

  /** Touches only the elements that differ. */
  draw(elements: readonly ElementDefinition[]): void {
    const cy = this.#cy;
    const previous = this.#drawn;
    this.#drawn = new Map(elements.map((each) => [each.data.id ?? "", JSON.stringify(each)]));
    const gateways = cy.nodes(".pill[icon = 'gateway']");
    cy.batch(() => {
      cy.remove(cy.elements().filter((each) => !this.#drawn.has(each.id())));
      for (const definition of elements) {
        const { id = "", source: _source, target: _target, ...data } = definition.data;
        if (previous.get(id) === this.#drawn.get(id)) continue;
        const element = cy.getElementById(id);
        if (element.empty()) cy.add({ ...structuredClone(definition), pannable: true });
        else element.data(data).classes(definition.classes ?? "");
        if (definition.position) element.position({ ...definition.position });
      }
    });
    const successors = cy.nodes(".pill[icon = 'gateway']").difference(gateways);
    if (gateways.nonempty()) this.#glow(successors.connectedEdges(".tunnel, .bundle"));
    if (this.#viewport === "whole" && (previous.size === 0 || !this.#isInView(cy.nodes()))) this.fit();
  }

  /** Draws the eye to the tunnels of a gateway that has just appeared. */
  #glow(edges: cytoscape.EdgeCollection): void {
    if (matchMedia("(prefers-reduced-motion: reduce)").matches) return;
    edges.style({ "underlay-opacity": 0.4 }).animate({
      style: { "underlay-opacity": 0 },
      duration: GLOW_MS,
      complete: () => void edges.removeStyle(),
    });
  }

  #isInView(nodes: cytoscape.NodeCollection): boolean {
    const { x1, y1, x2, y2 } = nodes.renderedBoundingBox({ includeLabels: false });
    return x1 >= 0 && y1 >= 0 && x2 <= this.#cy.width() && y2 <= this.#cy.height();
  }

  /** Marks the keyboard's position. */
  focus(id: string | undefined): void {
    this.#cy.nodes(".focused").removeClass("focused");
    this.#cy.getElementById(id ?? "").addClass("focused");
  }

  reveal(id: string): void {
    const node = this.#cy.getElementById(id);
    if (!this.#isInView(node)) this.#cy.center(node);
  }

  fit(): void {
    const cy = this.#cy;
    this.#viewport = "whole";
    cy.fit(cy.nodes(), FIT_PADDING);
    if (cy.zoom() > MAX_FIT_ZOOM) cy.zoom(MAX_FIT_ZOOM).center(cy.nodes());
  }

  /** After expanding or collapsing. If the whole map would be illegible, shows the part around the point. */
  refit(point: Point | undefined): void {
    const cy = this.#cy;
    if (this.#viewport === "manual") return;
    // In a narrow window, the width still has to fit.
    const zoom = Math.min(MIN_LEGIBLE_ZOOM, cy.width() / cy.nodes().boundingBox().w);
    this.fit();
    if (point === undefined || cy.zoom() >= zoom) return;
    this.#viewport = "part";
    cy.viewport({ zoom, pan: { x: cy.width() / 2, y: cy.height() / 2 - point.y * zoom } });
  }

  zoomBy(factor: number): void {
    const cy = this.#cy;
    this.#viewport = "manual";
    cy.zoom({ level: cy.zoom() * factor, renderedPosition: { x: cy.width() / 2, y: cy.height() / 2 } });
  }

  destroy(): void {
    this.#resizeObserver.disconnect();
    this.#cy.destroy();
  }
}
