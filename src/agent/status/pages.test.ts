import assert from "node:assert/strict";
import { get } from "node:http";
import { text } from "node:stream/consumers";
import { describe, it } from "node:test";
import { type AgentStatus, agentStatus } from "../../status/index.ts";
import { serveHttp } from "../../telemetry/index.ts";
import { createAgentMetrics } from "./metrics.ts";
import { agentPages } from "./pages.ts";

const STATUS = agentStatus(
  {
    node: "a1",
    agentVersion: "1.0.0",
    reconcile: { result: "applied", failures: ["no route"], kernelCalls: 3 },
  },
  0,
);

function request(path: string, remoteAddress: string | undefined, status: AgentStatus | undefined) {
  return agentPages(() => status, createAgentMetrics())[path]?.({ remoteAddress }) ?? assert.fail(path);
}

describe("the agent's HTTP routes", () => {
  it("serve the status as JSON over loopback", async (context) => {
    const pages = agentPages(() => STATUS, createAgentMetrics());
    const server = await serveHttp({ listen: "127.0.0.1:0", name: "agent", pages });
    context.after(() => server.close());
    const [type, body] = await new Promise<[string | undefined, Promise<string>]>((resolve, reject) => {
      get(`http://127.0.0.1:${server.port}/status`, (response) =>
        resolve([response.headers["content-type"], text(response)]),
      ).on("error", reject);
    });
    assert.equal(type, "application/json");
    assert.deepEqual(JSON.parse(await body), {
      version: 1,
      node: "a1",
      agentVersion: "1.0.0",
      updatedAt: "1970-01-01T00:00:00.000Z",
      notReady: ["apply: no route"],
      reconcile: { result: "applied", failures: ["no route"], kernelCalls: 3 },
    });
  });

  it("serve the status to IPv4 and IPv6 loopback clients", () => {
    for (const address of ["127.0.0.1", "127.8.9.10", "::1", "::ffff:127.0.0.1"]) {
      assert.equal(request("/status", address, STATUS).status, 200, address);
    }
  });

  it("refuse the status to every other client", () => {
    for (const address of ["10.0.0.127", "::ffff:10.0.0.1", "127::1", "fd00::1", "::10", undefined]) {
      const { status, body } = request("/status", address, STATUS);
      assert.equal(status, 403, address);
      assert.doesNotMatch(body, /a1/);
    }
  });

  it("serve readiness to any client", () => {
    for (const path of ["/health", "/healthz", "/readyz"]) {
      const { status, body } = request(path, "10.0.0.1", STATUS);
      assert.deepEqual([status, body], [503, "not ready\napply: no route\n"]);
    }
  });

  it("are live but not ready while the agent is starting", () => {
    const codes = ["/livez", "/readyz", "/status"].map((path) => request(path, "::1", undefined).status);
    assert.deepEqual(codes, [200, 503, 503]);
  });
});
