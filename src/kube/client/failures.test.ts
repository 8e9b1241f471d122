import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { EXPIRED_SERVER, OTHER_CA, TEST_CA, UNTRUSTED_CLIENT } from "../certificates.test-kit.ts";
import { isConflict, KubeError, ProtocolError, StatusError, TlsError, UnreachableError } from "../errors.ts";
import { LEASES, NODES, PEERS, SECRETS } from "../resources.ts";
import { clientHarness, NODE, rejects } from "./client.test-kit.ts";
import { connectionError } from "./failures.ts";
import { sendJson, sendStatus, startScriptedServer } from "./scripted-server.test-kit.ts";

describe("client errors", () => {
  const { serve, connect } = clientHarness();

  it("report a refused connection", async () => {
    const server = await startScriptedServer(() => {});
    await server.close();
    await rejects(connect(server).list(NODES), UnreachableError, "ECONNREFUSED", [
      `cannot list nodes: no response from the API server ${server.url} (ECONNREFUSED)`,
      "check that it is running, that the address in kubeconfig k is correct",
    ]);
  });

  it("report a name that does not resolve", async () => {
    const client = connect({ url: "https://no-such-host.invalid" });
    await assert.rejects(client.get(NODES, "a"), /cannot get Node a: .*its name does not resolve/);
  });

  it("report a server certificate that is untrusted, expired or for other names", async () => {
    const server = await serve(() => {});
    const expired = await serve(() => {}, { identity: EXPIRED_SERVER });
    const unknown = connect(server, { credentials: () => ({ ca: OTHER_CA }) });
    await rejects(unknown.get(NODES, "a"), TlsError, /UNABLE_TO|SELF_SIGNED/, [
      "not signed by the CA of kubeconfig k",
    ]);
    await rejects(connect(expired).get(NODES, "a"), TlsError, "CERT_HAS_EXPIRED", ["machine's clock"]);
    const misnamed = connect(server, { serverName: "else.test" });
    await rejects(misnamed.get(NODES, "a"), TlsError, "ERR_TLS_CERT_ALTNAME_INVALID", ["tls-server-name"]);
  });

  it("report a rejected client certificate and a server without TLS", async () => {
    const server = await serve(() => {}, { requireClient: true });
    const { certificate, key } = UNTRUSTED_CLIENT;
    const untrusted = connect(server, { credentials: () => ({ ca: TEST_CA, certificate, key }) });
    await rejects(untrusted.get(NODES, "a"), KubeError, /./, ["the client certificate of kubeconfig k"]);
    const plain = await serve(() => {}, { plain: true });
    const wrong = connect({ url: plain.url.replace("http:", "https:") });
    await rejects(wrong.get(NODES, "a"), TlsError, /EPROTO|WRONG_VERSION/, ["does not use TLS"]);
  });

  it("name the credentials for a 401 and the missing permission for a 403", async () => {
    const server = await serve((_request, response) =>
      sendStatus(response, 401, "Unauthorized", "Unauthorized"),
    );
    const client = connect(server);
    await rejects(client.get(NODES, "a"), StatusError, "Unauthorized", [
      "cannot get Node a: 401",
      "token or client certificate of kubeconfig k is valid and has not expired",
    ]);
    server.handler = (_request, response) =>
      sendStatus(
        response,
        403,
        "Forbidden",
        'nodes is forbidden: User "x" cannot patch resource "nodes/status"',
      );
    await rejects(client.patchStatus(NODES, "a", {}, { kind: "merge" }), StatusError, "Forbidden", [
      "cannot patch status of Node a: 403 nodes is forbidden",
      'ClusterRole with apiGroups [""], resources ["nodes/status"], verbs ["patch"]',
    ]);
    await rejects(client.list(LEASES, { namespace: "x" }), StatusError, "Forbidden", [
      "cannot list leases in x",
      'Role in x with apiGroups ["coordination.k8s.io"], resources ["leases"], verbs ["list"]',
    ]);
  });

  it("do not suggest RBAC for an admission denial", async () => {
    const denial = 'nodes "b" is forbidden: node "a" is not allowed to modify node "b"';
    const server = await serve((_request, response) => sendStatus(response, 403, "Forbidden", denial));
    const error = await rejects(
      connect(server).patch(NODES, "b", {}, { kind: "merge" }),
      StatusError,
      "Forbidden",
      ["not a missing permission: an admission rule"],
    );
    assert.doesNotMatch(error.message, /RBAC/);
  });

  it("report a denial of system:anonymous as missing credentials", async () => {
    const denial = 'nodes is forbidden: User "system:anonymous" cannot list resource "nodes"';
    const server = await serve((_request, response) => sendStatus(response, 403, "Forbidden", denial));
    const error = await rejects(connect(server).list(NODES), StatusError, "Forbidden", [
      "received no credentials: check that kubeconfig k has a token or client certificate",
    ]);
    assert.doesNotMatch(error.message, /RBAC/);
  });

  it("name the CRD to install for a 404, and keep the server's reason for a 409", async () => {
    const server = await serve((_request, response) => response.writeHead(404).end("404 page not found\n"));
    const client = connect(server);
    await rejects(client.list(PEERS), StatusError, "NotFound", [
      "cannot list peers: 404 404 page not found (NotFound)",
      "install the CustomResourceDefinition peers.kilo.squat.ai",
    ]);
    server.handler = (_request, response) => sendStatus(response, 409, "AlreadyExists", "already exists");
    const error = await rejects(
      client.create(SECRETS, NODE, { namespace: "n" }),
      StatusError,
      "AlreadyExists",
      ["cannot create Secret n/a: 409 already exists"],
    );
    assert.ok(isConflict(error));
  });

  it("report a response that does not come from an API server", async () => {
    const server = await serve((_request, response) => response.writeHead(200).end("<html>"));
    const client = connect(server);
    await rejects(client.get(NODES, "a"), ProtocolError, "NotJson", [
      "check that the address is that of an API server",
    ]);
    await rejects(client.list(NODES), ProtocolError, "NotJson", ["cannot list nodes"]);
    server.handler = (_request, response) => sendJson(response, 200, null);
    await rejects(client.list(NODES), ProtocolError, "NotJson", ["not a list"]);
    server.handler = (_request, response) => response.writeHead(502).end("<b>Bad\n\n gateway</b>");
    await rejects(client.get(NODES, "a"), StatusError, "Http502", ["502 <b>Bad gateway</b>"]);
  });

  it("report a connection that is lost during the response", async () => {
    const server = await serve((_request, response) => {
      response.writeHead(200, { "content-length": "1000" });
      response.write("{", () => server.resetConnections());
    });
    await rejects(connect(server).get(NODES, "a"), ProtocolError, "CutOff", ["cannot get Node a"]);
  });
});

describe("connectionError", () => {
  const cases: [string, RegExp][] = [
    ["ENOTFOUND", /does not resolve/],
    ["EHOSTUNREACH", /no firewall blocks it/],
    ["ECONNRESET", /closed the connection/],
    ["UNABLE_TO_VERIFY_LEAF_SIGNATURE", /TLS .* not signed by the CA of k: set certificate-authority-data/],
    ["CERT_HAS_EXPIRED", /TLS .* expired: renew it/],
    ["CERT_NOT_YET_VALID", /TLS .* not valid yet/],
    ["ERR_SSL_SSLV3_ALERT_CERTIFICATE_EXPIRED", /TLS .* rejected the client certificate of k/],
    ["ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED", /TLS .* rejected the client certificate of k/],
    ["ERR_SSL_WRONG_VERSION_NUMBER", /TLS .* does not use TLS/],
    ["ERR_OSSL_SOMETHING", /TLS .* check the certificates and keys/],
  ];
  for (const [code, expected] of cases) {
    it(`explains ${code}`, () => {
      const cause = Object.assign(new Error("raw"), { code });
      const error = connectionError({ action: "list nodes", server: "https://s", source: "k" }, cause);
      assert.match(error.message, expected);
      assert.equal(error.code, code);
      assert.equal(error.cause, cause);
    });
  }

  it("uses the first error's code when several addresses fail", () => {
    const cause = new AggregateError([Object.assign(new Error("raw"), { code: "ECONNREFUSED" })]);
    assert.equal(connectionError({ action: "x", server: "s", source: "k" }, cause).code, "ECONNREFUSED");
    assert.equal(connectionError({ action: "x", server: "s", source: "k" }, "odd").code, "UNKNOWN");
  });
});
