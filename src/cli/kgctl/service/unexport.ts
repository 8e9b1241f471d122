/** `kgctl service unexport`. */
import { SERVICE_EXPORTS } from "../../../clustermesh/index.ts";
import {
  dnsNameOf,
  namespaceOf,
  readServices,
  type ServiceSummary,
  waitForService,
} from "../../../inspection/services/index.ts";
import { isNotFound } from "../../../kube/index.ts";
import { didYouMean, InputError } from "../../../runtime/index.ts";
import { listOf } from "../../../status/doctor/index.ts";
import { defineAction } from "../../framework/command.ts";
import { EXIT } from "../../framework/errors.ts";
import { withProgress } from "../../output/terminal.ts";
import { jsonLines } from "../../output/text.ts";
import { withInstallation } from "../clients.ts";
import { CHANGE_FLAGS, parseServiceName } from "./flags.ts";
import { CONTROLLER_HINT, warnOfDenials } from "./text.ts";

export const unexport = defineAction({
  usage: "NAME [FLAGS]",
  description:
    "Deletes this cluster's ServiceExport, waits for the controller, and shows which clusters still export the Service. The Service itself is not changed.",
  flags: CHANGE_FLAGS,
  operands: [{ name: "NAME", complete: "service-exports" }],
  run(values, io, _given, [operand]) {
    const name = parseServiceName(operand);
    return withInstallation(values, async (client) => {
      const namespace = namespaceOf(values, client);
      const [id, dnsName] = [`${namespace}/${name}`, dnsNameOf(namespace, name)];
      const listing = await readServices(client, { namespace });
      const before = listing.services.find((service) => service.name === name);
      await client.delete(SERVICE_EXPORTS, name, { namespace }).catch((error) => {
        if (!isNotFound(error)) throw error;
        const hint = notExportedHint(name, before, listing.services);
        throw new InputError(`cannot unexport Service ${id}: this cluster does not export it${hint}`);
      });
      if (values.output === "text") io.print(`Deleted ServiceExport ${id}.`);

      const hasShrunk = (now: ServiceSummary | undefined) =>
        exporters(before).some((cluster) => !exporters(now).includes(cluster));
      const waitForRemoval = async () => {
        const { services } = await waitForService(client, { namespace, name }, values.timeout, hasShrunk);
        if (hasShrunk(services[0])) return exporters(services[0]);
        throw new InputError(
          `the ServiceImport did not change within ${values.timeout / 1_000} s. ${CONTROLLER_HINT}`,
        );
      };
      let exportedBy: readonly string[] | null = null;
      if (before?.imported === null) warnOfDenials(io, listing);
      else if (values.wait && !isPartOfImport(before)) exportedBy = exporters(before);
      else if (values.wait) exportedBy = await withProgress(io, "Waiting for the controller", waitForRemoval);

      if (values.output === "json") io.print(jsonLines({ dnsName, exportedBy }));
      else if (exportedBy?.length === 0) io.print(`No cluster exports it now, so ${dnsName} is gone.`);
      else if (exportedBy !== null)
        io.print(`${dnsName} is still exported by ${listOf(exportedBy, Infinity)}.`);
      return EXIT.ok;
    });
  },
});

function exporters(service: ServiceSummary | undefined): string[] {
  return service?.clusters.map(({ name }) => name) ?? [];
}

/** A member does not know its own name in the mesh, so the export's conditions have to tell. */
function isPartOfImport(service: ServiceSummary | undefined): boolean {
  return (
    Boolean(service?.clusterMesh) &&
    exporters(service).length > 0 &&
    !service?.problems.some(({ state, reason }) => state === "Invalid" || reason === "NotProcessed")
  );
}

function notExportedHint(name: string, found: ServiceSummary | undefined, all: readonly ServiceSummary[]) {
  if (exporters(found).length > 0) return `; use the --context of ${listOf(exporters(found))}`;
  const known = all.filter(({ exported }) => exported).map((service) => service.name);
  return didYouMean(name, known) || "; check --namespace and --context";
}
