/** Runs `kgctl meshmesh` against an in-memory API server on loopback. The tests play the part of the pod. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { CONFIG_MAPS, type KubeObject, StatusError } from "../../../kube/index.ts";
import { createMemoryServer } from "../../../kube/memory-server.test-kit.ts";
import { DEFAULT_CILIUM_OPTIONS, type MeshStatus } from "../../../meshmesh/model/index.ts";
import { peer } from "../../../meshmesh/records/records.test-kit.ts";
import { systemClock } from "../../../runtime/index.ts";
import { capturedIo } from "../../framework/io.test-kit.ts";
import { runKgctl } from "../index.ts";

export const base64 = (value: string) => Buffer.from(value).toString("base64");
export const gossipKey = (byte: number) => Buffer.alloc(32, byte).toString("base64");

/** A healthy installation in the cluster `a`, unless `changes` say otherwise. */
export async function startCluster(t: TestContext, changes: Partial<MeshStatus> = {}) {
  const memory = createMemoryServer(systemClock);
  const client = memory.client();
  const put = (plural: string, name: string, fields: object = {}) =>
    memory.objects.set(`${plural}/${name}`, {
      ...fields,
      metadata: { resourceVersion: "0", ...(fields as KubeObject).metadata, name },
    });
  const { record } = peer("a", 1);
  let status: MeshStatus = {
    version: "1.0.0",
    key: record.key,
    record,
    phase: "accepted",
    delivered: true,
    dryRun: false,
    options: DEFAULT_CILIUM_OPTIONS,
    clusters: [peer("b", 2), peer("c", 3)],
    orphans: [],
    problems: [],
  };
  const cluster = {
    memory,
    put,
    stdin: "",
    /** Called before each request, as `METHOD name`. It may throw a StatusError. */
    onRequest: (_request: string) => {},
    requests: () => memory.object(CONFIG_MAPS, "meshmesh-requests")?.data ?? {},
    publish(more: Partial<MeshStatus>) {
      status = { ...status, ...more };
      put("configmaps", "meshmesh-status", { data: { "status.json": JSON.stringify(status) } });
    },
    renewLease(secondsAgo: number) {
      const renewTime = new Date(Date.now() - secondsAgo * 1_000).toISOString();
      put("leases", "meshmesh", { spec: { holderIdentity: "pod-1", leaseDurationSeconds: 600, renewTime } });
    },
    async run(args: readonly string[]) {
      const { io, output } = capturedIo({ stdin: cluster.stdin });
      return { code: await runKgctl(args, io), output: output.all };
    },
    kubeconfig: join(mkdtempSync(join(tmpdir(), "kilomesh-kgctl-")), "config"),
    kgctl: (line: string) =>
      cluster.run(["meshmesh", ...line.split(" "), `--kubeconfig=${cluster.kubeconfig}`]),
  };
  cluster.publish(changes);
  cluster.renewLease(0);
  for (const name of ["meshmesh-state", "meshmesh-requests"]) put("configmaps", name);
  put("secrets", "meshmesh-identity");
  put("secrets", "meshmesh-keys", { data: { keys: base64(`${gossipKey(1)}\n`) } });

  const server = createServer(async (request, response) => {
    const [, plural = "", name = ""] =
      /v1\/(?:namespaces\/[^/]+\/)?(\w+)\/?([^?]*)/.exec(request.url ?? "") ?? [];
    const resource = { ...CONFIG_MAPS, plural };
    const body = JSON.parse((await text(request)) || "{}");
    try {
      cluster.onRequest(`${request.method} ${name}`);
      const reply =
        request.method === "POST"
          ? client.create(resource, body)
          : request.method === "PATCH"
            ? client.patch(resource, name, body, { kind: "merge" })
            : client.get(resource, name);
      response.end(JSON.stringify(await reply));
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      const failure = { kind: "Status", code: error.status, reason: error.code, message: error.message };
      response.writeHead(error.status).end(JSON.stringify(failure));
    }
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const clusters = [
    { name: "x", cluster: { server: `http://127.0.0.1:${(server.address() as AddressInfo).port}` } },
  ];
  const contexts = [{ name: "x", context: { cluster: "x" } }];
  writeFileSync(cluster.kubeconfig, JSON.stringify({ "current-context": "x", clusters, contexts }));
  t.after(() => {
    server.close();
    rmSync(join(cluster.kubeconfig, ".."), { recursive: true });
  });
  return cluster;
}

/** Asserts the exit code and the output. */
export async function expectResult(
  result: Promise<{ code: number; output: string }>,
  code: number,
  pattern: RegExp,
) {
  const actual = await result;
  assert.equal(actual.code, code, actual.output);
  assert.match(actual.output, pattern);
  return actual.output;
}
