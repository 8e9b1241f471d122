import {
  CLUSTER_MESHES,
  CLUSTERSET_DOMAIN,
  DEFAULT_ENDPOINT_RETENTION_SECONDS,
  type DiscoveredNetwork,
  type JoinInput,
  type JoiningMember,
  type JoinPlan,
  MAX_ENDPOINT_RETENTION_SECONDS,
  MIN_COREDNS,
  manifestOf,
  planJoin,
  readMeshReports,
} from "../../clustermesh/index.ts";
import { controllerInstallation } from "../../installation/index.ts";
import type { Prefix } from "../../ip/index.ts";
import { sleep, systemClock } from "../../runtime/index.ts";
import { shellQuote } from "../../text/index.ts";
import { defineAction } from "../framework/command.ts";
import { EXIT } from "../framework/errors.ts";
import {
  autoIntegerFlag,
  booleanFlag,
  checkClusterNames,
  durationFlag,
  optionalFlag,
  parseDuration,
  perClusterFlag,
  perClusterPrefixesFlag,
  stringFlag,
} from "../framework/flag-types.ts";
import { type Flag, type FlagValues, flagError } from "../framework/flags.ts";
import type { Io } from "../framework/io.ts";
import { isReady, meshStatusText } from "../output/clustermesh-status.ts";
import { withProgress } from "../output/terminal.ts";
import { section } from "../output/text.ts";
import { yamlLines } from "../output/yaml.ts";
import { type ContextMember, withContexts } from "./clients.ts";
import { MEMBERSHIP_FLAGS, runSteps } from "./membership.ts";

const FLAGS = {
  ...MEMBERSHIP_FLAGS,
  pods: perClusterPrefixesFlag({
    name: "pods",
    help: "Pod ranges of a cluster, if they cannot be discovered",
  }),
  services: servicesFlag(),
  retention: retentionFlag(),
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
  timeout: durationFlag({
    name: "patience",
    default: "30s",
    help: "How long to wait for the mesh to become ready. With --services=false, also for the controller to remove imported Services before kgctl removes them",
  }),
  installsController: booleanFlag({
    name: "install-controller",
    default: false,
    help: "Install the controller on the hub with Helm, from the image of the hub's agents, or update it to that image",
  }),
  editsDns: booleanFlag({
    name: "edit-coredns",
    default: false,
    help: "With --services: change each cluster's CoreDNS, instead of only showing the change",
  }),
  waits: booleanFlag({
    name: "wait",
    default: true,
    help: "Wait until the mesh is ready, and fail if it does not become so",
  }),
  manifests: optionalFlag({
    name: "manifests",
    value: "NAME",
    help: "Change nothing, and print the accounts, roles, policies and CRDs for this cluster as YAML",
  }),
} as const;

interface ServicesValue {
  readonly enabled?: boolean;
  readonly ranges: ReadonlyMap<string, Prefix[]>;
}

/** One flag with two uses, which can be combined: `--services --services a=none`. */
function servicesFlag(): Flag<ServicesValue> {
  const ranges = perClusterPrefixesFlag({
    name: "services",
    allowNone: true,
    help: "Without a value: share exported Services by name in the whole mesh; --services=false turns that off. With a value: Service ranges of a cluster, or none to route none of them",
  });
  const none = { ranges: ranges.default };
  return {
    ...ranges,
    isValueOptional: true,
    default: none,
    parse(text, previous = none) {
      if (text !== "true" && text !== "false")
        return { ...previous, ranges: ranges.parse(text, previous.ranges) };
      if (previous.enabled !== undefined)
        throw flagError(ranges, "it turns Services on or off more than once");
      return { ...previous, enabled: text === "true" };
    },
  };
}

/** In seconds. Unlike other durations, it may be zero. */
function retentionFlag(): Flag<number | undefined> {
  const name = "endpoint-retention";
  return {
    name,
    value: "DURATION",
    default: undefined,
    help: `How long a cluster's endpoints stay imported while its API server is unreachable; defaults to the current value, or ${DEFAULT_ENDPOINT_RETENTION_SECONDS}s`,
    parse(text) {
      const seconds = Math.ceil((parseDuration(text) ?? Number.NaN) / 1000);
      if (seconds >= 0 && seconds <= MAX_ENDPOINT_RETENTION_SECONDS) return seconds;
      throw flagError(
        { name },
        `expected a duration from 0s to ${MAX_ENDPOINT_RETENTION_SECONDS / 3600}h (${text})`,
      );
    },
  };
}

type Values = FlagValues<typeof FLAGS>;

export const join = defineAction({
  usage: "--context HUB --context OTHER... [FLAGS]",
  description:
    "Discovers each cluster's networks and shows where they were found; use flags for those that cannot be discovered. In each cluster except the hub, creates a service account, its role, and admission policies that restrict what the hub may write. The account's token lasts 7 days, or as long as the API server allows, and the controller renews it. If it has expired, run the same command again. Existing members keep their settings unless a flag overrides them. With --services, and in a mesh that already shares Services, it also installs the ServiceExport and ServiceImport CRDs, lets the hub write imported Services, and shows the change that CoreDNS needs. Exits with 1 unless the mesh becomes ready.",
  flags: FLAGS,
  run(values, io) {
    const controller = parseAccount(values.controller);
    return withContexts(values, 2, async (hub, others) => {
      const names = [hub, ...others].map(({ name }) => name);
      for (const key of ["pods", "tunnels", "networks", "server"] as const)
        checkClusterNames(FLAGS[key], values[key].keys(), names);
      checkClusterNames(FLAGS.services, values.services.ranges.keys(), names);
      if (values.manifests !== undefined) checkClusterNames(FLAGS.manifests, [values.manifests], names);
      const target = {
        ...values,
        namespace: controller.namespace,
        release: controller.name,
      };
      const plan = await planJoin({
        controllerSteps: values.installsController
          ? await controllerInstallation(hub, target, values.kiloNamespace)
          : [],
        editsDns: values.editsDns,
        hub: joiningCluster(hub, hub, values),
        others: others.map((member) => joiningCluster(member, hub, values)),
        name: values.name,
        namespace: values.namespace,
        kiloNamespace: values.kiloNamespace,
        persistentKeepalive: values.keepalive,
        controller,
        verify: values.verify,
        services: {
          enabled: values.services.enabled,
          endpointRetentionSeconds: values.retention,
          timeoutMs: values.timeout,
          clock: systemClock,
        },
      });
      if (values.manifests !== undefined) {
        io.print(manifestsText(plan, values.manifests));
        for (const warning of plan.warnings) io.printError(`WARNING: ${warning}`);
        return EXIT.ok;
      }
      io.print([...networksText(plan), ""]);
      for (const warning of plan.warnings) io.print([`WARNING: ${warning}`, ""]);
      const exitCode = await runSteps(plan.steps, values, io);
      if (exitCode !== EXIT.ok) return exitCode;
      const dns = new Map([...plan.dns].filter(([, problems]) => !values.editsDns || problems?.length !== 0));
      if (dns.size > 0) io.print(["", ...dnsText(dns, values.dryRun)]);
      return values.dryRun || !values.waits ? EXIT.ok : reportReadiness(hub, values, io);
    });
  },
});

const READY_POLL_MS = 500;

/** Returns the exit code. */
async function reportReadiness(
  hub: ContextMember,
  { name, namespace, timeout }: Values,
  io: Io,
): Promise<number> {
  const deadline = systemClock.elapsed() + timeout;
  const becameReady = await withProgress(io, "Waiting for the mesh to become ready", async () => {
    for (; ; await sleep(systemClock, READY_POLL_MS)) {
      if (isReady(await hub.client.get(CLUSTER_MESHES, name, { namespace }))) return true;
      if (systemClock.elapsed() > deadline) return false;
    }
  });
  if (becameReady) {
    io.print(["", `ClusterMesh ${namespace}/${name} is ready.`]);
    return EXIT.ok;
  }
  const reports = (await readMeshReports(hub)).filter(
    ({ mesh: { metadata } }) => metadata.name === name && metadata.namespace === namespace,
  );
  io.print(["", ...reports.flatMap((report) => meshStatusText(report, Math.floor(Date.now() / 1_000)))]);
  io.printError("kgctl: all steps are done, but the mesh has not become ready");
  return EXIT.failed;
}

function joiningCluster(member: ContextMember, hub: ContextMember, values: Values): JoiningMember {
  const { name } = member;
  return {
    ...member,
    networks: {
      pods: values.pods.get(name),
      services: values.services.ranges.get(name),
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

function networksText({ clusters }: JoinPlan): string[] {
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

function manifestsText({ steps }: JoinPlan, cluster: string): string[] {
  const objects = steps.flatMap(({ creates }) => (creates?.cluster === cluster ? manifestOf(creates) : []));
  return objects.flatMap((object) => ["---", ...yamlLines(object, { noRefs: true, lineWidth: -1 })]);
}

/** Shown after the steps, because CoreDNS needs their CRD and role before its Corefile changes. */
function dnsText(dns: JoinPlan["dns"], isDryRun: boolean): string[] {
  const lines = [...dns].flatMap(([name, problems]) => {
    if (problems === undefined)
      return `${name}: found no CoreDNS in kube-system. ${CLUSTERSET_DOMAIN} needs CoreDNS ${MIN_COREDNS} or newer, permission to list and watch ServiceImports, and in its kubernetes plugin that zone and the option \`multicluster ${CLUSTERSET_DOMAIN}\`.`;
    if (problems.length === 0)
      return `${name}: CoreDNS already serves ${CLUSTERSET_DOMAIN}; nothing more is needed.`;
    return problems.flatMap(({ message, fix, lines = [] }) => [
      `${name}: ${message}. ${fix}`,
      ...lines.map((line) => `  ${line}`),
    ]);
  });
  if ([...dns.values()].some((problems) => problems?.some(({ lines }) => lines !== undefined)))
    lines.push(
      "With the reload plugin, CoreDNS applies an edit within about two minutes. Otherwise, restart it.",
    );
  const when = isDryRun ? "only after the steps above, and " : "";
  return section(`DNS (make any changes yourself, ${when}in this order)`, lines);
}
