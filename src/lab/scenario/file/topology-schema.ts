/**
 * The schema of scenario files. It validates them, and is published by `lab schema` and as
 * docs/lab-scenario.schema.json.
 */
import Type, { type Static } from "typebox";
import { NAT_KINDS } from "../scenario.ts";
import { address, closed, flag, name, prefix, textMap, words } from "./parts.ts";

const mtu = (of: string) =>
  Type.Optional(
    Type.Integer({ minimum: 576, maximum: 65_535, description: `MTU of ${of} in bytes. Default: 1500` }),
  );

const WHERE = {
  name: name("Name of the host, and of its Node or Peer object."),
  public: Type.Optional(address("Public IPv4 address, on the host's own uplink.")),
  private: Type.Optional(
    address("Address in the site's LAN. Default: the next free address, starting at the eleventh"),
  ),
  mtu: mtu("the host's links"),
};

const NODE = closed(
  {
    ...WHERE,
    kind: Type.Optional(
      Type.Literal("node", { description: "A Kubernetes node that runs kg. This is the default kind." }),
    ),
    podCIDR: Type.Optional(
      prefix("The node's pod CIDR. Default: 10.244.N.0/24 for the Nth node in the file"),
    ),
    labels: Type.Optional(textMap("Labels of the Node object.")),
    annotations: Type.Optional(
      textMap("Annotations of the Node object, e.g. kilo.squat.ai/persistent-keepalive."),
    ),
    kg: Type.Optional(
      Type.Array(flag("A flag of kg."), {
        description: "Additional flags for kg on this node, appended to the common ones.",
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

const PEER = closed(
  {
    ...WHERE,
    kind: Type.Literal("peer", {
      description:
        "An external peer. It has a Peer object without an endpoint, and is configured by `kg plan --peer`.",
    }),
    allowedIPs: Type.Optional(
      Type.Array(prefix("A prefix behind the peer."), {
        minItems: 1,
        description:
          "The first prefix is the peer's own address in the mesh. Default: 10.5.0.N/32 for the Nth peer in the file",
      }),
    ),
    persistentKeepalive: Type.Optional(
      Type.Integer({ minimum: 0, maximum: 65_535, description: "Seconds; 0 is off. Default: 10" }),
    ),
  },
  { title: "peer" },
);

const CONTROL_PLANE = closed(
  {
    name: WHERE.name,
    public: address("Public IPv4 address."),
    kind: Type.Literal("control-plane", {
      description: "Runs the API server. If the file has none, a host named api is added at 192.0.2.2.",
    }),
  },
  { title: "control-plane" },
);

const MACHINE = closed(
  {
    ...WHERE,
    kind: Type.Literal("machine", { description: "A host that is not part of the mesh." }),
  },
  { title: "machine" },
);

const HOST = Type.Union([NODE, PEER, CONTROL_PLANE, MACHINE]);

const NAT = closed({
  address: address("Public address of the router."),
  kind: Type.Optional(
    words(
      [...NAT_KINDS],
      "How UDP is mapped and filtered (RFC 4787). full-cone: any address may send to a mapped port; address-restricted: only addresses that the host has sent to; port-restricted: only addresses and ports that it has sent to, like a typical home router; symmetric: as port-restricted, but with a different port for each destination, so hole punching fails. Default: port-restricted",
    ),
  ),
  forwards: Type.Optional(
    Type.Array(
      closed({
        port: Type.Integer({ minimum: 1, maximum: 65_535, description: "UDP port of the public address." }),
        host: name("The host to forward to."),
      }),
      { description: "UDP ports that are forwarded to a host of the site." },
    ),
  ),
  oneToOne: Type.Optional(
    Type.Array(closed({ address: address("Public address."), host: name("The host it maps to.") }), {
      description: "Additional public addresses, each mapped to one host in both directions.",
    }),
  ),
  mtu: mtu("the uplink"),
});

const PLACE = closed({
  name: name("Name of the site and of its router."),
  lan: prefix("Prefix of the LAN, /16 to /27. The router has its first address."),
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
    Type.Array(PLACE, {
      description: "Sites, such as clouds, data centres and homes. Each is one LAN with its hosts.",
    }),
  ),
  hosts: Type.Optional(Type.Array(HOST, { description: "Hosts that are attached to the internet only." })),
};

export type FileHost = Static<typeof HOST>;
export type FilePlace = Static<typeof PLACE>;
