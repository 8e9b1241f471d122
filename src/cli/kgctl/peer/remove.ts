/** `kgctl peer remove`. */
import { PEERS, type RawObject } from "../../../kube/index.ts";
import { didYouMean } from "../../../runtime/index.ts";
import { shellQuote } from "../../../text/index.ts";
import { managerOf, unregisterPeer } from "../../../vpn/peers/index.ts";
import { defineAction } from "../../framework/command.ts";
import { EXIT } from "../../framework/errors.ts";
import { INSTALLATION_FLAGS, withInstallation } from "../clients.ts";

export const remove = defineAction({
  usage: "NAME... [FLAGS]",
  description:
    "Revokes the access of each Peer, and frees its address. If a name is unknown or a ClusterMesh manages it, nothing is removed.",
  flags: INSTALLATION_FLAGS,
  operands: [{ name: "NAME", repeatable: true, complete: "peers" }],
  run: (values, io, _given, operands) =>
    withInstallation(values, async (client) => {
      const { items } = await client.list(PEERS);
      const names = [...new Set(operands)];
      const refusals = names.flatMap((name) => {
        const reason = whyNotRemovable(name, items);
        return reason === undefined ? [] : [`kgctl: cannot remove Peer ${name}: ${reason}`];
      });
      io.printError(refusals);
      if (refusals.length > 0) {
        if (names.length > 1) io.printError("Nothing was removed.");
        return EXIT.failed;
      }
      for (const peer of items.filter(({ metadata }) => names.includes(metadata.name))) {
        await unregisterPeer(client, peer);
        io.print(`Removed Peer ${peer.metadata.name}.`);
      }
      return EXIT.ok;
    }),
});

function whyNotRemovable(name: string, peers: readonly RawObject[]): string | undefined {
  const peer = peers.find(({ metadata }) => metadata.name === name);
  const known = peers.map(({ metadata }) => metadata.name);
  if (peer === undefined) return `it does not exist${didYouMean(name, known)}`;
  const manager = managerOf(peer);
  if (manager === undefined) return undefined;
  const cluster = manager.cluster === null ? "its cluster" : `cluster ${manager.cluster}`;
  return `ClusterMesh ${manager.clusterMesh} would create it again; disconnect ${cluster} with kgctl clustermesh leave, or, if that ClusterMesh is gone, run: kubectl delete peer ${shellQuote(name)}`;
}
