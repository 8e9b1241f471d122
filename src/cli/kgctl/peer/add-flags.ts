/** The arguments of `kgctl peer add`. */
import { type Address, parseAddress } from "../../../ip/index.ts";
import { type AccessEntry, accessEntryTexts, quoted, readAccessList } from "../../../mesh/index.ts";
import { DEFAULT_POOL, DEFAULT_POOL6 } from "../../../vpn/peers/index.ts";
import { parsePublicKey } from "../../../wireguard/index.ts";
import { UsageError } from "../../framework/errors.ts";
import {
  autoIntegerFlag,
  booleanFlag,
  integerFlag,
  optionalFlag,
  parseDuration,
  prefixesFlag,
} from "../../framework/flag-types.ts";
import { type Flag, type FlagValues, flagError } from "../../framework/flags.ts";
import { MESH_FLAGS } from "../mesh-flags.ts";

/** A DNS subdomain name as in RFC 1123, which Kubernetes requires of object names. */
const SUBDOMAIN = /^(?=.{1,253}$)[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*$/;

export const IPV6_FLAG = booleanFlag({
  name: "ipv6",
  default: true,
  help: "Use IPv6 too if the cluster's pods have it; --ipv6=false is for a machine that has IPv6 disabled",
});

export const DNS_FLAGS = {
  dnsServer: parsedFlag(
    {
      name: "dns-server",
      value: "IP",
      help: "Address of the cluster's DNS, if it is not found; implies --dns",
    },
    parseAddress,
    "an IP address",
  ),
  clusterDomain: parsedFlag(
    {
      name: "cluster-domain",
      value: "DOMAIN",
      help: "The cluster's DNS domain, if CoreDNS's ConfigMap does not have it; implies --dns",
    },
    (text) => (SUBDOMAIN.test(text) ? text : undefined),
    "a DNS name, such as cluster.local",
  ),
} as const;

const allow: Flag<readonly AccessEntry[]> = {
  name: "allow",
  value: "TARGET,...",
  help: "Let the new Peer reach only these, such as 10.96.4.7:5432/tcp, 10.0.3.0/24, mesh or internet",
  default: [],
  defaultText: "the cluster's default",
  repeatable: true,
  parse(text, previous = []) {
    const texts = accessEntryTexts(text);
    const list = readAccessList([...previous.map((entry) => entry.text), ...texts]);
    // An empty shell variable must not turn into the cluster's default.
    const [error] = texts.length === 0 ? ["expected a target such as 10.96.4.7:5432/tcp"] : list.errors;
    if (error !== undefined) throw flagError(allow, error);
    return list.allow;
  },
};

/** About ten years. */
const MAX_EXPIRY_MS = 87_600 * 3_600_000;

export const ACCESS_FLAGS = {
  allow,
  expires: parsedFlag(
    { name: "expires", value: "DURATION", help: "End the new Peer's access after this time, such as 8h" },
    (text) => {
      const milliseconds = parseDuration(text.replace(/^(\d+)d/, (_, days) => `${days * 24}h`)) ?? 0;
      return milliseconds >= 1_000 && milliseconds <= MAX_EXPIRY_MS ? milliseconds : undefined;
    },
    "a duration from 1s to 3650d, such as 90m, 8h or 30d",
  ),
} as const;

export const ADD_FLAGS = {
  file: optionalFlag({
    name: "file",
    short: "f",
    value: "FILE",
    help: "Write the configuration to this new file, with mode 0600, instead of standard output",
  }),
  qr: booleanFlag({ name: "qr", default: false, help: "Print a QR code for the WireGuard app" }),
  publicKey: parsedFlag(
    { name: "public-key", value: "KEY", help: "Use this public key instead of generating a key pair" },
    (text) => parsePublicKey(text.trim()),
    "32 bytes in base64, as `wg pubkey` prints them",
  ),
  pools: {
    ...prefixesFlag({ name: "pool", help: "Range from which to take a free address, one for each family" }),
    defaultText: `${DEFAULT_POOL}, and ${DEFAULT_POOL6} if pods have IPv6`,
  },
  addresses: parsedFlag(
    { name: "address", value: "IP,...", help: "Use this address instead of one from the pool of its family" },
    parseAddresses,
    "one IP address, such as 10.5.0.7, or one of each family",
  ),
  ipv6: IPV6_FLAG,
  services: booleanFlag({ name: "services", default: false, help: "Route the cluster's Service range" }),
  serviceCIDRs: prefixesFlag({
    name: "service-cidr",
    help: "The Service range, if the cluster does not reveal it; implies --services",
  }),
  dns: booleanFlag({
    name: "dns",
    default: false,
    help: "Resolve names with the cluster's DNS; implies --services",
  }),
  ...DNS_FLAGS,
  ...ACCESS_FLAGS,
  allTraffic: booleanFlag({
    name: "all-traffic",
    default: false,
    help: "Route all traffic through the cluster, and let the Peer reach the internet",
  }),
  via: optionalFlag({
    name: "via",
    value: "NODE",
    help: "Leader that receives Service, DNS and internet traffic; defaults to the first that is not behind NAT",
  }),
  keepalive: integerFlag({
    name: "persistent-keepalive",
    value: "SECONDS",
    default: 25,
    min: 0,
    max: 65_535,
    help: "Interval of keepalive packets, which a client behind NAT needs; 0 turns them off",
  }),
  mtu: autoIntegerFlag({
    name: "mtu",
    value: "BYTES",
    min: 1280,
    max: 65_535,
    help: "MTU of the client's interface; auto is the agents' --mtu, but at most 1420",
  }),
  ...MESH_FLAGS,
} as const;

export type AddValues = FlagValues<typeof ADD_FLAGS>;

/** Checks the arguments against each other, and turns on the flags that others imply. @throws UsageError */
export function completeAddValues(name: string, values: AddValues): AddValues {
  const dns = values.dns || values.dnsServer !== undefined || values.clusterDomain !== undefined;
  const services = values.services || values.serviceCIDRs.length > 0 || dns;
  const invalid = (reason: string) => new UsageError(`cannot add a Peer: ${reason}`);
  if (!SUBDOMAIN.test(name))
    throw invalid(
      `${quoted(name)} is not a valid name; use a-z, 0-9, - and ., and start and end with a letter or digit`,
    );
  const [addresses = [], pools = []] = [values.addresses, values.pools].map((list) =>
    list?.map(({ family }) => family),
  );
  if (addresses.some((family) => pools.includes(family))) throw invalid("use --address or --pool, not both");
  const families = [...addresses, ...pools];
  if (new Set(families).size < families.length)
    throw invalid("give at most one address or pool of each family");
  if (!values.ipv6 && families.includes(6))
    throw invalid("--ipv6=false cannot be used with an IPv6 address or pool");
  if (values.qr && values.publicKey !== undefined)
    throw invalid("a QR code must contain the private key, so --qr cannot be used with --public-key");
  if (values.via !== undefined && !services && !values.allTraffic && values.allow.length === 0)
    throw invalid("--via needs --services, --dns, --allow or --all-traffic");
  return { ...values, dns, services, file: values.file === "-" ? undefined : values.file };
}

function parseAddresses(text: string): Address[] | undefined {
  const addresses = text
    .split(",")
    .map((part) => parseAddress(part.replace(part.includes(":") ? /\/128$/ : /\/32$/, "")));
  return addresses.every((address) => address !== undefined) ? addresses : undefined;
}

/** The error does not repeat the value, which could be a private key that was pasted by mistake. */
function parsedFlag<T>(
  spec: { readonly name: string; readonly value: string; readonly help: string },
  parse: (text: string) => T | undefined,
  expected: string,
): Flag<T | undefined> {
  return {
    ...spec,
    default: undefined,
    parse(text) {
      const value = parse(text);
      if (value === undefined) throw flagError(spec, `expected ${expected}`);
      return value;
    },
  };
}
