/** `kgctl service list`. */

import { namespaceOf, readServices } from "../../../inspection/services/index.ts";
import { defineAction } from "../../framework/command.ts";
import { EXIT } from "../../framework/errors.ts";
import { booleanFlag } from "../../framework/flag-types.ts";
import { palette, withProgress } from "../../output/terminal.ts";
import { jsonLines } from "../../output/text.ts";
import { withInstallation } from "../clients.ts";
import { SERVICE_FLAGS } from "./flags.ts";
import { serviceTable, warnOfDenials } from "./text.ts";

export const list = defineAction({
  usage: "[FLAGS]",
  description:
    "Shows the Services that this cluster exports or imports: their ClusterSetIPs and ports, the ready endpoints of each exporting cluster, and any problems.",
  flags: {
    allNamespaces: booleanFlag({
      name: "all-namespaces",
      short: "A",
      default: false,
      help: "List the Services of all namespaces",
    }),
    ...SERVICE_FLAGS,
  },
  run: (values, io) =>
    withInstallation(values, async (client) => {
      const namespace = values.allNamespaces ? undefined : namespaceOf(values, client);
      const listing = await withProgress(io, "Reading the cluster", () =>
        readServices(client, { namespace }),
      );
      const { services } = listing;
      warnOfDenials(io, listing);
      if (values.output === "json") io.print(jsonLines({ services }));
      else if (services.length > 0) io.print(serviceTable(services, palette(io), values.allNamespaces));
      else {
        const where = namespace === undefined ? "any namespace" : `namespace ${namespace}`;
        io.printError(`Found no exports or imports in ${where}. To add one, run: kgctl service export NAME`);
      }
      return EXIT.ok;
    }),
});
