/** `kgctl showconf node` and `kgctl showconf peer`. */

import { readMesh } from "../../../inspection/index.ts";
import { exportNode, exportPeer, nodeConfig, peerConfig } from "../../../vpn/peers/index.ts";
import { defineAction } from "../../framework/command.ts";
import { EXIT } from "../../framework/errors.ts";
import { booleanFlag, choiceFlag, prefixesFlag } from "../../framework/flag-types.ts";
import { withProgress } from "../../output/terminal.ts";
import { warningsText } from "../../output/warnings.ts";
import { withInstallation } from "../clients.ts";
import { MESH_FLAGS, meshSelection } from "../mesh-flags.ts";
import { exportedText, interfaceText, OUTPUT_FORMATS } from "./formats.ts";

const FLAGS = {
  asPeer: booleanFlag({
    name: "as-peer",
    default: false,
    help: "Print it as a peer of another WireGuard interface or cluster",
  }),
  output: choiceFlag({
    name: "output",
    short: "o",
    choices: OUTPUT_FORMATS,
    default: "wireguard",
    help: "Format for --as-peer; yaml and json print a Peer object",
  }),
  allowedIPs: prefixesFlag({ name: "allowed-ips", help: "Allowed IPs to add, with --as-peer" }),
  ...MESH_FLAGS,
} as const;

export const node = showconf(
  "nodes",
  "Prints the leader's interface without its private key. The output includes the preshared keys of Peers. Exits with 1 for a node that is not a leader.",
  nodeConfig,
  exportNode,
);

export const peer = showconf(
  "peers",
  "Prints the [Peer] sections that this Peer needs, for `wg setconf`. The output includes its preshared key, if it has one.",
  peerConfig,
  exportPeer,
);

function showconf(
  complete: "nodes" | "peers",
  description: string,
  configOf: typeof nodeConfig,
  exportOf: typeof exportNode,
) {
  return defineAction({
    usage: "NAME [FLAGS]",
    description,
    flags: FLAGS,
    operands: [{ name: "NAME", complete }],
    async run(values, io, _given, [name = ""]) {
      const { asPeer, output, allowedIPs } = values;
      const { input } = await withProgress(io, "Reading the mesh", () =>
        withInstallation(values, (client) => readMesh(client, meshSelection(values))),
      );
      if (asPeer) {
        const exported = exportOf(input, name);
        io.print(exportedText(exported, allowedIPs, output));
        io.printError(warningsText(exported.problems));
        return EXIT.ok;
      }
      const config = configOf(input, name);
      io.print(interfaceText(config));
      io.printError(warningsText(config.problems));
      // Kilo ignores these silently, so a script may pass them.
      if (output !== "wireguard") io.printError("kgctl: warning: --output is ignored without --as-peer");
      if (allowedIPs.length > 0) io.printError("kgctl: warning: --allowed-ips is ignored without --as-peer");
      return EXIT.ok;
    },
  });
}
