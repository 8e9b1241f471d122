/** `connect` where it cannot run a tunnel: creates the Peer, and writes a file for the WireGuard app. */
import { type FileHandle, open, rm } from "node:fs/promises";
import { resolve } from "node:path";
import { projectPeer } from "../../../api/index.ts";
import { fileErrorReason, type KubeClient, type RawObject } from "../../../kube/index.ts";
import { type PlanInput, planPeer } from "../../../mesh/index.ts";
import { ownAddresses, planTunnel, type TunnelRequest } from "../../../vpn/index.ts";
import { InputError } from "../../framework/errors.ts";
import { readMesh } from "../cluster.ts";
import { clientConfig } from "../peer/client-config.ts";
import { registerPeer, rollBack } from "../peer/register.ts";
import { apiServerOf, existingPeer, peerRequest, type Session } from "./session.ts";

/**
 * Resolves to instructions for the user. If it rejects, neither a new Peer nor the file remains.
 */
export async function writeConfigFile(session: Session, client: KubeClient): Promise<string> {
  const { name, values } = session;
  const mesh = await readMesh(client, values);
  const existing = existingPeer(session, mesh);
  const apiServer = apiServerOf(client);
  await apiServer.refresh();
  // The apps and wg-quick name the tunnel after its file.
  const path = resolve(session.platform.folder, `${values.interface}.conf`);
  const file = await createFile(path);
  let created: RawObject | undefined;
  try {
    if (existing === undefined)
      created = (await registerPeer(client, await peerRequest(session, client, mesh))).object;
    const peers = created === undefined ? mesh.input.peers : [...mesh.input.peers, projectPeer(created)];
    const text = render(session, { ...mesh.input, peers }, apiServer.list());
    await file.writeFile(text).catch((cause: unknown) => Promise.reject(writeError(path, cause)));
    await file.close();
  } catch (error) {
    await file.close();
    await rm(path, { force: true });
    if (created !== undefined) await rollBack(client, created, error);
    throw error;
  }
  return [
    `${created === undefined ? "Using the existing" : "Created"} Peer ${name}, and wrote ${path}.`,
    "The file holds the private key. kgctl runs the tunnel itself only on Linux.",
    "",
    "To connect, import the file into the WireGuard app (https://www.wireguard.com/install/)",
    `and activate the tunnel, or run: sudo wg-quick up ${path}`,
    "The file does not follow the cluster, so write it again after nodes or leaders change.",
    "",
    `To revoke access, run: kgctl peer remove ${name}`,
    "",
  ].join("\n");
}

/** The apps route all allowed IPs, so the file lists only those that may be routed. */
function render(session: Session, input: PlanInput, direct: TunnelRequest["direct"]): string {
  const { name, requested, privateKey, values, report } = session;
  const mesh = planPeer(input, name);
  if (!mesh?.ready) {
    const problem = mesh?.problems.find(({ object }) => object.kind === "Peer" && object.name === name);
    throw new InputError(`cannot connect as Peer ${name}: ${problem?.message ?? "it is not in the mesh"}`);
  }
  const addresses = ownAddresses(mesh.addresses, requested);
  const networks = session.platform.networks();
  const plan = planTunnel(mesh, {
    addresses,
    extraPrefixes: values.allowedIPs,
    direct,
    networks,
    foreignRoutes: [],
  });
  for (const omission of plan.omissions) report("warn", omission);
  const peers = plan.peers.map((peer) => ({
    ...peer,
    allowedIPs: plan.routes.flatMap(({ publicKey, destination }) =>
      publicKey === peer.publicKey ? destination : [],
    ),
  }));
  return clientConfig({ ...mesh, addresses, peers }, { privateKey, mtu: values.mtu }).text;
}

/** Never replaces a file, which may hold the only copy of a key. */
async function createFile(path: string): Promise<FileHandle> {
  try {
    return await open(path, "wx", 0o600);
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code !== "EEXIST") throw writeError(path, cause);
    throw new InputError(
      `cannot write ${path}: it already exists; remove it, or choose another name with --interface`,
    );
  }
}

function writeError(path: string, cause: unknown): InputError {
  return new InputError(`cannot write ${path}: ${fileErrorReason(cause)}`, { cause });
}
