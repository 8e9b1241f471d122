/** Says which networks of two clusters overlap, and what the user can do about each kind. */
import { overlaps, type Prefix, parsePrefix } from "../../ip/index.ts";
import type { ClusterEntry } from "../api/types.ts";
import type { NetworkKind } from "./networks.ts";

/** A cluster's networks, as far as their kind is known. */
export type KnownNetworks = Readonly<Record<NetworkKind, readonly Prefix[]>> & { readonly name: string };

const NAMES = { pods: "pod range", tunnels: "tunnel subnet", services: "Service range", other: "network" };

/** Many clusters use the default service range and cannot change it, but their pods can still be joined. */
export function withoutServices(names: readonly string[]): string {
  return `${names.map((name) => `--services ${name}=none`).join(" ")} leaves services out`;
}

/** Undefined if no networks of these entries overlap. */
export function describeOverlaps(
  entries: readonly ClusterEntry[],
  known: readonly KnownNetworks[],
): string | undefined {
  const networks = entries.flatMap(({ name, allowedNetworks }) =>
    allowedNetworks
      .flatMap((text) => parsePrefix(text) ?? [])
      .map((prefix) => {
        const member = known.find((each) => each.name === name);
        const kinds = ["pods", "tunnels", "services"] as const;
        const kind = kinds.find((each) => member?.[each].some((own) => overlaps(own, prefix))) ?? "other";
        return { name, prefix, kind, text: `the ${NAMES[kind]} of ${name} (${prefix.text})` } as const;
      }),
  );
  const pairs = networks.flatMap((a, index) =>
    networks
      .slice(index + 1)
      .flatMap((b) => (a.name !== b.name && overlaps(a.prefix, b.prefix) ? [[a, b] as const] : [])),
  );
  if (pairs.length === 0) return undefined;
  const having = (kind: NetworkKind) => [
    ...new Set(pairs.flat().flatMap((each) => (each.kind === kind ? each.name : []))),
  ];
  const hasPods = pairs.some((pair) => pair.every(({ kind }) => kind === "pods"));
  const advice = hasPods
    ? ["no flag helps, so create one of the clusters with another pod range"]
    : [
        having("tunnels").length > 0 && "change a tunnel subnet with `kgctl upgrade --set mesh.subnet=CIDR`",
        having("services").length > 0 && withoutServices(having("services")),
      ];
  // One pair for each kind is enough, although every node's pod CIDR may be listed.
  const examples = new Map(
    pairs
      .toReversed()
      .map(([a, b]) => [`${a.name} ${a.kind} ${b.name} ${b.kind}`, `${a.text} overlaps ${b.text}`]),
  );
  const found = [...examples.values()].reverse().join(", and ");
  return [found, "the networks of the clusters in a mesh must not overlap", ...advice]
    .filter(Boolean)
    .join("; ");
}
