/** The agent's pod in add-on mode, with iptables rules, and during a migration. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { AGENT_FLAGS, agentOptions } from "../../../src/cli/kg/flags.ts";
import { parseAgentFlags } from "../../../src/cli/kg/kilo-syntax.ts";
import { objectsOf, renderChart } from "./render.ts";

describe("the chart's modes", () => {
  for (const [cni, encapsulate] of [
    ["flannel", "always"],
    ["cilium", "crosssubnet"],
  ]) {
    it(`beside ${cni}, the agent leaves pod networking alone and does not depend on it`, () => {
      const { pod, options, hostPaths } = agent({
        "cni.compatibility": cni,
        "cni.overlayAllow": ["192.0.2.0/24"],
      });
      const { mesh, internalCIDRs } = options;
      assert.deepEqual(
        [mesh.compatibility, mesh.cni, mesh.local, mesh.encapsulate],
        [cni, false, false, encapsulate],
      );
      assert.deepEqual(
        [...internalCIDRs, ...(mesh.overlayAllow ?? [])].map(({ text }) => text),
        ["10.0.0.7/32", "192.0.2.0/24"],
      );
      // `kg clean-up` runs in this pod, so it cannot reach the other CNI's files either.
      assert.deepEqual([pod.initContainers, hostPaths], [undefined, ["/var/lib/kilo", "/var/run/wireguard"]]);
      assert.deepEqual(
        [pod.hostNetwork, pod.dnsPolicy, pod.tolerations],
        [true, "Default", [{ operator: "Exists" }]],
      );
    });
  }

  it("explicit values replace the defaults of add-on mode", () => {
    const cni = { compatibility: "flannel", encapsulate: "never" };
    const { mesh, internalCIDRs } = agent({ cni, "mesh.internalCIDRs": ["10.1.0.0/16"] }).options;
    assert.deepEqual([mesh.encapsulate, internalCIDRs.map(({ text }) => text)], ["never", ["10.1.0.0/16"]]);
    assert.equal(agent({ "mesh.local": false }).options.mesh.local, false);
  });

  it("rejects an encapsulation that add-on mode would ignore", () => {
    assert.throws(
      () => agent({ "cni.compatibility": "cilium", "mesh.encapsulate": "always" }),
      /set cni\.encapsulate/,
    );
  });

  it("only forwarding and migration mount the xtables lock", () => {
    const summary = (values: Record<string, unknown>) => {
      const { hostPaths, options } = agent(values);
      return [hostPaths.includes("/run/xtables.lock"), options.iptablesForwardRules];
    };
    assert.deepEqual(summary({}), [false, false]);
    assert.deepEqual(summary({ "iptables.forwardRules": true }), [true, true]);
    assert.deepEqual(summary({ "migration.enabled": true }), [true, false]);
  });

  it("the agent and the uninstall Job get the ConfigMap in the folder from which no plugin is run", () => {
    const text = renderChart({
      chart: "kilomesh",
      release: "k",
      values: { "api.kubeconfig.configMap": "c" },
    });
    assert.deepEqual(
      text.match(/--kubeconfig=\S+/g),
      Array(2).fill("--kubeconfig=/etc/kubernetes/kubeconfig/kubeconfig.conf"),
    );
  });

  it("a migration limits every term of the user's affinity to switched nodes", () => {
    const affinity = (...more: object[]) => {
      const nodeSelectorTerms = ["a", "b"].map((key) => ({
        matchExpressions: [{ key, operator: "Exists" }, ...more],
      }));
      return { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } };
    };
    assert.deepEqual(
      agent({ "migration.enabled": true, affinity: affinity() }).pod.affinity,
      affinity({ key: "kilomesh.io/migration", operator: "In", values: ["switching", "kilomesh"] }),
    );
  });

  it("agents check in unless that is turned off, which a migration refuses", () => {
    assert.equal(agent({}).options.checkIns, true);
    assert.equal(agent({ "agent.checkIns": false }).options.checkIns, false);
    assert.throws(
      () => agent({ "agent.checkIns": false, "migration.enabled": true }),
      /Kilo needs check-ins/,
    );
  });

  it("renders the same without the values that chart 0.1.0 lacks, as under --reuse-values", () => {
    const added = [
      "agent.probePaths",
      "agent.checkIns",
      "failover",
      "iptables",
      "migration",
      "mesh.local",
      "cni.compatibility",
      "cni.encapsulate",
      "cni.overlayAllow",
    ];
    const values = Object.fromEntries(added.map((name) => [name, null]));
    const chart = { chart: "kilomesh", release: "k" };
    assert.equal(renderChart({ ...chart, values }), renderChart(chart));
  });
});

function agent(values: Record<string, unknown>) {
  const [daemonSet] = objectsOf(renderChart({ chart: "kilomesh", release: "k", values, only: "agent.yaml" }));
  const pod = JSON.parse(JSON.stringify(daemonSet)).spec.template.spec;
  const [{ args, env }] = pod.containers;
  const hasNodeIP = env.some(({ name }: { name: string }) => name === "NODE_IP");
  const expanded = args.map((arg: string) => (hasNodeIP ? arg.replace("$(NODE_IP)", "10.0.0.7") : arg));
  const hostPaths = pod.volumes.flatMap(
    ({ hostPath }: { hostPath?: { path: string } }) => hostPath?.path ?? [],
  );
  return {
    pod,
    hostPaths,
    options: agentOptions(parseAgentFlags(AGENT_FLAGS, expanded, assert.fail).values, ""),
  };
}
