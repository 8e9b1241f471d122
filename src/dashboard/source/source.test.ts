/** The source against the embedded API server, and a kubelet that answers for the agents. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it, type TestContext } from "node:test";
import { WebSocketServer } from "ws";
import { PEER_CRD } from "../../api/index.ts";
import { SELECTION } from "../../inspection/selection.test-kit.ts";
import { createKubeClient } from "../../kube/index.ts";
import { startApiServer } from "../../lab/control-plane/fake/index.ts";
import { K1, twoLocations } from "../../mesh/fixtures.test-kit.ts";
import { DEFAULT_CILIUM_OPTIONS, STATUS } from "../../meshmesh/model/index.ts";
import { peer } from "../../meshmesh/records/records.test-kit.ts";
import { InputError } from "../../runtime/index.ts";
import { report, tunnelTo } from "../../status/cluster/fixtures.test-kit.ts";
import type { Sections } from "../api/index.ts";
import { startSource } from "./index.ts";

const namespace = "kube-system";

const DAEMON_SET = {
  apiVersion: "apps/v1",
  kind: "DaemonSet",
  metadata: { name: "kilomesh", namespace },
  spec: { selector: { matchLabels: { app: "kg" } } },
};

function pod(node: string, name = node) {
  const metadata = { name, namespace, labels: { app: "kg" } };
  return { apiVersion: "v1", kind: "Pod", metadata, spec: { nodeName: node }, status: { phase: "Running" } };
}

function mesh() {
  const seen = { lastSeen: Math.floor(Date.now() / 1_000) };
  const nodes = twoLocations({ a1: seen, a2: seen, b1: seen });
  const objects = nodes.flatMap((node) => [
    { apiVersion: "v1", kind: "Node", ...node },
    pod(node.metadata.name),
  ]);
  return [PEER_CRD, DAEMON_SET, ...objects];
}

/** A pod's version is its name. The agent of `a2` quotes a key. */
function respond(podName: string, request: string): object {
  const node = podName.slice(0, 2);
  const other = node === "a1" ? "b1" : "a1";
  const small = { size: 84, sent: 1, received: 1, rttMs: 12 };
  if (request.startsWith("POST"))
    return { node, omitted: 0, results: [{ path: "tunnel", node: other, address: "10.4.0.1", small }] };
  const notReady = node === "a2" ? [`apply: cannot add the peer ${K1}`] : [];
  return {
    ...report(node, { now: Date.now(), tunnels: [tunnelTo(other)] }),
    agentVersion: podName,
    notReady,
  };
}

async function start(t: TestContext, objects: readonly object[], denied = /^$/) {
  const folder = mkdtempSync(join(tmpdir(), "kilomesh-source."));
  const kubeletSocket = join(folder, "kubelet.sock");
  const kubelet = createServer().listen(kubeletSocket);
  const silent = new Set<string>();
  const requests: string[] = [];
  new WebSocketServer({ server: kubelet }).on("connection", (socket, { url = "" }) => {
    const [, podName = ""] = /([^/]+)\?/.exec(url) ?? [];
    requests.push(podName);
    for (const channel of [0, 1]) socket.send(Buffer.of(channel, 0x53, 0x04));
    socket.once("message", (message: Buffer) => {
      const body = JSON.stringify(respond(podName, message.subarray(1).toString()));
      if (silent.has(podName)) socket.terminate();
      else socket.send(Buffer.from(`\0HTTP/1.1 200 OK\r\nContent-Length: ${body.length}\r\n\r\n${body}`));
    });
  });
  await once(kubelet, "listening");
  const api = await startApiServer({
    kubeletSocket,
    objects: JSON.parse(JSON.stringify(objects)),
    authorizer: ({ verb, resource }) => !denied.test(`${verb} ${resource}`),
  });
  const config = { server: api.url, source: "kubeconfig, context prod", credentials: () => ({}) };
  const client = createKubeClient({ config });
  const source = await startSource(client, SELECTION);
  t.after(async () => {
    await source.stop();
    client.close();
    await api.close();
    kubelet.close();
    rmSync(folder, { recursive: true });
  });
  /** Subscribes until the sections pass the test. */
  const until = (test: (sections: Sections) => unknown) =>
    new Promise<Sections>((resolve) => {
      let sections = {} as Sections;
      const unsubscribe = source.subscribe((change) => {
        sections = { ...sections, ...change };
        if (!test(sections)) return;
        queueMicrotask(() => unsubscribe());
        resolve(sections);
      });
    });
  return { api, source, silent, requests, until };
}

const nodeOf = ({ status }: Sections, node: string) => status.value?.nodes.find(({ name }) => name === node);

describe("the dashboard's source", { concurrency: true, timeout: 60_000 }, () => {
  it("shows the topology first, then answers, findings and round-trip times, without keys", async (t) => {
    const { source, requests, until } = await start(t, mesh());
    const first = await until(({ status }) => status.value);
    assert.deepEqual([first.cluster, first.status.value?.summary.agents.unknown, requests], ["prod", 3, []]);
    const sections = await until(
      ({ doctor, status }) =>
        doctor.value &&
        status.value?.tunnels?.[0]?.ends[0].rttMs === 12 &&
        status.value.summary.agents.unknown === 0,
    );
    for (const section of [sections.status, sections.doctor])
      assert.match(JSON.stringify(section), /cannot add the peer \[redacted\]/);
    assert.ok(!JSON.stringify(sections).includes(K1));
    const tunnels = await source.tunnels({ of: "node/a2" });
    assert.deepEqual(
      tunnels.map(({ ends }) => ends.map(({ name }) => name)),
      [["a1", "b1"]],
    );
    for (const of of ["node/x", "a1", `peer/${K1}`])
      await assert.rejects(
        source.tunnels({ of }),
        (error) => error instanceof InputError && !error.message.includes(K1),
      );
  });

  it("marks a silent agent as stale, and follows its replaced pod", async (t) => {
    const { api, silent, until } = await start(t, mesh());
    await until((sections) => nodeOf(sections, "b1")?.agent.state === "ready");
    silent.add("b1");
    const stale = await until((sections) => nodeOf(sections, "b1")?.staleSeconds);
    assert.equal(stale.status.value?.tunnels?.[0]?.ends[1].state, "unknown");
    api.delete({ apiVersion: "v1", kind: "Pod", namespace, name: "b1" });
    api.put(pod("b1", "b1-next"));
    await until((sections) => JSON.stringify(nodeOf(sections, "b1")?.agent).includes("b1-next"));
  });

  it("keeps the last status while the API server is away, and recovers", async (t) => {
    const { api, until } = await start(t, mesh());
    await until(({ status }) => status.value?.summary.agents.unknown === 0);
    await api.pause();
    const { status } = await until((sections) => sections.status.error && sections.doctor.error);
    assert.equal(status.value?.nodes.length, 3);
    api.delete({ apiVersion: "v1", kind: "Node", name: "b1" });
    await api.resume();
    await until(({ status }) => status.error === undefined && status.value?.nodes.length === 2);
    await until(({ doctor }) => doctor.error === undefined && doctor.value);
  });

  it("shows the topology to a user who may read nothing else", async (t) => {
    const { until } = await start(t, mesh(), /pods|configmaps/);
    const sections = await until((each) => each.doctor.value && each.members.error);
    assert.match(JSON.stringify(nodeOf(sections, "a1")?.agent), /"reason":"forbidden"/);
    assert.equal(sections.status.error, undefined);
  });

  it("shows the members of a cluster that has only meshmesh", async (t) => {
    const { record } = peer("a", 1);
    const clusters = [peer("b", 2, { link: { ok: false, failedAt: "tls", reason: "" } })];
    const published = { key: record.key, record, phase: "accepted", clusters, orphans: [], problems: [] };
    const data = { [STATUS.key]: JSON.stringify({ ...published, options: DEFAULT_CILIUM_OPTIONS }) };
    const { until } = await start(t, [
      { apiVersion: "v1", kind: "ConfigMap", metadata: { name: STATUS.name, namespace }, data },
    ]);
    const { members } = await until(
      (each) => each.status.absent && each.doctor.absent && each.services.absent && each.members.value,
    );
    assert.deepEqual(
      members.value?.map(({ name, isLocal, link }) => [name, isLocal, link]),
      [
        ["a", true, undefined],
        ["b", false, "fails at tls"],
      ],
    );
    assert.match(members.error ?? "", /no meshmesh pod runs/);
    assert.ok(!JSON.stringify(members).includes(record.key.slice(0, 8)));
  });
});
