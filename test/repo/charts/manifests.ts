/** The manifests in deploy/, and how each is rendered. */
import type { Rendering } from "./render.ts";

const MESH = { chart: "kilomesh", release: "kilomesh" };

/** Each name is a values file of the chart. `A-B` combines two. */
const VARIANTS = [
  ...["kubeadm", "k3s", "bootkube", "typhoon"].flatMap((name) => [name, `${name}-flannel`, `${name}-cilium`]),
  "talos",
];

export const AGENT_MANIFESTS: Readonly<Record<string, Rendering>> = Object.fromEntries(
  VARIANTS.map((variant) => [
    `deploy/${variant}.yaml`,
    { ...MESH, valuesFiles: variant.split("-").map((name) => `charts/kilomesh/${name}.yaml`) },
  ]),
);

export const MANIFESTS: Readonly<Record<string, Rendering>> = {
  ...AGENT_MANIFESTS,
  "deploy/clustermesh.yaml": { chart: "clustermesh", release: "clustermesh", namespace: "kilo-system" },
  "deploy/meshmesh-podmonitor.yaml": {
    chart: "meshmesh",
    release: "meshmesh",
    values: { "podMonitor.enabled": true },
    only: "podmonitor.yaml",
  },
  "deploy/webhook.yaml": { ...MESH, values: { "webhook.enabled": true }, only: "webhook.yaml" },
};
