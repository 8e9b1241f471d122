import { mkdirSync } from "node:fs";
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import type { Browser, Page } from "playwright-core";
import type { Update } from "../../src/dashboard/api/index.ts";
import { type Dashboard, launchBrowser, MAP, startDashboard } from "../../test/e2e/dashboard/browser.ts";
import { type Benchmark, each, median, quantity, repeat, seconds, using } from "../harness.ts";
import { cpuOf, memoryOf } from "../process.ts";
import { type SimulatedCluster, startSimulatedCluster } from "./cluster.ts";
import { describeShape, SHAPES, type Shape } from "./objects.ts";

const VIEWPORT = { width: 1440, height: 900 };

const ROUNDS = 3;

/** How long the page is left alone, in seconds. */
const OBSERVED = { small: 5, large: 30 };

const DRAW_TIMEOUT_MS = 60_000;

export const dashboard: Benchmark = {
  name: "dashboard",
  title: "kgctl dashboard",
  method: `The built \`kgctl dashboard\` and headless Chromium without a GPU, against the embedded API server over TLS on loopback. **The agents are simulated:** one process answers for all of them through pods/portforward, with responses of the real format and size. Nodes take about 11 kB each and check in every 30 s. Each cluster has Peers, a joined cluster, a silent node, and a broken tunnel between two of the first gateways to be asked. The simulation, \`kgctl\` and the browser share the machine, and a remote API server would add the time to download the Nodes.

The first view lasts from the start of \`kgctl\` until the map is drawn, in a browser that is already running. It does not wait for agents. "New page" opens the page of a \`kgctl\` that has already read the cluster. The page then stays open for ${OBSERVED.large} s (${OBSERVED.small} s up to 100 nodes), during which the gateways' answers are counted and the CPU of \`kgctl\` is measured. A leader change is timed from the write to the Node until the map shows it. Times are medians of ${ROUNDS}. Screenshots are saved in \`.build/dashboard/\`.`,
  async run() {
    const browser = await launchBrowser();
    const rows = await each(Object.entries(SHAPES), ([name, shape]) =>
      using(startSimulatedCluster(shape), (cluster) => measure(browser, cluster, name, shape)),
    ).finally(() => browser.close());
    const time = (values: readonly number[]) =>
      values.length === 0 ? "no standby" : quantity(median(values), "s");
    return {
      table: [
        ["Cluster", "New page", "Gateways that answered", "Leader change", "What-if", "CPU", "Peak memory"],
        ...rows.map((row) => [
          describeShape(row.shape),
          time(row.newPages),
          row.answers,
          time(row.leaderChanges),
          time(row.forecasts),
          `${Math.round(row.cpu * 100)} %`,
          quantity(Math.round(row.memory), "MB"),
        ]),
      ],
      figures: rows.map(({ shape, firstViews }) =>
        seconds(`First view, ${describeShape(shape)}`, firstViews, 3),
      ),
    };
  },
};

async function measure(browser: Browser, cluster: SimulatedCluster, name: string, shape: Shape) {
  const firstViews = await repeat(ROUNDS - 1, () =>
    withView(browser, cluster, async ({ elapsed }) => elapsed),
  );
  return withView(browser, cluster, async ({ kgctl, page, elapsed }) => {
    const observed = shape.nodes > 100 ? OBSERVED.large : OBSERVED.small;
    const cpuBefore = cpuOf(kgctl.pid);
    const [answers] = await Promise.all([gatewayAnswers(kgctl, observed), sleep(observed * 1_000)]);
    const cpu = (cpuOf(kgctl.pid) - cpuBefore) / observed;
    mkdirSync(".build/dashboard", { recursive: true });
    await page.screenshot({ path: `.build/dashboard/${name}.png` });

    const leaderChanges = shape.granularity === "full" ? [] : await timeLeaderChanges(page, kgctl, cluster);
    const forecasts = await each(cluster.leaders.slice(-ROUNDS), async (node) => {
      const started = Date.now();
      await (await request(kgctl, `forecast?node=${node}`)).json();
      return secondsSince(started);
    });
    await page.goto("about:blank");
    const newPages = await repeat(ROUNDS, () => withPage(browser, (other) => open(other, kgctl, Date.now())));
    const memory = memoryOf(kgctl.pid).peak;
    return {
      shape,
      firstViews: [...firstViews, elapsed],
      newPages,
      answers,
      leaderChanges,
      forecasts,
      cpu,
      memory,
    };
  });
}

/** Each page has its own context, so that nothing is cached. */
async function withPage<T>(browser: Browser, action: (page: Page) => Promise<T>): Promise<T> {
  const page = await browser.newPage({ viewport: VIEWPORT });
  return action(page).finally(() => page.close());
}

/** Starts kgctl and opens its page. `elapsed` is the time of the first view, in seconds. */
function withView<T>(
  browser: Browser,
  { kubeconfig }: SimulatedCluster,
  action: (view: { kgctl: Dashboard; page: Page; elapsed: number }) => Promise<T>,
): Promise<T> {
  return withPage(browser, async (page) => {
    const started = Date.now();
    const kgctl = await startDashboard(kubeconfig);
    return open(page, kgctl, started)
      .then((elapsed) => action({ kgctl, page, elapsed }))
      .finally(() => kgctl.stop());
  });
}

async function open(page: Page, { url }: Dashboard, started: number): Promise<number> {
  await page.goto(url, { waitUntil: "commit" });
  return secondsSince(started, await drawnAt(page, ".item"));
}

async function timeLeaderChanges(page: Page, { origin }: Dashboard, cluster: SimulatedCluster) {
  // The selection keeps the location expanded on a large map.
  await page.goto(`${origin}/#select=node/${cluster.leaders[0]}`);
  await drawnAt(page, `.selected[name = '${cluster.leaders[0]}']`);
  return repeat(ROUNDS, async () => {
    const started = Date.now();
    const leader = cluster.failOver();
    return secondsSince(started, await drawnAt(page, `[name = '${leader}'][icon = 'gateway']`));
  });
}

/** When the map first painted a node that matches Cytoscape's selector, in Unix milliseconds. */
function drawnAt(page: Page, selector: string): Promise<number> {
  return page.evaluate(`(async () => {
    const frame = () => new Promise(requestAnimationFrame);
    const deadline = Date.now() + ${DRAW_TIMEOUT_MS};
    while (!document.querySelector("${MAP}")?._cyreg.cy.nodes("${selector}").nonempty()) {
      if (Date.now() > deadline) throw new Error("the map does not show ${selector}");
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
    // Cytoscape paints in the next frame, which has ended when the one after it starts.
    await frame();
    await frame();
    return Date.now();
  })()`);
}

/** Follows the same stream as the page, until all leaders have answered or the time is over. */
async function gatewayAnswers(kgctl: Dashboard, limitSeconds: number): Promise<string> {
  const started = Date.now();
  const input = Readable.fromWeb((await request(kgctl, "events")).body as never);
  let progress = "none";
  try {
    for await (const line of createInterface({ input })) {
      if (secondsSince(started) > limitSeconds) break;
      const leaders = (JSON.parse(line) as Update).status?.value?.nodes.filter(
        ({ role }) => role === "leader",
      );
      if (leaders === undefined) continue;
      const answered = leaders.filter(({ agent }) => agent.state !== "unknown").length;
      if (answered === leaders.length)
        return `all ${quantity(answered)} in ${quantity(secondsSince(started), "s")}`;
      progress = `${quantity(answered)} of ${quantity(leaders.length)}`;
    }
    return `${progress} in ${limitSeconds} s`;
  } finally {
    input.destroy();
  }
}

async function request({ origin, token }: Dashboard, path: string): Promise<Response> {
  const response = await fetch(`${origin}/api/${path}`, { headers: { authorization: `Bearer ${token}` } });
  if (!response.ok) throw new Error(`GET /api/${path} failed: ${await response.text()}`);
  return response;
}

function secondsSince(start: number, end = Date.now()): number {
  return (end - start) / 1_000;
}
