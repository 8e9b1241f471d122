/**
 * Changes single objects, and finds WireGuard peers that were disturbed although the change did not concern
 * them.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type DemoMesh, type Device, metricOf } from "./demo-mesh.ts";

interface Change {
  readonly name: string;
  /** The public keys of the peers that must change. */
  readonly affected: readonly string[];
  /** Nodes that gain or lose leadership, and with it all their peers. */
  readonly leaders?: readonly string[] | undefined;
  /** A node that must apply the change, if roaming undoes it before the devices can be compared. */
  readonly appliedBy?: string | undefined;
  readonly make: () => Promise<unknown>;
}

const PEERS = "/apis/kilo.squat.ai/v1alpha1/peers";

/** A public key that no node has. */
const NEWCOMER = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";

/** In TEST-NET-2 (RFC 5737), and unused in the lab. */
const ELSEWHERE = "198.51.100.9";

const HANDOVER_TIMEOUT_MS = 90_000;

const MERGE = "application/merge-patch+json";

/**
 * Changes Peers and Nodes one at a time, then restores them. Returns the unrelated peers that were disturbed.
 * @throws Error if a change has no effect, because it would then prove nothing
 */
export async function changeObjects(mesh: DemoMesh): Promise<readonly string[]> {
  const others: string[] = [];
  for (const change of [...peerChanges(mesh), ...(await nodeChanges(mesh))])
    others.push(...(await othersTouchedBy(mesh, change)));
  await annotate(mesh, "south-1", "force-endpoint", null);
  await moveLeader(mesh, "north-1", null);
  await settle(mesh);
  await mesh.waitForAllPaths();
  return others;
}

function peerChanges(mesh: DemoMesh): readonly Change[] {
  const { api } = mesh.lab.controlPlane;
  const affected = [NEWCOMER];
  const patch = (spec: object) => api.expect("PATCH", `${PEERS}/newcomer`, { spec }, MERGE);
  const newcomer = {
    apiVersion: "kilo.squat.ai/v1alpha1",
    kind: "Peer",
    metadata: { name: "newcomer" },
    spec: { publicKey: NEWCOMER, allowedIPs: ["10.5.0.7/32"] },
  };
  return [
    { name: "new Peer", affected, make: () => api.expect("POST", PEERS, newcomer) },
    { name: "Peer's allowedIPs", affected, make: () => patch({ allowedIPs: ["10.5.0.8/32"] }) },
    {
      name: "Peer's endpoint",
      affected,
      make: () => patch({ endpoint: { dnsOrIP: { ip: ELSEWHERE }, port: 51820 } }),
    },
    { name: "Peer deleted", affected, make: () => api.expect("DELETE", `${PEERS}/newcomer`) },
  ];
}

async function nodeChanges(mesh: DemoMesh): Promise<readonly Change[]> {
  const [north1, north2, south1] = await Promise.all(
    ["north-1", "north-2", "south-1"].map((name) => keyOf(mesh, name)),
  );
  const set = (node: string, annotation: string, text: string | null) => () =>
    annotate(mesh, node, annotation, text);
  const affected = [south1 ?? ""];
  return [
    { name: "allowed-location-ips", affected, make: set("south-1", "allowed-location-ips", "10.2.0.200/32") },
    { name: "allowed-location-ips off", affected, make: set("south-1", "allowed-location-ips", null) },
    {
      name: "leader",
      affected: [north1 ?? "", north2 ?? ""],
      leaders: ["north-1", "north-2"],
      make: () => moveLeader(mesh, "north-2", "true"),
    },
    // Last, because a standby that cannot reach south-1 would postpone the handover.
    {
      name: "force-endpoint",
      affected,
      // The standbys' probes keep arriving from the true address, and WireGuard follows them.
      appliedBy: "north-2",
      make: set("south-1", "force-endpoint", `${ELSEWHERE}:51820`),
    },
  ];
}

async function othersTouchedBy(
  mesh: DemoMesh,
  { name, affected, leaders = [], appliedBy, make }: Change,
): Promise<string[]> {
  const applies = async () => appliedBy && metricOf(mesh.lab.host(appliedBy), "kilomesh_applies_total");
  const [before, appliesBefore] = [await mesh.devices(), await applies()];
  await make();
  await settle(mesh);
  const after = await mesh.devices();
  const touched = [...before]
    .filter(([node]) => !leaders.includes(node))
    .flatMap(([node, device]) =>
      touchedPeers(device, after.get(node) ?? new Map()).map((key) => ({ node, key })),
    );
  const untouched = affected.find((key) => touched.every((peer) => peer.key !== key));
  if (untouched !== undefined && (await applies()) === appliesBefore)
    throw new Error(`${name} does not touch the peer ${untouched} on any node`);
  return touched
    .filter(({ key }) => !affected.includes(key))
    .map(({ node, key }) => `${name}: ${node}, peer ${key}`);
}

/** Peers that were added, removed or reconfigured, or that lost their session. */
function touchedPeers(before: Device, after: Device): string[] {
  const keys = new Set([...before.keys(), ...after.keys()]);
  return [...keys].filter((key) => {
    const [was, is] = [before.get(key), after.get(key)];
    if (was === undefined || is === undefined || was.configuration !== is.configuration) return true;
    return is.latestHandshake < was.latestHandshake || is.receivedBytes < was.receivedBytes;
  });
}

/** Sets north-2's leader annotation, and waits for the handover, which follows the hold time. */
async function moveLeader(mesh: DemoMesh, leader: string, annotation: string | null): Promise<void> {
  await annotate(mesh, "north-2", "leader", annotation);
  await mesh.settle({ leaders: [leader], timeout: HANDOVER_TIMEOUT_MS });
}

/** One of the changes leaves south-1 unreachable for standbys. */
async function settle(mesh: DemoMesh): Promise<void> {
  await sleep(1_000);
  await mesh.settle({ standbys: false });
}

function annotate(mesh: DemoMesh, node: string, name: string, text: string | null): Promise<unknown> {
  const annotations = { [`kilo.squat.ai/${name}`]: text };
  return mesh.lab.controlPlane.patchNode(node, { metadata: { annotations } });
}

async function keyOf(mesh: DemoMesh, name: string): Promise<string> {
  const { items } = await mesh.lab.controlPlane.objects();
  const node = items.find(({ kind, metadata }) => kind === "Node" && metadata.name === name);
  const key = (node?.metadata.annotations as Readonly<Record<string, string>> | undefined)?.[
    "kilo.squat.ai/key"
  ];
  if (key === undefined) throw new Error(`Node ${name} has no key`);
  return key;
}
