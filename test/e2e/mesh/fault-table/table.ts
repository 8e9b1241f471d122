/**
 * The fault table: what may go wrong with a mesh, and what it may cost. Each row is a test in this folder or in `test/e2e/mesh/fault-table-long`.
 *
 * Counts are pings of 100 a second that get no answer. `through`: on paths that lead through what is hit, beyond the time for which the
 * fault itself lasts; twice or more of what is promised where the promise is in seconds, as tests run beside others (`make prove
 * WHAT=holds` measures the seconds). On all other paths nothing may be lost, whatever the fault.
 */
export interface Row {
  readonly fault: string;
  readonly through: number;
  /** Why it is this number and no less. */
  readonly why: string;
}

/** Nothing at all: the packets' way is not touched. */
const NOTHING = 0;

/** Promised are 2 s: an event of the kernel, 100 to 500 ms of debounce, a pass; for a device also a handshake. */
const REPAIRED = 600;

/** A change told by the API server: watch, debounce, pass, handshake. Some 1 s at rest. */
const TOLD = 600;

export const TABLE = {
  "agent-killed": {
    fault: "kill -9 of an agent, which starts again",
    through: NOTHING,
    why: "device, routes and rules are the kernel's; the next agent finds them and changes nothing",
  },
  "agent-upgraded": {
    fault: "SIGTERM to an agent, the new one starts 3 s later",
    through: NOTHING,
    why: "a stop takes nothing down (decision 5); both are of today, as there is no release yet",
  },
  "agent-paused": {
    fault: "an agent is stopped for 25 s and goes on",
    through: NOTHING,
    why: "its last check-in is less than 60 s old all the time",
  },
  "agent-paused-long": {
    fault: "an agent is stopped for so long that its node counts as gone, and goes on",
    through: TOLD,
    why: "60 s without a check-in is gone (kilo.md §2.4); counted from its return, which takes a check-in and what follows a change",
  },
  "tunnel-killed": {
    fault: "kill -9 of wireguard-go",
    through: 1400,
    why: "promised are 7 s: link and device made anew, and a handshake lost on the way is repeated by WireGuard after 5 s",
  },
  "host-rebooted": {
    fault:
      "a host loses power and starts with an empty network and its key; traffic comes from the far side only",
    through: 1200,
    why: "promised are 8 s from its agent's start; others keep sessions that the host has forgotten, and would call it after 15 s",
  },
  "uplink-cut": {
    fault: "the cable of a host is pulled for 2 s, three times",
    through: 300,
    why: "sessions outlive it; a second for each carrier that comes back and neighbours that are asked for anew",
  },
  "uplink-flapped": {
    fault: "a host's uplink is set down and up by its own network service, which takes all routes over it",
    through: REPAIRED,
    why: "the routes that kg has over it come back with the event",
  },
  "address-changed": {
    fault: "a host gets another public address",
    through: TOLD,
    why: "its peers are told by WireGuard itself with the next look at the device; who is behind NAT hears it from the API server first",
  },
  "key-changed": {
    fault: "a key file is replaced and kg started anew",
    through: 1000,
    why: "a start of kg, the new key published, heard, and a handshake; nobody can be reached by a key that others do not know",
  },
  "node-renumbered": {
    fault: "a Node is deleted and registered anew with another pod range, its agent running",
    through: 1000,
    why: "two changes told by the API server, and new annotations between them",
  },
  "node-stale-twin": {
    fault: "a stale Node under an old name has the address, the key and the pod range of a live one",
    through: NOTHING,
    why: "who is not alive owns nothing that a live node claims",
  },
  "nat-shared": {
    fault: "a second node comes up behind the same public address, and goes",
    through: NOTHING,
    why: "a peer is its key, not its address (report R-14)",
  },
  "endpoint-shared": {
    fault: "two nodes behind one NAT announce the same endpoint, and both agents start anew",
    through: NOTHING,
    why: "what WireGuard learned of a peer counts, until its own announcement changes",
  },
  "peer-replaced": {
    fault:
      "a Peer is replaced by another with the same key and networks, the new one created first, under a name before or after",
    through: NOTHING,
    why: "the tunnel's peer is the key: only its owner in the plan changes",
  },
  "peer-rekeyed": {
    fault: "a Peer is replaced by another with the same networks and another key, the new one created first",
    through: TOLD,
    why: "nothing until the old one is deleted and the machine has its new key, as two cannot have one network; then what a change takes",
  },
  "link-deleted": {
    fault: "the mesh link is deleted",
    through: 1400,
    why: "promised are 2 s; a handshake lost on the way is repeated by WireGuard after 5 s",
  },
  "firewall-flushed": {
    fault: "all firewall rules of a host are flushed",
    through: NOTHING,
    why: "between pods the rules let pass and keep sources as they are; without them packets go the same way",
  },
  "route-deleted": {
    fault: "routes and policy rules of kg are deleted",
    through: REPAIRED,
    why: "back with the event",
  },
  "events-overrun": {
    fault:
      "more events of routes and links than the socket holds (ENOBUFS) while the agent is stopped, and drift among them",
    through: REPAIRED,
    why: "what was lost is not known, so everything is read anew; counted from the agent's return",
  },
  "foreign-routes": {
    fault: "1,000 routes of somebody else come and go",
    through: NOTHING,
    why: "they are none of kg's business: no pass applies anything",
  },
  "api-away": {
    fault: "the API server is away for 10 minutes",
    through: NOTHING,
    why: "promise 8: the mesh stays as it is, however long",
  },
  "relist-storm": {
    fault:
      "watches are cut again and again, and every agent lists anew at once, each third time from nothing (410)",
    through: NOTHING,
    why: "a list that says what is known changes nothing",
  },
  "object-1mb": {
    fault: "a Node and a Peer of 1 MB each",
    through: NOTHING,
    why: "one object harms only itself (promise 4)",
  },
  "name-nowhere": {
    fault: "the name of a Peer's endpoint resolves to nothing",
    through: NOTHING,
    why: "the peer is left without endpoint; the last address counts where there was one",
  },
  "name-many": {
    fault: "the name of a Peer's endpoint resolves to many addresses, in another order each time",
    through: NOTHING,
    why: "an address that is still among the answers stays in use",
  },
  "name-changing": {
    fault: "the name of a Peer's endpoint resolves to something else each time",
    through: NOTHING,
    why: "it moves that peer's endpoint at most; others are not touched",
  },
} as const satisfies Readonly<Record<string, Row>>;

export type Fault = keyof typeof TABLE;
