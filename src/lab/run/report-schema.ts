/** The schema of the report that `lab run -o json` prints, published as docs/lab-report.schema.json. */
import Type, { type Static, type TSchema } from "typebox";
import { strictObject } from "../scenario/file/index.ts";

/** Incremented when a field is removed or changes its meaning, but not when one is added. */
export const REPORT_VERSION = 1;

const text = (description: string) => Type.String({ description });
const number = (description: string) => Type.Number({ description });
const count = (description: string) => Type.Integer({ minimum: 0, description });
const optional = <T extends TSchema>(schema: T) => Type.Optional(schema);

const PATH = strictObject({
  from: text("Name of a pod, a node or a peer."),
  to: text("Name of a pod, a node or a peer."),
  family: optional(text("IPv6. Absent for IPv4.")),
  ok: Type.Boolean({
    description: "Whether a ping, a full-size ping with DF set and a 1 MB TCP transfer all succeeded.",
  }),
  rtt: optional(number("Round-trip time of the ping in milliseconds.")),
  lost: count("Number of unanswered pings. A ping is repeated every 0.3 s until it is answered."),
  reason: optional(text("The first failure.")),
  seenAs: optional(text("The source address that the receiver saw. Absent if it was the sender's own.")),
});

const PATHS = strictObject({
  stage: text("before or after: whether the check ran before or after the faults."),
  ok: count("Number of paths that work."),
  took: number("Milliseconds spent waiting for the expected paths to work."),
  still: optional(
    number(
      "Milliseconds from then until the last change on any host. Absent if hosts were still changing after 30 s.",
    ),
  ),
  paths: Type.Array(PATH),
});

const WIREGUARD_PEER = strictObject({
  publicKey: text("Base64."),
  name: optional(text("Name of the Node or Peer object with this key.")),
  endpoint: optional(text("Address and port.")),
  allowedIPs: Type.Array(Type.String()),
  persistentKeepalive: count("Seconds; 0 is off."),
  handshakeAge: optional(number("Seconds since the last handshake. Absent if there was none.")),
  received: count("Bytes."),
  sent: count("Bytes."),
});

const ROUTE = strictObject({
  destination: text("Prefix, or default."),
  type: optional(text("For example unreachable or blackhole. Absent for unicast routes.")),
  via: optional(text("Gateway.")),
  link: optional(text("Name of the link.")),
  source: optional(text("Preferred source address.")),
  table: optional(text("The routing table. Absent for main.")),
  metric: optional(number("Priority.")),
});

const HOST = strictObject({
  name: Type.String(),
  kind: text("node, peer, control-plane or machine."),
  place: optional(Type.String()),
  alive: Type.Boolean(),
  agent: optional(text("running, ended or not started. Only set for nodes.")),
  agentName: optional(text("kilomesh, or the name of the other agent that the node ran last.")),
  links: Type.Array(
    strictObject({ name: Type.String(), mtu: count("Bytes."), addresses: Type.Array(Type.String()) }),
  ),
  wireguard: Type.Array(
    strictObject({
      link: Type.String(),
      publicKey: text("Base64."),
      port: count("UDP port."),
      peers: Type.Array(WIREGUARD_PEER),
      standbyPeers: optional(
        Type.Array(WIREGUARD_PEER, {
          description:
            "Peers that exist only for failover, and are not in peers: remote standbys, and all peers of a gateway that is not the elected leader.",
        }),
      ),
    }),
  ),
  routes: Type.Array(ROUTE, {
    description: "Routes of all tables except local, without link-local and multicast routes.",
  }),
  rules: Type.Array(text("As printed by ip rule."), {
    description: "Policy rules, without the default ones.",
  }),
  sets: Type.Array(
    strictObject({
      table: text("Family and name."),
      name: Type.String(),
      elements: Type.Array(Type.String()),
    }),
    { description: "nftables sets." },
  ),
  pods: Type.Array(
    strictObject({
      name: Type.String(),
      address: Type.String(),
      addresses: optional(Type.Array(Type.String(), { description: "Both addresses of a dual-stack pod." })),
      mtu: count("Bytes."),
    }),
  ),
});

const STREAM = strictObject({
  from: Type.String(),
  to: Type.String(),
  sent: count("Number of pings sent, at 100 a second. 0 if the measurement is invalid."),
  error: optional(
    text("Why the measurement is invalid: the sender ended early or stalled. This fails the scenario."),
  ),
  lost: count("Number of pings lost."),
  longestOutage: number("The longest outage in milliseconds. 0 if no ping was lost."),
  recovered: Type.Boolean({ description: "Whether the stream was receiving replies when it ended." }),
  connection: optional(
    text("ok, or why the TCP connection beside the stream failed. Only set with keepsConnection."),
  ),
  recoveredAfter: optional(
    number(
      "Milliseconds from the fault until the end of the last outage. Absent if nothing was lost after the fault, or the stream did not recover.",
    ),
  ),
});

const FAULT = strictObject({
  fault: text("The name of the fault."),
  parameters: Type.Record(Type.String(), Type.Unknown(), {
    description: "The fault's parameters from the scenario.",
  }),
  lasted: optional(number("Milliseconds from injection to healing. Absent if the fault was not healed.")),
  still: optional(
    number(
      "Milliseconds from the end of the streams until the last change on any host. Absent if hosts were still changing after 30 s.",
    ),
  ),
  streams: Type.Array(STREAM),
});

const FAILURE = strictObject({
  what: text("What was checked, e.g. path pod-a -> pod-b before."),
  expected: Type.String(),
  seen: Type.String(),
});

const PROBLEM = strictObject({
  object: text("Kind and name."),
  reason: text("Stable code."),
  message: Type.String(),
  hosts: Type.Array(text("A node whose plan reports the problem.")),
});

const WARNING = strictObject({
  host: Type.String(),
  message: Type.String(),
  object: optional(text("The object that the warning is about.")),
  count: count("Number of occurrences."),
  over: Type.Boolean({ description: "Whether kg has since logged that it is resolved." }),
});

export const REPORT_SCHEMA = strictObject(
  {
    version: Type.Literal(REPORT_VERSION),
    scenario: text("Name of the scenario."),
    ok: Type.Boolean({ description: "Whether the run completed and met all expectations." }),
    failures: Type.Array(FAILURE, { description: "The expectations that were not met." }),
    error: optional(text("Why the run could not be completed.")),
    wireguard: text("userspace or kernel."),
    api: text("embedded or real."),
    duration: number("Total duration in milliseconds."),
    looks: Type.Array(PATHS, { description: "The checks of all paths, before and after the faults." }),
    faults: Type.Array(FAULT, { description: "In the order of injection." }),
    hosts: Type.Array(HOST, { description: "The final state of each host." }),
    problems: Type.Array(PROBLEM, { description: "The problems that kg plan reports at the end." }),
    warnings: Type.Array(WARNING, { description: "The warnings and errors that kg logged." }),
    inClear: strictObject({
      packets: count("Number of unencrypted mesh packets captured between sites."),
      first: Type.Array(text("As printed by tcpdump."), { description: "The first ten." }),
    }),
    applies: optional(
      count(
        "Number of reconciles that changed a host during two idle seconds at the end, summed over all nodes.",
      ),
    ),
  },
  {
    $schema: "https://json-schema.org/draft/2020-12/schema",
    title: "Kilomesh lab report",
    description: "The output of `lab run -o json` (docs/development/lab.md).",
  },
);

export type Report = Static<typeof REPORT_SCHEMA>;
export type PathCheck = Static<typeof PATHS>;
export type HostReport = Static<typeof HOST>;
export type StreamReport = Static<typeof STREAM>;
export type FaultReport = Static<typeof FAULT>;
export type Failure = Static<typeof FAILURE>;
export type ProblemReport = Static<typeof PROBLEM>;
export type WarningReport = Static<typeof WARNING>;
