import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import {
  CLIENT,
  INTERMEDIATE_CA,
  SERVER_OF_INTERMEDIATE,
  SIBLING_CA,
  TEST_CA,
} from "../certificates.test-kit.ts";
import { KubeError, ProtocolError, StatusError, TlsError, UnreachableError } from "../errors.ts";
import { LEASES, NODES, PEERS } from "../resources.ts";
import { clientHarness, NODE, rejects } from "./client.test-kit.ts";
import { sendJson, sendStatus } from "./scripted-server.test-kit.ts";

describe("client requests", () => {
  const { serve, connect, defer } = clientHarness();

  it("use the right method, path and content type for each verb", async () => {
    const server = await serve((_request, response) => sendJson(response, 200, NODE));
    const client = connect(server);
    const options = { namespace: "kube-system" };
    await client.get(NODES, "a");
    await client.create(LEASES, { metadata: { name: "l" }, spec: { holderIdentity: "me" } }, options);
    await client.patch(NODES, "a/b", { metadata: {} }, { kind: "strategic" });
    await client.patch(PEERS, "p", [{ op: "test", path: "/x", value: 1 }], { kind: "json" });
    await client.patch(PEERS, "p", { spec: {} }, { kind: "apply", force: true, fieldManager: "kg" });
    await client.patchStatus(NODES, "a", { status: {} }, { kind: "merge" });
    await client.delete(PEERS, "p");
    await client.delete(LEASES, "l", { ...options, uid: "u" });
    assert.deepEqual(
      server.requests.map(({ method, path, query }) => `${method} ${path} ${query}`.trim()),
      [
        "GET /api/v1/nodes/a",
        "POST /apis/coordination.k8s.io/v1/namespaces/kube-system/leases fieldManager=kilomesh",
        "PATCH /api/v1/nodes/a%2Fb fieldManager=kilomesh",
        "PATCH /apis/kilo.squat.ai/v1alpha1/peers/p fieldManager=kilomesh",
        "PATCH /apis/kilo.squat.ai/v1alpha1/peers/p fieldManager=kg&force=true",
        "PATCH /api/v1/nodes/a/status fieldManager=kilomesh",
        "DELETE /apis/kilo.squat.ai/v1alpha1/peers/p",
        "DELETE /apis/coordination.k8s.io/v1/namespaces/kube-system/leases/l",
      ],
    );
    assert.deepEqual(
      server.requests.slice(2, 6).map((request) => request.headers["content-type"]),
      [
        "application/strategic-merge-patch+json",
        "application/json-patch+json",
        "application/apply-patch+yaml",
        "application/merge-patch+json",
      ],
    );
    assert.deepEqual(JSON.parse(server.requests[1]?.body ?? ""), {
      metadata: { name: "l" },
      spec: { holderIdentity: "me" },
      apiVersion: "coordination.k8s.io/v1",
      kind: "Lease",
    });
    assert.deepEqual(JSON.parse(server.requests[7]?.body ?? "").preconditions, { uid: "u" });
    assert.equal(server.connections, 1, "all requests reuse one connection");
  });

  it("create a service account token and return its expiration time", async () => {
    const status = { token: "t", expirationTimestamp: "2026-01-01T00:00:00Z" };
    const server = await serve((_request, response) => sendJson(response, 201, { status }));
    const client = connect(server);
    const issued = await client.requestToken("hub", { namespace: "kube-system", seconds: 3_600 });
    assert.deepEqual(issued, { token: "t", expiresAt: 1_767_225_600 });
    const [request] = server.requests;
    assert.equal(request?.path, "/api/v1/namespaces/kube-system/serviceaccounts/hub/token");
    assert.deepEqual(JSON.parse(request?.body ?? "").spec, { expirationSeconds: 3_600 });
  });

  it("reject a TokenRequest response without a token", async () => {
    const server = await serve((_request, response) => sendJson(response, 201, { status: {} }));
    const asked = connect(server).requestToken("hub", { namespace: "n", seconds: 600 });
    await rejects(asked, ProtocolError, "NoToken", ["create token of ServiceAccount n/hub"]);
  });

  it("list page by page and return the resource version of the first page", async () => {
    const server = await serve((request, response) => {
      const isFirst = request.query.get("continue") === null;
      const metadata = isFirst ? { resourceVersion: "7", continue: "next" } : { resourceVersion: "8" };
      sendJson(response, 200, { metadata, items: [{ metadata: { name: isFirst ? "a" : "b" } }] });
    });
    const list = await connect(server).list(NODES, { limit: 1 });
    assert.deepEqual(
      list.items.map((item) => item.metadata.name),
      ["a", "b"],
    );
    assert.equal(list.resourceVersion, "7");
    assert.deepEqual(
      server.requests.map(({ query }) => query.toString()),
      ["limit=1", "limit=1&continue=next"],
    );
  });

  it("support a path in the server's address, plain HTTP and Unix sockets", async () => {
    const folder = mkdtempSync(join(tmpdir(), "kube-"));
    defer(() => rmSync(folder, { recursive: true }));
    const overTls = await serve((_request, response) => sendJson(response, 200, NODE));
    await connect({ url: `${overTls.url}/k8s/c1/` }).get(NODES, "a");
    assert.equal(overTls.requests[0]?.path, "/k8s/c1/api/v1/nodes/a");
    for (const options of [{ plain: true }, { path: join(folder, "api.sock") }]) {
      const server = await serve((_request, response) => sendJson(response, 200, NODE), options);
      assert.deepEqual(await connect(server).get(NODES, "a"), NODE);
    }
  });
});

describe("client credentials", () => {
  const { serve, connect } = clientHarness();

  it("a rotated token is sent with the next request", async () => {
    let token = "first";
    const server = await serve((_request, response) => sendJson(response, 200, NODE));
    const client = connect(server, { credentials: () => ({ ca: TEST_CA, token }) });
    await client.get(NODES, "a");
    token = "second";
    await client.get(NODES, "a");
    assert.deepEqual(
      server.requests.map((request) => request.headers.authorization),
      ["Bearer first", "Bearer second"],
    );
  });

  it("a client certificate is presented", async () => {
    const server = await serve((_request, response) => sendJson(response, 200, NODE), {
      requireClient: true,
    });
    const { certificate, key } = CLIENT;
    await connect(server, { credentials: () => ({ ca: TEST_CA, certificate, key }) }).get(NODES, "a");
    assert.equal(server.requests[0]?.clientName, "client");
  });

  it("a client certificate that appears later is presented on the next connection", async () => {
    const server = await serve((_request, response) => sendJson(response, 200, NODE), {
      requireClient: true,
    });
    let pair = {};
    const client = connect(server, { credentials: () => ({ ca: TEST_CA, ...pair }) });
    await assert.rejects(client.get(NODES, "a"));
    pair = { certificate: CLIENT.certificate, key: CLIENT.key };
    await client.get(NODES, "a");
    assert.equal(server.requests[0]?.clientName, "client");
  });

  it("an error from the configuration is passed on unchanged", async () => {
    const gone = new Error("cannot use the kubeconfig of Secret kilo/b: it is gone");
    const credentials = () => {
      throw gone;
    };
    await assert.rejects(connect({ url: "https://127.0.0.1:1" }, { credentials }).get(NODES, "a"), gone);
  });

  it("tls-server-name and insecure-skip-tls-verify are honoured", async () => {
    const server = await serve((_request, response) => sendJson(response, 200, NODE));
    await connect(server, { serverName: "kube.test" }).get(NODES, "a");
    await connect(server, { insecureSkipTlsVerify: true, credentials: () => ({}) }).get(NODES, "a");
    await assert.rejects(connect(server, { serverName: "other.test" }).get(NODES, "a"), TlsError);
  });

  it("an IP address as tls-server-name is checked against the certificate and not sent as SNI", async () => {
    const sent = new Set();
    const server = await serve(
      (_request, response) => {
        sent.add(Reflect.get(response.socket ?? {}, "servername"));
        sendJson(response, 200, NODE);
      },
      { identity: SERVER_OF_INTERMEDIATE },
    );
    const credentials = () => ({ ca: INTERMEDIATE_CA });
    for (const serverName of ["10.96.0.1", "fd00::1"]) {
      const client = connect(server, { serverName, credentials });
      assert.deepEqual(await client.get(NODES, "a"), NODE);
      await client.get(NODES, "a");
    }
    assert.equal(server.connections, 2, "each client reuses its connection");
    assert.deepEqual([...sent], [false]);
    const wrong = connect(server, { serverName: "10.96.0.2", credentials });
    await rejects(wrong.get(NODES, "a"), TlsError, "ERR_TLS_CERT_ALTNAME_INVALID", []);
  });

  it("an intermediate certificate works as the cluster CA, but only for certificates that it signed", async () => {
    for (const chain of ["", INTERMEDIATE_CA]) {
      const identity = { ...SERVER_OF_INTERMEDIATE, certificate: SERVER_OF_INTERMEDIATE.certificate + chain };
      const server = await serve((_request, response) => sendJson(response, 200, NODE), { identity });
      const get = (ca: string) => connect(server, { credentials: () => ({ ca }) }).get(NODES, "a");
      assert.deepEqual(await get(INTERMEDIATE_CA), NODE);
      await assert.rejects(get(SIBLING_CA), TlsError);
    }
  });
});

describe("client connections", () => {
  const { serve, connect } = clientHarness();

  it("closing the connections from a lost address ends their watches, and the next request reconnects", async () => {
    const server = await serve((request, response) => {
      if (request.query.get("watch") === null) sendJson(response, 200, NODE);
      else response.writeHead(200).write("\n");
    });
    const client = connect(server);
    await client.get(NODES, "a");
    let watch: Promise<void> = Promise.resolve();
    await new Promise<void>((resolve) => {
      const options = { resourceVersion: "1", timeoutSeconds: 60, onOpen: resolve, onEvent: () => {} };
      watch = client.watch(NODES, options);
    });
    client.closeConnectionsFrom(["127.0.0.2"]);
    await client.get(NODES, "a");
    const before = server.connections;
    client.closeConnectionsFrom(["127.0.0.1"]);
    await rejects(watch, ProtocolError, "CutOff", ["watch nodes"]);
    assert.deepEqual(await client.get(NODES, "a"), NODE);
    assert.equal(server.connections, before + 1);
  });

  it("a request that meets a closed connection is sent again", async () => {
    const server = await serve((_request, response) => sendJson(response, 200, NODE));
    const client = connect(server);
    await client.get(NODES, "a");
    server.handler = (_request, response) => {
      server.handler = (_again, later) => sendJson(later, 200, NODE);
      response.socket?.destroy();
    };
    assert.deepEqual(await client.get(NODES, "a"), NODE);
    assert.equal(server.connections, 2);
  });

  it("a create is not sent again, because the server may have processed it", async () => {
    const server = await serve((_request, response) => sendJson(response, 200, NODE));
    const client = connect(server);
    await client.get(NODES, "a");
    server.handler = (_request, response) => response.socket?.destroy();
    await assert.rejects(client.create(PEERS, NODE), UnreachableError);
    assert.equal(server.requests.length, 2);
  });

  it("a request is attempted three times if the server responds with Retry-After", async () => {
    const server = await serve((_request, response) => {
      response.setHeader("retry-after", "0");
      sendStatus(response, 429, "TooManyRequests", "slow down");
    });
    const client = connect(server);
    const error = await rejects(client.get(NODES, "a"), StatusError, "TooManyRequests", ["slow down"]);
    assert.equal(server.requests.length, 3);
    assert.equal((error as StatusError).retryAfterMs, 0);
  });

  it("an aborted request rejects with the abort reason before sending and before or after the headers", async () => {
    const server = await serve(() => {});
    const client = connect(server);
    const reason = new Error("enough");
    await assert.rejects(client.get(NODES, "a", { signal: AbortSignal.abort(reason) }), reason);
    for (const writeHead of [false, true]) {
      const abort = new AbortController();
      server.handler = (_request, response) => {
        if (writeHead) response.writeHead(200).write("{");
        setTimeout(() => abort.abort(reason), 20);
      };
      await assert.rejects(client.get(NODES, "a", { signal: abort.signal }), reason);
    }
  });

  it("a request times out after 30 s without a response", async () => {
    const clock = createFakeClock();
    let asked = () => {};
    const requestReceived = new Promise<void>((resolve) => {
      asked = resolve;
    });
    const server = await serve(() => asked());
    const client = connect(server, {}, { clock });
    const call = client.get(NODES, "a");
    call.catch(() => {});
    await requestReceived;
    await clock.advance(30_000);
    await rejects(call, UnreachableError, "ANSWER_TIMEOUT", ["no response from the API server"]);
    assert.deepEqual(clock.waiting, []);
  });

  it("a stalled response times out after 30 s, and no request leaves a timer behind", async () => {
    const clock = createFakeClock();
    const server = await serve((_request, response) => sendJson(response, 200, NODE));
    const client = connect(server, {}, { clock });
    await client.get(NODES, "a");
    assert.deepEqual(clock.waiting, []);
    server.handler = (_request, response) => response.writeHead(200).write("{");
    const call = client.get(NODES, "a");
    call.catch(() => {});
    while (clock.waiting.join() !== "30000") await clock.settle();
    await clock.advance(30_000);
    await rejects(call, ProtocolError, "Silent", ["the response stalled after"]);
    assert.deepEqual(clock.waiting, []);
  });

  it("a TLS handshake times out after 10 s", async () => {
    const clock = createFakeClock();
    const mute = net.createServer();
    await new Promise<void>((resolve) => mute.listen(0, "127.0.0.1", resolve));
    const connected = once(mute, "connection");
    const { port } = mute.address() as net.AddressInfo;
    const client = connect({ url: `https://127.0.0.1:${port}` }, {}, { clock });
    const call = client.get(NODES, "a");
    call.catch(() => {});
    const [socket] = await connected;
    await clock.advance(10_000);
    await rejects(call, UnreachableError, "CONNECT_TIMEOUT", ["no firewall blocks it"]);
    socket.destroy();
    mute.close();
  });

  it("close rejects the requests in progress", async () => {
    const server = await serve(() => client.close());
    const client = connect(server);
    await assert.rejects(client.get(NODES, "a"), KubeError);
  });
});
