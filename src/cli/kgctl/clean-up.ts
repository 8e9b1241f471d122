import { cleanUpNodes } from "../../inspection/agents/index.ts";
import { shellQuote } from "../../text/index.ts";
import { defineAction } from "../framework/command.ts";
import { EXIT } from "../framework/errors.ts";
import { durationFlag } from "../framework/flag-types.ts";
import { INSTALLATION_FLAGS, withOwnInstallation } from "./clients.ts";

export const cleanUp = defineAction({
  usage: "[FLAGS]",
  description:
    "Changes the DaemonSet to run `kg clean-up --wait` instead of the agent; delete it afterwards. `helm uninstall` does both. If some nodes do not finish in time, lists them and exits with 1; run the command again to keep waiting.",
  flags: {
    ...INSTALLATION_FLAGS,
    timeout: durationFlag({ name: "patience", default: "4m", help: "How long to wait for the nodes" }),
  },
  run: (values, io) =>
    withOwnInstallation(values, async (client) => {
      const { namespace, daemonSet: name, timeout } = values;
      const pending = await cleanUpNodes({ client, namespace, name }, timeout, io.print);
      if (pending.length === 0) return EXIT.ok;
      io.print(`not clean: ${pending.join(", ")}; see kubectl --namespace ${shellQuote(namespace)} logs POD`);
      return EXIT.failed;
    }),
});
