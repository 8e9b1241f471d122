/** The flags of `kgctl connect`. Names and defaults are Kilo's. */
import { type InterfaceAddress, parseInterfaceAddress } from "../../../ip/index.ts";
import { booleanFlag, integerFlag, optionalFlag, prefixesFlag } from "../../framework/flag-types.ts";
import { type Flag, type FlagValues, flagError } from "../../framework/flags.ts";
import { AGENT_FLAGS, interfaceName } from "../../kg/flags.ts";
import { MESH_FLAGS } from "../mesh-flags.ts";
import { ACCESS_FLAGS, DNS_FLAGS, IPV6_FLAG } from "../peer/add-flags.ts";

const allowedIP: Flag<InterfaceAddress | undefined> = {
  name: "allowed-ip",
  short: "a",
  value: "CIDR",
  help: "Address of this machine in the mesh",
  default: undefined,
  defaultText: "10.10.10.10/32, or a free address if that is taken",
  parse(text) {
    const address = parseInterfaceAddress(text);
    if (address !== undefined && address.length > 0) return address;
    throw flagError(allowedIP, `expected a CIDR such as 10.5.0.1/32 (${text})`);
  },
};

export const CONNECT_FLAGS = {
  allowedIP,
  allowedIPs: prefixesFlag({
    name: "allowed-ips",
    help: "More networks to route into the cluster, such as the Service range",
  }),
  dns: booleanFlag({
    name: "dns",
    default: false,
    help: "Resolve the cluster's names with its DNS, through systemd-resolved, and route its Service range",
  }),
  ...DNS_FLAGS,
  ...ACCESS_FLAGS,
  ipv6: IPV6_FLAG,
  privateKey: optionalFlag({
    name: "private-key",
    value: "FILE",
    help: "File with a WireGuard private key; by default each run generates one",
  }),
  cleanUp: booleanFlag({
    name: "clean-up",
    default: true,
    help: "On exit, remove the interface, and the Peer if this run created it; --clean-up=false keeps them",
  }),
  interface: { ...AGENT_FLAGS.interface, short: "i", parse: interfaceName },
  mtu: integerFlag({
    name: "mtu",
    value: "BYTES",
    min: 576,
    max: 65535,
    default: 1420,
    help: "MTU of the WireGuard interface",
  }),
  persistentKeepalive: integerFlag({
    name: "persistent-keepalive",
    value: "SECONDS",
    min: 0,
    max: 65535,
    default: 10,
    help: "Keepalive interval of a new Peer; 0 turns it off",
  }),
  resyncPeriod: AGENT_FLAGS.resyncPeriod,
  logLevel: AGENT_FLAGS.logLevel,
  ...MESH_FLAGS,
  port: { ...MESH_FLAGS.port, defaultText: "51820, or any port if that is taken" },
} as const;

export type ConnectValues = FlagValues<typeof CONNECT_FLAGS>;
