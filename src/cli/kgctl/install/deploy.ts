/** What `install` and `upgrade` share: they find the values, show them, run Helm, and check the result. */
import { inspectCluster } from "../../../inspection/doctor/index.ts";
import {
  Helm,
  imageValues,
  type Proposal,
  propose,
  proposeAnnotations,
  type Release,
  surveyCluster,
  valueAt,
  waitForAgents,
} from "../../../installation/index.ts";
import {
  CUSTOM_RESOURCE_DEFINITIONS,
  ignoreNotFound,
  type KubeClient,
  NODES,
  PEERS,
} from "../../../kube/index.ts";
import { nested, readInstallations } from "../../../migration/index.ts";
import { systemClock as clock, InputError, multilineError, sleep } from "../../../runtime/index.ts";
import { diagnose } from "../../../status/doctor/index.ts";
import { EXIT, UsageError } from "../../framework/errors.ts";
import { booleanFlag, durationFlag, optionalFlag, repeatedFlag } from "../../framework/flag-types.ts";
import { type FlagValues, flagError } from "../../framework/flags.ts";
import type { Io } from "../../framework/io.ts";
import { TOPOLOGY_FLAGS } from "../../kg/flags.ts";
import { palette, withProgress } from "../../output/terminal.ts";
import { INSTALLATION_FLAGS } from "../clients.ts";
import { confirm, YES_FLAG } from "../confirm.ts";
import { exitCode } from "../doctor/index.ts";
import { reportText } from "../doctor/text.ts";
import { meshSelection } from "../mesh-flags.ts";
import { isError, runPreflight } from "../migrate/check.ts";
import { clusterText, type Deployment, planText, valuesText } from "./text.ts";

export const DEPLOY_FLAGS = {
  image: optionalFlag({ name: "image", value: "IMAGE", help: "The image of Kilomesh, as REPOSITORY:TAG" }),
  settings: repeatedFlag({
    name: "set",
    value: "KEY=VALUE",
    help: "Set a chart value, as in Helm; may be repeated",
  }),
  files: repeatedFlag({
    name: "values",
    value: "FILE",
    help: "File with chart values, as in Helm; may be repeated",
  }),
  dryRun: booleanFlag({
    name: "dry-run",
    default: false,
    help: "Change nothing, and print the values as a file for Helm, Argo CD or Flux",
  }),
  yes: YES_FLAG,
  timeout: durationFlag({
    name: "timeout",
    default: "5m",
    help: "How long to wait for the next agent to become ready",
  }),
  ...INSTALLATION_FLAGS,
} as const;

type Values = FlagValues<typeof DEPLOY_FLAGS> & { readonly replacesCni?: boolean };
type Command = "install" | "upgrade";

/** Agents are ready before their tunnels have formed, and before the API server reaches every kubelet. */
const SETTLE_MS = 60_000;
const SETTLE_POLL_MS = 2_000;

/** Returns the exit code. */
export async function deploy(command: Command, client: KubeClient, flags: Values, io: Io): Promise<number> {
  const strings = flags.image === undefined ? {} : imageValues(flags.image);
  if (strings === undefined) throw flagError(DEPLOY_FLAGS.image, `expected REPOSITORY:TAG (${flags.image})`);
  if (flags.files.includes("-")) throw flagError(DEPLOY_FLAGS.files, "expected a file, not standard input");
  const helm = await Helm.find(client, { ...flags, release: flags.daemonSet, chart: "kilomesh" });
  const plan = await withProgress(io, "Reading the cluster", () =>
    planDeployment(command, client, helm, flags, strings),
  );
  if (flags.dryRun) {
    io.printError(planText(plan));
    io.print(valuesText(plan));
    return EXIT.ok;
  }
  io.print([...planText(plan), ""]);
  if (!flags.yes && !(await confirm(io))) return EXIT.failed;

  const isReady = await withProgress(io, "Running Helm", async (showProgress) => {
    // The locations come first, so that no agent starts in the wrong one.
    for (const { key, value, nodes } of plan.annotations) {
      const patch = { metadata: { annotations: { [key]: value } } };
      for (const node of nodes) await client.patch(NODES, node, patch, { kind: "merge" });
    }
    await helm.deploy(plan.values, plan);
    return waitForAgents(client, { ...flags, timeoutMs: flags.timeout, showProgress });
  });
  if (valueAt(plan.values, "migration.enabled") === true) {
    io.print("Kilomesh is installed beside Kilo. To move the nodes, run `kgctl migrate nodes`.");
    return isReady ? EXIT.ok : EXIT.failed;
  }
  io.print(isReady ? "All agents are ready." : "Some agents have not become ready.");
  const report = await withProgress(io, "Checking the mesh", async (showProgress) => {
    const deadline = clock.elapsed() + (isReady ? SETTLE_MS : 0);
    for (; ; await sleep(clock, SETTLE_POLL_MS)) {
      const found = diagnose(await inspectCluster(client, meshSelection(flags), showProgress));
      if (exitCode(found, "error") === EXIT.ok || clock.elapsed() > deadline) return found;
    }
  });
  io.print(reportText(report, palette(io)));
  return isReady ? exitCode(report, "error") : EXIT.failed;
}

/** Changes nothing. @throws InputError if the cluster is refused */
async function planDeployment(
  command: Command,
  client: KubeClient,
  helm: Helm,
  flags: Values,
  strings: Readonly<Record<string, string>>,
): Promise<Deployment> {
  const { namespace, daemonSet: name } = flags;
  const [release, survey, crd] = await Promise.all([
    helm.status(),
    surveyCluster(client),
    client.get(CUSTOM_RESOURCE_DEFINITIONS, `${PEERS.plural}.${PEERS.group}`).catch(ignoreNotFound),
  ]);
  const other = survey.daemonSets.find(
    ({ metadata: { labels } }) =>
      labels?.["app.kubernetes.io/name"] === "kilomesh" && labels["app.kubernetes.io/component"] === "agent",
  );
  // An interrupted first run may have left objects, but no release.
  const isOurs = ({
    annotations = {},
  }: {
    readonly annotations?: Readonly<Record<string, string | undefined>> | undefined;
  }) =>
    annotations["meta.helm.sh/release-name"] === name &&
    annotations["meta.helm.sh/release-namespace"] === namespace;
  const refuse = (reasons: readonly string[]) =>
    multilineError(
      reasons.map((reason) => `cannot ${command}: ${reason}`),
      (message) => new InputError(message),
    );
  if (other !== undefined && !isOurs(other.metadata))
    throw refuse([
      `the DaemonSet ${other.metadata.namespace}/${other.metadata.name} does not belong to the Helm release ${namespace}/${name}; give its --namespace and --daemonset, or manage it with the tool that created it`,
    ]);
  if (release?.status === "uninstalling")
    throw refuse(["an uninstall has not finished; run `kgctl uninstall` again"]);
  if (release === undefined && command === "upgrade")
    throw refuse([`there is no Helm release ${namespace}/${name}; run \`kgctl install\``]);

  const start = release
    ? keptValues(release)
    : ((await besideKilo(client, flags)) ??
      freshValues(propose(survey, namespace, flags.replacesCni || other !== undefined)));
  if (start.refusals.length > 0) throw refuse(start.refusals);
  const hasForeignCrd = crd !== undefined && !isOurs(crd.metadata);
  const values = await helm.check(start.values, { ...flags, strings }, { adopts: hasForeignCrd });
  const isMigrating = valueAt(values, "migration.enabled") === true;
  if (valueAt(values, "image.repository") === undefined && release === undefined)
    throw new UsageError(
      "cannot install without --image: no image is published, so build one with `make image` or the Dockerfile",
    );
  if (valueAt(values, "mesh.subnet") === undefined && release === undefined)
    throw refuse(["found no free tunnel subnet; give one with --set mesh.subnet=CIDR"]);
  const label = String(valueAt(values, "mesh.topologyLabel") ?? TOPOLOGY_FLAGS.topologyLabel.default);
  // In a running mesh, a node without a location is in the default one, and must stay there.
  const isRunning = release !== undefined || isMigrating;
  const annotations = isRunning ? [] : proposeAnnotations(survey.nodes, label);
  return {
    ...start,
    title: `${release ? "Upgrade" : "Install"} ${namespace}/${name} in ${clusterText(client)}`,
    base: start.values,
    values,
    annotations,
    adopts: hasForeignCrd && !isMigrating && valueAt(values, "crds.install") !== false,
    isNew: !isRunning,
  };
}

type Start = Proposal & { readonly values: object };

function freshValues(proposal: Proposal): Start {
  return { ...proposal, values: nested(Object.assign({}, ...proposal.choices.map(({ values }) => values))) };
}

function keptValues({ status, revision, values }: Release): Start {
  const text = `those of revision ${revision}${status === "deployed" ? "" : `, which is ${status}`}`;
  const warnings = status.startsWith("pending-")
    ? ["that revision is discarded, so make sure that no other Helm is still running."]
    : [];
  return { values, choices: [{ title: "Values", text }], warnings, refusals: [] };
}

/** Undefined without Kilo. */
async function besideKilo(client: KubeClient, flags: Values): Promise<Start | undefined> {
  const installations = await readInstallations(client, flags.namespace, flags.daemonSet);
  if (installations.kilo.length === 0) return undefined;
  const { kilo, values, findings } = await runPreflight(client, installations, { ...flags, ignore: [] });
  const sentences = (errors: boolean) =>
    findings
      .filter((each) => isError(each) === errors)
      .map(({ object, cause, fix }) => `${object}: ${cause} ${fix}`);
  const advice = "to go on regardless, install with Helm and the values of `kgctl migrate check`";
  return {
    values: { ...values, migration: { enabled: true } },
    choices: [{ title: "Values", text: `those of Kilo (${kilo.join(", ")}), for a migration node by node` }],
    warnings: sentences(false),
    refusals: findings.some(isError) ? [...sentences(true), advice] : [],
  };
}
