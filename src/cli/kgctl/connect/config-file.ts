/** `connect` where it cannot run a tunnel: creates the Peer, and writes a file for the WireGuard app. */
import { resolve } from "node:path";
import { projectPeer } from "../../../api/index.ts";
import { readMesh } from "../../../inspection/index.ts";
import type { KubeClient } from "../../../kube/index.ts";
import { type PlanInput, planPeer } from "../../../mesh/index.ts";
import { InputError } from "../../../runtime/index.ts";
import { shellQuote } from "../../../text/index.ts";
import {
  apiServerOf,
  type Extras,
  existingPeer,
  ownAddresses,
  peerRequest,
  planTunnel,
  readExtras,
  type Session,
  type TunnelRequest,
} from "../../../vpn/index.ts";
import { clientConfig, nodeWarnings, registerPeer, rollBack } from "../../../vpn/peers/index.ts";
import { problemText } from "../../output/plan-problems.ts";
import { withInterrupt } from "../interrupt.ts";
import { withNewFile } from "../peer/output.ts";

/** Resolves to instructions for the user. If it rejects, neither a new Peer nor the file remains. */
export async function writeConfigFile(session: Session, client: KubeClient): Promise<string[]> {
  const { name, options } = session;
  const mesh = await readMesh(client, session.selection);
  const isNew = existingPeer(session, mesh) === undefined;
  const extras = await readExtras(session, client, mesh);
  const request = isNew ? await peerRequest(session, client, mesh, extras) : undefined;
  const apiServer = apiServerOf(client);
  await apiServer.refresh();
  // The apps and wg-quick name the tunnel after its file.
  const path = resolve(session.platform.folder, `${options.interface}.conf`);
  await withInterrupt(`add Peer ${name}`, (signal) =>
    withNewFile(path, "--interface", async (write) => {
      const writeFor = (peers: PlanInput["peers"]) =>
        write(render(session, { ...mesh.input, peers }, apiServer.list(), extras));
      if (request === undefined) return writeFor(mesh.input.peers);
      const { object } = await registerPeer(client, request, { signal });
      try {
        await writeFor([...mesh.input.peers, projectPeer(object)]);
      } catch (error) {
        await rollBack(client, object, error);
      }
    }),
  );
  return [
    `${isNew ? "Created" : "Using the existing"} Peer ${name}, and wrote ${path}.`,
    "The file holds the private key. kgctl runs the tunnel itself only on Linux.",
    "",
    "To connect, import the file into the WireGuard app (https://www.wireguard.com/install/)",
    `and activate the tunnel, or run: sudo wg-quick up ${shellQuote(path)}`,
    "The file does not follow the cluster, so write it again after nodes or leaders change.",
    "",
    `To revoke access, run: kgctl peer remove ${name}`,
  ];
}

/** The apps route all allowed IPs, so the file lists only those that may be routed. */
function render(
  session: Session,
  input: PlanInput,
  direct: TunnelRequest["direct"],
  { dns, dnsPrefixes }: Extras,
): string {
  const { name, requested, privateKey, options, report } = session;
  const mesh = planPeer(input, name);
  if (!mesh?.ready) {
    const problem = mesh?.problems.find(({ object }) => object.kind === "Peer" && object.name === name);
    throw new InputError(`cannot connect as Peer ${name}: ${problem?.message ?? "it is not in the mesh"}`);
  }
  const addresses = ownAddresses(mesh.addresses, requested, session.ipv6);
  const networks = session.platform.networks();
  const plan = planTunnel(mesh, {
    addresses,
    extraPrefixes: options.allowedIPs,
    dnsPrefixes,
    direct,
    networks,
    foreignRoutes: [],
  });
  for (const warning of [...nodeWarnings(mesh).map(problemText), ...plan.omissions]) report("warn", warning);
  const peers = plan.peers.map((peer) => ({
    ...peer,
    allowedIPs: plan.routes.flatMap(({ publicKey, destination }) =>
      publicKey === peer.publicKey ? destination : [],
    ),
  }));
  return clientConfig({ ...mesh, addresses, peers }, { privateKey, mtu: options.mtu, dns }).text;
}
