/**
 * The schema of scenario files. It validates them, and is published by `lab schema` and as
 * docs/lab-scenario.schema.json.
 */
import Type, { type Static } from "typebox";
import { FAULTS, type FaultSpec, faultSchemas } from "../../faults/index.ts";
import { NAT_KINDS } from "../scenario.ts";
import {
  address,
  address6,
  anyAddress,
  anyPrefix,
  duration,
  familyPathPattern,
  flag,
  name,
  pathPattern,
  prefix,
  prefix6,
  strictObject,
  stringEnum,
  stringMap,
} from "./schema-types.ts";

const mtu = (of: string) =>
  Type.Optional(
    Type.Integer({ minimum: 576, maximum: 65_535, description: `MTU of ${of} in bytes. Default: 1500` }),
  );

const HOST_FIELDS = {
  name: name("Name of the host, and of its Node or Peer object."),
  public: Type.Optional(address("Public IPv4 address, on the host's own uplink.")),
  private: Type.Optional(
    address("Address in the site's LAN. Default: the next free address, starting at the eleventh"),
  ),
  public6: Type.Optional(
    address6(
      "Public IPv6 address: behind the router's firewall if the host uses a NAT, or else on its own uplink.",
    ),
  ),
  private6: Type.Optional(
    address6("Address in the site's lan6. Default: the next free address, starting at the eleventh"),
  ),
  mtu: mtu("the host's links"),
};

const NODE = strictObject(
  {
    ...HOST_FIELDS,
    kind: Type.Optional(
      Type.Literal("node", { description: "A Kubernetes node that runs kg. This is the default kind." }),
    ),
    podCIDR: Type.Optional(
      prefix(
        "The node's IPv4 pod CIDR. Default: 10.244.N.0/24 for the Nth node in the file, if podFamilies has IPv4",
      ),
    ),
    podCIDR6: Type.Optional(
      prefix6(
        "The node's IPv6 pod CIDR. Default: fd00:244:0:N::/64 for the Nth node in the file, if podFamilies has IPv6",
      ),
    ),
    externalIP: Type.Optional(
      anyAddress(
        "The Node's ExternalIP, such as its address on a 1:1 NAT. Default: the host's public address",
      ),
    ),
    labels: Type.Optional(stringMap("Labels of the Node object.")),
    annotations: Type.Optional(
      stringMap("Annotations of the Node object, e.g. kilo.squat.ai/persistent-keepalive."),
    ),
    agent: Type.Optional(
      name(
        "The agent that the node starts with: kilomesh, or a key of agents. Default: the scenario's agent",
      ),
    ),
    kg: Type.Optional(
      Type.Array(flag("A flag of kg."), {
        description: "Additional flags for every agent on this node, appended to the common ones.",
      }),
    ),
    pods: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: 20,
        description: "Number of pods, named pod-NODE, pod-NODE-2, pod-NODE-3 and so on. Default: 1",
      }),
    ),
  },
  { title: "node" },
);

const PEER = strictObject(
  {
    ...HOST_FIELDS,
    kind: Type.Literal("peer", {
      description:
        "An external peer. It has a Peer object without an endpoint, and is configured by `kg plan --peer`.",
    }),
    allowedIPs: Type.Optional(
      Type.Array(anyPrefix("A prefix behind the peer."), {
        minItems: 1,
        description:
          "The first prefix of each family is the peer's own address in the mesh. Default: 10.5.0.N/32 and fd00:5::N/128, according to podFamilies, for the Nth peer in the file",
      }),
    ),
    persistentKeepalive: Type.Optional(
      Type.Integer({ minimum: 0, maximum: 65_535, description: "Seconds; 0 is off. Default: 10" }),
    ),
  },
  { title: "peer" },
);

const CONTROL_PLANE = strictObject(
  {
    name: HOST_FIELDS.name,
    public: Type.Optional(address("Public IPv4 address.")),
    public6: Type.Optional(
      address6("Public IPv6 address. The API server uses it if there is no IPv4 address."),
    ),
    kind: Type.Literal("control-plane", {
      description:
        "Runs the API server. If the file has none, a host named api is added at 192.0.2.2, or at 2001:db8:ffff::2 if a node has only IPv6.",
    }),
  },
  { title: "control-plane" },
);

const MACHINE = strictObject(
  {
    ...HOST_FIELDS,
    kind: Type.Literal("machine", { description: "A host that is not part of the mesh." }),
  },
  { title: "machine" },
);

const HOST = Type.Union([NODE, PEER, CONTROL_PLANE, MACHINE]);

const NAT = strictObject({
  address: address("Public address of the router."),
  kind: Type.Optional(
    stringEnum(
      [...NAT_KINDS],
      "How UDP is mapped and filtered (RFC 4787). full-cone: any address may send to a mapped port; address-restricted: only addresses that the host has sent to; port-restricted: only addresses and ports that it has sent to, like a typical home router; symmetric: as port-restricted, but with a different port for each destination, so hole punching fails. Default: port-restricted",
    ),
  ),
  forwards: Type.Optional(
    Type.Array(
      strictObject({
        port: Type.Integer({ minimum: 1, maximum: 65_535, description: "UDP port of the public address." }),
        host: name("The host to forward to."),
      }),
      { description: "UDP ports that are forwarded to a host of the site." },
    ),
  ),
  oneToOne: Type.Optional(
    Type.Array(strictObject({ address: address("Public address."), host: name("The host it maps to.") }), {
      description: "Additional public addresses, each mapped to one host in both directions.",
    }),
  ),
  mtu: mtu("the uplink"),
});

const SITE = strictObject({
  name: name("Name of the site and of its router."),
  lan: Type.Optional(prefix("IPv4 prefix of the LAN, /16 to /27. The router has its first address.")),
  lan6: Type.Optional(
    prefix6(
      "IPv6 prefix of the LAN, /48 to /112, beside or instead of lan. With nat, a public prefix is routed through the router's firewall.",
    ),
  ),
  location: Type.Optional(
    Type.Union([Type.String(), Type.Null()], {
      description: "The region label of the site's nodes, or null for no label. Default: the site's name",
    }),
  ),
  nat: Type.Optional(NAT),
  hosts: Type.Array(HOST, { description: "The hosts of the LAN." }),
});

const TOPOLOGY = {
  places: Type.Optional(
    Type.Array(SITE, {
      description: "Sites, such as clouds, data centres and homes. Each is one LAN with its hosts.",
    }),
  ),
  hosts: Type.Optional(Type.Array(HOST, { description: "Hosts that are attached to the internet only." })),
};

export type FileHost = Static<typeof HOST>;
export type FileSite = Static<typeof SITE>;

const FAULT_EXPECT = strictObject(
  {
    maxLost: Type.Optional(
      Type.Integer({
        minimum: 0,
        description: "Maximum number of pings that a stream may lose, at 100 a second.",
      }),
    ),
    minLost: Type.Optional(
      Type.Integer({
        minimum: 1,
        description:
          "Minimum number of pings that a stream must lose, to prove that the fault had an effect.",
      }),
    ),
    maxOutage: Type.Optional(
      duration("Maximum duration of an outage. A ping that is answered within 3 s does not count as lost."),
    ),
    keepsConnection: Type.Optional(
      Type.Boolean({
        description:
          "Whether to keep a TCP connection open beside each stream. It must deliver all its data. Default: false",
      }),
    ),
    recovered: Type.Optional(
      Type.Boolean({
        description: "Whether the stream must be receiving replies when it ends. Default: true",
      }),
    ),
  },
  { description: "Limits for each ping stream during a fault." },
);

const PATHS = {
  reachable: Type.Optional(
    Type.Array(familyPathPattern("A path pattern."), {
      description: 'Paths that must work, except those that match unreachable. Default: ["* -> *"]',
    }),
  ),
  unreachable: Type.Optional(
    Type.Array(familyPathPattern("A path pattern."), {
      description: "Paths that must not work. Default: none",
    }),
  ),
};

const HOST_EXPECT = strictObject({
  wireguardPeers: Type.Optional(
    Type.Integer({
      minimum: 0,
      description: "Number of WireGuard peers of the host, without those that exist only for failover.",
    }),
  ),
});

const EXPECT = strictObject(
  {
    ...PATHS,
    after: Type.Optional(
      strictObject(PATHS, {
        description: "Overrides for the path check after the faults. Default: no overrides",
      }),
    ),
    keepSource: Type.Optional(
      Type.Array(familyPathPattern("A path pattern."), {
        description: "Paths on which the receiver must see the sender's own address. Default: none",
      }),
    ),
    eachFault: Type.Optional(FAULT_EXPECT),
    inClear: Type.Optional(
      stringEnum(
        ["never", "ignored"],
        "never: no mesh packet may leave a site unencrypted at any time during the run. Default: never",
      ),
    ),
    still: Type.Optional(
      Type.Boolean({
        description:
          "Whether host configuration must stop changing, at the start and after each fault. Default: true",
      }),
    ),
    hosts: Type.Optional(
      Type.Record(Type.String(), HOST_EXPECT, {
        description: "The expected final state of individual hosts, by name.",
      }),
    ),
    problems: Type.Optional(
      Type.Array(Type.String(), {
        description:
          "Substrings of the problems that kg plan must report. Any other problem fails the scenario, so [] means no problems. Default: not checked",
      }),
    ),
  },
  { description: "The conditions for exit code 0." },
);

export type Expect = Static<typeof EXPECT>;
export type FaultExpect = Static<typeof FAULT_EXPECT>;

const STEP = {
  for: Type.Optional(
    Type.Union(
      [duration("The fault's duration."), Type.Literal("forever", { description: "Never healed." })],
      {
        description: "How long the fault lasts before it is healed, or forever. Default: 2s",
      },
    ),
  ),
  settle: Type.Optional(
    duration(
      "How long the streams continue after the fault is healed, or after a one-shot fault. Default: 5s",
    ),
  ),
  streams: Type.Optional(
    Type.Array(pathPattern("A path pattern."), {
      description:
        "Paths to ping 100 times a second until the settle time ends; at most 12. Default: one between the first pods of each pair of sites, at most 6",
    }),
  ),
  expect: Type.Optional(FAULT_EXPECT),
};

const STEP_OBJECT = strictObject(STEP);

/** A fault from the catalogue, with its duration, measurements and limits. */
export type FaultStep = FaultSpec & Static<typeof STEP_OBJECT>;

interface KindSchema {
  readonly properties: Readonly<Record<string, object>> & {
    readonly fault: { readonly const: FaultSpec["fault"] };
  };
}

const { for: FOR, ...MEASUREMENT_FIELDS } = STEP_OBJECT.properties;

/** One-shot faults do not accept `for`. */
const KINDS = (faultSchemas() as KindSchema[]).map((schema) => {
  const { lasting: lasts } = FAULTS[schema.properties.fault.const];
  return Type.Unsafe<FaultStep>({
    ...schema,
    properties: { ...schema.properties, ...(lasts && { for: FOR }), ...MEASUREMENT_FIELDS },
  });
});

const FAULT_STEPS = Type.Unsafe<FaultStep[]>(
  Type.Array(Type.Union(KINDS), { description: "Faults to inject, one after another." }),
);

const OBJECT = Type.Object(
  {
    apiVersion: Type.String(),
    kind: Type.String(),
    metadata: Type.Object({ name: Type.String() }),
  },
  {
    description: "A Kubernetes object. It is created, or merged into an existing object, before kg starts.",
  },
);

const OTHER_AGENT = strictObject({
  path: Type.Optional(
    Type.String({
      minLength: 1,
      description: "Path of the program, relative to this file. `lab run --agent NAME=PATH` overrides it.",
    }),
  ),
  flags: Type.Optional(
    Type.Array(flag("A flag of the program."), {
      description: "Its flags, besides --kubeconfig and --hostname. Default: the scenario's kg flags",
    }),
  ),
  device: Type.Optional(
    stringEnum(
      ["host", "sidecar"],
      "host: the WireGuard device outlives the agent; sidecar: it is a wireguard-go that stops with the agent's pod. Default: host",
    ),
  ),
  iptables: Type.Optional(
    stringEnum(["nft", "legacy"], "The backend of the program's iptables commands. Default: the machine's"),
  ),
});

export type OtherAgent = Static<typeof OTHER_AGENT>;

export const SCENARIO_SCHEMA = strictObject(
  {
    name: Type.String({ minLength: 1, description: "The scenario's name in reports." }),
    description: Type.Optional(Type.String({ description: "What the scenario tests." })),
    wireguard: Type.Optional(
      stringEnum(
        ["auto", "userspace", "kernel"],
        "The WireGuard implementation. userspace: wireguard-go on each host; auto: the kernel's if available. Default: auto",
      ),
    ),
    api: Type.Optional(
      stringEnum(
        ["embedded", "real"],
        "The API server: the lab's in-memory one, or kube-apiserver with etcd. Default: the environment variable LAB_API, or embedded",
      ),
    ),
    kg: Type.Optional(
      Type.Array(flag("A flag of kg."), {
        description: "Flags for kg on all nodes. Default: --encapsulate=never",
      }),
    ),
    agents: Type.Optional(
      Type.Record(Type.String(), OTHER_AGENT, {
        description: "Other agent programs that nodes can run, such as Kilo, by name.",
      }),
    ),
    agent: Type.Optional(
      name("The agent that nodes start with: kilomesh, or a key of agents. Default: kilomesh"),
    ),
    podFamilies: Type.Optional(
      Type.Array(stringEnum(["IPv4", "IPv6"], "An address family."), {
        minItems: 1,
        uniqueItems: true,
        description: "The families of the pod network, with the primary one first. Default: [IPv4]",
      }),
    ),
    ...TOPOLOGY,
    objects: Type.Optional(
      Type.Array(OBJECT, {
        description: "Additional Kubernetes objects, or additional fields for Nodes and Peers.",
      }),
    ),
    ends: Type.Optional(
      Type.Array(stringEnum(["pods", "nodes", "peers"], "A kind of path end."), {
        minItems: 1,
        uniqueItems: true,
        description: "What to check paths between. Default: pods, nodes and peers",
      }),
    ),
    patience: Type.Optional(duration("How long to wait for paths to work. Default: 30s")),
    faults: Type.Optional(FAULT_STEPS),
    expect: Type.Optional(EXPECT),
  },
  {
    $schema: "https://json-schema.org/draft/2020-12/schema",
    title: "Kilomesh lab scenario",
    description:
      "The network that `lab run` builds, the faults it injects and the results it expects (docs/development/lab.md).",
  },
);

/** A file that matches the schema. Its references and addresses are checked separately. */
export type ScenarioFile = Static<typeof SCENARIO_SCHEMA>;
