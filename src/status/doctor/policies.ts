/** Warns of NetworkPolicies that have no effect, or that some traffic bypasses. */
import { FAMILIES, parsePrefix } from "../../ip/index.ts";
import type { MeshEvidence } from "./evidence.ts";
import { type Finding, listOf, nodeObjects } from "./findings.ts";
import { hostReport } from "./hosts.ts";
import type { PolicyEnforcer } from "./policy-enforcers.ts";

export function policyFindings({ policies, input, agents }: MeshEvidence): Finding[] {
  if (policies === undefined) return [];
  const { example, enforcers } = policies;
  const gap = enforcers && enforcementGap(enforcers, input);
  const unenforced: Finding[] = gap
    ? [
        {
          code: "policies-unenforced",
          severity: "warning",
          objects: [{ kind: "NetworkPolicy", name: example }],
          ...gap,
        },
      ]
    : [];
  const ignoresBridge = enforcers?.some(({ needsBridgeNetfilter }) => !needsBridgeNetfilter);
  return [...unenforced, ...(ignoresBridge ? [] : bridgeFindings(agents))];
}

function enforcementGap(
  enforcers: readonly PolicyEnforcer[],
  { nodes }: MeshEvidence["input"],
): Pick<Finding, "cause" | "fix"> | undefined {
  const [first] = enforcers;
  if (first === undefined)
    return {
      cause: "the cluster has NetworkPolicies, but no known program enforces them, so they allow all traffic",
      fix: "Run `kgctl upgrade --set networkPolicy.enabled=true`. If another program enforces them, use --ignore=policies-unenforced.",
    };
  if (enforcers.every(({ unreadyPods }) => unreadyPods > 0))
    return {
      cause: `${first.name} is not ready on ${first.unreadyPods} of its nodes, where NetworkPolicies may be outdated or have no effect`,
      fix: `Check the pods of the DaemonSet ${first.daemonSet}, and their logs.`,
    };
  const podCIDRs = nodes.flatMap(({ spec }) => spec?.podCIDRs ?? spec?.podCIDR ?? []);
  const open = FAMILIES.find(
    (family) =>
      podCIDRs.some((text) => parsePrefix(text)?.family === family) &&
      !enforcers.some(({ families }) => families.includes(family)),
  );
  if (open === undefined) return undefined;
  return {
    cause: `pods have IPv${open} addresses, but ${first.name} does not apply NetworkPolicies to IPv${open}`,
    fix: `Give every Node an IPv${open} address, and add IPv${open} to the chart value networkPolicy.ipFamilies, or start your own kube-router with --enable-ipv${open}.`,
  };
}

function bridgeFindings(agents: MeshEvidence["agents"]): Finding[] {
  return [...agents].flatMap(([node, agent]): Finding[] => {
    const sysctls = (hostReport(agent)?.unfilteredFamilies ?? []).map(
      (family) => `net.bridge.bridge-nf-call-${family === 4 ? "iptables" : "ip6tables"}`,
    );
    if (sysctls.length === 0) return [];
    const cause = "bridge netfilter is off, so traffic between the pods of one node bypasses NetworkPolicies";
    const fix = `Run \`modprobe br_netfilter\` and set ${listOf(sysctls)} to 1. Keep both in /etc/modules-load.d and /etc/sysctl.d.`;
    return [{ code: "bridge-netfilter-off", severity: "warning", objects: nodeObjects(node), cause, fix }];
  });
}
