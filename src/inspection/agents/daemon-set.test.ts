import assert from "node:assert/strict";
import { describe, it, test } from "node:test";
import type { DaemonSetObject, KubeClient, PodObject } from "../../kube/index.ts";
import { healthPage, serveHttp } from "../../telemetry/index.ts";
import { cleanUpNodes, probeAgents } from "./daemon-set.ts";

function pod(nodeName: string, podIP?: string): PodObject {
  return { metadata: { name: `kg-${nodeName}` }, spec: { nodeName }, status: { podIP } };
}

test("probeAgents contacts each agent at its address and returns its reasons", async () => {
  const serve = (listen: string, reasons: readonly string[]) =>
    serveHttp({ listen, name: "agent", pages: { "/readyz": () => healthPage(reasons) } });
  const first = await serve("127.0.0.1:0", []);
  const { port } = first;
  const servers = [first, await serve(`127.0.0.2:${port}`, ["apply: no route", "node: missing"])];
  const pods = [pod("d"), pod("b", "127.0.0.2"), pod("c", "127.0.0.3"), pod("a", "127.0.0.1")];
  const daemonSet: DaemonSetObject = {
    metadata: { name: "kg" },
    spec: { selector: { matchLabels: { a: "1", b: "2" } } },
  };
  const client = {
    get: async () => daemonSet,
    list: async (_resource: unknown, { labelSelector }: { labelSelector: string }) => {
      assert.equal(labelSelector, "a=1,b=2");
      return { items: pods };
    },
  } as unknown as KubeClient;
  const answers = await probeAgents({ client, namespace: "n", name: "kg" }, port);
  await Promise.all(servers.map((server) => server.close()));
  assert.deepEqual(answers.slice(0, 2), [
    { node: "a", problem: undefined },
    { node: "b", problem: "not ready; apply: no route; node: missing" },
  ]);
  assert.match(answers[2]?.problem ?? "", /^no response from 127\.0\.0\.3:\d+: .*ECONNREFUSED/);
  assert.deepEqual(answers[3], { node: "d", problem: "its pod has not started" });
});

const AGENT = ["kg"];
const CLEANING = ["kg", "clean-up", "--wait"];

/** The nodes that are pending after an immediate timeout. */
function pending(status: object, pods: readonly { node: string; command: readonly string[] }[]) {
  const conditions = [{ type: "Ready", status: "True" }];
  const selector = { matchLabels: { app: "kg" } };
  const items = pods.map(({ node, command }) => ({
    metadata: { name: `kg-${node}` },
    spec: { nodeName: node, containers: [{ command }] },
    status: { conditions },
  }));
  const client = {
    patch: async () => ({}) as never,
    get: async () => ({ metadata: { name: "kg", generation: 2 }, spec: { selector }, status }) as never,
    list: async () => ({ items }) as never,
  };
  return cleanUpNodes({ client, namespace: "kube-system", name: "kg" }, -1, () => {});
}

describe("cleanUpNodes", () => {
  it("does not count old agents as clean while the DaemonSet controller is down", async () => {
    const status = { observedGeneration: 1, desiredNumberScheduled: 1, numberReady: 1 };
    assert.deepEqual(await pending(status, [{ node: "a", command: AGENT }]), ["a"]);
    assert.equal((await pending(status, [])).length, 1);
  });

  it("reports nodes whose new pod was not created", async () => {
    const status = { observedGeneration: 2, desiredNumberScheduled: 2, updatedNumberScheduled: 0 };
    assert.deepEqual(await pending(status, []), ["2 without a pod"]);
  });

  it("succeeds when every new pod is ready", async () => {
    const counts = { desiredNumberScheduled: 1, updatedNumberScheduled: 1, numberReady: 1 };
    assert.deepEqual(
      await pending({ observedGeneration: 2, ...counts }, [{ node: "a", command: CLEANING }]),
      [],
    );
  });
});
