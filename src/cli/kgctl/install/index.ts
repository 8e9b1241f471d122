/** `kgctl install`, `upgrade` and `uninstall`. */
import { PEER_LABELS } from "../../../clustermesh/index.ts";
import { AGENTS, Helm, valueAt } from "../../../installation/index.ts";
import { DAEMON_SETS, ignoreUnreadable, NODES, PEERS } from "../../../kube/index.ts";
import { MIGRATION_LABEL } from "../../../migration/index.ts";
import { InputError } from "../../../runtime/index.ts";
import { defineAction } from "../../framework/command.ts";
import { EXIT } from "../../framework/errors.ts";
import { booleanFlag } from "../../framework/flag-types.ts";
import { withProgress } from "../../output/terminal.ts";
import { wrap } from "../../output/text.ts";
import { INSTALLATION_FLAGS, withInstallation } from "../clients.ts";
import { confirm, YES_FLAG } from "../confirm.ts";
import { DEPLOY_FLAGS, deploy } from "./deploy.ts";
import { clusterText } from "./text.ts";

const EXIT_CODES =
  "It ends with the verdict of `kgctl doctor`, and has its exit code. Needs Helm 3.17 or newer.";

export const install = defineAction({
  usage: "--image IMAGE [FLAGS]",
  description: `Detects the distribution, the pod network, the API server's address and the Service range, chooses the chart's values, and proposes locations for nodes that have none. It shows all that and asks once. Beside Kilo, it prepares the migration. If it is interrupted, run it again: a release that exists keeps its values. ${EXIT_CODES}`,
  flags: {
    replacesCni: booleanFlag({
      name: "replace-cni",
      default: false,
      help: "Install although nodes are Ready, and so have a pod network that kgctl does not know",
    }),
    ...DEPLOY_FLAGS,
  },
  run: (values, io) => withInstallation(values, (client) => deploy("install", client, values, io)),
});

export const upgrade = defineAction({
  usage: "--image IMAGE [FLAGS]",
  description: `Upgrades the Helm release to the chart of this kgctl. It keeps all values except those that flags change. ${EXIT_CODES}`,
  flags: DEPLOY_FLAGS,
  run: (values, io) => withInstallation(values, (client) => deploy("upgrade", client, values, io)),
});

export const uninstall = defineAction({
  usage: "[FLAGS]",
  description:
    "Removes the mesh from every node, and then the Helm release. The Peers, their CRD and the nodes' keys are kept. Needs Helm 3.17 or newer.",
  flags: {
    cleanUp: booleanFlag({
      name: "clean-up",
      default: true,
      help: "Wait until every node has removed its links, routes and rules; --clean-up=false is for nodes that are gone",
    }),
    yes: YES_FLAG,
    ...INSTALLATION_FLAGS,
  },
  run: (values, io) =>
    withInstallation(values, async (client) => {
      const { namespace, daemonSet: release } = values;
      const helm = await Helm.find(client, { ...values, release, chart: "kilomesh" });
      const last = await helm.status();
      if (last === undefined) {
        const [agents] = (await client.list(DAEMON_SETS, { labelSelector: AGENTS })).items;
        if (agents !== undefined)
          throw new InputError(
            `cannot uninstall: there is no Helm release ${namespace}/${release}, but the DaemonSet ${agents.metadata.namespace}/${agents.metadata.name} runs agents; give its --namespace and --daemonset, or if Helm did not create it, run \`kgctl clean-up\` and then delete it`,
          );
        io.print(`Nothing to do: there is no Helm release ${namespace}/${release}.`);
        return EXIT.ok;
      }
      const labelSelector = `${MIGRATION_LABEL},${MIGRATION_LABEL}!=kilo`;
      if (
        valueAt(last.values, "migration.enabled") &&
        (await client.listPage(NODES, { labelSelector, limit: 1 })).items.length > 0
      )
        throw new InputError(
          "cannot uninstall: the migrated nodes would have no agent; run `kgctl migrate back --all` first",
        );
      const joined = await client
        .listPage(PEERS, { labelSelector: PEER_LABELS.mesh, limit: 1 })
        .catch(ignoreUnreadable);
      io.print(
        wrap(
          `This removes the release ${namespace}/${release} from ${clusterText(client)}. Pods lose the connections that the mesh carries.`,
        ),
      );
      if (joined?.items.length)
        io.print("WARNING: the cluster is in a ClusterMesh. Run `kgctl clustermesh leave` first.");
      if (!values.yes && !(await confirm(io))) return EXIT.failed;
      await withProgress(io, "Removing the mesh from the nodes", () =>
        helm.uninstall({ runsHooks: values.cleanUp }),
      ).catch((cause) => {
        if (!values.cleanUp) throw cause;
        io.printError(
          wrap(
            `To see which nodes are not clean, run \`kubectl -n ${namespace} logs job/${release}-clean-up\`. To go on without them, add --clean-up=false.`,
          ),
        );
        throw cause;
      });
      io.print("Kilomesh is removed. The Peers, their CRD, and the keys in /var/lib/kilo are kept.");
      return EXIT.ok;
    }),
});
