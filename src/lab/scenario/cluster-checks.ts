import { ScenarioError } from "../errors.ts";
import type { HostSpec, Scenario } from "./scenario.ts";

/** Checks that every host with a role belongs to a known cluster, and no cluster has two control planes. */
function checkClusters(
  scenario: Scenario,
  hosts: readonly { readonly name: string; readonly spec: HostSpec }[],
): void {
  const names: (string | undefined)[] = scenario.clusters?.map((cluster) => cluster.name) ?? [undefined];
  for (const { name, spec } of hosts) {
    if (names.includes(spec.cluster) || (spec.role === undefined && spec.cluster === undefined)) continue;
    const reason = spec.cluster === undefined ? "no cluster is specified" : `unknown cluster ${spec.cluster}`;
    throw new ScenarioError(`cannot find the cluster of host ${name}: ${reason}`);
  }
  if (new Set(names).size < names.length)
    throw new ScenarioError(`cannot build scenario ${scenario.name}: two clusters have the same name`);
  for (const name of names) {
    const planes = hosts.filter(({ spec }) => spec.role?.kind === "control-plane" && spec.cluster === name);
    if (planes.length <= 1) continue;
    const where = name === undefined ? "" : ` in cluster ${name}`;
    throw new ScenarioError(`cannot build scenario ${scenario.name}: more than one control plane${where}`);
  }
}
