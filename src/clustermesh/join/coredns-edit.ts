/** Makes CoreDNS serve the clusterset zone, and undoes that. The ConfigMap records the change in an annotation. */
import { CONFIG_MAPS, ignoreNotFound, ignoreUnreadable, type KubeClient } from "../../kube/index.ts";
import { errorMessage, InputError } from "../../runtime/index.ts";
import { CLUSTERSET_DOMAIN } from "../services/api/names.ts";
import {
  type CoreDns,
  CUSTOM_CONFIG_MAP,
  CUSTOM_KEY,
  corefileChange,
  DNS_NAMESPACE,
  type DnsProblem,
  readCoreDns,
} from "./coredns.ts";
import { applyEdit, parseCorefile, type Replacement, undoEdit } from "./corefile.ts";
import type { ClusterContext, MembershipStep } from "./members.ts";
import { DEPLOYMENTS } from "./resources.ts";

/** The `Replacement`s, as JSON. */
const EDIT_ANNOTATION = "kilomesh.io/corefile-edit";

const IN_NAMESPACE = { kind: "merge", namespace: DNS_NAMESPACE } as const;

/** Undefined if nothing is to be changed, or if the change might keep CoreDNS from starting. */
export function dnsEditStep(
  { name, client }: ClusterContext,
  dns: CoreDns,
  problems: readonly DnsProblem[],
): MembershipStep | undefined {
  const kinds = problems.map(({ kind }) => kind).filter((kind) => kind !== "node-local");
  const { isCustom, lines } = corefileChange(dns);
  if (kinds.join() !== "no-multicluster" || dns.version === undefined) return undefined;
  if (!isCustom && applyEdit(dns.corefile, lines) === undefined) return undefined;
  const [configMap, key] = isCustom ? [CUSTOM_CONFIG_MAP, CUSTOM_KEY] : [dns.configMap, "Corefile"];
  return {
    text: `${name}: ConfigMap ${DNS_NAMESPACE}/${configMap}, so that CoreDNS serves ${CLUSTERSET_DOMAIN}`,
    run: async (signal) => {
      const metadata = { name: configMap, namespace: DNS_NAMESPACE };
      const found =
        (await client.get(CONFIG_MAPS, configMap, { ...metadata, signal }).catch(ignoreNotFound)) ??
        (await client.create(CONFIG_MAPS, { metadata }, { ...metadata, signal }));
      const edit = applyEdit(found.data?.[key] ?? "", lines);
      if (edit === undefined) return "skipped, because the Corefile has changed meanwhile";
      const annotations = { [EDIT_ANNOTATION]: JSON.stringify(edit.replacements) };
      const { resourceVersion } = found.metadata;
      const patch = { metadata: { resourceVersion, annotations }, data: { [key]: edit.text } };
      await client.patch(CONFIG_MAPS, configMap, patch, { ...IN_NAMESPACE, signal });
      return reload(client, dns);
    },
  };
}

/** Empty unless `join` has changed this cluster's CoreDNS. @throws KubeError */
export async function dnsUndoSteps(
  { name, client }: ClusterContext,
  signal?: AbortSignal,
): Promise<MembershipStep[]> {
  const dns = await readCoreDns(client, signal);
  if (dns === undefined) return [];
  const steps: MembershipStep[] = [];
  for (const [configMap, key] of [
    [dns.configMap, "Corefile"],
    [CUSTOM_CONFIG_MAP, CUSTOM_KEY],
  ] as const) {
    const read = (later?: AbortSignal) =>
      client.get(CONFIG_MAPS, configMap, { namespace: DNS_NAMESPACE, signal: later });
    if (!(await read(signal).catch(ignoreUnreadable))?.metadata.annotations?.[EDIT_ANNOTATION]) continue;
    steps.push({
      text: `${name}: remove ${CLUSTERSET_DOMAIN} from ConfigMap ${DNS_NAMESPACE}/${configMap}`,
      run: async (later) => {
        const {
          metadata: { annotations, resourceVersion },
          data,
        } = await read(later);
        const text = undoEdit(data?.[key] ?? "", parseReplacements(annotations?.[EDIT_ANNOTATION]));
        const metadata = { resourceVersion, annotations: { [EDIT_ANNOTATION]: null } };
        const patch = { metadata, ...(text !== undefined && { data: { [key]: text || null } }) };
        await client.patch(CONFIG_MAPS, configMap, patch, { ...IN_NAMESPACE, signal: later });
        return text === undefined
          ? "skipped, because those lines have been edited since"
          : reload(client, dns);
      },
    });
  }
  return steps;
}

function parseReplacements(text = ""): Replacement[] | undefined {
  try {
    return JSON.parse(text).map(([before, after]: unknown[]) => [String(before), String(after)]);
  } catch {
    return undefined;
  }
}

/**
 * A restart interrupts DNS if there is one replica, so it is only for a CoreDNS that does not reload its file. A
 * repeated run finds the file changed and does not get here, so this is not cancelled, and its error gives the command.
 */
async function reload(client: KubeClient, { corefile, deployment }: CoreDns): Promise<string> {
  const plugins = parseCorefile(corefile).flatMap(({ children }) => children);
  if (plugins.some(({ words }) => words[0] === "reload"))
    return "CoreDNS applies it within about two minutes";
  const annotations = { "kubectl.kubernetes.io/restartedAt": new Date().toISOString() };
  const patch = { spec: { template: { metadata: { annotations } } } };
  await client.patch(DEPLOYMENTS, deployment, patch, IN_NAMESPACE).catch((cause) => {
    const command = `kubectl -n ${DNS_NAMESPACE} rollout restart deployment/${deployment}`;
    throw new InputError(`cannot restart CoreDNS: ${errorMessage(cause)}; run: ${command}`, { cause });
  });
  return "CoreDNS is restarting";
}
