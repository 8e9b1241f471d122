/** Shows what `install` or `upgrade` is about to do. */
import { isDeepStrictEqual } from "node:util";
import { type NodeAnnotation, type Proposal, valueAt } from "../../../installation/index.ts";
import { fieldsOf, type KubeClient } from "../../../kube/index.ts";
import { ANNOTATIONS, VXLAN_PORT } from "../../../mesh/index.ts";
import { listOf } from "../../../status/doctor/index.ts";
import { shellQuote } from "../../../text/index.ts";
import { AGENT_FLAGS } from "../../kg/flags.ts";
import { hanging, paragraphs, section, table } from "../../output/text.ts";
import { yamlLines } from "../../output/yaml.ts";

export interface Deployment extends Proposal {
  readonly title: string;
  /** The chosen or kept values, and the same with the user's overrides. */
  readonly base: object;
  readonly values: object;
  readonly annotations: readonly NodeAnnotation[];
  /** Whether the release takes over an existing Peer CRD. */
  readonly adopts: boolean;
  /** False if a mesh is already running. */
  readonly isNew: boolean;
}

export function clusterText({ config: { context, server } }: KubeClient): string {
  return context ? `context ${context} (${server})` : server;
}

export function planText(deployment: Deployment): string[] {
  const { title, choices, base, values, annotations, warnings, adopts, isNew } = deployment;
  const image = ["repository", "tag"].flatMap((field) => valueAt(values, `image.${field}`) || []).join(":");
  const given = changedPaths(base, values).filter((path) => !/^image\.(repository|tag)$/.test(path));
  // `api.server` overrides the ConfigMap.
  const isOverridden = (path: string) => given.includes(path.startsWith("api.") ? "api.server" : path);
  const kept = choices.filter(({ values: chosen = {} }) => !Object.keys(chosen).some(isOverridden));
  const rows = [
    ...kept.map(({ title, text }) => [title, text]),
    ["Image", image || "the chart's default"],
    ...(adopts ? [["Peer CRD", "the release takes over the existing one, and keeps its Peers"]] : []),
    ...given.map((path) => ["Given", `${path}=${JSON.stringify(valueAt(values, path))}`]),
  ];
  const proposed = annotations.map(({ key, value, nodes }) => [
    key === ANNOTATIONS.leader ? "leaders" : `location ${value}`,
    listOf(nodes, 8),
  ]);
  const advice = [
    "Any other node is in the location of its region label, or else shares the default one.",
    "The nodes of a location must share a private network. To choose differently, label them first.",
  ];
  return paragraphs([
    section(title, table(rows)),
    isNew
      ? section("Locations", [...(proposed.length > 0 ? table(proposed) : ["None is proposed."]), ...advice])
      : [],
    isNew ? section("Ports to open", table(ports(values))) : [],
    warnings.flatMap((warning) => hanging(`WARNING: ${warning}`)),
  ]);
}

function changedPaths(before: unknown, after: object, parent = ""): string[] {
  return Object.entries(after).flatMap(([key, value]) => {
    const old = fieldsOf(before)[key];
    if (isDeepStrictEqual(old, value)) return [];
    const isMap = typeof value === "object" && value !== null && !Array.isArray(value);
    return isMap && !Object.keys(value).some((each) => each.includes("."))
      ? changedPaths(old, value, `${parent}${key}.`)
      : parent + key;
  });
}

function ports(values: object): string[][] {
  const at = (path: string) => valueAt(values, path);
  const isFull = at("mesh.granularity") === "full";
  // Beside flannel, its own overlay carries the packets. Beside Cilium, the chart's default is `crosssubnet`.
  const usesIpip = at("cni.compatibility")
    ? at("cni.compatibility") === "cilium" &&
      at("cni.encapsulate") !== "never" &&
      at("mesh.granularity") !== "cross"
    : (at("mesh.encapsulate") ?? "never") !== "never" && !at("mesh.vxlan");
  const inLocation = [
    at("mesh.vxlan") && `UDP ${VXLAN_PORT}`,
    usesIpip && "IP protocol 4",
    at("failover.enabled") !== false &&
      `UDP ${at("failover.port") ?? AGENT_FLAGS.failoverPort.default} and ICMP echo`,
  ].filter(Boolean);
  return [
    [
      `UDP ${at("mesh.port") ?? AGENT_FLAGS.port.default}`,
      isFull ? "between all nodes" : "between locations, on at least one side of each pair",
    ],
    ...(isFull || inLocation.length === 0
      ? []
      : [[inLocation.join(", "), "between the nodes of a location"]]),
  ];
}

/** A values file. The annotations are not values, so they are in comments. */
export function valuesText({ values, annotations }: Deployment): string[] {
  const commands = annotations.map(
    ({ key, value, nodes }) =>
      `#   kubectl annotate node ${[...nodes, `${key}=${value}`].map(shellQuote).join(" ")}`,
  );
  return [...(commands.length > 0 ? ["# Before you install, run:", ...commands] : []), ...yamlLines(values)];
}
