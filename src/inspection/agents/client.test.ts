/** Requests to agents, through the embedded API server and a kubelet that misbehaves as its pod's name says. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { type WebSocket, WebSocketServer } from "ws";
import { createKubeClient, type KubeClient } from "../../kube/index.ts";
import { type ApiServer, type JsonMap, startApiServer } from "../../lab/control-plane/fake/index.ts";
import { report, tunnelTo } from "../../status/cluster/fixtures.test-kit.ts";
import { Agents } from "./client.ts";

const FLAGS = { namespace: "kube-system", daemonSet: "kilomesh" };
const LARGE = report("large", {
  tunnels: Array.from({ length: 5_000 }, (_, index) => tunnelTo(`n${index}`)),
});

function send(socket: WebSocket, channel: number, text: string): void {
  for (let at = 0; at < text.length; at += 32_768)
    socket.send(Buffer.concat([Buffer.of(channel), Buffer.from(text.slice(at, at + 32_768))]));
}

const respond = (status: number, body: string) => (socket: WebSocket) =>
  send(socket, 0, `HTTP/1.1 ${status} X\r\nContent-Length: ${body.length}\r\n\r\n${body}`);

/** By node: what happens when the request arrives, and the expected outcome. */
const CASES: Record<string, readonly [(socket: WebSocket) => void, RegExp]> = {
  large: [respond(200, JSON.stringify(LARGE)), /^ok$/],
  kilo: [respond(404, "404 page not found"), /^unsupported: .*Kilo's or of version 0\.1\.0 \(36eba79\)/],
  newer: [respond(200, '{"version":2}'), /^unsupported: .*upgrade kgctl/],
  starting: [respond(503, "start"), /^starting/],
  html: [respond(200, "<html>"), /^malformed: .*not JSON/],
  empty: [respond(200, "null"), /^malformed/],
  "wrong-type": [respond(200, JSON.stringify(report("a", { tunnels: [null as never] }))), /^malformed/],
  huge: [respond(200, " ".repeat(17 * 2 ** 20)), /^malformed: .*too large/],
  "not-http": [(socket) => send(socket, 0, "SSH-2.0\r\n"), /^malformed/],
  refused: [
    (socket) => send(socket, 1, "error forwarding: dial tcp4: connection refused"),
    /^unreachable: .*pod: connection refused$/,
  ],
  closed: [(socket) => socket.terminate(), /^unreachable/],
  "cut-off": [
    (socket) => {
      send(socket, 0, "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n{");
      socket.close();
    },
    /^unreachable/,
  ],
};

function pod(node: string, { name = node, phase = "Running", container = {} as JsonMap } = {}): JsonMap {
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, namespace: FLAGS.namespace, labels: { app: "kg" } },
    spec: { nodeName: node, containers: [container] },
    status: { phase },
  };
}

describe("Agents", () => {
  const folder = mkdtempSync(join(tmpdir(), "kilomesh-agents."));
  const kubelet = createServer();
  let api: ApiServer;
  let client: KubeClient;
  let denied = "";

  before(async () => {
    new WebSocketServer({ server: kubelet }).on("connection", (socket, request) => {
      for (const channel of [0, 1]) socket.send(Buffer.of(channel, 0x53, 0x04));
      socket.once("message", () => CASES[/([^/]+)\?/.exec(request.url ?? "")?.[1] ?? ""]?.[0](socket));
    });
    const kubeletSocket = join(folder, "kubelet.sock");
    await once(kubelet.listen(kubeletSocket), "listening");
    const daemonSet = {
      apiVersion: "apps/v1",
      kind: "DaemonSet",
      metadata: { name: FLAGS.daemonSet, namespace: FLAGS.namespace },
      spec: { selector: { matchLabels: { app: "kg" } } },
    };
    api = await startApiServer({
      kubeletSocket,
      authorizer: ({ resource, subresource }) => (subresource ?? resource) !== denied,
      objects: [
        daemonSet,
        ...[...Object.keys(CASES), "silent"].map((node) => pod(node)),
        pod("large", { name: "large-next", phase: "Pending" }),
        pod("pending", { phase: "Pending" }),
        pod("joined", { container: { args: ["--listen=[::]:2001"] } }),
        pod("split", { container: { command: ["kg", "--listen", ":2002"] } }),
        pod("named", {
          container: { args: ["--listen=$(AT)"], ports: [{ name: "metrics", containerPort: 2003 }] },
        }),
      ],
    });
    client = createKubeClient({ config: { server: api.url, source: "test", credentials: () => ({}) } });
  });

  after(async () => {
    client.close();
    await api.close();
    kubelet.close();
    rmSync(folder, { recursive: true });
  });

  async function outcome(node: string, flags = FLAGS, timeoutMs = 60_000): Promise<string> {
    const reply = await (await Agents.find(client, undefined, flags, { timeoutMs })).status(node);
    return reply.ok ? "ok" : `${reply.reason}: ${reply.message}`;
  }

  it("reads a response that spans many messages, from the pod that is running", async () => {
    const reply = await (await Agents.find(client, undefined, FLAGS)).status("large");
    assert.deepEqual(reply.ok && reply.value, LARGE);
  });

  for (const [node, [, expected]] of Object.entries(CASES))
    it(`classifies the response "${node}"`, async () => assert.match(await outcome(node), expected));

  it("gives up on a silent agent", async () => {
    assert.equal(await outcome("silent", FLAGS, 100), "timeout: no response within 0.1 s");
  });

  it("reports a missing DaemonSet or pod", async () => {
    assert.match(await outcome("large", { ...FLAGS, daemonSet: "other" }), /^no-pod: .*--daemonset/);
    assert.match(await outcome("absent"), /^no-pod/);
    assert.match(await outcome("pending"), /^pod-not-running/);
  });

  it("names the missing permission", async (context) => {
    context.after(() => (denied = ""));
    for (denied of ["daemonsets", "pods", "portforward"])
      assert.match(await outcome("large"), new RegExp(`^forbidden: .*${denied}`, "s"));
  });

  it("finds the port in the pod", async () => {
    const { pods } = await Agents.find(client, undefined, FLAGS);
    assert.deepEqual(
      ["large", "joined", "split", "named"].map((node) => pods.get(node)?.port),
      [1107, 2001, 2002, 2003],
    );
  });

  it("rejects when it is cancelled", async () => {
    const agents = await Agents.find(client, undefined, FLAGS, { signal: AbortSignal.timeout(200) });
    await assert.rejects(agents.status("silent"), { name: "TimeoutError" });
  });
});
