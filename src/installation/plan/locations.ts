/** Proposes locations for the nodes that have none, and leaders that other locations can reach. */
import { isPublic, makePrefix } from "../../ip/index.ts";
import { ANNOTATIONS, groupBy } from "../../mesh/index.ts";
import { addressesOf, awaitsCloud, namesOf, type SurveyedNode } from "./survey.ts";

export interface NodeAnnotation {
  readonly key: string;
  readonly value: string;
  readonly nodes: readonly string[];
}

/** Proposes no location if all nodes share one network. They then stay in the default location, as nodes that join later do. */
export function proposeAnnotations(all: readonly SurveyedNode[], topologyLabel: string): NodeAnnotation[] {
  const nodes = all.filter((node) => !awaitsCloud(node));
  const given = ({ metadata: { annotations, labels } }: SurveyedNode) =>
    annotations?.[ANNOTATIONS.location] || labels?.[topologyLabel];
  const networks = groupBy(nodes, networkOf);
  const isOneSite = networks.size === 1 && !nodes.some(given);
  const names = new Map(
    [...networks].map(([network, members]) => {
      const [known, ...others] = new Set(members.flatMap((node) => given(node) || []));
      return [network, isOneSite ? "" : (others.length === 0 && known) || network];
    }),
  );
  const locations = [...groupBy(nodes, (node) => given(node) || (names.get(networkOf(node)) ?? ""))];
  return [
    ...locations.map(([value, members]) => ({
      key: ANNOTATIONS.location,
      value,
      nodes: namesOf(members.filter((node) => !given(node))),
    })),
    { key: ANNOTATIONS.leader, value: "true", nodes: locations.flatMap(([, members]) => leadersOf(members)) },
  ].filter(({ value, nodes }) => value !== "" && nodes.length > 0);
}

/** The election does not see a cloud's ExternalIPs, and might choose a private worker. */
function leadersOf(members: readonly SurveyedNode[]): string[] {
  const reachable = members.filter((node) => addressesOf(node, "ExternalIP").some(isPublic));
  const isChosen = members.some(({ metadata }) => metadata.annotations?.[ANNOTATIONS.leader] !== undefined);
  return isChosen || reachable.length === members.length ? [] : namesOf(reachable);
}

/**
 * A name for the private network that a node is probably on. Nodes do not state its size, so this assumes that of a
 * cloud's network or of a home's. A node with a public address or a VPN's is alone, so that its traffic is encrypted.
 */
function networkOf(node: SurveyedNode): string {
  const [address] = addressesOf(node, "InternalIP");
  if (address === undefined || isPublic(address) || address.text.startsWith("100."))
    return node.metadata.name;
  const length = address.family === 6 ? 48 : address.text.startsWith("192.168.") ? 24 : 16;
  const [, cloud = "net"] = /^(?!k3s|rke2|talos)([a-z0-9]+):\/\//.exec(node.spec?.providerID ?? "") ?? [];
  return `${cloud}-${makePrefix(address, length)
    .base.text.replace(/(\.0|:)+$/, "")
    .replace(/[.:]+/g, "-")}`;
}
