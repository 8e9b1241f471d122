/** Reads a cluster's CoreDNS, and finds what it lacks to resolve imported Services. It changes nothing. */
import { CONFIG_MAPS, ignoreUnreadable, type KubeClient } from "../../kube/index.ts";
import { shellQuote } from "../../text/index.ts";
import { CLUSTERSET_DOMAIN, SERVICE_IMPORTS } from "../services/api/names.ts";
import { serviceAccountUser } from "./account.ts";
import {
  forwardsClusterset,
  importsServerFiles,
  isClustersetBlock,
  newServerBlock,
  parseCorefile,
  pluginEdit,
  servesClusterset,
} from "./corefile.ts";
import { ACCESS_REVIEWS, DEPLOYMENTS, type Deployment } from "./resources.ts";

export const DNS_NAMESPACE = "kube-system";

/** The first release with the `multicluster` option, according to CoreDNS's release notes. */
export const MIN_COREDNS = "1.12.2";

/** k3s and AKS overwrite the Corefile, and import the user's server blocks from this ConfigMap. */
export const CUSTOM_CONFIG_MAP = "coredns-custom";
export const CUSTOM_KEY = "clusterset.server";

/** NodeLocal DNSCache's ConfigMap has one of these names, depending on the installer. */
const NODE_LOCAL_CONFIG_MAPS = ["node-local-dns", "nodelocaldns"];

export interface CoreDns {
  readonly deployment: string;
  readonly serviceAccount: string;
  /** From the image's tag. Undefined if the tag is not a version. */
  readonly version: string | undefined;
  readonly configMap: string;
  readonly corefile: string;
  /** The other files in its ConfigMaps, which the Corefile may import. */
  readonly otherFiles: readonly string[];
  /** Whether it may list and watch ServiceImports. Undefined if the user may not ask. */
  readonly mayReadImports: boolean | undefined;
  /** Whether it mounts `CUSTOM_CONFIG_MAP`, which need not exist. */
  readonly mountsCustom: boolean;
  /** NodeLocal DNSCache, if that is installed. */
  readonly nodeLocal: { readonly configMap: string; readonly corefile: string } | undefined;
}

export interface DnsProblem {
  readonly kind: "too-old" | "no-permission" | "other-block" | "no-multicluster" | "node-local";
  readonly message: string;
  /** It ends with a colon if `lines` follow. */
  readonly fix: string;
  /** A Corefile edit, with `-` before removed lines and `+` before added ones. */
  readonly lines?: readonly string[] | undefined;
}

/** Undefined if kube-system has no CoreDNS Deployment, or the user may not read it. @throws KubeError */
export async function readCoreDns(client: KubeClient, signal?: AbortSignal): Promise<CoreDns | undefined> {
  const options = { namespace: DNS_NAMESPACE, signal };
  const filesOf = async (name: string) =>
    (await client.get(CONFIG_MAPS, name, options).catch(ignoreUnreadable))?.data ?? {};
  const deployments = await client.list(DEPLOYMENTS, options).catch(ignoreUnreadable);
  // A second CoreDNS may serve other zones. The cluster's own has this label by convention.
  const rank = ({ spec }: Deployment) =>
    spec?.template?.metadata?.labels?.["k8s-app"] === "kube-dns" ? 0 : 1;
  for (const { metadata, spec } of (deployments?.items ?? []).toSorted((a, b) => rank(a) - rank(b))) {
    const { containers = [], volumes = [], serviceAccountName = "default" } = spec?.template?.spec ?? {};
    const image = containers.find((each) => each.image?.includes("coredns"))?.image;
    if (image === undefined) continue;
    const names = volumes.flatMap(({ configMap }) => configMap?.name ?? []);
    const files = await Promise.all(names.map(filesOf));
    const index = files.findIndex(({ Corefile }) => Corefile !== undefined);
    const [configMap, corefile] = [names[index], files[index]?.Corefile];
    if (configMap === undefined || corefile === undefined) continue;
    const caches = await Promise.all(NODE_LOCAL_CONFIG_MAPS.map(filesOf));
    const [nodeLocal] = NODE_LOCAL_CONFIG_MAPS.flatMap((name, at) => {
      const text = caches[at]?.Corefile;
      return text === undefined ? [] : { configMap: name, corefile: text };
    });
    return {
      deployment: metadata.name,
      serviceAccount: serviceAccountName,
      version: /:v?(\d+\.\d+\.\d+)[^/]*$/.exec(image)?.[1],
      configMap,
      corefile,
      otherFiles: files.flatMap(Object.values).filter((text) => text !== corefile),
      mayReadImports: await mayReadImports(client, serviceAccountName, signal).catch(ignoreUnreadable),
      mountsCustom: names.includes(CUSTOM_CONFIG_MAP),
      nodeLocal,
    };
  }
  return undefined;
}

async function mayReadImports(client: KubeClient, name: string, signal?: AbortSignal): Promise<boolean> {
  const user = serviceAccountUser({ namespace: DNS_NAMESPACE, name });
  const groups = [
    "system:authenticated",
    "system:serviceaccounts",
    `system:serviceaccounts:${DNS_NAMESPACE}`,
  ];
  for (const verb of ["list", "watch"]) {
    const resourceAttributes = { verb, group: SERVICE_IMPORTS.group, resource: SERVICE_IMPORTS.plural };
    // A review must not have a name.
    const review = { metadata: { name: "" }, spec: { user, groups, resourceAttributes } };
    if (!(await client.create(ACCESS_REVIEWS, review, { signal })).status?.allowed) return false;
  }
  return true;
}

/** In the order in which to fix them: the Corefile edit breaks cluster DNS if it comes before the others. */
export function coreDnsProblems(dns: CoreDns): readonly DnsProblem[] {
  const { deployment, version, serviceAccount, corefile, nodeLocal } = dns;
  const problems: DnsProblem[] = [];
  if (version !== undefined && version.localeCompare(MIN_COREDNS, "en", { numeric: true }) < 0) {
    problems.push({
      kind: "too-old",
      message: `CoreDNS ${version} has no multicluster option, and does not start with it`,
      fix: `Upgrade Deployment ${DNS_NAMESPACE}/${deployment} to CoreDNS ${MIN_COREDNS} or newer.`,
    });
  }
  if (dns.mayReadImports === false) {
    problems.push({
      kind: "no-permission",
      message: "CoreDNS may not read ServiceImports, and does not become ready with the multicluster option",
      fix: `Run \`kgctl clustermesh join --services\`, or let ServiceAccount ${DNS_NAMESPACE}/${serviceAccount} list and watch ServiceImports.`,
    });
  }
  const blocks = [corefile, ...dns.otherFiles].flatMap(parseCorefile);
  if (blocks.some((block) => isClustersetBlock(block) && !servesClusterset(block))) {
    problems.push({
      kind: "other-block",
      message: `CoreDNS has a server block for ${CLUSTERSET_DOMAIN} without the multicluster option`,
      fix: "Remove that block, unless it forwards to a DNS server that reads this cluster's ServiceImports.",
    });
  }
  if (!blocks.some(servesClusterset)) problems.push(corefileProblem(dns));
  if (nodeLocal !== undefined && !forwardsClusterset(parseCorefile(nodeLocal.corefile))) {
    problems.push({
      kind: "node-local",
      message: `NodeLocal DNSCache does not forward ${CLUSTERSET_DOMAIN} to CoreDNS`,
      fix: `In ConfigMap ${DNS_NAMESPACE}/${nodeLocal.configMap}, add ${CLUSTERSET_DOMAIN}:53 after the cluster domain, in the first line of its server block.`,
    });
  }
  return problems;
}

/** The edit, and whether it is a new server block for `CUSTOM_CONFIG_MAP`. */
export function corefileChange({ corefile, mountsCustom }: CoreDns) {
  const blocks = parseCorefile(corefile);
  const isCustom = mountsCustom && importsServerFiles(blocks);
  return { isCustom, lines: (isCustom ? undefined : pluginEdit(blocks)) ?? newServerBlock(blocks) };
}

function corefileProblem(dns: CoreDns): DnsProblem {
  const { version, configMap } = dns;
  const { isCustom, lines } = corefileChange(dns);
  const caution =
    version === undefined ? `Check that it is ${MIN_COREDNS} or newer, because its image does not say. ` : "";
  const change = isCustom
    ? `Add the key ${CUSTOM_KEY} to ConfigMap ${DNS_NAMESPACE}/${CUSTOM_CONFIG_MAP}, which you may have to create:`
    : `Change the Corefile with \`kubectl -n ${DNS_NAMESPACE} edit configmap ${shellQuote(configMap)}\`:`;
  return {
    kind: "no-multicluster",
    message: `CoreDNS does not serve ${CLUSTERSET_DOMAIN}`,
    fix: caution + change,
    lines,
  };
}
