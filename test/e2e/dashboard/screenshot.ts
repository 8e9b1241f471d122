/** `make screenshot`: takes the README's picture of the dashboard from a mesh of real agents. */
import assert from "node:assert/strict";
import { applyFault } from "../../../src/lab/index.ts";
import { launchBrowser, startDashboard } from "./browser.ts";
import { startDashboardLab } from "./lab.ts";
import { edge, Tab, untilText } from "./tab.ts";

const { lab, kubeconfig } = await startDashboardLab();
try {
  for (const [from, milliseconds] of [
    ["home-1", 14],
    ["south-1", 6],
  ] as const)
    await applyFault(lab, { fault: "delay", from, milliseconds });
  for (const [from, to, interval] of [
    ["north-2", "south-2", 0.005],
    ["home-1", "north-3", 0.05],
    ["home-1", "south-2", 0.2],
    ["laptop", "north-3", 0.1],
  ] as const) {
    const address = lab.host(to).pods[0]?.address ?? "";
    await lab.host(from).startDaemon(`ping-${to}`, ["ping", "-q", `-i${interval}`, "-s1300", address]);
  }

  const dashboard = await startDashboard(kubeconfig);
  const browser = await launchBrowser();
  try {
    const tab = await Tab.open(browser, dashboard, `token=${dashboard.token}&select=node/north-1`);
    await tab.page.setViewportSize({ width: 1440, height: 810 });
    await tab.untilDrawn((graph) => {
      for (const other of ["Node/home-1", "Node/south-1"])
        assert.match(String(edge(graph, "Node/north-1", other).data.label), /ms\n.*KiB\/s/);
    }, 60_000);
    await untilText(tab.details, /KiB\/s/);
    await tab.page.screenshot({ path: "docs/dashboard.png" });
  } finally {
    await Promise.all([browser.close(), dashboard.stop()]);
  }
} finally {
  await lab.stop();
}
