/**
 * The fault table: each fault and the packet loss that it may cause. Every row has a test in this folder or
 * in ../fault-table-long.
 *
 * Paths that do not cross the faulty component must lose nothing. The limits on other paths leave room above
 * the recovery targets, because tests share the machine. The benchmarks check the targets themselves.
 */
export interface Row {
  readonly fault: string;
  /** Pings (at 100 a second) that an affected path may lose, beyond the duration of the fault itself. */
  readonly through: number;
  /** The reason for the limit. */
  readonly why: string;
}

const NO_LOSS = 0;

/** The target is 2 s: a netlink event, 100 to 500 ms of debounce, a reconcile, and possibly a handshake. */
const LOCAL_REPAIR = 600;

/** About 1 s on an idle machine: a watch event, debounce, a reconcile and a handshake. */
const API_PROPAGATION = 600;

export const TABLE = {
  "agent-killed": {
    fault: "an agent is killed with SIGKILL and restarted",
    through: NO_LOSS,
    why: "the link, routes and rules outlive the agent, and the next agent finds nothing to change",
  },
  "agent-upgraded": {
    fault: "an agent is stopped with SIGTERM and replaced 3 s later",
    through: NO_LOSS,
    why: "stopping an agent leaves the data plane in place",
  },
  "agent-paused": {
    fault: "an agent is paused for 25 s",
    through: NO_LOSS,
    why: "its last check-in is never more than 60 s old",
  },
  "agent-paused-long": {
    fault: "an agent is paused until its node is stale",
    through: API_PROPAGATION,
    why: "a node that answers no probe is excluded after 60 s without a check-in; loss counts from the resume until the next check-in propagates",
  },
  "tunnel-killed": {
    fault: "wireguard-go is killed with SIGKILL",
    through: 1400,
    why: "the target is 7 s: the link is re-created, and WireGuard retries a lost handshake after 5 s",
  },
  "host-rebooted": {
    fault: "a host reboots with only its key preserved, and all traffic is inbound",
    through: 1200,
    why: "the target is 8 s from the agent's start; its peers hold stale sessions and would wait 15 s to handshake",
  },
  "uplink-cut": {
    fault: "a host's uplink is disconnected for 2 s, three times",
    through: 300,
    why: "sessions survive; each reconnection may take a second for the carrier and neighbour discovery",
  },
  "uplink-flapped": {
    fault: "a host's uplink is set down and up, which deletes all routes over it",
    through: LOCAL_REPAIR,
    why: "the netlink event makes the agent restore its routes",
  },
  "address-changed": {
    fault: "a host's public address changes",
    through: API_PROPAGATION,
    why: "WireGuard roaming updates its peers, but nodes behind NAT must first learn the address from the API server",
  },
  "key-changed": {
    fault: "a node's key file is replaced and its agent restarted",
    through: 1000,
    why: "the agent must start and publish the new key, and its peers must apply it before a handshake can succeed",
  },
  "node-renumbered": {
    fault: "a Node is re-created with another pod CIDR while its agent runs",
    through: 1000,
    why: "two changes must propagate, and the agent must republish its annotations between them",
  },
  "node-stale-twin": {
    fault: "a stale Node has the same address, key and pod CIDR as a live one",
    through: NO_LOSS,
    why: "a live node wins every conflict with a stale one",
  },
  "nat-shared": {
    fault: "a second node starts behind the same public address",
    through: NO_LOSS,
    why: "peers are identified by key, not by address",
  },
  "endpoint-shared": {
    fault: "two nodes behind one NAT announce the same endpoint, and both agents restart",
    through: NO_LOSS,
    why: "the endpoint that WireGuard learned is kept until the peer's announced endpoint changes",
  },
  "peer-replaced": {
    fault: "a Peer is copied under a name that sorts earlier or later, and the original is deleted",
    through: NO_LOSS,
    why: "the WireGuard peer is identified by its key, so only its owner in the plan changes",
  },
  "peer-rekeyed": {
    fault: "a Peer is copied with a new key, and the original is deleted",
    through: API_PROPAGATION,
    why: "the old Peer keeps the allowed IPs until it is deleted; then the change must propagate",
  },
  "link-deleted": {
    fault: "the WireGuard link is deleted",
    through: 1400,
    why: "the target is 2 s, and WireGuard retries a lost handshake after 5 s",
  },
  "firewall-flushed": {
    fault: "all firewall rules of a host are flushed",
    through: NO_LOSS,
    why: "the rules neither block nor rewrite pod-to-pod traffic, so it flows the same without them",
  },
  "route-deleted": {
    fault: "the agent's routes and policy rules are deleted",
    through: LOCAL_REPAIR,
    why: "the netlink event makes the agent restore them",
  },
  "events-overrun": {
    fault: "the netlink socket overflows (ENOBUFS) while the agent is paused, and its routes are deleted",
    through: LOCAL_REPAIR,
    why: "the agent cannot know which events it missed, so it rereads the host when it resumes",
  },
  "foreign-routes": {
    fault: "another program adds and deletes 1,000 routes",
    through: NO_LOSS,
    why: "the agent ignores routes that it does not own",
  },
  "api-away": {
    fault: "the API server is unreachable for 10 minutes",
    through: NO_LOSS,
    why: "agents keep the mesh unchanged during an outage of any length",
  },
  "relist-storm": {
    fault: "all watches break repeatedly, and every third time the agents must relist (410)",
    through: NO_LOSS,
    why: "a list that matches the cache changes nothing",
  },
  "object-1mb": {
    fault: "a Node and a Peer of 1 MB each are created",
    through: NO_LOSS,
    why: "a bad object must not affect any other",
  },
  "name-nowhere": {
    fault: "a Peer's DNS endpoint does not resolve",
    through: NO_LOSS,
    why: "the peer keeps its last known address, if it has one",
  },
  "name-many": {
    fault: "a Peer's DNS endpoint resolves to several addresses in changing order",
    through: NO_LOSS,
    why: "the current address stays in use while it is among the answers",
  },
  "name-changing": {
    fault: "a Peer's DNS endpoint resolves to a new address each time",
    through: NO_LOSS,
    why: "only that peer's endpoint changes",
  },
} as const satisfies Readonly<Record<string, Row>>;

export type Fault = keyof typeof TABLE;
