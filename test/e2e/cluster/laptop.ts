/** Connects a laptop to a real cluster as a Peer, using the same commands as a user. */

import { generateKeyPair } from "../../../src/lab/hosts/peers/configuration.ts";
import { connectPeer } from "../../../src/lab/hosts/peers/tunnel.ts";
import type { LabHost } from "../../../src/lab/index.ts";
import type { RealCluster } from "./cluster.ts";

/** Creates the Peer and configures the laptop with the output of `kg plan`. */
export async function connectLaptop(cluster: RealCluster, host: LabHost, address: string): Promise<void> {
  const { privateKey, publicKey } = generateKeyPair();
  await cluster.apply(peer(host.name, { publicKey, allowedIPs: [`${address}/32`], persistentKeepalive: 10 }));
  const objects = await cluster.kubectl(["get", "nodes,peers.kilo.squat.ai", "-o", "yaml"]);
  const plan = ["plan", "-f", "-", "--encapsulate=never", "--peer", host.name, "-o", "conf"];
  const configuration = await host.run([`${process.cwd()}/bin/kg`, ...plan], { input: objects });
  await connectPeer(host, { configuration, privateKey, path: cluster.lab.state.write("wg0.conf", "") });
}

export function peer(name: string, spec: object): object {
  return { apiVersion: "kilo.squat.ai/v1alpha1", kind: "Peer", metadata: { name }, spec };
}
