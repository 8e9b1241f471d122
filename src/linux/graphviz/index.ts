/**
 * Renders DOT text in a child process, on any operating system. Graphviz is large and lays a graph out
 * synchronously, so only a separate process keeps its memory out of the caller and can be stopped in time.
 */
import { execFile } from "node:child_process";
import { realpathSync } from "node:fs";
import { dirname, join } from "node:path";

/** The WebAssembly build of Graphviz has no raster formats. */
export const GRAPHVIZ_FORMATS = ["svg", "json", "ps", "fig"] as const;
export const GRAPHVIZ_LAYOUTS = ["circo", "dot", "neato", "twopi", "fdp"] as const;

export type GraphvizFormat = (typeof GRAPHVIZ_FORMATS)[number];
export type GraphvizLayout = (typeof GRAPHVIZ_LAYOUTS)[number];

export interface RenderOptions {
  readonly format: GraphvizFormat;
  readonly layout: GraphvizLayout;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  /** The path of `graphviz.cjs`. @default next to the running program */
  readonly program?: string | undefined;
}

export class GraphvizError extends Error {
  override readonly name = "GraphvizError";
  readonly code: "GRAPHVIZ_TIMEOUT" | "GRAPHVIZ_FAILED";

  constructor(code: GraphvizError["code"], reason: string) {
    super(`cannot render the graph: ${reason}`);
    this.code = code;
  }
}

const MAX_OUTPUT_BYTES = 256 * 1024 * 1024;

/** @throws GraphvizError */
export function renderGraph(dot: string, options: RenderOptions): Promise<string> {
  const { format, layout, timeoutMs, signal } = options;
  const program = options.program ?? join(dirname(realpathSync(process.argv[1] ?? ".")), "graphviz.cjs");
  return new Promise((resolve, reject) => {
    const child = execFile(
      process.execPath,
      [program, format, layout],
      { timeout: timeoutMs, killSignal: "SIGKILL", maxBuffer: MAX_OUTPUT_BYTES, signal, windowsHide: true },
      (error, stdout, stderr) => {
        if (error === null) resolve(stdout);
        else if (error.killed) {
          reject(new GraphvizError("GRAPHVIZ_TIMEOUT", `layout ${layout} took over ${timeoutMs / 1000} s`));
        } else {
          const reported = /^(?:graphviz|Error): (.*)$/m.exec(stderr)?.[1];
          const ending = `Graphviz ended with ${error.signal ?? error.code}`;
          reject(new GraphvizError("GRAPHVIZ_FAILED", reported ?? ending));
        }
      },
    );
    // A child that exits early closes the pipe, and the callback reports why it exited.
    child.stdin?.on("error", () => {}).end(dot);
  });
}
