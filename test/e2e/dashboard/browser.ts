/** Starts the built `kgctl dashboard` and a headless browser, and reads what the map has drawn. */
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";
import { type Browser, chromium, type Page } from "playwright-core";

export interface Dashboard {
  /** As printed, with the token. */
  readonly url: string;
  readonly origin: string;
  readonly token: string;
  readonly pid: number;
  stderr(): string;
  /** Sends SIGINT, and returns the exit code. Idempotent. */
  stop(): Promise<number | null>;
}

/** Resolves when kgctl has printed its address. */
export async function startDashboard(kubeconfig: string, ...flags: string[]): Promise<Dashboard> {
  const command = [join(process.cwd(), "bin/kgctl"), "dashboard", "--kubeconfig", kubeconfig, ...flags];
  const child = spawn("setpriv", ["--pdeathsig", "KILL", ...command], { stdio: ["ignore", "pipe", "pipe"] });
  const closed = new Promise<number | null>((resolve) => child.once("close", resolve));
  let stderr = "";
  child.stderr.on("data", (chunk) => {
    stderr += chunk;
  });
  for await (const url of createInterface({ input: child.stdout })) {
    const { origin, hash } = new URL(url);
    return {
      url,
      origin,
      token: new URLSearchParams(hash.slice(1)).get("token") ?? "",
      pid: child.pid ?? 0,
      stderr: () => stderr,
      stop() {
        child.kill("SIGINT");
        return closed;
      },
    };
  }
  throw new Error(`kgctl dashboard exited with ${await closed}: ${stderr}`);
}

/** Chrome comes first, because on Ubuntu `chromium` may only start a snap. scripts/install.sh has the same names. */
const BROWSERS = ["google-chrome", "chromium"];

/** Starts the program in KILOMESH_BROWSER, or else one on the PATH. It can resolve no name but localhost. */
export function launchBrowser(): Promise<Browser> {
  const folders = (process.env.PATH ?? "").split(delimiter);
  const executablePath =
    process.env.KILOMESH_BROWSER ||
    BROWSERS.flatMap((name) => folders.map((folder) => join(folder, name))).find(existsSync);
  if (executablePath === undefined)
    throw new Error("cannot find a browser: run scripts/install.sh browser, or set KILOMESH_BROWSER");
  // Playwright already turns off background networking, component updates and sync.
  const args = [
    "--disable-gpu",
    "--disable-quic",
    "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost",
  ];
  return chromium.launch({ executablePath, args });
}

/** A node or an edge of the Cytoscape graph. */
export interface Drawn {
  readonly isEdge: boolean;
  readonly data: { readonly id: string } & Readonly<Record<string, unknown>>;
  readonly classes: readonly string[];
  /** The text that the style puts on the canvas. */
  readonly label: string;
  /** Its centre, in pixels from the top left corner of the map. */
  readonly x: number;
  readonly y: number;
}

/** Cytoscape gives its container this class. */
export const MAP = ".__________cytoscape_container";

/** The visible elements of the map, or none if the page has no map. */
export function readGraph(page: Page): Promise<Drawn[]> {
  // This is a string because the tests are compiled without the DOM's types.
  return page.evaluate(`(document.querySelector("${MAP}")?._cyreg.cy.elements(":visible") ?? []).map((element) => ({
    isEdge: element.isEdge(),
    data: JSON.parse(JSON.stringify(element.data())),
    classes: element.classes(),
    label: element.style("label"),
    ...(element.isEdge() ? element.renderedMidpoint() : element.renderedPosition()),
  }))`);
}
