/** The order in which changes are applied. The real and the in-memory host driver share it. */
import type {
  CniState,
  FirewallChange,
  HostAddress,
  HostChanges,
  LinkChange,
  Route,
  Rule,
  VxlanChange,
} from "../../mesh/index.ts";

export type MeshChanges = Pick<HostChanges, "mesh" | "device">;

/**
 * - `missing`: the link could not be created.
 * - `unconfigured`: the link exists, but the WireGuard device rejected the change.
 * - `configured`: peers can be added, even if the listen port was in use.
 */
export type MeshResult = "missing" | "unconfigured" | "configured";

/** A step records its failures instead of throwing, so that later steps still run. */
export interface ApplySteps {
  /** Changes the mesh link and its device. */
  changeMesh(changes: MeshChanges): Promise<MeshResult> | MeshResult;
  changeTunnel(change: LinkChange): void;
  changeVxlan(change: VxlanChange): void;
  setAddresses(addresses: readonly HostAddress[]): void;
  setRoutes(routes: readonly Route[], hasMesh: boolean): void;
  addRules(rules: readonly Rule[]): void;
  /** Resolves to whether the change succeeded. */
  changeFirewall(change: FirewallChange): Promise<boolean> | boolean;
  removeRoutes(routes: readonly Route[]): void;
  removeRules(rules: readonly Rule[]): void;
  writeCni(state: CniState): Promise<void>;
}

/**
 * Adds new routes and rules before removing old ones, so that traffic always has a path.
 * @param signal checked before routes are touched: a leader may have changed while a step was waiting
 */
export async function applyInOrder(
  changes: HostChanges,
  steps: ApplySteps,
  signal?: AbortSignal,
): Promise<void> {
  const { access, firewall } = changes;
  let isApplied: boolean | undefined;
  const changeFirewall = async () => {
    isApplied ??= firewall === undefined || (await steps.changeFirewall(firewall));
    return isApplied;
  };
  if (access === undefined) return applyRest(changes, steps, changeFirewall, signal);
  // While a Peer still has an address that it should have lost, the list for that address must stay.
  if (access.first && (await steps.changeMesh({ device: access.first })) !== "configured") isApplied = false;
  const device = (await changeFirewall()) ? changes.device : access.ifFirewallFails;
  return applyRest({ ...changes, device }, steps, changeFirewall, signal);
}

/** @param changeFirewall writes only on its first call */
async function applyRest(
  changes: HostChanges,
  steps: ApplySteps,
  changeFirewall: () => Promise<boolean>,
  signal: AbortSignal | undefined,
): Promise<void> {
  const { tunnel, setRoutes, addRules, removeRoutes, removeRules, cni } = changes;
  // Once the device accepts a source, replies to it need their route, or they take the default one unencrypted.
  // Routes cannot use a link that is still being set up, so it comes first, normally without its peers.
  const [beforeRoutes, afterRoutes] = splitMeshChanges(changes);
  const link = beforeRoutes === undefined ? "configured" : await steps.changeMesh(beforeRoutes);
  if (tunnel !== undefined) steps.changeTunnel(tunnel);
  const { vxlan, addresses } = changes;
  if (vxlan === "remove" || (vxlan !== undefined && (await changeFirewall()))) steps.changeVxlan(vxlan);
  if (addresses !== undefined) steps.setAddresses(addresses);
  signal?.throwIfAborted();
  if (setRoutes.length > 0) steps.setRoutes(setRoutes, link !== "missing");
  if (addRules.length > 0) steps.addRules(addRules);
  if (link === "configured") await steps.changeMesh(afterRoutes);
  const hasFirewall = await changeFirewall();
  signal?.throwIfAborted();
  if (removeRoutes.length > 0) steps.removeRoutes(removeRoutes);
  if (removeRules.length > 0) steps.removeRules(removeRules);
  // The CNI file lets pods start, and their traffic needs the firewall.
  if (cni !== undefined && hasFirewall) await steps.writeCni(cni);
}

function splitMeshChanges({ mesh, device }: HostChanges): [MeshChanges | undefined, MeshChanges] {
  if (keepsRoutes(mesh)) return [undefined, { mesh, device }];
  // When a follower becomes a gateway, add the peers first. Its routes for replies already exist, and the new
  // routes would otherwise send its traffic into a device without peers.
  if (mesh?.up && !mesh.create && device?.privateKey === undefined) return [{ mesh, device }, {}];
  return [
    { mesh, device: device && { ...device, peers: [] } },
    { device: device && { peers: device.peers } },
  ];
}

/** Whether the change neither enables routes over the link nor makes the kernel delete them. */
function keepsRoutes(link: LinkChange | undefined): boolean {
  if (link === undefined) return true;
  return (
    !link.create && link.up === undefined && link.addAddresses.length + link.removeAddresses.length === 0
  );
}
