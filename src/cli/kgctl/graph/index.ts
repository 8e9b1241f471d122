/** `kgctl graph`. */

import { readMesh } from "../../../inspection/index.ts";
import { GRAPHVIZ_LAYOUTS, renderGraph } from "../../../linux/graphviz/index.ts";
import {
  defaultLayout,
  graphDot,
  graphJson,
  graphMermaid,
  maxLinks,
  meshGraph,
  resolveMesh,
} from "../../../mesh/index.ts";
import { InputError } from "../../../runtime/index.ts";
import { NO_NODES } from "../../../vpn/peers/index.ts";
import { defineAction } from "../../framework/command.ts";
import { EXIT } from "../../framework/errors.ts";
import { choiceFlag, durationFlag } from "../../framework/flag-types.ts";
import { linesOf } from "../../framework/lines.ts";
import { withProgress } from "../../output/terminal.ts";
import { warningsText } from "../../output/warnings.ts";
import { withInstallation } from "../clients.ts";
import { MESH_FLAGS, meshSelection } from "../mesh-flags.ts";

/** A full mesh of 1,400 nodes. The text of a much larger one would not fit in a JavaScript string. */
const MAX_LINKS = 1_000_000;

const WRITERS = { dot: graphDot, svg: graphDot, mermaid: graphMermaid, json: graphJson };

const FLAGS = {
  output: choiceFlag({
    name: "output",
    short: "o",
    choices: ["dot", "svg", "mermaid", "json"],
    default: "dot",
    help: "Output format",
  }),
  layout: choiceFlag({
    name: "layout",
    choices: ["auto", ...GRAPHVIZ_LAYOUTS],
    default: "auto",
    help: "Graphviz layout for svg; auto chooses by the size of the mesh",
  }),
  timeout: durationFlag({ name: "timeout", default: "1m", help: "Time limit for the layout" }),
  ...MESH_FLAGS,
} as const;

export const graph = defineAction({
  usage: "[FLAGS]",
  description:
    "Draws the planned nodes, Peers and tunnels, whether or not the tunnels are up. SVG needs no Graphviz installation.",
  flags: FLAGS,
  async run(values, io, given) {
    const { output, timeout: timeoutMs } = values;
    const { input } = await withProgress(io, "Reading the mesh", () =>
      withInstallation(values, (client) => readMesh(client, meshSelection(values))),
    );
    const { topology, problems } = resolveMesh(input);
    io.printError(warningsText(problems));
    if (given.has("layout") && output !== "svg")
      io.printError("kgctl: warning: --layout applies only to -o svg");
    if (topology.segments.length === 0) throw new InputError(NO_NODES);
    if (maxLinks(topology) > MAX_LINKS)
      throw new InputError(`cannot draw ${topology.segments.length} leaders: over ${MAX_LINKS} links`);
    const model = meshGraph(topology);
    const text = WRITERS[output](model);
    const layout = values.layout === "auto" ? defaultLayout(model) : values.layout;
    const render = () => renderGraph(text, { format: "svg", layout, timeoutMs });
    io.print(linesOf(output === "svg" ? await withProgress(io, "Laying out the graph", render) : text));
    return EXIT.ok;
  },
});
