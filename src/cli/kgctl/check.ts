import { probeAgents } from "../../inspection/agents/index.ts";
import { defineAction } from "../framework/command.ts";
import { EXIT } from "../framework/errors.ts";
import { integerFlag } from "../framework/flag-types.ts";
import { INSTALLATION_FLAGS, withOwnInstallation } from "./clients.ts";

export const check = defineAction({
  usage: "[FLAGS]",
  description:
    "Contacts each agent at its node's address, so run it on a node or in a pod, as `helm test` does. From a pod, this also shows that the mesh carries traffic to every node. Exits with 1 if an agent is not ready or does not respond.",
  flags: {
    ...INSTALLATION_FLAGS,
    port: integerFlag({
      name: "port",
      value: "PORT",
      default: 1107,
      min: 1,
      max: 65535,
      help: "Port of the agents' health endpoint",
    }),
  },
  run: (values, io) =>
    withOwnInstallation(values, async (client) => {
      const { namespace, daemonSet: name, port } = values;
      const results = await probeAgents({ client, namespace, name }, port);
      for (const { node, problem } of results) io.print(`${node}: ${problem ?? "ok"}`);
      if (results.length === 0) io.print(`no agents: DaemonSet ${namespace}/${name} has no pods`);
      return results.length > 0 && results.every(({ problem }) => problem === undefined)
        ? EXIT.ok
        : EXIT.failed;
    }),
});
