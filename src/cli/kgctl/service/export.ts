/** `kgctl service export`. */
import {
  SERVICE_EXPORTS,
  SERVICES,
  type ServiceObject,
  whyNotExportable,
} from "../../../clustermesh/index.ts";
import {
  dnsNameOf,
  explainMissingCrds,
  namespaceOf,
  preventsExport,
  type Scope,
  type ServiceSummary,
  serviceNames,
  waitForService,
} from "../../../inspection/services/index.ts";
import { isConflict, isNotFound, type KubeClient } from "../../../kube/index.ts";
import { didYouMean, InputError } from "../../../runtime/index.ts";
import { defineAction } from "../../framework/command.ts";
import { EXIT } from "../../framework/errors.ts";
import { type Palette, palette, withProgress } from "../../output/terminal.ts";
import { jsonLines } from "../../output/text.ts";
import { withInstallation } from "../clients.ts";
import { CHANGE_FLAGS, parseServiceName } from "./flags.ts";
import { CONTROLLER_HINT, serviceTable, warnOfDenials } from "./text.ts";

/** The controller writes several objects in turn, so a problem counts only if it lasts this long. */
const SETTLE_MS = 1_500;

export const exportService = defineAction({
  usage: "NAME [FLAGS]",
  description:
    "Creates a ServiceExport, so that pods in every cluster of the mesh can reach the Service as NAME.NAMESPACE.svc.clusterset.local. It then waits for the controller, and shows the result. Exits with 1 if the export is invalid, fails or is not processed in time. A conflict is only reported.",
  flags: CHANGE_FLAGS,
  operands: [{ name: "NAME", complete: "services" }],
  run(values, io, _given, [operand]) {
    const name = parseServiceName(operand);
    return withInstallation(values, async (client) => {
      const namespace = namespaceOf(values, client);
      const [id, dnsName] = [`${namespace}/${name}`, dnsNameOf(namespace, name)];
      const refusal = await findRefusal(client, namespace, name);
      if (refusal !== undefined) throw new InputError(`cannot export Service ${id}: ${refusal}`);
      const created = await client.create(SERVICE_EXPORTS, { metadata: { namespace, name } }).then(
        () => true,
        (error) => (isConflict(error) ? false : explainMissingCrds(error)),
      );
      const isText = values.output === "text";
      if (isText) io.print(created ? `Created ServiceExport ${id}.` : `ServiceExport ${id} already exists.`);
      if (!values.wait) {
        io.print(isText ? `Its name will be ${dnsName}.` : jsonLines({ created, dnsName, service: null }));
        return EXIT.ok;
      }
      const listing = await withProgress(io, "Waiting for the controller", () =>
        waitForResult(client, { namespace, name }, values.timeout),
      );
      warnOfDenials(io, listing);
      const [service] = listing.services;
      if (!service?.exported)
        throw new InputError(
          `cannot read ServiceExport ${id} back; to export without waiting, pass --wait=false`,
        );
      io.print(isText ? resultText(service, palette(io)) : jsonLines({ created, dnsName, service }));
      if (service.state === "Pending")
        throw new InputError(
          `the export was not ready within ${values.timeout / 1_000} s, and stays in place. ${CONTROLLER_HINT}`,
        );
      return preventsExport(service.state) ? EXIT.failed : EXIT.ok;
    });
  },
});

function resultText(service: ServiceSummary, colours: Palette): string[] {
  const { namespace, dnsName, state, imported, clusterMesh } = service;
  const table = ["", ...serviceTable([service], colours)];
  if (preventsExport(state)) return table;
  const caveat =
    imported && clusterMesh === null
      ? ["This cluster has a ServiceImport that is not Kilomesh's, and may resolve the name differently."]
      : [];
  return [
    ...table,
    "",
    `Its name is ${dnsName} in every cluster that has the namespace ${namespace}.`,
    ...caveat,
  ];
}

async function findRefusal(client: KubeClient, namespace: string, name: string) {
  const service = await client.get(SERVICES, name, { namespace }).catch((error) => {
    if (!isNotFound(error)) throw error;
    return undefined;
  });
  const invalid = whyNotExportable(name, service as ServiceObject | undefined);
  if (invalid?.reason !== "NoService") return invalid?.message;
  const known = await serviceNames(client, "services", namespace).catch(() => []);
  return `it does not exist${didYouMean(name, known) || "; check --namespace and --context"}`;
}

async function waitForResult(client: KubeClient, scope: Scope, timeoutMs: number) {
  const first = await waitForService(client, scope, timeoutMs, (service) => service?.state !== "Pending");
  const state = first.services[0]?.state;
  if (state === "Ready" || state === "Pending") return first;
  return waitForService(
    client,
    scope,
    Math.min(SETTLE_MS, timeoutMs),
    (service) => service?.state === "Ready",
  );
}
