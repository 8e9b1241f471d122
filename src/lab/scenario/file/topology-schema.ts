/** The network of a scenario, as it stands in a file: places, NATs, hosts. */
import Type, { type Static } from "typebox";
import { NAT_KINDS } from "../scenario.ts";
import { address, closed, flag, name, prefix, textMap, words } from "./parts.ts";

const mtu = (of: string) =>
  Type.Optional(
    Type.Integer({ minimum: 576, maximum: 65_535, description: `MTU of ${of} in bytes. Default: 1500` }),
  );

const WHERE = {
  name: name("Name of the host, and of its Node or Peer object."),
  public: Type.Optional(address("Public IPv4 address, on an uplink of the host's own.")),
  private: Type.Optional(
    address("Address in the LAN of its place. Default: the next free one from the eleventh"),
  ),
  mtu: mtu("the host's links"),
};

const NODE = closed(
  {
    ...WHERE,
    kind: Type.Optional(Type.Literal("node", { description: "A Kubernetes node: it runs kg. The default." })),
    podCIDR: Type.Optional(
      prefix("Prefix of its pods. Default: 10.244.N.0/24 for the N-th node of the file"),
    ),
    labels: Type.Optional(textMap("Labels of the Node object.")),
    annotations: Type.Optional(
      textMap("Annotations of the Node object, e.g. kilo.squat.ai/persistent-keepalive."),
    ),
    kg: Type.Optional(
      Type.Array(flag("A flag of kg."), {
        description: "Flags of kg on this host, after those of all.",
      }),
    ),
    pods: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: 20,
        description: "How many pods run here, called pod-NODE, pod-NODE-2, pod-NODE-3 and so on. Default: 1",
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
        "An external peer: a Peer object without endpoint, and WireGuard with what `kg plan --peer` says.",
    }),
    allowedIPs: Type.Optional(
      Type.Array(prefix("A prefix behind the peer."), {
        minItems: 1,
        description:
          "The first one is its own address in the mesh. Default: 10.5.0.N/32 for the N-th peer of the file",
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
      description: "Runs the API server. Default, when the file has none: a host api at 192.0.2.2",
    }),
  },
  { title: "control-plane" },
);

const MACHINE = closed(
  {
    ...WHERE,
    kind: Type.Literal("machine", { description: "A plain machine that takes no part in the mesh." }),
  },
  { title: "machine" },
);

const HOST = Type.Union([NODE, PEER, CONTROL_PLANE, MACHINE]);

const NAT = closed({
  address: address("Public address of the router."),
  kind: Type.Optional(
    words(
      [...NAT_KINDS],
      "How it maps and filters UDP (RFC 4787). full-cone: everybody may send to a port that a host inside has sent from; address-restricted: only addresses that it has sent to; port-restricted: only addresses and ports that it has sent to, the usual home router; symmetric: the same, and another port for every destination, so that hole punching fails. Default: port-restricted",
    ),
  ),
  forwards: Type.Optional(
    Type.Array(
      closed({
        port: Type.Integer({ minimum: 1, maximum: 65_535, description: "UDP port of the public address." }),
        host: name("Host of the place that it leads to."),
      }),
      { description: "UDP ports that lead to a host of the place." },
    ),
  ),
  oneToOne: Type.Optional(
    Type.Array(closed({ address: address("Public address."), host: name("Host that it stands for.") }), {
      description: "Further public addresses, each of which stands for one host in both directions.",
    }),
  ),
  mtu: mtu("the uplink"),
});

const PLACE = closed({
  name: name("Name of the place and of its router."),
  lan: prefix("Prefix of the LAN, /16 to /27. The router is its first address."),
  location: Type.Optional(
    Type.Union([Type.String(), Type.Null()], {
      description: "Region label of the nodes here; null: none. Default: the name of the place",
    }),
  ),
  nat: Type.Optional(NAT),
  hosts: Type.Array(HOST, { description: "The hosts of the LAN." }),
});

export const TOPOLOGY = {
  places: Type.Optional(
    Type.Array(PLACE, { description: "LANs with the hosts in them: clouds, data centres, homes." }),
  ),
  hosts: Type.Optional(Type.Array(HOST, { description: "Hosts that are attached to the internet only." })),
};

export type FileHost = Static<typeof HOST>;
export type FilePlace = Static<typeof PLACE>;
