/** Compares the rendered charts with the manifests in deploy/ and the golden files in test/golden/charts. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { describe, it } from "node:test";
import { MANIFESTS } from "./manifests.ts";
import { type Rendering, renderChart } from "./render.ts";

const UPDATE = "UPDATE_GOLDEN=1 node scripts/suites.mjs charts";

const MESH = { chart: "kilomesh", release: "kilomesh" };
const CLUSTERS = { chart: "clustermesh", release: "clustermesh", namespace: "kilo-system" };

const GOLDEN_FILES: Readonly<Record<string, Rendering>> = {
  "test/golden/charts/kilomesh.yaml": MESH,
  "test/golden/charts/kilomesh-everything.yaml": {
    ...MESH,
    release: "net",
    namespace: "mesh",
    values: {
      image: { repository: "registry.example/kg", tag: "2", pullPolicy: "Always" },
      imagePullSecrets: [{ name: "registry" }],
      "api.server": "https://192.0.2.1:6443",
      mesh: { granularity: "cross", port: 51821, mtu: 1380, interface: "wg-mesh" },
      "mesh.serviceCIDRs": ["10.96.0.0/12"],
      "mesh.internalCIDRs": ["10.0.0.0/8", "fd00::/8"],
      agent: {
        extraArgs: ["--prioritise-private-addresses"],
        maxUnavailable: 3,
        listenOnAllAddresses: false,
      },
      nodeSelector: { "kubernetes.io/os": "linux" },
      podAnnotations: { a: "b" },
      podLabels: { c: "d" },
      networkPolicy: { enabled: true, extraArgs: ["--netpol-default-deny"] },
      webhook: { enabled: true, replicas: 2 },
      accept: { "cluster-b": ["10.2.0.0/16", "10.200.1.0/24"], "cluster-c": [], no: ["10.3.0.0/16"] },
      podMonitor: { enabled: true, labels: { release: "prometheus" } },
      alerts: { enabled: true, labels: { release: "prometheus" } },
      dashboard: { enabled: true },
    },
  },
  "test/golden/charts/kilomesh-least.yaml": {
    ...MESH,
    kubernetes: "1.29.9",
    values: {
      "cni.enabled": false,
      "tunnel.enabled": false,
      "crds.install": false,
      "cleanUp.enabled": false,
      accept: {},
    },
  },
  "test/golden/charts/clustermesh-everything.yaml": {
    ...CLUSTERS,
    release: "hub",
    namespace: "meshes",
    values: {
      replicaCount: 2,
      metricsBindAddress: "0",
      healthProbeBindAddress: "[::]:9000",
      kubeconfigSecrets: ["cluster-b", "cluster-c"],
      acceptNamespace: "kilo",
      "serviceAccount.annotations": { a: "b" },
      nameOverride: "joiner",
      priorityClassName: "high",
      podMonitor: { enabled: true, labels: { release: "prometheus" } },
      alerts: { enabled: true, labels: { release: "prometheus" } },
      dashboard: { enabled: true },
    },
  },
};

describe("the rendered charts", () => {
  for (const [file, rendering] of Object.entries(MANIFESTS)) {
    it(`match ${file}, without Helm's hooks and labels (${UPDATE})`, () => {
      const header = "# Generated from charts/. Install with: kubectl apply --server-side -f THIS-FILE\n";
      compare(file, header + withoutHelm(renderChart(rendering)));
    });
  }
  for (const [file, rendering] of Object.entries(GOLDEN_FILES)) {
    it(`match ${file} (${UPDATE})`, () => compare(file, renderChart(rendering)));
  }
});

/** Removes hooks, which only Helm can run, and the labels that claim that Helm manages an object. */
function withoutHelm(text: string): string {
  const documents = text.split(/^---\n/m).filter((document) => !document.includes("helm.sh/hook"));
  const helmLabels = /^ *(helm\.sh\/chart|app\.kubernetes\.io\/managed-by): .*\n/gm;
  return documents.join("---\n").replaceAll(helmLabels, "");
}

function compare(file: string, text: string): void {
  if (process.env.UPDATE_GOLDEN !== undefined) {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, text);
  }
  assert.equal(text, existsSync(file) ? readFileSync(file, "utf8") : "");
}
