import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { diagnose } from "./diagnose.ts";
import { answer, simulate } from "./evidence.test-kit.ts";
import type { PolicyEvidence } from "./evidence.ts";
import { type PolicyDaemonSet, policyEnforcers } from "./policy-enforcers.ts";

function daemonSet(
  name: string,
  container: string,
  args: string[] = [],
  numberUnavailable = 0,
): PolicyDaemonSet {
  return {
    metadata: { name, namespace: "kube-system" },
    spec: { template: { spec: { containers: [{ name: container, args }] } } },
    status: { numberUnavailable },
  };
}

const kubeRouter = (args: string[] = [], unready = 0) =>
  daemonSet("kilomesh-policies", "kube-router", args, unready);

const beside = (...daemonSets: PolicyDaemonSet[]): PolicyEvidence => ({
  example: "shop/deny",
  enforcers: policyEnforcers({ nodes: [], daemonSets }),
});

/** @param unfilteredFamilies those of n2 */
function findings(
  policies: PolicyEvidence | undefined,
  podCIDR = "10.244.1.0/24",
  unfilteredFamilies: (4 | 6)[] = [],
) {
  const host = { lookups: 0, faults: [], pods: [], unfilteredFamilies };
  const evidence = simulate({
    size: 2,
    nodes: { n2: { podCIDR } },
    agent: (node, { probes: [first] }) =>
      node === "n2" && first?.ok ? { probes: [answer({ ...first.value, host })] } : {},
  });
  return diagnose({ ...evidence, mesh: { ...evidence.mesh, policies } })
    .findings.map(
      ({ severity, code, objects, cause, fix }) =>
        `${severity} ${code} ${objects[0]?.name}: ${cause}. ${fix}`,
    )
    .filter((text) => / (policies|bridge)-/.test(text))
    .join("\n");
}

describe("NetworkPolicies", () => {
  it("without an enforcer are a warning, unless the enforcers are unknown", () => {
    assert.match(
      findings(beside(daemonSet("kube-flannel-ds", "kube-flannel"))),
      /^warning policies-unenforced shop\/deny: .*networkPolicy\.enabled=true/,
    );
    assert.equal(findings(beside(kubeRouter())), "");
    assert.equal(findings({ example: "shop/deny", enforcers: undefined }), "");
    assert.equal(findings(undefined), "");
  });

  it("are a warning while the enforcer's pods are not ready", () => {
    assert.match(
      findings(beside(kubeRouter([], 2))),
      /not ready on 2 of its nodes.*kube-system\/kilomesh-policies/,
    );
  });

  it("are a warning if kube-router leaves out a family of the pods", () => {
    assert.match(
      findings(beside(kubeRouter(["--enable-ipv6=false"])), "fd00:244::/64"),
      /NetworkPolicies to IPv6/,
    );
    assert.equal(findings(beside(kubeRouter(["--enable-ipv6=true"])), "fd00:244::/64"), "");
  });

  it("need bridge netfilter, unless their enforcer works without it", () => {
    assert.match(
      findings(beside(kubeRouter()), undefined, [4, 6]),
      /^warning bridge-netfilter-off n2: .*call-ip6tables and .*call-iptables/,
    );
    assert.equal(findings(beside(daemonSet("cilium", "cilium-agent")), undefined, [4]), "");
    assert.equal(findings(undefined, undefined, [4]), "");
  });
});

describe("an enforcer", () => {
  it("is found in a sidecar, but not in a kube-router without its firewall", () => {
    const { enforcers } = beside(
      daemonSet("kube-flannel-ds", "kube-network-policies"),
      kubeRouter(["--run-firewall=false"]),
    );
    assert.deepEqual(
      enforcers?.map(({ name }) => name),
      ["kube-network-policies"],
    );
  });

  it("is part of k3s, unless a server disables it", () => {
    const countWith = (...flags: string[]) => {
      const nodes = [["agent"], ["server", ...flags]].map((words) => ({
        metadata: { annotations: { "k3s.io/node-args": JSON.stringify(words) } },
      }));
      return policyEnforcers({ nodes, daemonSets: [] }).length;
    };
    const flag = "--disable-network-policy";
    assert.deepEqual(
      [countWith(), countWith(flag, "false"), countWith(flag), countWith(flag, "true")],
      [1, 1, 0, 0],
    );
  });
});
