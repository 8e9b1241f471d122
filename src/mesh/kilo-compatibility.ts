/**
 * Everything that differs while a Kilo agent is in the mesh.
 *
 * Each agent computes the topology on its own, and a tunnel works only if both ends reach the same result.
 * So Kilomesh reproduces Kilo's behaviour, including its flaws, until every agent is a Kilomesh agent (see
 * `meshMode`). Each rule below is an improvement that is off in mode `kilo` and on in mode `kilomesh`.
 * Add a rule here instead of comparing modes elsewhere.
 */

import type { CheckInTiming } from "../health/index.ts";

/** `kilo`: at least one agent may be Kilo's. `kilomesh`: all agents are Kilomesh agents. */
export type Mode = "kilo" | "kilomesh";

function defineRules(enabled: boolean) {
  return {
    // Reading Node objects

    /** A `force-endpoint` of "-" or "" means that the node has no endpoint. A mixed mesh ignores it. */
    allowsNoEndpoint: enabled,
    /** An internal IP may be written without a prefix length. Kilo ignores such an annotation. */
    acceptsBareInternalIP: enabled,
    /**
     * A loopback or link-local endpoint or internal IP counts as absent. Kilo groups nodes into segments
     * with it, so it must be kept for that. It is never routed or sent to in either mode.
     */
    dropsLocalAddresses: enabled,
    /**
     * A DNS name in `force-endpoint` or in a Peer may have capitals. Kilo rejects it, but follows the lower-case
     * `endpoint` that a Kilomesh agent publishes for its own node.
     */
    ignoresCaseOfNames: enabled,
    /** All of `spec.podCIDRs` are used. Kilo knows only the first. */
    usesAllPodCIDRs: enabled,
    /** Pods of either family are routed inside a location. Kilo routes only the family of the internal IP. */
    routesBothFamilies: enabled,
    /** A `leader` annotation of "false", "0" or "no" means no. Kilo only checks that it is present. */
    readsLeaderValue: enabled,

    // Liveness and leader election

    /**
     * Liveness is measured from when this agent observed a check-in, so clock skew removes no node. Kilo
     * compares the `last-seen` annotation with its own clock.
     */
    usesObservedCheckIns: enabled,
    /**
     * A stale node keeps its tunnel and the route to its internal IP. Kilo drops them, and as a leader would
     * forward those packets by its default route.
     */
    keepsStaleNodes: enabled,
    /**
     * A node that reports broken WireGuard is passed over as leader. Kilo ignores the report, so such a
     * node can only hand over by not checking in.
     */
    skipsLeaderWithoutWireGuard: enabled,
    /** The election uses `isPublic` instead of `isPublicForKilo`. */
    knowsAllPrivateRanges: enabled,
    /**
     * Every DNS endpoint counts as public in the election, because agents may get different DNS answers.
     * Kilo classifies the resolved address and treats an unresolved name as private.
     */
    treatsNamesAsPublic: enabled,

    // Tunnel addresses

    /**
     * A segment keeps the tunnel address in its `wireguard-ip` annotation. Kilo numbers the segments in
     * sorted order, so adding or removing one renumbers all that follow.
     */
    keepsTunnelAddresses: enabled,
    /** The subnet's broadcast address is not assigned. Kilo assigns it like any other. */
    skipsBroadcastAddress: enabled,

    // Prefixes

    /**
     * A node wins a prefix that a Peer also claims. Kilo configures Peers last, and WireGuard gives a prefix
     * to the last peer that lists it.
     */
    prefersNodesOverPeers: enabled,
    /**
     * The older object wins a duplicate prefix or key, and keeps its whole pod CIDR. Kilo configures segments
     * and then Peers in sorted order without checking, so WireGuard keeps the last. It never configures a
     * follower's key, which a Peer can therefore use.
     */
    prefersIncumbents: enabled,
    /**
     * An allowed-location-ip may contain, or lie inside, one of another location or a Peer's prefix. Kilo
     * drops the allowed-location-ip, even for a Peer's default route.
     */
    nestsLocationIPs: enabled,
    /**
     * A Peer that has no tunnel, because its key is a duplicate, takes no prefix from other Peers. Kilo
     * gives an allowed IP to the first Peer by name that has the same text.
     */
    ignoresClaimsOfUnusablePeers: enabled,
    /**
     * An allowed-location-ip gets no route if it would capture a tunnel endpoint or a local network. Kilo
     * routes them all, so a mixed mesh protects only the API server's address.
     */
    protectsUnderlayFromLocationIPs: enabled,
    /** `--route-internal-ip=false` takes effect. Kilo always sends to internal IPs through the mesh. */
    allowsUnroutedInternalIPs: enabled,

    // Granularity `cross`, which comes from a fork of Kilo

    /**
     * The granularity that other nodes announce is respected: `full` keeps its tunnels during a migration,
     * and `location` is excluded. The fork ignores the annotation.
     */
    respectsAnnouncedGranularity: enabled,
    /** A node without an internal IP gets tunnels from its own location. The fork leaves it unreachable. */
    tunnelsToNodesWithoutInternalIP: enabled,
    /** Tunnel addresses in the same location are routed over the local network. The fork has no route. */
    routesLocalTunnelAddresses: enabled,
  } as const;
}

export type CompatibilityRules = ReturnType<typeof defineRules>;

const RULES: Record<Mode, CompatibilityRules> = { kilo: defineRules(false), kilomesh: defineRules(true) };

export function rulesFor(mode: Mode): CompatibilityRules {
  return RULES[mode];
}

export function checkInTiming(mode: Mode): CheckInTiming {
  return rulesFor(mode).usesObservedCheckIns ? "receipt" : "timestamp";
}
