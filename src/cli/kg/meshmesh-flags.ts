/** The flags of `kg meshmesh`. `kgctl meshmesh plan` takes those that concern Cilium. */
import { parseAddress } from "../../ip/index.ts";
import { DEFAULT_GOSSIP_PORT, parseSeed } from "../../meshmesh/gossip/index.ts";
import type { Settings } from "../../meshmesh/index.ts";
import { type CiliumOptions, DEFAULT_CILIUM_OPTIONS, KEYRING } from "../../meshmesh/model/index.ts";
import {
  booleanFlag,
  choiceFlag,
  integerFlag,
  parseDuration,
  prefixesFlag,
  stringFlag,
} from "../framework/flag-types.ts";
import { type Flag, type FlagValues, flagError } from "../framework/flags.ts";
import { AGENT_FLAGS, ENDPOINT_FLAGS } from "./flags.ts";

const LABEL = "[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?";
const DNS_LABEL = new RegExp(`^${LABEL}$`);
/** The last label is not numeric, so that a mistyped IP is not taken for a name. */
const DNS_NAME = new RegExp(`^(?=.{1,253}$)(?!(.*\\.)?\\d+$)${LABEL}(\\.${LABEL})*$`);

const PORT = { value: "PORT", min: 0, max: 65_535 };

export const CILIUM_FLAGS = {
  ciliumNamespace: textFlag(
    {
      name: "cilium-namespace",
      value: "NAME",
      default: DEFAULT_CILIUM_OPTIONS.namespace,
      help: "Cilium's namespace",
    },
    DNS_LABEL,
    "a namespace",
  ),
  ciliumVersion: textFlag(
    { name: "cilium-version", value: "VERSION", help: "Cilium's version, if its image tag does not show it" },
    /^v?\d{1,3}\.\d{1,3}(\.\d{1,3}(-[\w.]{1,20})?)?$/,
    "a version such as 1.20.5",
  ),
  domain: textFlag(
    {
      name: "domain",
      value: "DOMAIN",
      default: DEFAULT_CILIUM_OPTIONS.domain,
      help: "Domain that the certificates of all clustermesh-apiservers cover",
    },
    DNS_NAME,
    "a DNS name",
  ),
  addresses: listFlag(
    {
      name: "apiserver-address",
      value: "NAME|IP,...",
      help: "Address of this cluster's clustermesh-apiserver (default that of its Service)",
    },
    (text) => isAddress(text) || DNS_NAME.test(text),
    "a DNS name or IPs",
  ),
  apiserverPort: integerFlag({
    ...PORT,
    name: "apiserver-port",
    default: 0,
    help: "Port of this cluster's clustermesh-apiserver; 0 is that of its Service",
  }),
  podCidrs: prefixesFlag({
    name: "pod-cidrs",
    help: "This cluster's pod ranges, instead of the detected ones",
  }),
  hostAliases: booleanFlag({
    name: "host-aliases",
    default: false,
    help: "Set hostAliases, which restarts Cilium's pods; Cilium before 1.20 needs them for clusters known by IP",
  }),
  adopt: booleanFlag({
    name: "adopt",
    default: false,
    help: "Take over entries that Helm or another program wrote for members of the mesh",
  }),
  separateCas: booleanFlag({
    name: "separate-cas",
    default: false,
    help: "Exchange client certificates with clusters that have another CA; reads the Secret cilium-ca",
  }),
};

export const FLAGS = {
  kubeconfig: AGENT_FLAGS.kubeconfig,
  context: stringFlag({ name: "context", value: "NAME", default: "", help: "Context of the kubeconfig" }),
  namespace: textFlag(
    {
      name: "namespace",
      value: "NAME",
      help: "Namespace of meshmesh's own objects (default $POD_NAMESPACE)",
    },
    DNS_LABEL,
    "a namespace",
  ),
  clusterName: textFlag(
    {
      name: "cluster-name",
      value: "NAME",
      help: "Publish nothing unless cilium-config has this cluster name",
    },
    DNS_LABEL,
    "a Cilium cluster name",
  ),
  meshName: textFlag(
    {
      name: "mesh-name",
      value: "NAME",
      default: "meshmesh",
      help: "Name of the mesh; must be the same in all its clusters",
    },
    DNS_LABEL,
    "lower-case letters, digits and hyphens",
  ),
  seeds: listFlag(
    {
      name: "gossip-join-servers",
      value: "HOST[:PORT],...",
      help: "Seeds: the gossip addresses of other clusters",
    },
    (text) => parseSeed(text) !== undefined,
    "HOST, HOST:PORT or [IPv6]:PORT",
  ),
  bindAddress: addressFlag("gossip-bind-addr", "Address to listen on for gossip (default all)"),
  port: integerFlag({
    ...PORT,
    name: "gossip-port",
    default: DEFAULT_GOSSIP_PORT,
    help: "Port to listen on for gossip; 0 picks a free one",
  }),
  advertiseAddress: addressFlag(
    "gossip-advertise-addr",
    "IP address or DNS name at which other clusters reach this one (default --gossip-bind-addr, or that of the Service meshmesh)",
    { allowsName: true },
  ),
  advertisePort: integerFlag({
    ...PORT,
    name: "gossip-advertise-port",
    default: 0,
    help: "Port at which other clusters reach this one; 0 is that of the Service, or --gossip-port",
  }),
  transport: choiceFlag({
    name: "gossip-transport",
    choices: ["udp", "tcp"],
    default: "udp",
    help: "udp uses UDP and TCP on one port; tcp uses TCP alone",
  }),
  keySecret: textFlag(
    { name: "gossip-key-secret", value: "NAME", default: KEYRING.name, help: "Secret with the gossip keys" },
    DNS_NAME,
    "the name of a Secret",
  ),
  insecure: booleanFlag({
    name: "insecure-gossip",
    default: false,
    help: "Do not encrypt gossip; requires --admission=allow-list",
  }),
  admission: choiceFlag({
    name: "admission",
    choices: ["shared-key", "allow-list"],
    default: "shared-key",
    help: "Admit every cluster that has the gossip key, or only those in the ConfigMap meshmesh-allow-list",
  }),
  expireAfterMs: {
    name: "expire-after",
    value: "DURATION",
    default: 0,
    help: "Remove a cluster from Cilium while it has been unreachable for this long (default never)",
    parse(text) {
      const milliseconds = parseDuration(text) ?? -1;
      if (milliseconds < 0) throw flagError(this, `expected a duration such as 72h, or 0 (${text})`);
      return milliseconds;
    },
  } satisfies Flag<number>,
  dryRun: booleanFlag({
    name: "dry-run",
    default: false,
    help: "Join the mesh, but do not change Cilium's objects in this cluster",
  }),
  ...CILIUM_FLAGS,
  ...ENDPOINT_FLAGS,
  logLevel: AGENT_FLAGS.logLevel,
  // The original's flags that have no effect here.
  nodeName: {
    ...stringFlag({ name: "gossip-node-name", value: "NAME", default: "", help: "" }),
    hidden: true,
  },
  outOfCluster: { ...booleanFlag({ name: "out-of-cluster-config", default: false, help: "" }), hidden: true },
};

/** @throws UsageError if the flags contradict each other */
export function meshmeshSettings(values: FlagValues<typeof FLAGS>): Settings {
  const { bindAddress, insecure } = values;
  if (insecure && values.admission !== "allow-list")
    throw flagError(FLAGS.insecure, "without a key, anyone could join; also set --admission=allow-list");
  if (isUnspecified(values.advertiseAddress))
    throw flagError(FLAGS.advertiseAddress, "expected an address that other clusters can reach");
  if (values.outOfCluster && !values.kubeconfig) throw flagError(FLAGS.outOfCluster, "also set --kubeconfig");
  return {
    kubeconfig: values.kubeconfig,
    context: values.context || undefined,
    namespace: values.namespace || process.env.POD_NAMESPACE || undefined,
    clusterName: values.clusterName || undefined,
    meshName: values.meshName,
    gossip: {
      seeds: values.seeds,
      bindAddress: bindAddress || undefined,
      port: values.port,
      advertiseAddress:
        values.advertiseAddress || (isUnspecified(bindAddress) ? "" : bindAddress) || undefined,
      advertisePort: values.advertisePort || undefined,
      transport: values.transport,
      keySecret: insecure ? undefined : values.keySecret,
    },
    admission: values.admission,
    expireAfterMs: values.expireAfterMs,
    dryRun: values.dryRun,
    cilium: ciliumOptions(values),
    metricsAddress: values.metricsAddress || undefined,
    healthAddress: values.healthAddress || undefined,
    logLevel: values.logLevel,
  };
}

/** @throws UsageError */
export function ciliumOptions(values: FlagValues<typeof CILIUM_FLAGS>): CiliumOptions {
  const { addresses } = values;
  if (addresses.length > 1 && !addresses.every(isAddress))
    throw flagError(FLAGS.addresses, "expected either one DNS name or a list of IPs");
  return {
    namespace: values.ciliumNamespace,
    domain: values.domain,
    addresses,
    port: values.apiserverPort || undefined,
    podCidrs: values.podCidrs.map(({ text }) => text),
    ciliumVersion: values.ciliumVersion || undefined,
    hostAliases: values.hostAliases,
    adopt: values.adopt,
    separateCas: values.separateCas,
  };
}

type Spec = { readonly name: string; readonly value: string; readonly help: string };

/** An empty value means the default, because the original's chart passes unset values that way. */
function textFlag(spec: Spec & { default?: string }, pattern: RegExp, expected: string): Flag<string> {
  const fallback = spec.default ?? "";
  return {
    ...stringFlag({ ...spec, default: fallback }),
    parse(text) {
      if (text === "" || pattern.test(text)) return text || fallback;
      throw flagError(spec, `expected ${expected} (${text})`);
    },
  };
}

function addressFlag(name: string, help: string, { allowsName = false } = {}): Flag<string> {
  return {
    ...stringFlag({ name, help, value: allowsName ? "NAME|IP" : "IP", default: "" }),
    parse(text) {
      if (allowsName && DNS_NAME.test(text)) return text;
      if (text !== "" && !isAddress(text))
        throw flagError({ name }, `expected an IP address${allowsName ? " or a DNS name" : ""} (${text})`);
      return parseAddress(text)?.text ?? "";
    },
  };
}

/** Takes commas, repetition or both, and drops empty items. */
function listFlag(spec: Spec, isValid: (text: string) => boolean, expected: string): Flag<readonly string[]> {
  return {
    ...spec,
    default: [],
    repeatable: true,
    parse(text, previous = []) {
      const items = text
        .split(",")
        .map((item) => item.trim().toLowerCase())
        .filter(Boolean);
      const invalid = items.find((item) => !isValid(item));
      if (invalid !== undefined) throw flagError(spec, `expected ${expected} (${invalid})`);
      return [...previous, ...items];
    },
  };
}

function isAddress(text: string): boolean {
  return parseAddress(text) !== undefined;
}

function isUnspecified(address: string): boolean {
  return address === "0.0.0.0" || address === "::";
}
