/** The shape of the report that `lab run -o json` prints. What is published (docs/lab-report.schema.json) is this object. */
import Type, { type Static, type TSchema } from "typebox";
import { closed } from "../scenario/file/index.ts";

/** Changes when a field changes its meaning or goes; new fields do not change it. */
export const REPORT_VERSION = 1;

const text = (description: string) => Type.String({ description });
const number = (description: string) => Type.Number({ description });
const count = (description: string) => Type.Integer({ minimum: 0, description });
const optional = <T extends TSchema>(schema: T) => Type.Optional(schema);

const PATH = closed({
  from: text("Name of a pod, a node or a peer."),
  to: text("Name of a pod, a node or a peer."),
  ok: Type.Boolean({
    description: "Whether a ping, a full ping that must not be fragmented, and 1 MB over TCP came through.",
  }),
  rtt: optional(number("Round-trip time of the ping in milliseconds.")),
  lost: count("Pings of this check that were not answered: they are repeated every 0.3 s until one is."),
  reason: optional(text("What failed first.")),
});

const PATHS = closed({
  stage: text("before: when all came up; after: when the faults were over."),
  ok: count("How many are ok."),
  took: number("Milliseconds until those that came up had come up."),
  still: optional(
    number(
      "Milliseconds from then to the last change of any host; not there: hosts still changed after 30 s.",
    ),
  ),
  paths: Type.Array(PATH),
});

const WIREGUARD_PEER = closed({
  publicKey: text("Base64."),
  name: optional(text("Name of the Node or Peer object with this key.")),
  endpoint: optional(text("Address and port.")),
  allowedIPs: Type.Array(Type.String()),
  persistentKeepalive: count("Seconds; 0 is off."),
  handshakeAge: optional(number("Seconds since the last handshake; not there when there was none.")),
  received: count("Bytes."),
  sent: count("Bytes."),
});

const ROUTE = closed({
  destination: text("Prefix, or default."),
  type: optional(text("unreachable, blackhole and the like; not there for usual routes.")),
  via: optional(text("Gateway.")),
  link: optional(text("Name of the link.")),
  source: optional(text("Preferred source address.")),
  table: optional(text("Routing table, when it is not main.")),
  metric: optional(number("Priority.")),
});

const HOST = closed({
  name: Type.String(),
  kind: text("node, peer, control-plane or machine."),
  place: optional(Type.String()),
  alive: Type.Boolean(),
  agent: optional(text("running, ended or not started; of nodes.")),
  links: Type.Array(
    closed({ name: Type.String(), mtu: count("Bytes."), addresses: Type.Array(Type.String()) }),
  ),
  wireguard: Type.Array(
    closed({
      link: Type.String(),
      publicKey: text("Base64."),
      port: count("UDP port."),
      peers: Type.Array(WIREGUARD_PEER),
    }),
  ),
  routes: Type.Array(ROUTE, {
    description: "Of all tables but local, without link-local and multicast ones.",
  }),
  rules: Type.Array(text("As ip-rule prints it."), { description: "But those that every host has." }),
  sets: Type.Array(
    closed({ table: text("Family and name."), name: Type.String(), elements: Type.Array(Type.String()) }),
    { description: "Of nftables." },
  ),
  pods: Type.Array(closed({ name: Type.String(), address: Type.String(), mtu: count("Bytes.") })),
});

const STREAM = closed({
  from: Type.String(),
  to: Type.String(),
  sent: count("Pings, 100 a second; 0 when the measurement is invalid."),
  error: optional(
    text("Why the measurement is invalid: the sender ended early or stalled. This fails the scenario."),
  ),
  lost: count("Of those."),
  longestOutage: number("Longest silence in milliseconds; 0 when nothing was lost."),
  recovered: Type.Boolean({ description: "Whether it was answered at the end." }),
  recoveredAfter: optional(
    number(
      "Milliseconds from the fault until the last loss was over; not there when nothing was lost after it.",
    ),
  ),
});

const FAULT = closed({
  fault: text("Kind, as in the scenario."),
  parameters: Type.Record(Type.String(), Type.Unknown(), {
    description: "Of the fault, as in the scenario.",
  }),
  lasted: optional(number("Milliseconds from the fault to its healing; not there for what was not healed.")),
  still: optional(
    number(
      "Milliseconds from the end of the streams to the last change of any host; not there: no rest in 30 s.",
    ),
  ),
  streams: Type.Array(STREAM),
});

const FAILURE = closed({
  what: text("What was looked at, e.g. path pod-a -> pod-b before."),
  expected: Type.String(),
  seen: Type.String(),
});

const PROBLEM = closed({
  object: text("Kind and name."),
  reason: text("Stable code."),
  message: Type.String(),
  hosts: Type.Array(text("Nodes whose plan names it.")),
});

const WARNING = closed({
  host: Type.String(),
  message: Type.String(),
  object: optional(text("What it is about.")),
  count: count("How often."),
  over: Type.Boolean({ description: "Whether kg has said since then that it is over." }),
});

export const REPORT_SCHEMA = closed(
  {
    version: Type.Literal(REPORT_VERSION),
    scenario: text("Name of the scenario."),
    ok: Type.Boolean({ description: "Whether all that the scenario expects holds." }),
    failures: Type.Array(FAILURE, { description: "What does not hold." }),
    error: optional(text("Why it could not be run to its end.")),
    wireguard: text("userspace or kernel."),
    api: text("embedded or real."),
    duration: number("Milliseconds, all in all."),
    looks: Type.Array(PATHS, { description: "Every path, before and after the faults." }),
    faults: Type.Array(FAULT, { description: "In their order." }),
    hosts: Type.Array(HOST, { description: "What each host has at the end." }),
    problems: Type.Array(PROBLEM, { description: "What kg plan names at the end as left out or wrong." }),
    warnings: Type.Array(WARNING, { description: "What kg logged as warning or error." }),
    inClear: closed({
      packets: count("Packets of the mesh that were seen between places outside of WireGuard."),
      first: Type.Array(text("As tcpdump prints it."), { description: "The first ten." }),
    }),
    applies: optional(
      count("Passes of kg that changed a host during two seconds of rest at the end, over all nodes."),
    ),
  },
  {
    $schema: "https://json-schema.org/draft/2020-12/schema",
    title: "Report of the Kilomesh lab",
    description: "What `lab run -o json` prints (docs/lab.md).",
  },
);

export type Report = Static<typeof REPORT_SCHEMA>;
export type PathLook = Static<typeof PATHS>;
export type ReportedPath = Static<typeof PATH>;
export type HostReport = Static<typeof HOST>;
export type StreamReport = Static<typeof STREAM>;
export type FaultReport = Static<typeof FAULT>;
export type Failure = Static<typeof FAILURE>;
export type ProblemReport = Static<typeof PROBLEM>;
export type WarningReport = Static<typeof WARNING>;
