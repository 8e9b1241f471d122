/** The map of simulated clusters with 5,000 nodes. bench/dashboard has their times and screenshots. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { Browser, Page } from "playwright-core";
import { type SimulatedCluster, startSimulatedCluster } from "../../../bench/dashboard/cluster.ts";
import { describeShape, identitiesOf, SHAPES } from "../../../bench/dashboard/objects.ts";
import { scaledTimeout } from "../../../src/lab/index.ts";
import { type Dashboard, launchBrowser, MAP, readGraph, startDashboard } from "../dashboard/browser.ts";
import { item, Tab, untilText } from "../dashboard/tab.ts";

const MAX_ELEMENTS = 500;

/** On the screen, after zooming. */
const MIN_FONT_PIXELS = 9;

const TIMEOUT_MS = scaledTimeout(90_000);

interface Label {
  readonly text: string;
  readonly fontPixels: number;
  readonly isInView: boolean;
  readonly x1: number;
  readonly x2: number;
  readonly y1: number;
  readonly y2: number;
}

/** The boxes are those of the text itself, without the margins that Cytoscape adds. */
function readLabels(page: Page): Promise<Label[]> {
  return page.evaluate(`(() => {
    const { cy } = document.querySelector("${MAP}")._cyreg;
    return cy.nodes(":visible").filter((node) => node.style("label")).map((node) => {
      const box = node.renderedBoundingBox({ includeNodes: false, includeOverlays: false, includeUnderlays: false });
      const margin = 3 * cy.zoom();
      const [x1, x2, y1, y2] = [box.x1 + margin, box.x2 - margin, box.y1 + margin, box.y2 - margin];
      const isInView = x1 >= 0 && y1 >= 0 && x2 <= cy.width() && y2 <= cy.height();
      return { text: node.style("label"), fontPixels: node.numericStyle("font-size") * cy.zoom(), isInView, x1, x2, y1, y2 };
    });
  })()`);
}

async function assertLegible(page: Page): Promise<void> {
  const { length } = await readGraph(page);
  assert.ok(length <= MAX_ELEMENTS, `the map has ${length} elements`);
  const labels = await readLabels(page);
  assert.ok(labels.length > 20, `the map has only ${labels.length} labels`);
  const overlap = (a: Label, b: Label) => a.x1 < b.x2 && b.x1 < a.x2 && a.y1 < b.y2 && b.y1 < a.y2;
  const faults = labels.flatMap((label, index) => [
    ...(label.fontPixels >= MIN_FONT_PIXELS ? [] : [`"${label.text}" has ${label.fontPixels.toFixed(1)} px`]),
    ...(label.isInView ? [] : [`"${label.text}" is out of view`]),
    ...labels
      .slice(0, index)
      .flatMap((other) => (overlap(label, other) ? `"${label.text}" overlaps "${other.text}"` : [])),
  ]);
  assert.equal(faults.length, 0, faults.slice(0, 10).join("\n"));
}

for (const shape of Object.values(SHAPES).filter(({ nodes }) => nodes === 5_000)) {
  describe(`the dashboard of ${describeShape(shape)}`, () => {
    const identities = identitiesOf(shape);
    let cluster: SimulatedCluster;
    let dashboard: Dashboard;
    let browser: Browser;
    let tab: Tab;

    before(async () => {
      browser = await launchBrowser();
      cluster = await startSimulatedCluster(shape);
      dashboard = await startDashboard(cluster.kubeconfig);
      tab = await Tab.open(browser, dashboard);
      await tab.page.setViewportSize({ width: 1440, height: 900 });
    });

    after(async () => {
      await browser?.close();
      await dashboard?.stop();
      await cluster?.stop();
    });

    it("marks the locations of the silent node and of the broken tunnel, and no others", async () => {
      const faulty = [cluster.silentNode, ...cluster.brokenTunnel];
      const locations = identities.flatMap(({ name, location }) =>
        faulty.includes(name) ? `Location/${location}` : [],
      );
      await tab.untilDrawn((graph) => {
        const marked = graph.filter(
          ({ classes, data }) => data.members && (classes.includes("fault") || classes.includes("warning")),
        );
        assert.deepEqual(new Set(marked.map(({ data }) => data.id)), new Set(locations));
        for (const id of locations) assert.match(item(graph, `Caption ${id}`).label, /\d faults?/);
      }, TIMEOUT_MS);
    });

    it("draws a bounded number of elements, with readable labels that do not overlap", () =>
      assertLegible(tab.page));

    it("finds a node in a collapsed location, selects it, and stays legible", async () => {
      const name = identities[3_333]?.name ?? "";
      const search = tab.page.getByRole("combobox", { name: "Search" });
      await search.fill(name);
      await search.press("Enter");
      await tab.untilDrawn(
        (graph) => assert.ok(item(graph, `Node/${name}`).classes.includes("selected")),
        TIMEOUT_MS,
      );
      await untilText(tab.details, new RegExp(name), TIMEOUT_MS);
      await assertLegible(tab.page);
      tab.assertNoFaults();
    });

    if (shape.granularity === "full") return;

    it("shows the new gateway after a failover", async () => {
      await tab.go({ select: `node/${cluster.leaders[0]}` });
      const id = `Node/${cluster.failOver()}`;
      await tab.untilDrawn((graph) => assert.equal(item(graph, id).data.icon, "gateway"), TIMEOUT_MS);
    });
  });
}
