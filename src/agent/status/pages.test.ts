import assert from "node:assert/strict";
import { once } from "node:events";
import { request as httpRequest } from "node:http";
import { createServer } from "node:net";
import { text } from "node:stream/consumers";
import { describe, it } from "node:test";
import { agentStatus, type LiveStatus } from "../../status/index.ts";
import { createLogger, listenOn, serveHttp, textPage } from "../../telemetry/index.ts";
import { agentRoutes, type RouteSources, serveAgent } from "./pages.ts";

const STATUS = agentStatus(
  {
    node: "a1",
    agentVersion: "1.0.0",
    reconcile: { result: "applied", failures: ["no route"], kernelCalls: 3 },
  },
  0,
);

const SOURCES: RouteSources = {
  status: () => STATUS,
  live: { status: async () => ({ now: 7 }) as LiveStatus, metrics: async () => "" },
  probe: async () => ({ node: "a1", startedAt: 0, durationMs: 0, results: [], omitted: 0 }),
  pingPods: async () => [],
  graph: () => textPage(200, "a1"),
};

const PRIVATE_PATHS = ["/status", "/graph", "/probe"];

async function request(path: string, remoteAddress: string | undefined, headers = {}, sources = SOURCES) {
  const { pages, actions } = agentRoutes(sources);
  const handler = pages[path] ?? actions?.[path] ?? assert.fail(path);
  return handler({ remoteAddress, headers, query: new URLSearchParams() });
}

/** The timers of `fetch` outlive a test, and can throw in a later one that runs in the same process. */
async function send(url: string, method = "GET") {
  const [response] = await once(httpRequest(url, { method, agent: false }).end(), "response");
  return { status: response.statusCode, type: response.headers["content-type"], body: await text(response) };
}

async function assertRefused(address: string | undefined, headers = {}) {
  for (const path of PRIVATE_PATHS) {
    const { status, body } = await request(path, address, headers);
    assert.equal(status, 403, `${path} ${address} ${JSON.stringify(headers)}`);
    assert.doesNotMatch(body, /a1/);
  }
}

describe("the agent's HTTP routes", () => {
  it("serve the status as JSON, and probe only on POST", async (context) => {
    const server = await serveHttp({ listen: "127.0.0.1:0", name: "agent", ...agentRoutes(SOURCES) });
    context.after(() => server.close());
    const url = `http://127.0.0.1:${server.port}`;
    const response = await send(`${url}/status`);
    assert.equal(response.type, "application/json");
    assert.deepEqual(JSON.parse(response.body), {
      version: 1,
      node: "a1",
      agentVersion: "1.0.0",
      updatedAt: "1970-01-01T00:00:00.000Z",
      notReady: ["apply: no route"],
      reconcile: { result: "applied", failures: ["no route"], kernelCalls: 3 },
      live: { now: 7 },
    });
    assert.equal((await send(`${url}/probe`)).status, 405);
    assert.equal((await send(`${url}/probe`, "POST")).status, 200);
    assert.equal((await send(`${url}/status`, "POST")).status, 405);
  });

  it("serve private paths to loopback clients, also through a port-forward in a browser", async () => {
    const browser = {
      host: "localhost:8080",
      origin: "http://localhost:8080",
      "sec-fetch-site": "same-origin",
    };
    for (const path of PRIVATE_PATHS) {
      for (const address of ["127.0.0.1", "127.8.9.10", "::1", "::ffff:127.0.0.1"]) {
        assert.equal((await request(path, address)).status, 200, address);
      }
      for (const headers of [
        browser,
        { host: "[::1]:1107" },
        { host: "127.0.0.1", "sec-fetch-site": "none" },
      ]) {
        assert.equal((await request(path, "::1", headers)).status, 200, headers.host);
      }
    }
  });

  it("refuse them to every other client", async () => {
    for (const address of ["10.0.0.127", "::ffff:10.0.0.1", "127::1", "fd00::1", "::10", undefined]) {
      await assertRefused(address, { host: "localhost", "x-forwarded-for": "127.0.0.1" });
    }
  });

  it("refuse them to a foreign host name and to other websites", async () => {
    for (const host of ["example.com", "localhost.example.com", "127.0.0.1.example.com:1107", ""]) {
      await assertRefused("127.0.0.1", { host });
    }
    for (const origin of ["https://example.com", "http://localhost:3000", "null"]) {
      await assertRefused("127.0.0.1", { host: "localhost:1107", origin });
    }
    await assertRefused("127.0.0.1", { host: "localhost", "sec-fetch-site": "cross-site" });
  });

  it("pass the scraper's address to the metrics in its plain form", async () => {
    const live = { ...SOURCES.live, metrics: async (client?: { text: string }) => String(client?.text) };
    const seen = async (address: string) =>
      (await request("/metrics", address, {}, { ...SOURCES, live })).body;
    assert.deepEqual(await Promise.all(["::ffff:203.0.113.9", "fe80::1%eth0", "2001:db8::1"].map(seen)), [
      "203.0.113.9",
      "fe80::1",
      "2001:db8::1",
    ]);
  });

  it("serve readiness to any client", async () => {
    for (const path of ["/health", "/healthz", "/readyz"]) {
      const { status, body } = await request(path, "10.0.0.1");
      assert.deepEqual([status, body], [503, "not ready\napply: no route\n"]);
    }
  });

  it("are live but not ready while the agent is starting", async () => {
    const starting = { ...SOURCES, status: () => undefined, probe: () => undefined };
    const pages = ["/livez", "/readyz", "/status", "/probe"].map((path) =>
      request(path, "::1", {}, starting),
    );
    assert.deepEqual(
      (await Promise.all(pages)).map(({ status }) => status),
      [200, 503, 503, 503],
    );
  });
});

describe("serveAgent on a single address", () => {
  it("only warns if the loopback port is taken, and logs a handler's error", async (context) => {
    const other = createServer();
    const port = await listenOn(other, "127.0.0.1:0");
    context.after(() => other.close());
    const lines: string[] = [];
    const log = createLogger({ level: "info", write: (line) => lines.push(line) });
    const routes = agentRoutes({ ...SOURCES, graph: () => Promise.reject(new Error("broken")) });
    context.after(await serveAgent(`127.0.0.2:${port}`, routes, log));
    assert.match(lines.join(), /cannot listen on loopback/);
    assert.equal((await send(`http://127.0.0.2:${port}/livez`)).status, 200);
    assert.equal((await send(`http://127.0.0.2:${port}/graph`)).status, 500);
    assert.match(lines.join(), /internal error while serving a request.*broken/);
  });
});
