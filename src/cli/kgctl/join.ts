import {
  type DiscoveredNetwork,
  type JoinInput,
  type JoiningMember,
  type JoinPlan,
  planJoin,
} from "../../clustermesh/index.ts";
import { defineAction } from "../framework/command.ts";
import {
  autoIntegerFlag,
  booleanFlag,
  checkClusterNames,
  perClusterFlag,
  perClusterPrefixesFlag,
  stringFlag,
} from "../framework/flag-types.ts";
import { type FlagValues, flagError } from "../framework/flags.ts";
import { section } from "../output/text.ts";
import { type ContextMember, withContexts } from "./clients.ts";
import { MEMBERSHIP_FLAGS, runSteps } from "./membership.ts";

const FLAGS = {
  ...MEMBERSHIP_FLAGS,
  pods: perClusterPrefixesFlag({
    name: "pods",
    help: "Pod ranges of a cluster, if they cannot be discovered",
  }),
  services: perClusterPrefixesFlag({
    name: "services",
    allowNone: true,
    help: "Service ranges of a cluster, or none to share no Services",
  }),
  tunnels: perClusterPrefixesFlag({
    name: "tunnels",
    help: "Tunnel range of a cluster, which is --subnet of its agents",
  }),
  networks: perClusterPrefixesFlag({
    name: "networks",
    help: "Other networks of a cluster to share, such as that of its nodes",
  }),
  server: perClusterFlag(
    {
      name: "server",
      value: "URL",
      help: "API server address that the hub uses for a cluster, if it differs from the context's",
    },
    parseServer,
  ),
  verify: booleanFlag({
    name: "verify",
    default: true,
    help: "Try each new kubeconfig from this machine before storing it",
  }),
  keepalive: autoIntegerFlag({
    name: "keepalive",
    value: "SECONDS",
    min: 0,
    max: 65_535,
    help: "persistentKeepalive for these clusters; use 25 if nodes are behind NAT. auto keeps the current value",
  }),
  controller: stringFlag({
    name: "controller",
    value: "NAMESPACE/ACCOUNT",
    default: "kilo-system/clustermesh",
    help: "Service account of the controller on the hub. It is allowed to read and renew the kubeconfigs, and admission policies restrict its writes",
  }),
} as const;

type Values = FlagValues<typeof FLAGS>;

export const join = defineAction({
  usage: "--context HUB --context OTHER... [FLAGS]",
  description:
    "Discovers each cluster's networks and shows where they were found; use flags for those that cannot be discovered. In each cluster except the hub, creates a service account, its role, and admission policies that restrict what the hub may write. The account's token lasts 7 days, or as long as the API server allows, and the controller renews it. If it has expired, run the same command again. Existing members keep their settings unless a flag overrides them.",
  flags: FLAGS,
  run(values, io) {
    const controller = parseAccount(values.controller);
    return withContexts(values, 2, async (hub, others) => {
      const names = [hub, ...others].map(({ name }) => name);
      for (const key of ["pods", "services", "tunnels", "networks", "server"] as const)
        checkClusterNames(FLAGS[key], values[key].keys(), names);
      const plan = await planJoin({
        hub: joiningCluster(hub, hub, values),
        others: others.map((member) => joiningCluster(member, hub, values)),
        name: values.name,
        namespace: values.namespace,
        kiloNamespace: values.kiloNamespace,
        persistentKeepalive: values.keepalive,
        controller,
        verify: values.verify,
      });
      io.stdout(`${networksText(plan)}\n`);
      for (const warning of plan.warnings) io.stdout(`WARNING: ${warning}\n\n`);
      return runSteps(plan.steps, values, io);
    });
  },
});

function joiningCluster(member: ContextMember, hub: ContextMember, values: Values): JoiningMember {
  const { name } = member;
  return {
    ...member,
    networks: {
      pods: values.pods.get(name),
      services: values.services.get(name),
      tunnels: values.tunnels.get(name),
      more: values.networks.get(name),
    },
    server: values.server.get(name),
    rejoin: rejoinCommand(member, hub, values),
  };
}

/** The ClusterMesh remembers the networks, so only the other flags have to be repeated. */
function rejoinCommand(member: ContextMember, hub: ContextMember, values: Values): string {
  const server = values.server.get(member.name);
  const flags = [
    ...[hub, member].map(
      ({ name, context }) => `--context ${shellQuote(name === context ? name : `${name}=${context}`)}`,
    ),
    ...(["name", "namespace", "kiloNamespace", "controller"] as const).flatMap((key) =>
      values[key] === FLAGS[key].default ? [] : [`--${FLAGS[key].name} ${shellQuote(values[key])}`],
    ),
    ...(server === undefined ? [] : [`--server ${shellQuote(`${member.name}=${server}`)}`]),
    ...(values.verify ? [] : ["--verify=false"]),
  ];
  return `kgctl clustermesh join ${flags.join(" ")}`;
}

function shellQuote(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

function parseServer(text: string): string {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url !== undefined && /^https?:$/.test(url.protocol) && url.username === "" && url.password === "")
    return text;
  throw flagError({ name: "server" }, "expected NAME=https://HOST:PORT, without a user name");
}

function parseAccount(text: string): JoinInput["controller"] {
  const [, namespace, name] = /^([a-z0-9-]+)\/([a-z0-9.-]+)$/.exec(text) ?? [];
  if (namespace !== undefined && name !== undefined) return { namespace, name };
  throw flagError(FLAGS.controller, `expected NAMESPACE/ACCOUNT (${text})`);
}

const KIND_TEXT: Readonly<Record<DiscoveredNetwork["kind"], string>> = {
  pods: "pods",
  tunnels: "tunnel addresses",
  services: "services",
  more: "other",
};

function networksText({ clusters }: JoinPlan): string {
  const lines = clusters.flatMap(({ name, networks, entry }) =>
    networks === "kept"
      ? [`${name}: ${entry.allowedNetworks.join(", ")} (from the existing ClusterMesh)`]
      : [`${name}:`, ...networks.map((network) => `  ${networkText(network)}`)],
  );
  return section("Networks", lines);
}

function networkText({ kind, prefixes, from, warning }: DiscoveredNetwork): string {
  const suffix = warning === undefined ? "" : `; WARNING: ${warning}`;
  return `${KIND_TEXT[kind]} ${prefixes.map(({ text }) => text).join(", ") || "none"} (${from}${suffix})`;
}
