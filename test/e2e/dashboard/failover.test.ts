/** How soon the map shows a failover. The runner gives this file the machine to itself. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { applyFault, scaledTimeout } from "../../../src/lab/index.ts";
import { type Drawn, launchBrowser, startDashboard } from "./browser.ts";
import { startDashboardLab } from "./lab.ts";
import { edge, idsWith, Tab, untilText } from "./tab.ts";

function gatewaysOf(graph: readonly Drawn[]): string[] {
  return graph.flatMap(({ data, label }) => (data.icon === "gateway" ? label : [])).sort();
}

test("the map shows the forecast gateway within 3 s of a cut", async (context) => {
  const { lab, kubeconfig } = await startDashboardLab();
  context.after(() => lab.stop());
  const dashboard = await startDashboard(kubeconfig);
  context.after(() => dashboard.stop());
  const browser = await launchBrowser();
  context.after(() => browser.close());
  const tab = await Tab.open(browser, dashboard, `token=${dashboard.token}&select=node/north-1`);

  await tab.details.getByRole("button", { name: "What if this node fails?" }).click();
  const forecast = await tab.untilDrawn((graph) => {
    const promoted = idsWith(graph, "item", "promoted").join();
    return /^Node\/(north-[23])$/.exec(promoted)?.[1] ?? assert.fail(`promoted: ${promoted}`);
  });
  await untilText(tab.details.getByRole("region", { name: "Forecast" }), new RegExp(forecast));

  await tab.go();
  await tab.untilDrawn((graph) => {
    assert.deepEqual(idsWith(graph, "promoted"), []);
    assert.deepEqual(gatewaysOf(graph), ["home-1", "north-1", "south-1"]);
  });
  const cutAt = performance.now();
  await applyFault(lab, { fault: "cut", host: "north-1" });
  const graph = await tab.untilDrawn((each) => {
    assert.ok(!gatewaysOf(each).includes("north-1"), "north-1 is still a gateway");
    return each;
  });
  const elapsed = Math.round(performance.now() - cutAt);
  context.diagnostic(`the map changed ${elapsed} ms after the cut`);
  assert.deepEqual(gatewaysOf(graph), ["home-1", forecast, "south-1"]);
  assert.ok(elapsed < scaledTimeout(3_000), `the map changed after ${elapsed} ms`);

  await tab.untilDrawn((each) => {
    assert.equal(edge(each, `Node/${forecast}`, "Node/south-1").data.state, "active");
  });
  tab.assertNoFaults();
});
