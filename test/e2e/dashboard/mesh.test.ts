/** The dashboard of a mesh of real agents. The tests share one lab, and those that change it come last. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, afterEach, before, beforeEach, describe, test } from "node:test";
import type { Browser } from "playwright-core";
import type { Stats } from "../../../src/lab/control-plane/fake/http/stats.ts";
import { generateKeyPair } from "../../../src/lab/hosts/peers/configuration.ts";
import { applyFault, type Lab } from "../../../src/lab/index.ts";
import { eventually } from "../mesh/networks/support.ts";
import { type Dashboard, type Drawn, launchBrowser, MAP, startDashboard } from "./browser.ts";
import { type DashboardLab, KGCTL_USER, startDashboardLab } from "./lab.ts";
import { edge, idsWith, item, Tab, untilText } from "./tab.ts";

const NODES = ["home-1", "north-1", "north-2", "north-3", "south-1", "south-2"];

function assertHealthy(graph: Drawn[]): void {
  assert.deepEqual(
    NODES.filter((name) => !item(graph, `Node/${name}`).classes.includes("ok")),
    [],
  );
  assert.equal(edge(graph, "Node/home-1", "Node/south-1").data.state, "active");
}

describe("kgctl dashboard with real agents", () => {
  let mesh: DashboardLab;
  let lab: Lab;
  let dashboard: Dashboard;
  let browser: Browser;
  let tab: Tab;

  before(async () => {
    mesh = await startDashboardLab();
    lab = mesh.lab;
    dashboard = await startDashboard(mesh.kubeconfig);
    browser = await launchBrowser();
    tab = await Tab.open(browser, dashboard);
  });

  after(async () => {
    await Promise.all([browser?.close(), dashboard?.stop(), lab?.stop()]);
  });

  beforeEach(() => tab.go());
  afterEach(() => tab.assertNoFaults());

  const connection = () => tab.page.getByRole("status", { name: "Connection" });
  const region = (name: string) => tab.details.getByRole("region", { name, exact: true });
  const heading = () => tab.details.getByRole("heading", { level: 2 });

  test("draws locations, gateways, standbys and Peers", async () => {
    await tab.untilDrawn((graph) => {
      assertHealthy(graph);
      assert.deepEqual(
        NODES.map((name) => item(graph, `Node/${name}`).data.icon),
        ["gateway", "gateway", "standby", "standby", "gateway", "standby"],
      );
      for (const name of ["home", "north", "south"])
        assert.equal(item(graph, `Location/${name}`).label, name);
      assert.equal(edge(graph, "Node/north-1", "Peer/laptop").data.state, "active");
    });
    await untilText(connection(), /Live/);
    assert.doesNotMatch(tab.page.url(), /token/);
  });

  test("shows the round-trip time and the traffic of a tunnel", async (context) => {
    // 20 pings of 1,300 bytes a second and their replies, with the headers, are 53 KiB/s.
    const target = lab.host("south-2").pods[0]?.address ?? "";
    const ping = await lab.host("north-2").startDaemon("ping", ["ping", "-q", "-i0.05", "-s1300", target]);
    context.after(() => ping.kill());
    await tab.untilDrawn((graph) => {
      const { id } = edge(graph, "Node/north-1", "Node/south-1").data;
      assert.match(item(graph, `Label ${id}`).label, /^<?[\d.]+ ms\n[3-6]\d\.\d KiB\/s$/);
    }, 60_000);
    await tab.go({ select: "tunnel/node/north-1/node/south-1" });
    await untilText(tab.details, /[\d.]+ ms[\s\S]*\d+\.\d KiB\/s/);
  });

  test("highlights the path between two clicked ends, and restores it from the URL", async () => {
    const click = async (id: string, modifiers: "Shift"[] = []) => {
      const { x, y } = await tab.untilDrawn((graph) => item(graph, id));
      await tab.page.locator(MAP).click({ position: { x, y }, modifiers });
    };
    const expectPath = async () => {
      await tab.untilDrawn((graph) => {
        assert.deepEqual(idsWith(graph, "tunnel", "encrypted"), ["Node/north-1 Node/south-1"]);
        assert.deepEqual(idsWith(graph, "local", "unencrypted"), [
          "Node/north-1 Node/north-3",
          "Node/south-1 Node/south-2",
        ]);
      });
      await untilText(region("Path"), /north-3[\s\S]*north-1[\s\S]*south-1[\s\S]*south-2/);
    };
    await click("Node/north-3");
    await untilText(heading(), /north-3/);
    await click("Node/south-2", ["Shift"]);
    await expectPath();
    await tab.page.reload();
    await expectPath();
    await tab.assertAccessible("path");
  });

  test("can be used with the keyboard alone", async () => {
    const { keyboard } = tab.page;
    await tab.page.reload();
    await tab.untilDrawn(assertHealthy);

    await keyboard.press("/");
    await keyboard.type("south-");
    await tab.untilDrawn((graph) => {
      assert.deepEqual(idsWith(graph, "item", "match"), ["Node/south-1", "Node/south-2"]);
    });
    await tab.assertAccessible("search");
    await keyboard.press("Enter");
    await untilText(heading(), /south-1/);

    await tab.tabTo(tab.details.getByRole("combobox", { name: "Path to" }));
    await keyboard.type("laptop");
    await keyboard.press("Enter");
    await tab.untilDrawn((graph) =>
      assert.deepEqual(idsWith(graph, "tunnel", "encrypted"), ["Node/south-1 Peer/laptop"]),
    );

    await tab.tabTo(tab.page.getByRole("application"));
    await eventually(async () => {
      await keyboard.press("Escape");
      assert.equal(await heading().textContent(), "Overview");
    });
    await keyboard.press("ArrowRight");
    const focused = await tab.untilDrawn(
      (graph) => graph.find(({ classes }) => classes.includes("focused")) ?? assert.fail("nothing has focus"),
    );
    await keyboard.press("Enter");
    await untilText(heading(), new RegExp(focused.label));

    for (const name of ["Table", /^Peers/, "laptop"]) {
      await tab.tabTo(tab.page.getByRole("button", { name, exact: true }).first());
      await keyboard.press("Enter");
    }
    await untilText(heading(), /laptop/);
  });

  test("has no serious accessibility violation in the overview, a forecast or a table", async () => {
    await tab.untilDrawn(assertHealthy);
    await tab.assertAccessible("overview");
    await tab.go({ select: "node/north-1", without: "north-1" });
    await untilText(region("Forecast"), /north-2/);
    await tab.assertAccessible("forecast");
    const rows = { Locations: /north/, Nodes: /north-3/, Peers: /10\.5\.0\.1\/32/, Tunnels: /active/ };
    for (const [name, pattern] of Object.entries(rows)) {
      await untilText(await tab.table(name), pattern);
      await tab.assertAccessible(name);
    }
  });

  test("shows a cut node without a standby as broken, and a frozen agent as stale and then unknown", async () => {
    // In the lab, kgctl still reaches the agent of a cut node.
    const heals = [
      await applyFault(lab, { fault: "cut", host: "home-1" }),
      await applyFault(lab, { fault: "pause", host: "north-3" }),
    ];
    try {
      const caption = (name: string, text: string, timeout?: number) =>
        tab.untilDrawn((graph) => assert.equal(item(graph, `Caption Node/${name}`).label, text), timeout);
      await caption("north-3", "stale data");
      await caption("north-3", "agent unknown");
      await heals.pop()?.();
      await caption("home-1", "broken path", 45_000);
      await tab.untilDrawn((graph) => {
        assert.equal(edge(graph, "Node/home-1", "Node/south-1").data.state, "broken");
      });
      await tab.go({ select: "node/home-1" });
      await untilText(region("Broken paths"), /south-1/);
      await tab.assertAccessible("broken paths");
    } finally {
      for (const heal of heals) await heal();
    }
    await tab.untilDrawn(assertHealthy, 60_000);
  });

  test("shows the last state as stale while the API server is unreachable", async () => {
    const reconnect = await mesh.disconnectApiServer();
    try {
      await untilText(connection(), /Stale/);
      await untilText(tab.page.getByRole("alert"), /refused/i);
      assert.ok(await tab.page.locator(".mesh-map-stale").isVisible());
      await tab.untilDrawn((graph) => item(graph, "Node/south-1"));
      await tab.assertAccessible("stale");
    } finally {
      await reconnect();
    }
    await untilText(connection(), /Live/, 60_000);
    await tab.untilDrawn(assertHealthy);
    assert.equal(await tab.page.locator(".mesh-map-stale").count(), 0);
  });

  test("has sent no key material, even where a mistake put keys into messages", async () => {
    const { api } = lab.controlPlane;
    const wg = async (host: string, what: string) =>
      (await lab.host(host).run(["wg", "show", "kilo0", what])).trim();
    const [privateKey, publicKey] = [await wg("south-2", "private-key"), await wg("south-2", "public-key")];
    const { privateKey: presharedKey, publicKey: phoneKey } = generateKeyPair();
    const addPeer = (name: string, spec: object) =>
      api.expect("POST", "/apis/kilo.squat.ai/v1alpha1/peers", {
        apiVersion: "kilo.squat.ai/v1alpha1",
        kind: "Peer",
        metadata: { name },
        spec,
      });
    await addPeer("phone", { publicKey: phoneKey, presharedKey, allowedIPs: ["10.5.0.2/32", presharedKey] });
    await addPeer("copy", { publicKey, allowedIPs: ["10.5.0.3/32"] });
    const annotations = { "kilo.squat.ai/force-endpoint": privateKey };
    await lab.controlPlane.patchNode("south-2", { metadata: { annotations } });

    const shown: string[] = [];
    for (const [view, name, pattern] of [
      [{ select: "node/south-2" }, "Doctor findings", /force-endpoint: "\[redacted\]"/],
      [{ select: "peer/phone" }, "Doctor findings", /allowed IP "\[redacted\]"/],
      [{ select: "peer/copy", to: "node/home-1" }, "Path", /key/],
      [{ select: "node/south-1", without: "south-1" }, "Forecast", /south-2/],
    ] as const) {
      await tab.go(view);
      await untilText(region(name), pattern, 60_000);
      shown.push(await tab.page.content());
    }

    const keys = [presharedKey, phoneKey, lab.controlPlane.peerKey("laptop")];
    for (const name of NODES) keys.push(await wg(name, "private-key"), await wg(name, "public-key"));
    keys.push(...(await wg("south-1", "peers")).split("\n"));
    const kubeconfig = JSON.parse(readFileSync(mesh.kubeconfig, "utf8"));
    const credentials = Object.values<string>(kubeconfig.users[0].user);
    const secrets = [
      // A prefix also finds a key that was shortened.
      ...keys.flatMap((key) => [key.slice(0, 8), Buffer.from(key, "base64").toString("hex", 0, 8)]),
      ...credentials.flatMap((data) => [data.slice(160, 200), atob(data).split("\n")[2] ?? ""]),
    ];
    const text = [tab.received(), ...shown].join("\n");
    assert.match(tab.received(), /force-endpoint: \\"\[redacted\]/);
    assert.deepEqual(
      secrets.filter((secret) => text.includes(secret)),
      [],
    );
  });

  test("has written nothing to the API server", async () => {
    const { clients } = (await lab.controlPlane.api.expect("GET", "/lab/stats")) as Stats;
    const requests = Object.keys(clients[KGCTL_USER]?.requests ?? {});
    assert.ok(requests.includes("watch nodes"), requests.join());
    assert.deepEqual(
      requests.filter((request) => !/^(get|list|watch) |selfsubjectaccessreviews$/.test(request)),
      [],
    );
  });

  test("keeps the map and marks it as stale when kgctl ends", async () => {
    assert.deepEqual([await dashboard.stop(), dashboard.stderr()], [0, ""]);
    await untilText(connection(), /Stale/);
    await untilText(tab.page.getByRole("alert"), /kgctl/);
    assert.ok(await tab.page.locator(".mesh-map-stale").isVisible());
    await tab.untilDrawn((graph) => item(graph, "Node/south-1"));
  });
});
