/** Parses the spec of a Peer object. */
import {
  type InterfaceAddress,
  networkOf,
  type Prefix,
  parseAddress,
  parseInterfaceAddress,
  uniquePrefixes,
} from "../../ip/index.ts";
import {
  type Endpoint,
  isDnsName,
  type PublicKey,
  parsePort,
  parsePublicKey,
  SecretKey,
  socketEndpoint,
} from "../../wireguard/index.ts";
import { type AccessEntry, readAccessList, readExpiry } from "../access/list.ts";
import { type Mode, rulesFor } from "../kilo-compatibility.ts";
import { ACCEPT_CONFIG_MAP, CLUSTERMESH_LABELS } from "../names.ts";
import type { PeerAccessSpec, PeerObject } from "../objects.ts";
import { type Problem, type ProblemReason, peerProblem, quoted } from "../problems.ts";
import type { Acceptance } from "./acceptance.ts";
import { readBareAddress, readKeepalive } from "./annotations.ts";
import { guessCidrs, guessHost, suggestion } from "./near-misses/suggestions.ts";
import { type PeerGateways, readPeerGateways } from "./peer-gateways.ts";
import { type Claimant, creationTime } from "./seniority.ts";

/**
 * The number of allowed IPs per Peer that are used. Each costs every host two routes, a WireGuard entry and
 * set elements. The largest object that etcd accepts could hold 80,000, which would keep agents busy until
 * their nodes went stale. Blocking the excess would cost as much, so traffic to it leaves unencrypted. Kilo
 * has no such limit.
 */
export const MAX_ALLOWED_IPS = 10_000;

export interface PeerFacts extends Claimant, PeerGateways {
  /** The joined cluster that the Peer represents. */
  readonly cluster?: string | undefined;
  readonly publicKey?: PublicKey | undefined;
  readonly presharedKey?: SecretKey | undefined;
  /** The Peer is then excluded, because a tunnel without the key would be weaker than requested. */
  readonly presharedKeyInvalid: boolean;
  readonly endpoint?: Endpoint | undefined;
  /** With host bits, because Kilo compares these texts to find duplicates. */
  readonly writtenAllowedIPs: readonly InterfaceAddress[];
  /** Host bits cleared, without duplicates, in the order of the object. */
  readonly allowedIPs: readonly Prefix[];
  /** Seconds, or 0 for none. A keepalive also means that the Peer's endpoint may change. */
  readonly persistentKeepalive: number;
  /** Whether it represents a node of a joined cluster. */
  readonly isFromClusterMesh: boolean;
  /** Defined if it has `spec.access`. */
  readonly access?: PeerLimits | undefined;
}

export interface PeerLimits {
  /** Empty if anything in `spec.access` is invalid. Undefined if the cluster's default applies. */
  readonly allow: readonly AccessEntry[] | undefined;
  /** Unix seconds. */
  readonly expiresAt: number | undefined;
}

/**
 * Invalid values are ignored and reported in `problems`. So are the prefixes of a ClusterMesh Peer that
 * `accepts` rejects.
 * @param mode defaults to the stricter one
 */
export function peerFacts(
  peer: PeerObject,
  accepts?: Acceptance,
  mode: Mode = "kilo",
): { readonly facts: PeerFacts; readonly problems: readonly Problem[] } {
  const reader = new PeerReader(peer, accepts, mode);
  const spec = reader.facts();
  const facts = {
    ...spec,
    ...readPeerGateways(peer, spec, reader.problems),
    createdAt: creationTime(peer.metadata),
    cluster: sourceCluster(peer),
  };
  return { facts, problems: reader.problems };
}

class PeerReader {
  readonly problems: Problem[] = [];
  readonly #name: string;
  readonly #spec: NonNullable<PeerObject["spec"]>;
  readonly #mode: Mode;
  readonly #isAccepted: (network: Prefix) => boolean;
  /** The cluster that the Peer represents, for messages. */
  readonly #source: string;
  readonly #isFromClusterMesh: boolean;
  /** Mentions invalid entries in that cluster's accept list, which often explain a rejection. */
  readonly #invalidEntriesHint: string;

  constructor(peer: PeerObject, accepts: Acceptance | undefined, mode: Mode) {
    this.#mode = mode;
    this.#name = peer.metadata.name;
    const source = sourceCluster(peer);
    this.#source = source ?? "";
    this.#isFromClusterMesh = source !== undefined;
    this.#isAccepted =
      source === undefined || accepts === undefined
        ? () => true
        : (network) => accepts.accepts(source, network);
    const invalidEntries = accepts?.invalidEntries(this.#source) ?? [];
    this.#invalidEntriesHint =
      invalidEntries.length === 0
        ? ""
        : `, in which ${quoted(invalidEntries.join(", "))} is not a valid CIDR`;
    this.#spec = peer.spec ?? {};
  }

  facts(): Omit<PeerFacts, keyof PeerGateways> {
    const written = this.#allowedIPs();
    const presharedKey = this.#presharedKey();
    return {
      name: this.#name,
      publicKey: this.#publicKey(),
      presharedKey: presharedKey === "invalid" ? undefined : presharedKey,
      presharedKeyInvalid: presharedKey === "invalid",
      endpoint: this.#endpoint(),
      writtenAllowedIPs: written,
      allowedIPs: uniquePrefixes(written.map(networkOf)),
      persistentKeepalive: this.#keepalive(),
      isFromClusterMesh: this.#isFromClusterMesh,
      ...(this.#spec.access && { access: this.#limits(this.#spec.access) }),
    };
  }

  #limits({ allow, expires }: PeerAccessSpec): PeerLimits {
    const list = allow && readAccessList(allow);
    const expiresAt = expires === undefined ? undefined : readExpiry(expires);
    const errors = [
      ...(list?.errors ?? []).map((error) => ["spec.access.allow", error]),
      expires !== undefined &&
        expiresAt === undefined && [
          "spec.access.expires",
          `${quoted(expires)} is not a time such as 2030-01-31T18:00:00Z`,
        ],
      this.#spec.allowedIPs?.length && [
        "spec.allowedIPs",
        "spec.allowedIPs is not empty, so agents without access lists do not limit it; move them to spec.access.allowedIPs",
      ],
      // A hub could otherwise give its clusters more than this cluster's default.
      this.#isFromClusterMesh && ["spec.access", "the Peer of a joined cluster cannot have spec.access"],
    ].filter((error) => Array.isArray(error));
    for (const [field = "", error] of errors)
      this.#report("access-list-invalid", `may reach nothing, because ${error}`, field);
    return { allow: errors.length > 0 ? [] : list?.allow, expiresAt };
  }

  /** An invalid public or preshared key is reported by `whyPeerNotReady`, not here. */
  #publicKey(): PublicKey | undefined {
    return parsePublicKey(this.#spec.publicKey?.trim() ?? "");
  }

  #presharedKey(): SecretKey | "invalid" | undefined {
    const text = this.#spec.presharedKey;
    if (text === undefined || text === "") return undefined;
    const key = SecretKey.parse(text);
    if (key === undefined) return "invalid";
    return key.isZero() ? undefined : key;
  }

  #allowedIPs(): InterfaceAddress[] {
    const found: InterfaceAddress[] = [];
    let excess = 0;
    const { allowedIPs } = this.#spec;
    // The admission policy for a hub checks only `spec.allowedIPs` against the accepted networks.
    const access = this.#isFromClusterMesh ? undefined : this.#spec.access;
    const written = [
      ...(allowedIPs ?? []).map((text, at) => ({ text, field: `spec.allowedIPs[${at}]` })),
      ...(access?.allowedIPs ?? []).map((text, at) => ({ text, field: `spec.access.allowedIPs[${at}]` })),
    ];
    for (const { text, field } of written) {
      const parsed = parseInterfaceAddress(text);
      if (parsed === undefined) {
        this.#report(
          "peer-invalid",
          `allowed IP ${quoted(text)} is not a valid CIDR${allowedIPHint(text)}`,
          field,
        );
        continue;
      }
      const network = networkOf(parsed);
      if (!this.#isAccepted(network)) {
        const what = `does not accept ${network.text} from cluster ${quoted(this.#source)}`;
        const where = `ConfigMap ${ACCEPT_CONFIG_MAP}${this.#invalidEntriesHint}`;
        this.#report("peer-not-accepted", `this cluster ${what} (${where})`, field);
        continue;
      }
      if (found.length === MAX_ALLOWED_IPS) {
        excess += 1;
        continue;
      }
      if (network.text !== parsed.text) {
        this.#report("host-bits-masked", `allowed IP ${parsed.text} is read as ${network.text}`, field);
      }
      found.push(parsed);
    }
    if (excess > 0) {
      const message = `only the first ${MAX_ALLOWED_IPS} allowed IPs are used; traffic to the other ${excess} leaves unencrypted`;
      this.#report("peer-too-large", message, "spec.allowedIPs");
    }
    return found;
  }

  /** An IP address takes precedence over a DNS name. The legacy form `{ip, port}` is also accepted. */
  #endpoint(): Endpoint | undefined {
    const { endpoint } = this.#spec;
    if (endpoint === undefined || endpoint === null) return undefined;
    const port = parsePort(String(endpoint.port));
    const ip = endpoint.dnsOrIP?.ip ?? endpoint.ip ?? "";
    const name = endpoint.dnsOrIP?.dns ?? "";
    const address = parseAddress(ip);
    if (port !== undefined && address !== undefined) return socketEndpoint(address, port);
    // Older agents ignore a name with capitals. That is harmless, because no topology depends on a Peer's endpoint.
    const lookedUp = rulesFor(this.#mode).ignoresCaseOfNames ? name.toLowerCase() : name;
    if (port !== undefined && isDnsName(lookedUp)) return { kind: "name", name: lookedUp, port };
    this.#report(
      "peer-invalid",
      `invalid endpoint: ip ${quoted(ip)}, dns ${quoted(name)}, port ${endpoint.port}${port === undefined ? "" : hostHint(ip, name)}`,
      "spec.endpoint",
    );
    return undefined;
  }

  #keepalive(): number {
    const value = this.#spec.persistentKeepalive ?? 0;
    const seconds = readKeepalive(String(value));
    if (seconds === undefined)
      this.#report(
        "peer-invalid",
        `persistentKeepalive must be between 0 and 65535, but is ${value}`,
        "spec.persistentKeepalive",
      );
    return seconds ?? 0;
  }

  #report(reason: ProblemReason, message: string, field: string): void {
    this.problems.push(peerProblem(this.#name, reason, message, field));
  }
}

function allowedIPHint(text: string): string {
  const single = readBareAddress(text);
  if (single !== undefined) return `; write a single address as ${single.text}`;
  const guesses = guessCidrs(text) ?? [];
  return guesses.length > 1 ? "; write each network as its own list item" : suggestion(guesses[0]);
}

function hostHint(ip: string, name: string): string {
  if (isDnsName(name.toLowerCase()))
    return `; Kilo agents reject capitals in DNS names${suggestion(name.toLowerCase())}`;
  const host = guessHost(ip || name);
  if (host === undefined) return "";
  return `; did you mean ${parseAddress(host) === undefined ? "dns" : "ip"} ${quoted(host)}?`;
}

/** The source cluster of a ClusterMesh Peer, or "" if that label is missing. Undefined for other Peers. */
function sourceCluster({ metadata: { labels = {} } }: PeerObject): string | undefined {
  const isFromClusterMesh = Object.values(CLUSTERMESH_LABELS).some((label) => labels[label] !== undefined);
  return isFromClusterMesh ? (labels[CLUSTERMESH_LABELS.source] ?? "") : undefined;
}
