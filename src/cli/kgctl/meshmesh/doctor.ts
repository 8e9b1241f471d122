/** `kgctl meshmesh doctor`: gathers evidence and prints its diagnosis. */
import { parseKeyring } from "../../../gossip/wire/index.ts";
import { CONFIG_MAPS, ConfigError, KubeError, SECRETS } from "../../../kube/index.ts";
import { describeCluster, readCilium } from "../../../meshmesh/cilium/index.ts";
import {
  ALLOW_LIST,
  IDENTITY,
  KEYRING,
  NAME,
  type Problem,
  REQUESTS,
  STATE,
  STATUS,
} from "../../../meshmesh/model/index.ts";
import { loadIdentity, parseAllowList } from "../../../meshmesh/records/index.ts";
import { errorMessage } from "../../../runtime/index.ts";
import { shellQuote } from "../../../text/index.ts";
import { defineAction } from "../../framework/command.ts";
import { EXIT, InputError } from "../../framework/errors.ts";
import { type Palette, palette, withProgress } from "../../output/terminal.ts";
import { count, jsonLines, paragraphs, table } from "../../output/text.ts";
import { EXIT_INCOMPLETE, REPORT_FLAGS } from "../doctor/index.ts";
import { labelled } from "../doctor/text.ts";
import { diagnose, type Evidence, type Report } from "./diagnosis.ts";
import {
  activePod,
  deployedFlags,
  deployedOptions,
  FLAGS,
  find,
  findStatus,
  type Installation,
  KEY_SECRET_FLAG,
  lookUp,
  secretText,
  withMeshmesh,
} from "./installation.ts";

export const doctor = defineAction({
  usage: "[FLAGS]",
  description:
    "Shows the pod's problems with their fixes, and checks what a pod that does not run cannot report: its objects, the gossip keys, the allow-list and Cilium. For each other cluster it names the first broken step of record, admission, entry and link. It changes nothing. Exit codes: 0 if no problem reaches --fail-on and everything was checked; 1 if one does; 2 for invalid flags; 3 if none does, but something could not be checked.",
  flags: { ...REPORT_FLAGS, keySecret: KEY_SECRET_FLAG, ...FLAGS },
  async run(values, io) {
    const evidence = await withMeshmesh(values, (installation) =>
      withProgress(io, "Reading the cluster", () => gather(installation, values.keySecret)),
    );
    const report = diagnose(evidence, values.ignore);
    io.print(values.output === "json" ? jsonLines(report) : reportText(report, palette(io)));
    if (report.result === "error" || report.result === values.failOn) return EXIT.failed;
    return report.unchecked.length > 0 ? EXIT_INCOMPLETE : EXIT.ok;
  },
});

const error = (code: string, message: string, fix: string): Problem => ({
  code,
  severity: "error",
  message,
  fix,
});

async function gather(installation: Installation, keySecret: string | undefined): Promise<Evidence> {
  const { client, namespace } = installation;
  const problems: Problem[] = [];
  const unchecked: string[] = [];
  /** A denied or failed read leaves the other checks to run. */
  const attempt = <T>(read: () => Promise<T>) =>
    read().catch((cause) => {
      if (!(cause instanceof KubeError || cause instanceof InputError) || cause instanceof ConfigError)
        throw cause;
      unchecked.push(cause.message);
      return undefined;
    });
  const missing = (
    kind: string,
    name: string,
    fix = "Install or upgrade the meshmesh chart, which creates it.",
  ) => problems.push(error("object-missing", `${kind} ${namespace}/${name} does not exist`, fix));
  const validate = (code: string, what: string, fix: string, parse: () => unknown) => {
    try {
      parse();
    } catch (cause) {
      problems.push(error(code, `cannot use ${what}: ${errorMessage(cause)}`, fix));
    }
  };

  // A cluster that cannot be read is a problem, so that `-o json` has a report then too.
  const isInstalled = await attempt(
    async () => (await find(installation, CONFIG_MAPS, STATUS.name)) !== undefined,
  );
  const flags =
    (isInstalled !== undefined && (await attempt(() => deployedFlags(installation)))) || new Map();
  if (!isInstalled && flags.size === 0) {
    const problem =
      isInstalled === undefined
        ? error(
            "cluster-unreadable",
            unchecked.join("; "),
            "Check the kubeconfig, --context and your permissions.",
          )
        : error(
            "not-installed",
            `meshmesh is not installed in the namespace ${namespace}`,
            "Install the meshmesh chart, or choose its namespace with --namespace.",
          );
    return { status: undefined, podRuns: false, problems: [problem], unchecked: [] };
  }

  const status = await attempt(() => findStatus(installation));
  const podRuns = await attempt(async () => (await activePod(installation)) !== undefined);
  const logs = `See \`kubectl -n ${shellQuote(namespace)} describe deployment ${NAME}\` and \`kubectl -n ${shellQuote(namespace)} logs deployment/${NAME}\`.`;
  if (podRuns === false) {
    const stale = status
      ? "; Cilium keeps its configuration, and the pod's own problems may be out of date"
      : "";
    problems.push(error("no-pod", `no pod holds the Lease ${namespace}/${NAME}${stale}`, logs));
  } else if (!status) {
    problems.push(error("no-status", "the pod has not published a valid status", logs));
  }

  for (const { name } of [STATUS, STATE, REQUESTS]) {
    await attempt(async () => (await find(installation, CONFIG_MAPS, name)) ?? missing("ConfigMap", name));
  }
  await attempt(async () => {
    const secret = await find(installation, SECRETS, IDENTITY.name);
    if (!secret) return void missing("Secret", IDENTITY.name);
    const pem = secretText(secret, IDENTITY.key);
    const fix = "Restore it from a backup, or empty it to get a new key and evict the old one.";
    if (pem !== "") validate("invalid-identity", `Secret ${IDENTITY.name}`, fix, () => loadIdentity(pem));
  });
  if (flags.get("insecure-gossip") !== "true" && status?.record?.gossipKeys.length !== 0) {
    await attempt(async () => {
      const name = keySecret ?? flags.get("gossip-key-secret") ?? KEYRING.name;
      const secret = await find(installation, SECRETS, name);
      validate(
        "invalid-keyring",
        `Secret ${name}`,
        "Store the mesh's key with `kgctl meshmesh keyring add`.",
        () => {
          if (!secret) throw new Error("it does not exist");
          parseKeyring(secretText(secret, KEYRING.key));
        },
      );
    });
  }
  if (flags.get("admission") === "allow-list") {
    await attempt(async () => {
      const object = await find(installation, CONFIG_MAPS, ALLOW_LIST.name);
      validate(
        "invalid-allow-list",
        `ConfigMap ${ALLOW_LIST.name}`,
        `Correct its key ${ALLOW_LIST.key}.`,
        () => {
          if (!object) throw new Error("it does not exist");
          parseAllowList(object.data?.[ALLOW_LIST.key] ?? "");
        },
      );
    });
  }
  // A running pod reports these itself, and resolves names as the cluster does, which this machine may not.
  if (!(podRuns && status)) {
    await attempt(async () => {
      const options = status?.options ?? deployedOptions(flags);
      problems.push(...describeCluster(await readCilium(client, options, lookUp), options).problems);
    });
  }
  return { status, podRuns: podRuns === true, problems, unchecked };
}

function reportText({ result, problems, peers, unchecked }: Report, colours: Palette): string[] {
  const errors = problems.filter(({ severity }) => severity === "error").length;
  const found = `Found ${count(errors, "error")} and ${count(problems.length - errors, "warning")}.`;
  const verdict = {
    healthy: colours.green("The mesh is healthy."),
    incomplete: colours.yellow("Found no problems, but some checks could not run."),
    warning: colours.yellow(found),
    error: colours.red(found),
  }[result];
  const failing = peers.filter(({ state }) => state === "broken");
  const rows = failing.map(({ name, step = "", reason = "" }) => [name, step, reason]);
  const connected = peers.filter(({ state }) => state === "connected").length;
  const summary = peers.length > 0 ? ` Connected to ${connected} of ${count(peers.length, "cluster")}.` : "";
  const blocks = [
    ...problems.map((problem) => problemLines(problem, colours)),
    rows.length > 0 ? table([["CLUSTER", "FIRST BROKEN STEP", "REASON"], ...rows]) : [],
    unchecked.length > 0
      ? [colours.yellow("Not checked:"), ...unchecked.flatMap((text) => labelled("- ", text))]
      : [],
    [verdict + summary],
  ];
  return paragraphs(blocks);
}

export function problemLines({ severity, code, cluster, message, fix }: Problem, colours: Palette): string[] {
  const label = severity === "error" ? colours.red("error") : colours.yellow("warning");
  return [
    `${label} ${colours.bold(code)}${cluster ? `: cluster ${cluster}` : ""}`,
    ...labelled("Cause: ", message),
    ...labelled("Fix:   ", fix),
  ];
}
