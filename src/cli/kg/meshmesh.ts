import { runMeshmesh } from "../../meshmesh/index.ts";
import { defineCommand, VERSION } from "../framework/command.ts";
import { FLAGS, meshmeshSettings } from "./meshmesh-flags.ts";

export const meshmesh = defineCommand({
  name: "meshmesh",
  summary: "Configure Cilium ClusterMesh by gossip with other clusters",
  usage: "[FLAGS]",
  description:
    "Runs as one pod in each Cilium cluster, and needs no Kilomesh agent. It publishes a signed record about its cluster, and writes the other clusters into Cilium's configuration. Accepts the flags of the original meshmesh, also with a single dash; --gossip-node-name is ignored, and --out-of-cluster-config needs --kubeconfig.",
  flags: FLAGS,
  singleDash: true,
  run(values, io) {
    if (values.nodeName !== "") io.printError("kg: --gossip-node-name is ignored");
    return runMeshmesh(meshmeshSettings(values), VERSION);
  },
});
