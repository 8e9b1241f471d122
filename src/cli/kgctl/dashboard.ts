/** `kgctl dashboard`. */
import { realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import type { DashboardSource } from "../../dashboard/api/index.ts";
import { serveDashboard } from "../../dashboard/server/index.ts";
import { startSource } from "../../dashboard/source/index.ts";
import { errorStack, InputError, stopSignal } from "../../runtime/index.ts";
import { defineAction } from "../framework/command.ts";
import { EXIT } from "../framework/errors.ts";
import { autoIntegerFlag } from "../framework/flag-types.ts";
import type { Io } from "../framework/io.ts";
import { linesOf } from "../framework/lines.ts";
import { withProgress } from "../output/terminal.ts";
import { withInstallation } from "./clients.ts";
import { MESH_FLAGS, meshSelection } from "./mesh-flags.ts";

const FLAGS = {
  listenPort: autoIntegerFlag({
    name: "listen-port",
    value: "PORT",
    min: 0,
    max: 65535,
    help: "TCP port of the page on 127.0.0.1; auto or 0 chooses a free one",
  }),
  ...MESH_FLAGS,
} as const;

export const dashboard = defineAction({
  usage: "[--listen-port PORT] [FLAGS]",
  description:
    "Prints the address of a read-only page, and serves it until interrupted. It reads the cluster with your kubeconfig and installs nothing. The address contains a token that is new for each run: anyone on this machine who has it can see what the page shows.",
  flags: FLAGS,
  run: (values, io) =>
    withInstallation(values, async (client) => {
      const source = await withProgress(io, "reading the cluster", () =>
        startSource(client, meshSelection(values)),
      );
      return serve(source, values.listenPort ?? 0, io).finally(() => source.stop());
    }),
});

async function serve(source: DashboardSource, port: number, io: Io): Promise<number> {
  const server = await serveDashboard({
    source,
    port,
    pageFolder: join(dirname(realpathSync(process.argv[1] ?? ".")), "dashboard"),
    isUserError: (error) => error instanceof InputError,
    onInternalError: (error) => io.printError(linesOf(`kgctl: internal error: ${errorStack(error)}`)),
  });
  try {
    const stopped = stopSignal();
    // No browser is started, because other users could read the token in its command line.
    await io.printConfirmed(server.url);
    if (io.isTerminal("stderr")) io.printError("Open this address in a browser. Press Ctrl-C to stop.");
    await stopped;
    return EXIT.ok;
  } finally {
    await server.close();
  }
}
