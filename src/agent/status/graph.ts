/** Kilo's `GET /graph`, with its `format` and `layout` parameters. */
import {
  GRAPHVIZ_FORMATS,
  GRAPHVIZ_LAYOUTS,
  GraphvizError,
  type GraphvizFormat,
  type GraphvizLayout,
  renderGraph,
} from "../../linux/graphviz/index.ts";
import { defaultLayout, graphDot, maxLinks, meshGraph, type Topology } from "../../mesh/index.ts";
import { Semaphore } from "../../runtime/index.ts";
import { type Page, type PageHandler, textPage } from "../../telemetry/index.ts";

const DOT_FORMATS = ["dot", "gv"];

const CONTENT_TYPES: Readonly<Record<GraphvizFormat, string>> = {
  svg: "image/svg+xml",
  json: "application/json",
  ps: "application/postscript",
  fig: "application/x-xfig",
};

/** Links grow with the square of the number of leaders. This many are 200 leaders and a megabyte of DOT. */
const MAX_LINKS = 20_000;

const RENDER_TIMEOUT_MS = 20_000;

/** Requests that are rendering or waiting for their turn. */
const MAX_REQUESTS = 4;

/**
 * @param topology returns undefined until the agent has a plan
 * @param signal stops the renderer
 */
export function graphPage(topology: () => Topology | undefined, signal: AbortSignal): PageHandler {
  // The renderer takes more memory than the agent, and both count towards the same container.
  const renderer = new Semaphore(1);
  let requests = 0;

  async function render(dot: string, format: GraphvizFormat, layout: GraphvizLayout): Promise<Page> {
    if (requests >= MAX_REQUESTS) return textPage(429, "other graphs are being rendered; try again later\n");
    requests += 1;
    try {
      const body = await renderer.run(() =>
        renderGraph(dot, { format, layout, timeoutMs: RENDER_TIMEOUT_MS, signal }),
      );
      return { status: 200, type: CONTENT_TYPES[format], body };
    } catch (error) {
      if (!(error instanceof GraphvizError)) throw error;
      return textPage(500, `${error.message}; try another layout, or format=dot\n`);
    } finally {
      requests -= 1;
    }
  }

  return ({ query }) => {
    const formatName = query.get("format") || "svg";
    const format = GRAPHVIZ_FORMATS.find((name) => name === formatName);
    if (format === undefined && !DOT_FORMATS.includes(formatName)) {
      const formats = [...GRAPHVIZ_FORMATS, ...DOT_FORMATS].join(", ");
      return textPage(
        400,
        `unsupported format; use one of ${formats}. For a bitmap, pipe format=dot into "dot -Tpng"\n`,
      );
    }
    const layout = GRAPHVIZ_LAYOUTS.find((name) => name === query.get("layout"));
    if (layout === undefined && query.get("layout")) {
      return textPage(400, `unsupported layout; use one of ${GRAPHVIZ_LAYOUTS.join(", ")}\n`);
    }
    const current = topology();
    if (current === undefined) return textPage(503, "the agent has no plan yet; see /readyz\n");
    if (maxLinks(current) > MAX_LINKS) {
      return textPage(500, 'the mesh is too large for the agent to draw; use "kgctl graph"\n');
    }
    const graph = meshGraph(current);
    if (format === undefined)
      return { status: 200, type: "text/vnd.graphviz; charset=utf-8", body: graphDot(graph) };
    return render(graphDot(graph), format, layout ?? defaultLayout(graph));
  };
}
