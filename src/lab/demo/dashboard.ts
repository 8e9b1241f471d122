/** Runs `kgctl dashboard` for a demo. */
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { errorMessage, systemClock, withTimeout } from "../../runtime/index.ts";
import { localProcessStarter } from "../hosts/process.ts";
import type { Lab, LabOptions } from "../lab.ts";
import { pollUntil, scaledTimeout } from "../wait.ts";

const TIMEOUT_MS = 30_000;

interface DashboardOptions extends Pick<LabOptions, "program"> {
  readonly once: boolean;
  readonly print: (text: string) => void;
  readonly signal: AbortSignal;
}

export interface DemoDashboard {
  readonly ok: boolean;
  /** Its address, or why it failed. */
  readonly text: string;
}

/**
 * Starts the dashboard outside the lab's namespaces, where a browser reaches it, and stops it with the lab.
 * With `once`, it also requests what a browser would. A later exit is printed, and the demo goes on.
 */
export async function startDashboard(
  lab: Lab,
  kubeconfig: string,
  { program, once, print, signal }: DashboardOptions,
): Promise<DemoDashboard> {
  const kgctl = [process.execPath, join(dirname(program), "kgctl.cjs")];
  // In its own session, so that Ctrl-C reaches only the demo, which would otherwise report the exit.
  const command = ["setsid", ...kgctl, "dashboard", `--kubeconfig=${kubeconfig}`];
  const dashboard = await localProcessStarter(lab.state.path)("dashboard", command);
  let isStopping = false;
  lab.onStop(() => {
    isStopping = true;
    return dashboard.stop();
  });

  const address = () => /^http:\S+$/m.exec(dashboard.tail())?.[0] ?? "";
  const polling = { timeoutMs: TIMEOUT_MS, intervalMs: 50, process: dashboard, signal };
  try {
    if (!(await pollUntil(() => address() !== "", polling))) throw new Error("it printed no address");
    const limit = { clock: systemClock, milliseconds: scaledTimeout(TIMEOUT_MS), signal };
    if (once) await withTimeout(limit, (limited) => requestMesh(new URL(address()), limited));
  } catch (error) {
    signal.throwIfAborted();
    return { ok: false, text: `kgctl dashboard failed: ${errorMessage(error)}\n${dashboard.tail()}\n` };
  }
  void dashboard.ended.then((status) => {
    if (isStopping || signal.aborted) return;
    print(
      `kgctl dashboard exited with status ${status}; run it yourself for a new address\n${dashboard.tail()}`,
    );
  });
  const text = once ? "The dashboard served its page and the mesh." : `Open the dashboard: ${address()}`;
  return { ok: true, text: `${text}\n` };
}

/** Resolves once the page has loaded, and the stream has a status or the members of a meshmesh. */
async function requestMesh(address: URL, signal: AbortSignal): Promise<void> {
  const headers = { Authorization: `Bearer ${new URLSearchParams(address.hash.slice(1)).get("token")}` };
  const get = async (path: string) => {
    const { ok, status, body } = await fetch(new URL(path, address), { headers, signal });
    if (!ok || body === null) throw new Error(`GET ${path} answered ${status}`);
    return Readable.fromWeb(body);
  };
  for (const path of ["/", "/page.js"]) await (await get(path)).toArray();
  const input = await get("/api/events");
  try {
    for await (const line of createInterface({ input })) {
      const { status, members } = JSON.parse(line);
      if ((status?.value ?? members?.value) !== undefined) return;
    }
    throw new Error("its stream ended early");
  } finally {
    input.destroy();
  }
}
