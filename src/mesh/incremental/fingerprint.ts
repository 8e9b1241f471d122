/** Reduces the planner's input to what affects the plan, so that two inputs can be compared cheaply. */
import { evaluateLiveness, findClockSkew } from "../../health/index.ts";
import { isLocal } from "../../ip/index.ts";
import { announcedVersion } from "../facts/agent-info.ts";
import { ANNOTATIONS, annotationsOf, lastSeenOf } from "../facts/annotations.ts";
import { checkInTiming, type Mode } from "../kilo-compatibility.ts";
import { AGENT_ANNOTATION } from "../names.ts";
import type { NodeObject, PeerObject } from "../objects.ts";
import type { PlanInput } from "../options.ts";
import type { MeshIndex } from "./mesh-index.ts";

/** Does not change when the node checks in. */
export function nodeText(node: NodeObject): string {
  const annotations = annotationsOf(node);
  const version = announcedVersion(node);
  const stable = { ...annotations, [ANNOTATIONS.lastSeen]: undefined, [AGENT_ANNOTATION]: version };
  return JSON.stringify({ ...node, metadata: { ...node.metadata, annotations: stable } });
}

/** Leaves out what a write to the Peer's status changes. */
export function peerText({ metadata: { creationTimestamp, labels, annotations }, spec }: PeerObject): string {
  return JSON.stringify([creationTimestamp, labels, annotations, spec]);
}

/** Everything but the objects, the observed tunnels and the lookups. A new field of the input is included. */
export function hostFingerprint(input: PlanInput, mode: Mode, index: MeshIndex): unknown {
  const { nodes, peers, now, liveness, apiServerLastContact, resolve, own, ...rest } = input;
  const { learned, endpointProgress, pathMtus, deviceEndpoints, links, addresses, connected, ...host } = own;
  const checkIns = nodes.map((node) => ({ name: node.metadata.name, lastSeen: lastSeenOf(node) }));
  const live = liveness ?? evaluateLiveness({ now });
  const timing = checkInTiming(mode);
  return {
    ...rest,
    ...host,
    proxiedApiServers: own.apiServerBypassesMesh ? own.proxiedApiServers : undefined,
    stale: checkIns.filter((node) => !live.isAlive(node, timing)),
    // The problem's message is no more precise than this.
    skews: findClockSkew(checkIns, input.hostname, live).map(({ name, seconds }) => [
      name,
      Math.sign(seconds),
      Math.floor(Math.abs(seconds) / 3_600),
    ]),
    deviceEndpoints: deviceEndpoints?.filter((address) => !index.isOrdinary(address)),
    // Every pod adds a link, which has only a link-local address.
    links: links?.filter((link) => !isPodLink(link)),
    addresses: addresses?.filter((address) => !isLocal(address)),
    connected: connected?.filter(({ base }) => !isLocal(base)),
  };
}

function isPodLink({ kind, addresses }: NonNullable<PlanInput["own"]["links"]>[number]): boolean {
  return kind === "veth" && addresses.every(({ address }) => isLocal(address));
}
