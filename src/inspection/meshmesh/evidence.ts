/** Checks what a `kg meshmesh` pod that does not run cannot report: its objects, keys, allow-list and Cilium. */
import { parseKeyring } from "../../gossip/wire/index.ts";
import { CONFIG_MAPS, ConfigError, KubeError, SECRETS } from "../../kube/index.ts";
import { describeCluster, readCilium } from "../../meshmesh/cilium/index.ts";
import {
  ALLOW_LIST,
  type CiliumOptions,
  IDENTITY,
  KEYRING,
  NAME,
  type Problem,
  REQUESTS,
  STATE,
  STATUS,
} from "../../meshmesh/model/index.ts";
import { loadIdentity, parseAllowList } from "../../meshmesh/records/index.ts";
import { errorMessage, InputError } from "../../runtime/index.ts";
import { shellQuote } from "../../text/index.ts";
import type { Evidence } from "./diagnosis.ts";
import {
  activePod,
  deployedFlags,
  find,
  findStatus,
  type Installation,
  lookUp,
  secretText,
} from "./installation.ts";

const error = (code: string, message: string, fix: string): Problem => ({
  code,
  severity: "error",
  message,
  fix,
});

/** @param deployedOptions interprets the flags of the Deployment */
export async function gatherEvidence(
  installation: Installation,
  keySecret: string | undefined,
  deployedOptions: (flags: ReadonlyMap<string, string>) => CiliumOptions,
): Promise<Evidence> {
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
