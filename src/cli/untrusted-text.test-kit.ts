/** A cluster with every kind of object that commands show, and an API server that adds text to their fields. */
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { MCS_GROUP } from "../clustermesh/index.ts";
import { key } from "../mesh/fixtures.test-kit.ts";
import { DEFAULT_CILIUM_OPTIONS } from "../meshmesh/model/index.ts";
import { peer } from "../meshmesh/records/records.test-kit.ts";
import { base64, gossipKey } from "./kgctl/meshmesh/installation.test-kit.ts";
import { condition } from "./kgctl/service/cluster.test-kit.ts";
import { sampleMesh } from "./kgctl/showconf/mesh.test-kit.ts";

/** Appends `text` to the strings in the fields of this name, at any depth, and also inside JSON in a string. */
export function withText(value: unknown, field: string, text: string, name = ""): unknown {
  if (typeof value === "string" && name.endsWith(".json"))
    return JSON.stringify(withText(JSON.parse(value), field, text));
  if (typeof value === "string") return name === field ? value + text : value;
  if (Array.isArray(value)) return value.map((item) => withText(item, field, text, name));
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([each, part]) => [each, withText(part, field, text, each)]),
  );
}

/** The names of the fields that `withText` can change. */
export function fieldNames(value: unknown, name = ""): string[] {
  if (typeof value === "string") return name.endsWith(".json") ? fieldNames(JSON.parse(value)) : [name];
  const parts = Object.entries(value ?? {});
  return [...new Set(parts.flatMap(([each, part]) => fieldNames(part, Array.isArray(value) ? name : each)))];
}

const object = (apiVersion: string, kind: string, name: string, fields: object = {}) => ({
  apiVersion,
  kind,
  ...fields,
  metadata: { name, resourceVersion: "1", ...(fields as { metadata?: object }).metadata },
});

export function meshObjects() {
  const { nodes, peers } = sampleMesh({}, Math.floor(Date.now() / 1_000));
  const entry = (name: string, network: string) => ({
    name,
    allowedNetworks: [network],
    ...(name === "a" ? { local: true } : { kubeconfigSecretRef: { name: "b", key: "kubeconfig" } }),
  });
  const failed = [
    condition("Ready", "False", "Failed", "why"),
    condition("Reachable", "False", "Down", "why"),
  ];
  const problems = [{ reason: "Skipped", count: 1, message: "why" }];
  return [
    ...nodes.map((node) => object("v1", "Node", node.metadata.name, node)),
    ...peers.map((each) => object("kilo.squat.ai/v1alpha1", "Peer", each.metadata.name, each)),
    object("kilo.squat.ai/v1alpha1", "Peer", "twin", {
      spec: { publicKey: key(81), allowedIPs: ["10.5.0.9/32"] },
    }),
    object("kilo.squat.ai/v1alpha1", "ClusterMesh", "clusters", {
      metadata: { namespace: "kilo-system", uid: "1" },
      spec: { clusters: [entry("a", "10.244.0.0/16"), entry("b", "10.245.0.0/16")] },
      status: {
        conditions: failed,
        clusters: [
          { name: "b", conditions: failed, problems, targets: [{ name: "a", peers: 1, error: "why" }] },
        ],
      },
    }),
  ];
}

function otherObjects() {
  const daemonSet = (name: string, container: string, args: readonly string[]) =>
    object("apps/v1", "DaemonSet", name, {
      metadata: { namespace: "kube-system", uid: name },
      spec: {
        selector: { matchLabels: { app: name } },
        template: { spec: { containers: [{ name: container, image: container, args }] } },
      },
    });
  const own = peer("a", 1).record;
  const status = {
    version: "1.0.0",
    key: own.key,
    record: own,
    phase: "accepted",
    delivered: true,
    options: DEFAULT_CILIUM_OPTIONS,
    clusters: [peer("b", 2, { reachable: false, link: { ok: false, failedAt: "tcp", reason: "why" } })],
    orphans: ["c"],
    problems: [{ code: "version-skew", severity: "warning", cluster: "b", message: "why", fix: "how" }],
  };
  const conditions = [condition("Ready", "False", "Failed", "why")];
  const inDefault = { namespace: "default" };
  const ports = [{ name: "http", protocol: "TCP", port: 80 }];
  return [
    daemonSet("kilomesh", "kg", ["--topology-label=topology.kubernetes.io/region"]),
    daemonSet("kilo", "kilo", ["--interface=kilo0"]),
    object("v1", "Pod", "agent", {
      metadata: { namespace: "kube-system", ownerReferences: [{ kind: "DaemonSet", uid: "kilomesh" }] },
      spec: { nodeName: "east-1", containers: [] },
      status: { phase: "Pending" },
    }),
    object("v1", "Secret", "b", {
      metadata: { annotations: { "kilomesh.io/rejoin": "kgctl clustermesh join --context a --context b" } },
    }),
    object("v1", "ConfigMap", "coredns", {
      data: { Corefile: ".:53 {\n kubernetes cluster.local in-addr.arpa" },
    }),
    object("v1", "ConfigMap", "meshmesh-status", { data: { "status.json": JSON.stringify(status) } }),
    object("coordination.k8s.io/v1", "Lease", "meshmesh", {
      spec: { holderIdentity: "pod", leaseDurationSeconds: 3600, renewTime: new Date().toISOString() },
    }),
    ...["state", "requests"].map((name) => object("v1", "ConfigMap", `meshmesh-${name}`)),
    object("v1", "Secret", "meshmesh-identity"),
    object("v1", "Secret", "meshmesh-keys", { data: { keys: base64(`${gossipKey(1)}\n`) } }),
    object("v1", "Service", "web", { metadata: inDefault, spec: { ports } }),
    object(`${MCS_GROUP}/v1beta1`, "ServiceExport", "web", { metadata: inDefault, status: { conditions } }),
    object(`${MCS_GROUP}/v1beta1`, "ServiceImport", "web", {
      metadata: inDefault,
      spec: { type: "ClusterSetIP", ips: ["10.96.0.9"], ports },
      status: { clusters: [{ cluster: "b" }], conditions },
    }),
  ];
}

/** Serves the contexts `a`, `b` and `c` on loopback. It accepts every write, but stores none. */
export async function startServer() {
  const objects = [...meshObjects(), ...otherObjects()];
  const state = {
    /** Changes each object before it is sent. */
    change: (value: unknown) => value,
    /** If set, every request fails with this message. */
    failure: undefined as string | undefined,
    /** The objects that were sent. */
    sent: new Set<unknown>(),
  };
  const server = createServer(async (request, response) => {
    const path = /^\/(\w)\/apis?(?:\/[^/]+)?\/v1\w*(?:\/namespaces\/[^/]+(?=\/))?\/(\w+)\/?([^?]*)/;
    const [, cluster, plural = "", name = ""] = path.exec(request.url ?? "") ?? [];
    const body = await json(request).catch(() => ({}));
    const found = objects.filter(
      ({ kind, metadata }) =>
        plural.replace(/(?<=sh)es$|s$/, "") === kind.toLowerCase() && ["", metadata.name].includes(name),
    );
    for (const each of found) state.sent.add(each);
    const items = found.map(state.change);
    const reply = (code: number, value: unknown) => response.writeHead(code).end(JSON.stringify(value));
    const fail = (code: number, reason: string, message: string) =>
      reply(code, { kind: "Status", code, reason, message });
    if (state.failure !== undefined) fail(422, "Invalid", state.failure);
    else if (request.method !== "GET") reply(200, items[0] !== undefined && name !== "" ? items[0] : body);
    else if (plural === "namespaces") reply(200, { metadata: { name, uid: cluster } });
    else if (name === "") reply(200, { metadata: { resourceVersion: "1" }, items });
    else if (items.length > 0) reply(200, items[0]);
    else fail(404, "NotFound", "not found");
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const config = {
    "current-context": "a",
    clusters: ["a", "b", "c"].map((name) => ({
      name,
      cluster: { server: `http://127.0.0.1:${port}/${name}` },
    })),
    contexts: ["a", "b", "c"].map((name) => ({ name, context: { cluster: name, namespace: "default" } })),
  };
  const folder = mkdtempSync(join(tmpdir(), "kilomesh-text-"));
  const kubeconfig = join(folder, "config");
  writeFileSync(kubeconfig, JSON.stringify(config));
  return {
    state,
    config,
    kubeconfig,
    close() {
      server.close();
      rmSync(folder, { recursive: true });
    },
  };
}
