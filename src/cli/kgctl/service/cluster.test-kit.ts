/** An embedded API server with multi-cluster Services, on which a test plays the controller. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { PEER_CRD } from "../../../api/index.ts";
import {
  derivedServiceName,
  MCS_GROUP,
  SERVICE_LABELS,
  serviceExportCRD,
  serviceImportCRD,
} from "../../../clustermesh/index.ts";
import { type Access, type JsonMap, startApiServer } from "../../../lab/control-plane/fake/index.ts";
import { capturedIo } from "../../framework/io.test-kit.ts";
import { runKgctl } from "../index.ts";

const MCS = `${MCS_GROUP}/v1beta1`;
export const CREATED_AT = "2026-01-02T03:04:05Z";

export function condition(type: string, status: string, reason: string, message = "") {
  return { type, status, reason, message, lastTransitionTime: CREATED_AT };
}

export const EXPORTED = [condition("Valid", "True", "Valid"), condition("Ready", "True", "Exported")];

/** The context's namespace is `shop`. A name is `NAME` in that namespace, or `NAMESPACE/NAME`. */
export async function startCluster(test: TestContext, { crds = true } = {}) {
  const hooks = { authorize: (_access: Access) => true };
  const api = await startApiServer({
    authorizer: (access) => hooks.authorize(access),
    now: () => Date.parse(CREATED_AT),
  });
  const put = (object: object) => api.put(JSON.parse(JSON.stringify(object)) as JsonMap);
  for (const name of ["shop", "data"]) put({ apiVersion: "v1", kind: "Namespace", metadata: { name } });
  put(PEER_CRD);
  if (crds) for (const crd of [serviceExportCRD(), serviceImportCRD()]) put(crd);

  const folder = mkdtempSync(join(tmpdir(), "kilomesh-service-"));
  const kubeconfig = join(folder, "config");
  const clusters = [{ name: "x", cluster: { server: api.url } }];
  const contexts = [{ name: "x", context: { cluster: "x", namespace: "shop" } }];
  writeFileSync(kubeconfig, JSON.stringify({ "current-context": "x", clusters, contexts }));
  test.after(async () => {
    await api.close();
    rmSync(folder, { recursive: true });
  });

  const metadataOf = (id: string) => {
    const [name = "", namespace = "shop"] = id.split("/").reverse();
    return { namespace, name };
  };
  const ports = [{ name: "http", protocol: "TCP", port: 80 }];
  return {
    api,
    kubeconfig,
    hooks,
    put,
    exports: () => api.list(MCS, "ServiceExport").map(({ metadata }) => metadata.name),
    putService: (id: string, spec: object = { ports }) =>
      put({ apiVersion: "v1", kind: "Service", metadata: metadataOf(id), spec }),
    putExport: (id: string, conditions: readonly object[] = EXPORTED) =>
      put({ apiVersion: MCS, kind: "ServiceExport", metadata: metadataOf(id), status: { conditions } }),
    /** @param endpoints the addresses by exporting cluster; those with a leading `!` are not ready */
    putImport(
      id: string,
      endpoints: Readonly<Record<string, readonly string[]>>,
      { spec = {}, ready = condition("Ready", "True", "Ready"), managed = true } = {},
    ) {
      const { namespace, name } = metadataOf(id);
      const labels = managed ? { [SERVICE_LABELS.mesh]: "m" } : {};
      put({
        apiVersion: MCS,
        kind: "ServiceImport",
        metadata: { namespace, name, labels },
        spec: { type: "ClusterSetIP", ips: ["10.96.0.9"], ports, ...spec },
        status: { clusters: Object.keys(endpoints).map((cluster) => ({ cluster })), conditions: [ready] },
      });
      for (const [cluster, addresses] of Object.entries(endpoints))
        for (const addressType of ["IPv4", "IPv6"])
          put({
            apiVersion: "discovery.k8s.io/v1",
            kind: "EndpointSlice",
            metadata: {
              namespace,
              name: `${derivedServiceName(name)}-${cluster}-${addressType.toLowerCase()}`,
              labels: {
                ...labels,
                [SERVICE_LABELS.importName]: name,
                [SERVICE_LABELS.sourceCluster]: cluster,
              },
            },
            addressType,
            endpoints: addresses
              .filter((address) => address.includes(":") === (addressType === "IPv6"))
              .map((address) => ({
                addresses: [address.replace("!", "")],
                conditions: { ready: !address.startsWith("!") },
              })),
          });
    },
    removeImport: (id: string) => api.delete({ apiVersion: MCS, kind: "ServiceImport", ...metadataOf(id) }),
    /** The flag that selects this cluster goes after the first two words. */
    async kgctl(line: string) {
      const { io, output } = capturedIo();
      const words = line.split(" ");
      words.splice(2, 0, `--kubeconfig=${kubeconfig}`);
      const code = await runKgctl(words, io);
      return { code, stdout: output.stdout, stderr: output.stderr };
    },
  };
}

export type TestCluster = Awaited<ReturnType<typeof startCluster>>;

/** One Service in each state. */
export function putSamples({ putExport, putImport }: TestCluster): void {
  const one = { east: ["10.1.0.5"] };
  putExport("web");
  putImport(
    "web",
    { east: ["10.1.0.1", "10.1.0.2", "fd00:1::1", "fd00:1::2", "!10.1.0.3"], west: ["10.2.0.1"] },
    { spec: { ips: ["10.96.0.8", "fd00:96::8"] } },
  );
  putImport("data/db", one, { spec: { type: "Headless", ips: [] } });
  putExport("cart", [...EXPORTED, condition("Conflict", "True", "PortConflict", "port http differs")]);
  putImport("cart", one);
  putExport("gone", [condition("Valid", "False", "NoService", "the Service does not exist")]);
  putExport("new", []);
  putImport("idle", { west: ["!10.2.0.2"] });
  putImport("mail", one, {
    ready: condition("Ready", "True", "EndpointsNotAccepted", "west is not accepted"),
  });
  putImport("pay", one, {
    spec: { ips: [] },
    ready: condition("Ready", "False", "NameCollision", "\x1b[2Jtaken"),
  });
  putImport("queue", one, { spec: { ips: [] } });
  putImport("theirs", one, { managed: false });
}
