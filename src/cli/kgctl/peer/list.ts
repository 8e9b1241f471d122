/** `kgctl peer list`. */

import { readMesh } from "../../../inspection/index.ts";
import { type PeerSummary, summarizePeers } from "../../../vpn/peers/index.ts";
import { defineAction } from "../../framework/command.ts";
import { EXIT } from "../../framework/errors.ts";
import { OUTPUT_FLAG } from "../../framework/flag-types.ts";
import { type Palette, palette, withProgress } from "../../output/terminal.ts";
import { jsonLines, paragraphs, table } from "../../output/text.ts";
import { withInstallation } from "../clients.ts";
import { MESH_FLAGS, meshSelection } from "../mesh-flags.ts";

/** A ClusterMesh Peer has two for each node of a location. */
const MAX_LISTED_IPS = 3;

export const list = defineAction({
  usage: "[FLAGS]",
  description:
    "Shows each Peer's addresses, whether the agents accept it, which ClusterMesh manages it, and what it may reach. For handshakes and traffic, use kgctl status.",
  flags: {
    output: OUTPUT_FLAG,
    ...MESH_FLAGS,
  },
  async run(values, io) {
    const { peers, input } = await withInstallation(values, (client) =>
      withProgress(io, "Reading the cluster", () => readMesh(client, meshSelection(values))),
    );
    const summaries = summarizePeers(peers, input);
    if (values.output === "json") io.print(jsonLines({ peers: summaries }));
    else if (summaries.length === 0)
      io.printError("This cluster has no Peers. To add one, run: kgctl peer add NAME");
    else io.print(peerTable(summaries, palette(io)));
    return EXIT.ok;
  },
});

function shorten(items: readonly string[]): string {
  const more = items.length - MAX_LISTED_IPS;
  return `${items.slice(0, MAX_LISTED_IPS).join(",")}${more > 0 ? ` +${more} more` : ""}`;
}

function peerTable(peers: readonly PeerSummary[], { red }: Palette): string[] {
  const rows = peers.map(({ name, accepted, allowedIPs, endpoint, managedBy, access }) => {
    const reach = access.allow === null ? "anything" : shorten(access.allow) || "nothing";
    const source = managedBy?.cluster ? ` (cluster ${managedBy.cluster})` : "";
    return [
      name,
      accepted ? "yes" : red("no"),
      shorten(allowedIPs) || "-",
      endpoint ?? "-",
      managedBy === null ? "-" : `ClusterMesh ${managedBy.clusterMesh}${source}`,
      access.expires === null ? reach : `${reach} (expiry ${access.expires})`,
    ];
  });
  const notes = peers.flatMap(({ name, problems }) => problems.map((text) => `Peer ${name}: ${text}`));
  const lines = table([["NAME", "ACCEPTED", "ALLOWED IPS", "ENDPOINT", "MANAGED BY", "MAY REACH"], ...rows]);
  return paragraphs([lines, notes]);
}
