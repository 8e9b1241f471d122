/** Parses the annotations and pod CIDRs of a Node object. */
import {
  type Address,
  familyBits,
  hostPrefix,
  type InterfaceAddress,
  interfaceAddress,
  isLocal,
  isPublic,
  type Prefix,
  parseInterfaceAddress,
  parsePrefix,
  uniquePrefixes,
} from "../../ip/index.ts";
import {
  type Endpoint,
  type PublicKey,
  parseEndpoint,
  parsePublicKey,
  type SocketEndpoint,
  sameEndpoint,
} from "../../wireguard/index.ts";
import { readReleaseRequests } from "../blocked/release-requests.ts";
import { type CompatibilityRules, type Mode, rulesFor } from "../kilo-compatibility.ts";
import type { NodeObject } from "../objects.ts";
import { nodeProblem, type Problem, type ProblemReason, quoted } from "../problems.ts";
import { agentInfoOf, claimEpochIn, type VxlanSupport } from "./agent-info.ts";
import { ANNOTATION_MEANINGS } from "./annotation-meanings.ts";
import {
  ANNOTATIONS,
  annotationsOf,
  type Granularity,
  isFalseValue,
  isNoneValue,
  lastSeenOf,
  locationOf,
  type RelayUse,
  readBareAddress,
  readBoolean,
  readGranularity,
  readKeepalive,
  readPrefixList,
  readRelayUse,
  readWithheldKey,
} from "./annotations.ts";
import { type DiscoveredEndpoint, readDiscoveredEndpoints } from "./discovered-endpoints.ts";
import { guessAnnotationValue, suggestion } from "./near-misses/suggestions.ts";
import { externalEndpoints, nodeAddresses } from "./node-addresses.ts";
import { OWN_ANNOTATIONS } from "./own-annotations.ts";
import { type Claimant, creationTime } from "./seniority.ts";

export interface NodeFacts extends Claimant {
  /** See `AGENT_LEVEL`. */
  readonly level: number;
  /** Empty is the default location. */
  readonly location: string;
  /** The forced endpoint, or else the announced one. Has at most one element. */
  readonly endpoints: readonly Endpoint[];
  /** The administrator has set `force-endpoint`, so no other address is tried. */
  readonly hasForcedEndpoint: boolean;
  /** Further addresses from the Node's status. See `externalEndpoints`. */
  readonly externalEndpoints: readonly SocketEndpoint[];
  /** The node declares that it has no endpoint and initiates all handshakes. Never set in a mixed mesh. */
  readonly declaresNoEndpoint: boolean;
  /**
   * The annotation's address, with the prefix length of its network. Then `otherIP`, if it is private and all
   * agents route it.
   */
  readonly internalIPs: readonly InterfaceAddress[];
  /** The Node's InternalIP of the other family, if the node has an internal IP and pods of that family. */
  readonly otherIP?: Address | undefined;
  /** The internal IPs as host prefixes. */
  readonly hosts: readonly Prefix[];
  readonly publicKey?: PublicKey | undefined;
  /** Set instead of `publicKey` while the node stays out of the mesh because an incumbent has the key. */
  readonly withheldKey?: PublicKey | undefined;
  /** Only the first one in a mixed mesh. */
  readonly podCIDRs: readonly Prefix[];
  /** Unix seconds; 0 if unknown. */
  readonly lastSeen: number;
  readonly leader: boolean;
  /** The node reports that WireGuard does not work on it. Never set in a mixed mesh. */
  readonly cannotLead: boolean;
  /** The epoch of the node's claim to lead its location, or 0. */
  readonly claimEpoch: number;
  readonly isCordoned: boolean;
  /** Seconds, or 0 for none. A keepalive also means that the node's endpoint may change. */
  readonly persistentKeepalive: number;
  /** The administrator has set the keepalive, possibly to 0, so the agent does not choose one. */
  readonly hasKeepaliveAnnotation: boolean;
  /** The node's agent has detected that it reaches other networks through NAT. */
  readonly reportsNat: boolean;
  readonly vxlan: VxlanSupport;
  /** See `AgentInfo`. */
  readonly relayedLeaders?: number;
  readonly relayUse?: RelayUse;
  readonly discoveredEndpoints: readonly DiscoveredEndpoint[];
  readonly allowedLocationIPs: readonly Prefix[];
  /** False if the node's location opts out of blocking its allowed-location-ips. */
  readonly blocksLocationIPs: boolean;
  readonly granularity?: Granularity | undefined;
  readonly cniCompatibilityIP?: Address | undefined;
  /** The tunnel address that the node announces as a current or former leader. Never set in a mixed mesh. */
  readonly tunnelAddress?: Address | undefined;
}

export interface NodeContext {
  readonly mode: Mode;
  /** The label that holds the location if the annotation is absent. */
  readonly topologyLabel: string;
  /** See `meshLevel`. @default 1 */
  readonly level?: number | undefined;
}

/** Invalid values are ignored and reported in `problems`. */
export function nodeFacts(
  node: NodeObject,
  context: NodeContext,
): { readonly facts: NodeFacts; readonly problems: readonly Problem[] } {
  const reader = new NodeReader(node, context);
  return { facts: reader.facts(), problems: reader.problems };
}

/**
 * The addresses at which other nodes reach this node outside the mesh. A node with a keepalive has none: it
 * is behind NAT, and only its own location can reach the address that it announces.
 */
export function directEndpoints({ endpoints, persistentKeepalive }: NodeFacts): Address[] {
  if (persistentKeepalive > 0) return [];
  return endpoints.flatMap((endpoint) => (endpoint.kind === "address" ? [endpoint.address] : []));
}

/** The nodes whose agents keep the mesh from using relays. Like `meshLevel`, it considers every node that has a key. */
export function lacksRelays(nodes: readonly NodeFacts[]): NodeFacts[] {
  return nodes.filter(
    ({ publicKey, relayedLeaders }) => publicKey !== undefined && relayedLeaders === undefined,
  );
}

class NodeReader {
  readonly problems: Problem[] = [];
  readonly #node: NodeObject;
  readonly #context: NodeContext;
  readonly #rules: CompatibilityRules;
  readonly #annotations: Readonly<Record<string, string>>;

  constructor(node: NodeObject, context: NodeContext) {
    this.#node = node;
    this.#context = context;
    this.#rules = rulesFor(context.mode);
    this.#annotations = annotationsOf(node);
  }

  facts(): NodeFacts {
    for (const entry of readReleaseRequests(this.#annotations[ANNOTATIONS.releaseBlocked]).invalid)
      this.#invalid(ANNOTATIONS.releaseBlocked, entry);
    const internalIP = this.#internalIP();
    const endpoint = this.#endpoint(internalIP);
    const forced = parseEndpoint(this.#annotations[ANNOTATIONS.forceEndpoint]?.toLowerCase() ?? "");
    const hasForcedEndpoint = endpoint !== undefined && sameEndpoint(forced, endpoint);
    const withheldKey = readWithheldKey(this.#annotations[ANNOTATIONS.key] ?? "");
    const publicKey = withheldKey === undefined ? this.#publicKey() : undefined;
    const location = locationOf(this.#node, this.#context.topologyLabel) ?? "";
    const podCIDRs = this.#podCIDRs();
    const otherIP = this.#otherIP(internalIP, podCIDRs);
    const internalIPs = internalIP === undefined ? [] : [internalIP];
    if (otherIP !== undefined && !isPublic(otherIP) && (this.#context.level ?? 1) >= 2)
      internalIPs.push(interfaceAddress(otherIP, familyBits(otherIP.family)));
    const agent = agentInfoOf(this.#node);
    const relayUse = this.#read(ANNOTATIONS.relay, readRelayUse);
    return {
      name: this.#node.metadata.name,
      createdAt: creationTime(this.#node.metadata),
      holdsTunnelAddress: (this.#annotations[ANNOTATIONS.wireguardIP] ?? "") !== "",
      level: agent.level,
      location,
      endpoints: endpoint === undefined ? [] : [endpoint],
      hasForcedEndpoint,
      externalEndpoints: externalEndpoints(this.#node, hasForcedEndpoint ? undefined : endpoint),
      declaresNoEndpoint: this.#declaresNoEndpoint(),
      internalIPs,
      ...(otherIP && { otherIP }),
      hosts: internalIPs.map(({ address }) => hostPrefix(address)),
      publicKey,
      withheldKey,
      podCIDRs,
      lastSeen: lastSeenOf(this.#node),
      leader: this.#leader(),
      cannotLead: this.#rules.skipsLeaderWithoutWireGuard && agent.hasWireGuardFailure,
      claimEpoch: claimEpochIn(agent, location),
      isCordoned: this.#node.spec?.unschedulable === true,
      persistentKeepalive: this.#keepalive(),
      hasKeepaliveAnnotation:
        readKeepalive(this.#annotations[ANNOTATIONS.persistentKeepalive] ?? "") !== undefined,
      reportsNat: agent.isBehindNat,
      vxlan: agent.vxlan,
      ...(agent.relayedLeaders !== undefined && { relayedLeaders: agent.relayedLeaders }),
      ...(relayUse && { relayUse }),
      discoveredEndpoints: this.#discoveredEndpoints(),
      allowedLocationIPs: this.#allowedLocationIPs(),
      blocksLocationIPs: this.#read(ANNOTATIONS.blockLocationIPs, readBoolean) ?? true,
      granularity: this.#read(ANNOTATIONS.granularity, readGranularity),
      cniCompatibilityIP: this.#read(ANNOTATIONS.cniCompatibilityIP, parseInterfaceAddress)?.address,
      tunnelAddress: this.#rules.keepsTunnelAddresses ? this.#tunnelAddress() : undefined,
    };
  }

  #declaresNoEndpoint(): boolean {
    const forced = this.#annotations[ANNOTATIONS.forceEndpoint];
    return this.#rules.allowsNoEndpoint && forced !== undefined && isNoneValue(forced);
  }

  #endpoint(internalIP: InterfaceAddress | undefined): Endpoint | undefined {
    if (this.#declaresNoEndpoint()) return undefined;
    const forced = this.#annotations[ANNOTATIONS.forceEndpoint] ?? "";
    const lowerCase = /[A-Z]/.test(forced) ? parseEndpoint(forced.toLowerCase()) : undefined;
    if (lowerCase?.kind === "name") return this.#capitalizedEndpoint(forced, lowerCase, internalIP);
    return this.#readEndpoint(ANNOTATIONS.forceEndpoint) ?? this.#readEndpoint(ANNOTATIONS.endpoint);
  }

  /**
   * Kilo and older agents reject a forced name with capitals and use the announced endpoint. All agents agree
   * once the node's own agent has announced the name in lower case. Before that, the name may replace only a
   * public address that is not the internal IP, which keeps the leader. The port must be the same, because an
   * older agent listens on the one that it announced.
   */
  #capitalizedEndpoint(text: string, forced: Endpoint, internalIP?: InterfaceAddress): Endpoint | undefined {
    const announced = this.#readEndpoint(ANNOTATIONS.endpoint);
    if (sameEndpoint(announced, forced)) return forced;
    const { ignoresCaseOfNames } = this.#rules;
    const address =
      announced?.kind === "address" && announced.port === forced.port ? announced.address : undefined;
    if (ignoresCaseOfNames && address && isPublic(address) && address.text !== internalIP?.address.text)
      return forced;
    const cause = ignoresCaseOfNames
      ? "agents of version 0.1.0 (36eba79) reject capitals, and this node's agent has not announced the name in lower case"
      : "Kilo agents in the mesh reject capitals in DNS names, and all agents must use the same endpoint";
    this.#report(
      "annotation-invalid",
      `annotation ${ANNOTATIONS.forceEndpoint} ${quoted(text)} is ignored: ${cause}${suggestion(text.toLowerCase())}`,
    );
    return announced;
  }

  #readEndpoint(annotation: string): Endpoint | undefined {
    const text = this.#annotations[annotation];
    if (text === undefined || text === "") return undefined;
    const endpoint = parseEndpoint(text);
    if (endpoint === undefined) {
      this.#invalid(annotation, text);
      return undefined;
    }
    return endpoint.kind === "address" && this.#isIgnored(annotation, endpoint.address)
      ? undefined
      : endpoint;
  }

  #internalIP(): InterfaceAddress | undefined {
    const forced = this.#annotations[ANNOTATIONS.forceInternalIP];
    if (forced !== undefined && isNoneValue(forced)) return undefined;
    return this.#readInternalIP(ANNOTATIONS.forceInternalIP) ?? this.#readInternalIP(ANNOTATIONS.internalIP);
  }

  #otherIP(internalIP: InterfaceAddress | undefined, podCIDRs: readonly Prefix[]): Address | undefined {
    const pods = podCIDRs.find(({ family }) => family !== internalIP?.address.family);
    if (internalIP === undefined || pods === undefined || !this.#rules.routesBothFamilies) return undefined;
    return nodeAddresses(this.#node, "InternalIP").find(({ family }) => family === pods.family);
  }

  #readInternalIP(annotation: string): InterfaceAddress | undefined {
    const text = this.#annotations[annotation];
    if (text === undefined || text === "") return undefined;
    const parsed =
      parseInterfaceAddress(text) ?? (this.#rules.acceptsBareInternalIP ? readBareAddress(text) : undefined);
    if (parsed === undefined) {
      this.#invalid(annotation, text);
      return undefined;
    }
    return this.#isIgnored(annotation, parsed.address) ? undefined : parsed;
  }

  /** Reports a loopback or link-local address, and returns whether to drop it. */
  #isIgnored(annotation: string, address: Address): boolean {
    if (!isLocal(address)) return false;
    this.#report(
      "address-ignored",
      `annotation ${annotation} contains ${address.text}, which other hosts cannot reach`,
    );
    return this.#rules.dropsLocalAddresses;
  }

  /** Like Kilo, ignores line breaks around the key. */
  #publicKey(): PublicKey | undefined {
    const text = this.#annotations[ANNOTATIONS.key]?.trim();
    if (text === undefined || text === "") return undefined;
    const key = parsePublicKey(text);
    if (key === undefined) this.#invalid(ANNOTATIONS.key, text);
    return key;
  }

  #podCIDRs(): Prefix[] {
    const { podCIDR, podCIDRs } = this.#node.spec ?? {};
    const first = podCIDR ?? podCIDRs?.[0];
    const texts = this.#rules.usesAllPodCIDRs ? new Set([first, ...(podCIDRs ?? [])]) : [first];
    return uniquePrefixes([...texts].flatMap((text) => this.#podCIDR(text ?? "")));
  }

  #podCIDR(text: string): Prefix[] {
    const prefix = parsePrefix(text);
    if (prefix !== undefined) return [prefix];
    if (text !== "") this.#report("pod-cidr-invalid", `cannot parse pod CIDR ${quoted(text)}`);
    return [];
  }

  #leader(): boolean {
    const text = this.#annotations[ANNOTATIONS.leader];
    if (text === undefined || !isFalseValue(text)) return text !== undefined;
    if (this.#rules.readsLeaderValue) return false;
    this.#report(
      "leader-false-counts",
      `annotation ${ANNOTATIONS.leader} is ${quoted(text)}, but Kilo agents treat any value as true; remove it`,
    );
    return true;
  }

  #keepalive(): number {
    return this.#read(ANNOTATIONS.persistentKeepalive, readKeepalive) ?? 0;
  }

  #tunnelAddress(): Address | undefined {
    return this.#read(ANNOTATIONS.wireguardIP, parseInterfaceAddress)?.address;
  }

  #discoveredEndpoints(): readonly DiscoveredEndpoint[] {
    return this.#read(ANNOTATIONS.discoveredEndpoints, readDiscoveredEndpoints) ?? [];
  }

  #allowedLocationIPs(): Prefix[] {
    const text = this.#annotations[ANNOTATIONS.allowedLocationIPs];
    if (text === undefined) return [];
    const { prefixes, invalid } = readPrefixList(text);
    for (const entry of invalid) this.#invalid(ANNOTATIONS.allowedLocationIPs, entry);
    return prefixes;
  }

  /** Treats an empty annotation as absent, and reports an invalid one. */
  #read<Value>(annotation: string, read: (text: string) => Value | undefined): Value | undefined {
    const text = this.#annotations[annotation];
    if (text === undefined || text === "") return undefined;
    const value = read(text);
    if (value === undefined) this.#invalid(annotation, text);
    return value;
  }

  #invalid(annotation: string, text: string): void {
    const message = `cannot parse annotation ${annotation}: ${quoted(text)}`;
    const hint = suggestion(guessAnnotationValue(annotation, text)) || exampleHint(annotation);
    this.#report("annotation-invalid", `${message}${hint}`);
  }

  #report(reason: ProblemReason, message: string): void {
    this.problems.push(nodeProblem(this.#node.metadata.name, reason, message));
  }
}

/** Suggests an example value, but only for the annotations that users write. */
function exampleHint(annotation: string): string {
  if (OWN_ANNOTATIONS.includes(annotation)) return "";
  const known = ANNOTATION_MEANINGS.find((meaning) => meaning.annotation === annotation);
  return known === undefined ? "" : `; a valid example is ${known.example}`;
}
