/** Parses and validates one Node of a source cluster. */
import {
  type Address,
  containsAddress,
  containsPrefix,
  hostPrefix,
  type InterfaceAddress,
  isLocal,
  type Prefix,
  parseInterfaceAddress,
  parsePrefix,
  trimmed,
} from "../../../ip/index.ts";
import {
  ANNOTATIONS,
  annotationsOf,
  type Mode,
  type NodeFacts,
  type NodeObject,
  nodeFacts,
  quoted,
  readWithheldKey,
} from "../../../mesh/index.ts";
import type { PublicKey } from "../../../wireguard/index.ts";
import type { NodeProblem, Problem } from "../model.ts";
import type { Member } from "../spec/parse.ts";
import { addressesOf, endpointsOf, type NodeEndpoints } from "./endpoint.ts";
import { sizeProblems } from "./node-limits.ts";

/** One for each address family. */
const MAX_POD_CIDRS = 2;

export interface SourceNode {
  readonly name: string;
  readonly facts: NodeFacts;
  /** Set if the node has no pod CIDR that is allowed. None of the node's networks is exported then. */
  readonly podProblem?: NodeProblem | undefined;
  readonly key: PublicKey | NodeProblem;
  /** The pod CIDRs that are inside `allowedNetworks`. */
  readonly pods: readonly Prefix[];
  /** The node's internal addresses, as host prefixes. */
  readonly hosts: readonly Prefix[];
  /** Only leaders need a tunnel address and valid endpoints. */
  readonly tunnel: InterfaceAddress | NodeProblem;
  readonly endpoints: NodeEndpoints | NodeProblem;
  readonly warnings: readonly Problem[];
}

export function parseSourceNode(node: NodeObject, member: Member, mode: Mode): SourceNode {
  const { name } = node.metadata;
  const { facts } = nodeFacts(withoutLargeAnnotations(node), { mode, topologyLabel: member.topologyLabel });
  const texts = podCIDRTexts(node);
  const pods = texts.flatMap((text) => parsePrefix(text) ?? []);
  const allowedPods = pods.filter((prefix) => isAllowed(prefix, member));
  return {
    name,
    facts,
    podProblem: allowedPods.length > 0 ? undefined : podProblem(name, texts[0], member),
    key: facts.publicKey ?? keyProblem(name, node),
    pods: trimmed(allowedPods),
    hosts: hostPrefixes(node, facts),
    tunnel: tunnelAddress(name, node, member),
    endpoints: validEndpoints(name, node, member),
    warnings: [...sizeProblems(node), ...omittedPods(name, pods, allowedPods, member)],
  };
}

export function isProblem(value: object | string): value is NodeProblem {
  return typeof value === "object" && "reason" in value;
}

export function permanentProblem(reason: Problem["reason"], message: string): NodeProblem {
  return { reason, message, transient: false };
}

function transientProblem(reason: Problem["reason"], message: string): NodeProblem {
  return { reason, message, transient: true };
}

/** These annotations are not needed here, and their parsed values would stay in the cache. */
function withoutLargeAnnotations(node: NodeObject): NodeObject {
  const {
    [ANNOTATIONS.discoveredEndpoints]: _discovered,
    [ANNOTATIONS.allowedLocationIPs]: _location,
    ...annotations
  } = annotationsOf(node);
  return { ...node, metadata: { ...node.metadata, annotations } };
}

function podCIDRTexts({ spec }: NodeObject): string[] {
  const listed = spec?.podCIDRs ?? [];
  const texts = listed.length > 0 ? listed : [spec?.podCIDR ?? ""];
  return texts.slice(0, MAX_POD_CIDRS).filter((text) => text !== "");
}

/** A dual-stack node with one allowed pod CIDR is exported with that one, whichever family is primary. */
function omittedPods(
  name: string,
  pods: readonly Prefix[],
  allowed: readonly Prefix[],
  member: Member,
): Problem[] {
  const [kept] = allowed;
  if (kept === undefined) return [];
  return pods
    .filter((prefix) => !allowed.includes(prefix))
    .map((prefix) => {
      const { reason, message } = podOutOfRange(name, prefix, member);
      return { reason, message: `${message}; other clusters reach its pods only over IPv${kept.family}` };
    });
}

/** Like kilo-clustermesh-operator, names the first pod CIDR. */
function podProblem(name: string, first: string | undefined, member: Member): NodeProblem {
  if (first === undefined)
    return transientProblem("NodeNoPodCIDR", `node "${name}" has no PodCIDRs assigned`);
  const prefix = parsePrefix(first);
  if (prefix === undefined) {
    return transientProblem("NodeNoPodCIDR", `node "${name}" has invalid PodCIDR ${quoted(first)}`);
  }
  return podOutOfRange(name, prefix, member);
}

function podOutOfRange(name: string, prefix: Prefix, member: Member): NodeProblem {
  return permanentProblem(
    "NodePodCIDROutOfRange",
    `node "${name}" PodCIDR "${prefix.text}" is not a subset of any cluster AllowedNetworks ${formatNetworks(member)}`,
  );
}

function keyProblem(name: string, node: NodeObject): NodeProblem {
  const text = annotationsOf(node)[ANNOTATIONS.key] ?? "";
  if (text === "") return missingAnnotation("NodeNoPublicKey", name, ANNOTATIONS.key);
  if (readWithheldKey(text) !== undefined)
    return permanentProblem("DuplicateKey", `node "${name}" has the key of an older Node or Peer`);
  const message = `node "${name}" annotation "${ANNOTATIONS.key}" value ${quoted(text)} is not a WireGuard key`;
  return permanentProblem("NodePublicKeyInvalid", message);
}

/** Accepts any prefix length: Kilo writes that of its subnet, and some of its forks write /32. */
function tunnelAddress(name: string, node: NodeObject, member: Member): InterfaceAddress | NodeProblem {
  const text = annotationsOf(node)[ANNOTATIONS.wireguardIP] ?? "";
  if (text === "") return missingAnnotation("NodeNoWireguardIP", name, ANNOTATIONS.wireguardIP);
  const tunnel = parseInterfaceAddress(text);
  if (tunnel === undefined) {
    const message = `node "${name}" annotation "${ANNOTATIONS.wireguardIP}" value ${quoted(text)} is not a valid CIDR`;
    return permanentProblem("WGIPInvalid", message);
  }
  if (isTunnelAllowed(tunnel.address, member)) return tunnel;
  const message = `node "${name}" WireGuard IP "${text}" is not within any cluster AllowedNetworks ${formatNetworks(member)}`;
  return permanentProblem("WGIPOutOfRange", message);
}

export function isTunnelAllowed(address: Address, { networks, tunnelPool }: Member): boolean {
  const pools = tunnelPool === undefined ? networks : [...networks, tunnelPool];
  return pools.some((pool) => containsAddress(pool, address));
}

function missingAnnotation(reason: Problem["reason"], name: string, annotation: string): NodeProblem {
  return transientProblem(reason, `node "${name}" is missing annotation "${annotation}"`);
}

function validEndpoints(name: string, node: NodeObject, { port }: Member): NodeEndpoints | NodeProblem {
  const result = endpointsOf(node, port);
  if (typeof result !== "string") return result;
  return permanentProblem(
    "NodeEndpointInvalid",
    `node "${name}" has an invalid endpoint annotation: ${result}`,
  );
}

/**
 * Host-network traffic comes from an InternalIP or from the address in the agent's annotation. WireGuard in
 * the target drops it unless that address is in the Peer's allowed IPs.
 */
function hostPrefixes(node: NodeObject, facts: NodeFacts): Prefix[] {
  const announced = facts.internalIPs.map(({ address }) => address).filter((address) => !isLocal(address));
  const addresses = [...addressesOf(node, "InternalIP"), ...announced];
  const byText = new Map(addresses.map((address) => [address.text, address]));
  return [...byText.values()].map(hostPrefix);
}

export function isAllowed(prefix: Prefix, { networks }: Member): boolean {
  return networks.some((network) => containsPrefix(network, prefix));
}

function formatNetworks({ networks }: Member): string {
  return `[${networks.map(({ text }) => text).join(" ")}]`;
}
