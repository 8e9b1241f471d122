import { installCniPlugins } from "../../linux/index.ts";
import { defineCommand } from "../framework/command.ts";
import { EXIT } from "../framework/errors.ts";
import { stringFlag } from "../framework/flag-types.ts";
import { AGENT_FLAGS } from "./flags.ts";

export const installCni = defineCommand({
  name: "install-cni",
  summary: "Install the CNI plugins that are missing on this node",
  usage: "[FLAGS]",
  description:
    "Runs as an init container. An existing plugin is replaced only if kg installed it and it has not changed since. `kg clean-up` keeps the plugins, because the container runtime needs them to delete pods.",
  flags: {
    from: stringFlag({
      name: "from",
      value: "FOLDER",
      default: "/opt/cni/bin",
      help: "Directory of the plugins in the image",
    }),
    to: stringFlag({
      name: "to",
      value: "FOLDER",
      default: "/host/opt/cni/bin",
      help: "Plugin directory of the node's container runtime",
    }),
    stateFolder: AGENT_FLAGS.stateFolder,
  },
  async run(values, io) {
    io.print(await installCniPlugins(values));
    return EXIT.ok;
  },
});
