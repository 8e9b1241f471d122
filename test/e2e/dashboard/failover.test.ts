/** How soon the map shows a failover. The runner gives this file the machine to itself. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { applyFault, readFailoverStatus, scaledTimeout } from "../../../src/lab/index.ts";
import { type Drawn, launchBrowser, startDashboard } from "./browser.ts";
import { startDashboardLab } from "./lab.ts";
import { edge, idsWith, Tab, untilText } from "./tab.ts";

function gatewaysOf(graph: readonly Drawn[]): string[] {
  return graph.flatMap(({ data, label }) => (data.icon === "gateway" ? label : [])).sort();
}

test("the forecast names the first standby, and the map shows the new gateway within 3 s of a cut", async (context) => {
  const { lab, kubeconfig } = await startDashboardLab();
  context.after(() => lab.stop());
  const dashboard = await startDashboard(kubeconfig);
  context.after(() => dashboard.stop());
  const browser = await launchBrowser();
  context.after(() => browser.close());
  const tab = await Tab.open(browser, dashboard, `token=${dashboard.token}&select=node/north-1`);

  await tab.details.getByRole("button", { name: "What if this node fails?" }).click();
  await tab.untilDrawn((graph) => assert.deepEqual(idsWith(graph, "item", "promoted"), ["Node/north-2"]));
  await untilText(tab.details.getByRole("region", { name: "Forecast" }), /north-2/);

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
  // Each standby adapts its wait to the delays that it has seen, so the second one sometimes goes first.
  const { leader } = (await readFailoverStatus(lab.host("north-2"))) ?? assert.fail("north-2 has no status");
  assert.deepEqual(gatewaysOf(graph), ["home-1", leader, "south-1"]);
  assert.ok(elapsed < scaledTimeout(3_000), `the map changed after ${elapsed} ms`);

  await tab.untilDrawn((each) => {
    assert.equal(edge(each, `Node/${leader}`, "Node/south-1").data.state, "active");
  });
  tab.assertNoFaults();
});
