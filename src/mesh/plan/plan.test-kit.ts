/** Plans a host and summarises the parts of the plan as strings, for assertions. */
import { formatEndpoint } from "../../wireguard/index.ts";
import { address, type InputSketch, planInput } from "../fixtures.test-kit.ts";
import type { AnySetName, LinkRole } from "../host-state.ts";
import { MAIN_TABLE } from "../names.ts";
import { isStoppedByBarrier } from "../trace/forwarding.ts";
import { type Plan, planHost } from "./plan.ts";

export function plan(hostname: string, sketch: InputSketch = {}): Plan {
  return planHost(planInput(hostname, sketch));
}

/** The allowed IPs of each peer, by public key. */
export function allowedIPs({ state }: Plan): Record<string, string[]> {
  const peers = state.mesh?.device.peers ?? [];
  return Object.fromEntries(peers.map((peer) => [peer.publicKey, peer.allowedIPs.map(({ text }) => text)]));
}

/** The endpoint of a peer; undefined when it has none. Throws when there is no such peer. */
export function endpointOf({ state }: Plan, publicKey: string): string | undefined {
  const peer = state.mesh?.device.peers.find((candidate) => candidate.publicKey === publicKey);
  if (peer === undefined) throw new RangeError(`the device has no peer with key ${publicKey}`);
  return peer.endpoint && formatEndpoint(peer.endpoint);
}

/** `destination [via gateway] link [src source]` of the unicast routes. */
export function routes({ state }: Plan): string[] {
  const unicast = state.routes.filter(({ kind }) => kind === "unicast");
  return unicast.map(({ destination, gateway, link, source }) => {
    const via = gateway === undefined ? "" : ` via ${gateway.text}`;
    return `${destination.text}${via} ${link}${source === undefined ? "" : ` src ${source.text}`}`;
  });
}

/** The destinations of the `unreachable` routes in the main table. */
export function unreachable({ state }: Plan): string[] {
  const blocked = state.routes.filter(({ kind, table }) => kind === "unreachable" && table === MAIN_TABLE);
  return blocked.map(({ destination }) => destination.text);
}

export function set({ state }: Plan, name: AnySetName): string[] {
  return (state.firewall?.sets[name] ?? []).map(({ text }) => text);
}

/** Whether the barrier drops a packet that leaves by this link and next hop. */
export function drops(
  { state }: Plan,
  from: "pod" | "host",
  to: string,
  link: LinkRole | undefined,
  hop = to,
) {
  return isStoppedByBarrier(state.firewall, address(to), { link, nextHop: address(hop) }, from === "pod");
}

/** `Kind name: reason`. */
export function problems({ problems }: Pick<Plan, "problems">): string[] {
  return problems.map(({ object, reason }) => `${object.kind} ${object.name}: ${reason}`);
}
