/** The DaemonSet of kube-router's policy controller. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { objectsOf, renderChart } from "./render.ts";

const CHART = { chart: "kilomesh", release: "k" };

describe("the policy controller", () => {
  it("reaches the API server at the agents' address", () => {
    const addressFor = (server: string) =>
      controller({ "api.server": server, "api.kubeconfig.configMap": "c" }).env.flatMap(
        ({ value }) => value ?? [],
      );
    assert.deepEqual(addressFor("https://192.0.2.1:6443"), ["192.0.2.1", "6443"]);
    assert.deepEqual(addressFor("https://[::1]:6444"), ["::1", "6444"]);
    assert.deepEqual(addressFor("https://[2001:db8::1]"), ["2001:db8::1", "443"]);
    assert.deepEqual(addressFor("https://api.example"), ["api.example", "443"]);
    const { args, volumeMounts } = controller({ "api.kubeconfig.configMap": "c" });
    assert.ok(args.includes("--kubeconfig=/etc/kubernetes/kubeconfig/kubeconfig.conf"));
    assert.ok(volumeMounts.some(({ mountPath }) => mountPath === "/etc/kubernetes/kubeconfig"));
  });

  it("serves the families of the Service ranges, unless others are given", () => {
    const flagsFor = (serviceCIDRs: string[], ipFamilies: string[] = []) =>
      controller({ "mesh.serviceCIDRs": serviceCIDRs, "networkPolicy.ipFamilies": ipFamilies })
        .args.flatMap(
          (flag) => /^--(?:enable-(ipv.)=true|service-cluster-ip-range=(.*))/.exec(flag)?.slice(1) ?? [],
        )
        .filter(Boolean);
    const [four, six] = ["10.43.0.0/16", "fd00:43::/112"];
    assert.deepEqual(flagsFor([]), ["ipv4"]);
    assert.deepEqual(flagsFor([six]), ["ipv6", six]);
    assert.deepEqual(flagsFor([six, four, "10.44.0.0/16"]), ["ipv4", "ipv6", four, six]);
    assert.deepEqual(flagsFor([four, six], ["IPv4"]), ["ipv4", four]);
  });

  it("is refused beside Cilium", () => {
    assert.throws(() => controller({ "cni.compatibility": "cilium" }), /Cilium enforces NetworkPolicies/);
  });

  it("has the same defaults under --reuse-values from a chart that lacks them", () => {
    const names = ["image", "ipFamilies", "port", "extraArgs", "resources"];
    assert.deepEqual(
      controller(Object.fromEntries(names.map((name) => [`networkPolicy.${name}`, null]))),
      controller({}),
    );
    assert.equal(renderChart({ ...CHART, values: { networkPolicy: null } }), renderChart(CHART));
  });
});

interface Container {
  readonly args: readonly string[];
  readonly env: readonly { readonly value?: string }[];
  readonly volumeMounts: readonly { readonly mountPath: string }[];
}

function controller(values: Record<string, unknown>): Container {
  const text = renderChart({
    ...CHART,
    values: { "networkPolicy.enabled": true, ...values },
    only: "network-policy.yaml",
  });
  const daemonSet = objectsOf(text).find(({ kind }) => kind === "DaemonSet");
  return JSON.parse(JSON.stringify(daemonSet)).spec.template.spec.containers[0];
}
