/** The steps of `kgctl clustermesh join` and `leave` that install and remove the controller on the hub. */
import type { ClusterContext, MembershipStep } from "../clustermesh/index.ts";
import { podSpecOf } from "../inspection/index.ts";
import {
  DAEMON_SETS,
  fieldsOf,
  ignoreNotFound,
  ignoreUnreadable,
  itemsOf,
  SECRETS,
  SERVICE_ACCOUNTS,
} from "../kube/index.ts";
import { nested } from "../migration/index.ts";
import { InputError } from "../runtime/index.ts";
import { Helm, type HelmTarget } from "./helm.ts";
import { imageValues, valueAt } from "./plan/choices.ts";

/**
 * On the release's Secrets, so that `leave` removes only what `join` has installed. Helm creates them first and deletes
 * them last, so an interrupted run finds them too.
 */
const INSTALLED_BY_JOIN = "kilomesh.io/installed-by=join";

export const AGENTS = "app.kubernetes.io/name=kilomesh,app.kubernetes.io/component=agent";

/**
 * Installs the controller with the image of the hub's agents, or updates it to that image. Empty if something else
 * has installed it.
 * @param target its release has the name of the controller's service account
 * @throws InputError, KubeError
 */
export async function controllerInstallation(
  hub: ClusterContext,
  target: Omit<HelmTarget, "chart">,
  acceptNamespace: string,
): Promise<MembershipStep[]> {
  const { client, name } = hub;
  const { release, namespace } = target;
  const account = await client.get(SERVICE_ACCOUNTS, release, { namespace }).catch(ignoreNotFound);
  const isOwn = (await installedByJoin(hub)).includes(`${namespace}/${release}`);
  if (account !== undefined && !isOwn) return [];
  const helm = await Helm.find(client, { ...target, chart: "clustermesh" });
  const last = await helm.status();
  const [agents] = (await client.list(DAEMON_SETS, { labelSelector: AGENTS })).items;
  const { containers, imagePullSecrets = [] } = podSpecOf(agents);
  const { image = "", imagePullPolicy } = fieldsOf(itemsOf(containers)[0]);
  const reference = imageValues(String(image));
  if (reference === undefined)
    throw new InputError(
      `cannot install the controller: ${name} has no agents whose image it could use; run \`kgctl install\` there first`,
    );
  const hasImage = Object.entries(reference).every(([path, value]) => valueAt(last?.values, path) === value);
  if (last?.status === "deployed" && hasImage) return [];
  for (const secret of itemsOf(imagePullSecrets).map((each) => String(fieldsOf(each).name))) {
    if (await client.get(SECRETS, secret, { namespace }).catch(ignoreNotFound)) continue;
    throw new InputError(
      `cannot install the controller: its image needs the pull secret ${secret}; copy that to the namespace ${namespace} of ${name}`,
    );
  }
  const values = {
    ...last?.values,
    ...nested({ ...reference, "image.pullPolicy": imagePullPolicy }),
    imagePullSecrets,
    acceptNamespace,
    fullnameOverride: release,
  };
  const run = () => helm.deploy(values, { waits: true, label: INSTALLED_BY_JOIN }).then(() => undefined);
  const warning = last?.status.startsWith("pending-")
    ? "; this discards an unfinished revision, so no other Helm may be running"
    : "";
  return [
    { text: `${name}: Helm release ${namespace}/${release}, the controller, from ${image}${warning}`, run },
  ];
}

/** For a hub whose last ClusterMesh is being deleted. */
export async function controllerRemoval(
  hub: ClusterContext,
  flags: Omit<HelmTarget, "release" | "chart">,
): Promise<MembershipStep[]> {
  return (await installedByJoin(hub)).map((name) => ({
    text: `${hub.name}: remove Helm release ${name}, which join installed`,
    // Helm is looked for only now, so that a machine without it can still revoke the credentials.
    run: async () => {
      const [namespace = "", release = ""] = name.split("/");
      const helm = await Helm.find(hub.client, { ...flags, namespace, release, chart: "clustermesh" });
      await helm.uninstall({ runsHooks: true });
      return undefined;
    },
  }));
}

/** Each release as `NAMESPACE/NAME`. */
async function installedByJoin({ client }: ClusterContext): Promise<string[]> {
  const labelSelector = `owner=helm,${INSTALLED_BY_JOIN}`;
  const secrets = await client.list(SECRETS, { labelSelector }).catch(ignoreUnreadable);
  return [...new Set(secrets?.items.map(({ metadata }) => `${metadata.namespace}/${metadata.labels?.name}`))];
}
