import assert from "node:assert/strict";
import { once } from "node:events";
import { get as request } from "node:http";
import { connect } from "node:net";
import { describe, it } from "node:test";
import { healthPage, ListenError, metricsPage, parseListen, serveHttp } from "./http.ts";

describe("HTTP server", () => {
  it("renders a page for each request, and responds with 503 while there are reasons to be unready", async () => {
    let reasons = ["sync: waiting for the first complete list"];
    const server = await serveHttp({
      listen: "127.0.0.1:0",
      name: "test",
      pages: {
        "/livez": () => healthPage(),
        "/health": () => healthPage(reasons),
        "/metrics": () => metricsPage("kilo_nodes 3\n"),
      },
    });
    try {
      const get = (path: string) => httpGet(`http://127.0.0.1:${server.port}${path}`);
      assert.equal(await get("/health"), "503 not ready\nsync: waiting for the first complete list\n");
      assert.equal(await get("/livez"), "200 ok\n");
      reasons = [];
      assert.equal(await get("/health?verbose"), "200 ok\n");
      assert.equal(await get("/metrics"), "200 kilo_nodes 3\n");
      assert.equal(await get("/"), "200 test: /livez /health /metrics\n");
      for (const path of ["/graph", "/toString"]) assert.match(await get(path), /^404 .*\/livez/);
    } finally {
      await server.close();
    }
  });

  it("passes the client's address to a page", async () => {
    const server = await serveHttp({
      listen: "127.0.0.1:0",
      name: "test",
      pages: { "/client": ({ remoteAddress }) => metricsPage(String(remoteAddress)) },
    });
    try {
      assert.equal(await httpGet(`http://127.0.0.1:${server.port}/client`), "200 127.0.0.1");
    } finally {
      await server.close();
    }
  });

  it("names the port and the flag if the port is in use", async () => {
    const other = await serveHttp({ listen: "127.0.0.1:0", name: "other", pages: {} });
    try {
      await assert.rejects(
        serveHttp({ listen: `127.0.0.1:${other.port}`, name: "test", pages: {} }),
        (error) =>
          error instanceof ListenError &&
          error.message.includes(String(other.port)) &&
          error.message.includes("--listen"),
      );
    } finally {
      await other.close();
    }
  });

  it("responds to probes while another client holds hundreds of idle connections", async () => {
    const server = await serveHttp({
      listen: "127.0.0.1:0",
      name: "test",
      pages: { "/livez": () => healthPage() },
    });
    const idle = Array.from({ length: 200 }, () => connect(server.port, "127.0.0.1").resume());
    const closed = idle.slice(0, 136).map((socket) => once(socket, "close"));
    try {
      await Promise.all(idle.map((socket) => once(socket, "connect")));
      for (let probe = 0; probe < 3; probe++)
        assert.equal(await httpGet(`http://127.0.0.1:${server.port}/livez`), "200 ok\n");
      await Promise.all(closed);
    } finally {
      for (const socket of idle) socket.destroy();
      await server.close();
    }
  });

  it("parses listen addresses", () => {
    assert.deepEqual(parseListen(":1107"), { host: undefined, port: 1107 });
    assert.deepEqual(parseListen("127.0.0.1:80"), { host: "127.0.0.1", port: 80 });
    assert.deepEqual(parseListen("[::1]:80"), { host: "::1", port: 80 });
    for (const bad of ["1107", "::1:80", ":99999", "a b", "host:"])
      assert.throws(() => parseListen(bad), ListenError, bad);
  });
});

/**
 * Avoids `fetch`, whose connections outlive the test and have timers that other tests' mocks would disturb.
 */
function httpGet(url: string): Promise<string> {
  return new Promise((resolve, reject) => {
    request(url, { agent: false }, (response) => {
      let body = "";
      response.setEncoding("utf8");
      response.on("data", (text: string) => {
        body += text;
      });
      response.on("end", () => resolve(`${response.statusCode} ${body}`));
    }).on("error", reject);
  });
}
