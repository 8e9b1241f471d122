import { cleanUpAndWait, cleanUp as cleanUpHost } from "../../agent/index.ts";
import { defineCommand } from "../framework/command.ts";
import { booleanFlag } from "../framework/flag-types.ts";
import { AGENT_FLAGS, agentOptions } from "./flags.ts";
import { parseAgentFlags } from "./kilo-syntax.ts";

/** The agent's other flags are accepted too, so that its command line can be reused unchanged. */
const RELEVANT = [
  "hostname",
  "interface",
  "wireguard",
  "createInterface",
  "kubeconfig",
  "master",
  "cni",
  "cniPath",
  "subnet",
  "local",
  "encapsulate",
  "compatibility",
];

const agentFlags = Object.fromEntries(
  Object.entries(AGENT_FLAGS).map(([key, flag]) => [key, { ...flag, hidden: !RELEVANT.includes(key) }]),
) as unknown as typeof AGENT_FLAGS;

export const cleanUp = defineCommand({
  name: "clean-up",
  summary: "Remove everything the agent created on this node, except the private key",
  usage: "[FLAGS]",
  description:
    "Stop the agent first, and pass the flags it had; those listed here matter most. Removes and lists routes, policy rules, the nftables table, the WireGuard interface, the Node's annotations, and the CNI configuration if kg created it. It also removes what a Kilo agent left. Exits with 0 when everything is gone.",
  flags: {
    ...agentFlags,
    wait: booleanFlag({
      name: "wait",
      default: false,
      help: "Retry until the node is clean, then keep running and report ready on --listen. `kgctl clean-up` runs this in the DaemonSet",
    }),
    forKilo: booleanFlag({
      name: "for-kilo",
      default: false,
      help: "Prepare the node for Kilo's agent: remove only routes, rules, firewall rules and the IPIP interface, and keep the WireGuard interface, the CNI configuration and the annotations",
    }),
  },
  parse: parseAgentFlags,
  run(values, io) {
    const options = agentOptions(values, io.hostname());
    return (values.wait ? cleanUpAndWait : cleanUpHost)({ ...options, forKilo: values.forKilo }, (line) =>
      io.print(line),
    );
  },
});
