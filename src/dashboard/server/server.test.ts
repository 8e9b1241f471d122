import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type IncomingMessage, type RequestOptions, request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { after, before, describe, it } from "node:test";
import type { DashboardSource } from "../api/index.ts";
import { type DashboardOptions, type DashboardServer, serveDashboard } from "./index.ts";

describe("the dashboard's server", () => {
  const pageFolder = mkdtempSync(join(tmpdir(), "kilomesh-page-"));
  const internalErrors: unknown[] = [];
  const subscriptions = new EventTarget();
  const source: DashboardSource = {
    subscribe(listener) {
      listener({ cluster: "test" });
      return () => subscriptions.dispatchEvent(new Event("end"));
    },
    trace: async (parameters) => parameters as never,
    tunnels: () => Promise.reject(new RangeError("cannot find that node")),
    forecast: () => Promise.reject(new Error("a secret")),
  };
  const options: DashboardOptions = {
    source,
    port: 0,
    pageFolder,
    isUserError: (error) => error instanceof RangeError,
    onInternalError: (error) => internalErrors.push(error),
  };
  let server: DashboardServer;

  before(async () => {
    for (const name of ["index.html", "page.js", "page.css", "icon.svg", "other.txt"])
      writeFileSync(join(pageFolder, name), name);
    server = await serveDashboard(options);
  });
  after(async () => {
    await server.close();
    rmSync(pageFolder, { recursive: true });
  });

  const tokenOf = ({ url }: DashboardServer) => url.split("#token=")[1] ?? "";

  async function open(path: string, more: RequestOptions = {}, target = server): Promise<IncomingMessage> {
    const headers = { Authorization: `Bearer ${tokenOf(target)}`, ...more.headers };
    const sent = request(target.url, { path, agent: false, ...more, headers }).end();
    return (await once(sent, "response"))[0];
  }

  async function get(path: string, more?: RequestOptions): Promise<string> {
    const response = await open(path, more);
    return `${response.statusCode} ${await text(response)}`;
  }

  it("serves the page without a token, and no other file", async () => {
    assert.match(server.url, /^http:\/\/127\.0\.0\.1:\d+\/#token=[\w-]{32}$/);
    assert.equal(await get("/", { headers: { Authorization: "" } }), "200 index.html");
    assert.equal(await get("/page.js?v=1"), "200 page.js");
    for (const path of ["/other.txt", "/../page.js", "/%", "/api", "/api/subscribe", "/api/constructor"])
      assert.equal(await get(path), "404 Not found.", path);
  });

  it("requires the token of this run, in the header, on every API route", async (t) => {
    const other = await serveDashboard(options);
    t.after(() => other.close());
    const token = tokenOf(server);
    for (const name of ["events", "trace", "tunnels", "forecast", "unknown"])
      for (const Authorization of ["", "Bearer", token, `Bearer ${token}x`, `Bearer ${tokenOf(other)}`])
        assert.match(await get(`/api/${name}?token=${token}`, { headers: { Authorization } }), /^401 /);
  });

  it("accepts only a loopback Host, with any port", async () => {
    for (const Host of ["localhost", "LOCALHOST:1", "127.0.0.1:8080"])
      assert.match(await get("/", { headers: { Host } }), /^200 /, Host);
    for (const Host of ["example.com", "localhost.example.com", "127.0.0.1.example.com:80", "a@localhost"])
      for (const path of ["/", "/api/events"])
        assert.match(await get(path, { headers: { Host } }), /^403 /, Host);
  });

  it("allows only GET and HEAD", async () => {
    for (const method of ["POST", "PUT", "DELETE", "OPTIONS"])
      assert.match(await get("/api/trace", { method }), /^405 /);
    for (const path of ["/", "/api/events"]) assert.equal(await get(path, { method: "HEAD" }), "200 ");
  });

  it("sends its security headers with every response, and allows no other origin", async () => {
    for (const path of ["/", "/unknown", "/api/tunnels", "/api/events"]) {
      const { headers } = (await open(path, { headers: { Origin: "http://example.com" } })).destroy();
      assert.match(String(headers["content-security-policy"]), /^default-src 'none'; script-src 'self';/);
      assert.equal(headers["cache-control"], "no-store");
      assert.equal(headers["x-content-type-options"], "nosniff");
      assert.equal(headers["access-control-allow-origin"], undefined);
    }
  });

  it("passes on only the parameters that a query takes", async () => {
    assert.equal(await get("/api/trace?from=node%2Fa&to=b?"), '200 {"from":"node/a","to":"b?"}');
    assert.match(await get("/api/trace?from=a&to=b&without=c"), /^200 .*"without":"c"/);
    assert.equal(await get("/api/trace?from=a"), '400 "to" is missing.');
    for (const query of ["from=a&to=", "from=a&to=b&to=c"])
      assert.equal(await get(`/api/trace?${query}`), '400 "to" needs exactly one value.');
    assert.equal(await get("/api/forecast?node=a&__proto__=b"), "400 The parameters are: node.");
  });

  it("explains a user's mistake to the page, and an internal error only to kgctl", async () => {
    assert.equal(await get("/api/tunnels?of=a"), "400 cannot find that node");
    assert.match(await get("/api/forecast?node=a"), /^500 Internal error\. [^:]*$/);
    assert.deepEqual(internalErrors.map(String), ["Error: a secret"]);
  });

  it("streams the sections until the page closes, or the server does", async () => {
    for (const closer of ["page", "server"]) {
      const own = await serveDashboard(options);
      const input = await open("/api/events", {}, own);
      const lines = createInterface({ input }).on("error", () => {});
      assert.equal(JSON.parse((await once(lines, "line"))[0]).cluster, "test");
      await Promise.all([once(subscriptions, "end"), closer === "page" ? input.destroy() : own.close()]);
      if (closer === "page") await own.close();
    }
  });

  it("does not start on a busy port, or without its page", async () => {
    await assert.rejects(serveDashboard({ ...options, port: Number(new URL(server.url).port) }), {
      message: /^cannot listen on 127\.0\.0\.1:\d+: the port is in use; choose another --listen-port/,
    });
    await assert.rejects(serveDashboard({ ...options, pageFolder: join(pageFolder, "none") }), {
      message: /^cannot read .*index\.html: no such file/,
    });
  });
});
