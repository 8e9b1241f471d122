/** Meshes of any size, whose statuses come from the real builder. */
import { node, peer, planInput } from "../../../mesh/fixtures.test-kit.ts";
import { CLUSTERMESH_LABELS, type PlanInput } from "../../../mesh/index.ts";
import { answer, report, statusOf, tunnelTo } from "../../../status/cluster/fixtures.test-kit.ts";
import type { ClusterStatus } from "../../../status/cluster/index.ts";
import { publicKeyFromBytes } from "../../../wireguard/index.ts";

interface Shape {
  readonly locations: number;
  readonly nodesEach: number;
  readonly peers?: number;
  /** Joined clusters, with two Peers each. */
  readonly clusters?: number;
  readonly granularity?: "location" | "full";
}

const pad = (index: number) => String(index).padStart(4, "0");

function keyOf(kind: number, index: number) {
  const key = publicKeyFromBytes(Uint8Array.of(kind, index >> 8, index & 255, ...new Uint8Array(29)));
  if (key === undefined) throw new TypeError("invalid key");
  return key;
}

/** The locations are `l0000` and up, and the nodes of the first are `l0000-n0000` and up. */
export function meshOf({
  locations,
  nodesEach,
  peers = 0,
  clusters = 0,
  granularity = "location",
}: Shape): PlanInput {
  const low = (index: number) => `${index >> 8}.${index & 255}`;
  const nodes = Array.from({ length: locations * nodesEach }, (_, index) => {
    const location = `l${pad(Math.floor(index / nodesEach))}`;
    return node({
      name: `${location}-n${pad(index % nodesEach)}`,
      location,
      endpoint: `198.18.${low(index)}:51820`,
      internalIP: `10.1.${low(index)}/16`,
      podCIDR: `11.${low(index)}.0/24`,
      key: keyOf(1, index),
      version: "test+level3",
    });
  });
  const all = Array.from({ length: peers + 2 * clusters }, (_, index) => {
    const object = peer(`p${pad(index)}`, {
      publicKey: keyOf(2, index),
      allowedIPs: [`10.5.${low(index)}/32`],
    });
    const labels = { [CLUSTERMESH_LABELS.source]: `c${pad((index - peers) >> 1)}` };
    return index < peers ? object : { ...object, metadata: { ...object.metadata, labels } };
  });
  return planInput("", { nodes, peers: all, options: { granularity } });
}

/** Every agent is ready. Its tunnels are active if they are few enough to list, and else missing. */
export function healthyStatus(input: PlanInput): ClusterStatus {
  const { tunnels = [] } = statusOf(input, (name) => answer(report(name)));
  const devices = new Map<string, ReturnType<typeof tunnelTo>[]>();
  for (const { ends } of tunnels)
    for (const [{ name: own }, { kind, name }] of [ends, [ends[1], ends[0]]] as const)
      devices.set(own, [...(devices.get(own) ?? []), tunnelTo(name, { owner: { kind, name } })]);
  return statusOf(input, (name) => answer(report(name, { tunnels: devices.get(name) ?? [] })));
}
