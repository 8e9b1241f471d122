/** A browser tab with the dashboard. It records all that kgctl sends to it, and all that the page must not do. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server } from "node:net";
import axe from "axe-core";
import type { Browser, Locator, Page } from "playwright-core";
import { scaledTimeout } from "../../../src/lab/index.ts";
import { eventually } from "../mesh/networks/support.ts";
import { type Dashboard, type Drawn, readGraph } from "./browser.ts";

/** The browser logs these when a test stops kgctl or gives a wrong token. */
const FAILED_REQUEST = /^Failed to load resource: (net::ERR_|.* 401 )/;

export class Tab {
  readonly page: Page;
  /** That of the proxy, which forwards from another port as `ssh -L` does. */
  readonly origin: string;
  readonly details: Locator;
  readonly #connections: { received: string }[] = [];
  readonly #faults: string[] = [];

  private constructor(page: Page, proxy: Server, dashboard: Dashboard) {
    this.page = page;
    this.origin = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
    this.details = page.getByRole("complementary", { name: "Details" });
    // Playwright cannot read the body of a response that has not ended.
    proxy.on("connection", (browser) => {
      const kgctl = connect(Number(new URL(dashboard.origin).port), "127.0.0.1").setNoDelay();
      const connection = { received: "" };
      this.#connections.push(connection);
      kgctl.on("data", (chunk) => {
        connection.received += chunk;
      });
      browser.on("error", () => kgctl.destroy()).pipe(kgctl);
      kgctl.on("error", () => browser.destroy()).pipe(browser);
    });
    page.on("close", () => proxy.close());
    page.setDefaultTimeout(scaledTimeout(15_000));
    page.on("pageerror", (error) => this.#faults.push(`exception: ${error.stack}`));
    // Violations of the Content Security Policy are logged as errors.
    page.on("console", (message) => {
      if (["error", "warning"].includes(message.type()) && !FAILED_REQUEST.test(message.text()))
        this.#faults.push(`console: ${message.text()}`);
    });
    page.context().on("request", (request) => {
      if (new URL(request.url()).origin !== this.origin) this.#faults.push(`request: ${request.url()}`);
    });
  }

  /** @param fragment replaces the printed one, which has the token */
  static async open(browser: Browser, dashboard: Dashboard, fragment = `token=${dashboard.token}`) {
    const proxy = createServer({ noDelay: true }).listen(0, "127.0.0.1");
    await once(proxy, "listening");
    const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, reducedMotion: "reduce" });
    const tab = new Tab(page, proxy, dashboard);
    await page.goto(`${tab.origin}/#${fragment}`);
    return tab;
  }

  /** Changes the view as the address bar does, without a reload. */
  async go(view: Record<string, string> = {}): Promise<void> {
    await this.page.goto(`${this.origin}/#${new URLSearchParams({ view: "map", ...view })}`);
  }

  /** Shows a table by its buttons. */
  async table(name: string): Promise<Locator> {
    await this.page.getByRole("button", { name: "Table", exact: true }).click();
    await this.page
      .getByRole("button", { name: new RegExp(`^${name}`) })
      .first()
      .click();
    return this.page.getByRole("table", { name, exact: true });
  }

  /** Presses Tab until the element has the focus. */
  async tabTo(target: Locator): Promise<void> {
    await target.waitFor();
    for (let presses = 0; (await target.and(this.page.locator(":focus")).count()) === 0; presses++) {
      assert.ok(presses < 100, `Tab does not reach ${target}`);
      await this.page.keyboard.press("Tab");
    }
  }

  /** Waits until the check of the drawn graph stops throwing. */
  untilDrawn<T>(check: (graph: Drawn[]) => T, timeout?: number): Promise<T> {
    return eventually(async () => check(await readGraph(this.page)), timeout);
  }

  /** Every byte from kgctl so far, with the headers. */
  received(): string {
    return this.#connections.map(({ received }) => received).join("\n");
  }

  /** Asserts that axe finds no serious or critical violation in either theme. */
  async assertAccessible(view: string): Promise<void> {
    if (await this.page.evaluate("!window.axe")) await this.page.evaluate(axe.source);
    for (const _theme of ["first", "second"]) {
      // Unlike a click, this leaves the focus where it is.
      await this.page.getByRole("button", { name: /^Switch to \w+ theme$/ }).dispatchEvent("click");
      const theme = await this.page.locator("html").getAttribute("data-theme");
      // Preloading would copy the style sheet into an inline one, which the policy forbids.
      const { violations } = await this.page.evaluate<axe.AxeResults>(
        'axe.run({ preload: false, resultTypes: ["violations"] })',
      );
      const found = violations
        .filter(({ impact }) => impact === "serious" || impact === "critical")
        .flatMap(({ id, nodes }) =>
          nodes.map(({ html, failureSummary }) => `${id} ${html} ${failureSummary}`),
        );
      assert.deepEqual(found, [], `${view}, ${theme} theme:\n${found.join("\n")}`);
    }
  }

  /** Asserts that the page has thrown nothing, logged no error or warning, and asked no other origin. */
  assertNoFaults(): void {
    assert.deepEqual(this.#faults.splice(0), []);
  }
}

/** Waits until the text on the screen matches. */
export function untilText(locator: Locator, pattern: RegExp, timeout?: number): Promise<void> {
  return eventually(async () => assert.match((await locator.allInnerTexts()).join("\n"), pattern), timeout);
}

/** @param id such as `Node/NAME`, `Location/NAME` or `Caption Node/NAME` */
export function item(graph: readonly Drawn[], id: string): Drawn {
  const ids = graph.map(({ data }) => data.id);
  return graph[ids.indexOf(id)] ?? assert.fail(`the map lacks ${id}; it has ${ids.join(", ")}`);
}

export function edge(graph: readonly Drawn[], ...ends: [string, string]): Drawn {
  return item(graph, ends.sort().join(" "));
}

/** The sorted ids of the elements that have all these classes. An edge's id is those of its ends. */
export function idsWith(graph: readonly Drawn[], ...classes: string[]): string[] {
  const found = graph.filter((element) => classes.every((name) => element.classes.includes(name)));
  return found.map(({ data }) => data.id).sort();
}
