/**
 * Which unencrypted packets the threat model allows during a round of faults. The answer depends only on the
 * packet and on when each fault began and ended, never on what an agent planned or reported. Pure.
 */
import { containsAddress } from "../../../src/ip/index.ts";
import { address, prefix } from "../../../src/mesh/fixtures.test-kit.ts";
import { type Fault, NODES, type SiteNode } from "./round.ts";

/** All times are Unix seconds. */
export interface PlayedFault {
  readonly fault: Fault;
  readonly began: number;
  /** If the fault stopped an agent, this is when the next agent started. */
  readonly ended: number;
  /** Set if the host rebooted. */
  readonly booted?: number | undefined;
}

/** A packet for a mesh address that a node handed to the internet or to its site's router. */
export interface ClearPacket {
  readonly time: number;
  readonly sender: SiteNode;
  readonly source: string;
  readonly destination: string;
  /** Whether it is test traffic, and not an agent's probe. */
  readonly isTraffic: boolean;
}

export interface Timeline {
  readonly faults: readonly PlayedFault[];
  /** The seconds that an undisturbed agent may take to repair its host, or to stop using a gateway. */
  readonly grace: number;
}

const STOPS_AGENT: readonly Fault["fault"][] = ["kill", "power-off", "late-agent"];

const EXCEPTIONS: Readonly<Record<string, (packet: ClearPacket, timeline: Timeline) => boolean>> = {
  "sent after a reboot, before the agent started": (packet, timeline) =>
    bootOf(packet, timeline) !== undefined && !(packet.isTraffic && isInTransit(packet)),

  "forwarded after a reboot, before the neighbours noticed": (packet, timeline) => {
    const boot = bootOf(packet, timeline);
    if (boot?.booted === undefined) return false;
    const { time, sender } = packet;
    const { faults, grace } = timeline;
    const site = NODES.filter((node) => node.site === sender.site);
    const hindrances = faults.filter(
      (played) =>
        played !== boot &&
        played.fault.fault !== "api-away" &&
        site.some((node) => hinders(played.fault, node)),
    );
    // An agent notices only the reboot of a gateway that it has seen working since its own start.
    const hasNewAgent = hindrances.some(
      ({ fault, began, ended }) =>
        STOPS_AGENT.includes(fault.fault) && began <= time && boot.began < ended + grace,
    );
    return hasNewAgent || !hadTime(boot.booted, time, hindrances, grace);
  },

  "sent while the firewall was flushed and the routes were missing or overridden": (packet, timeline) => {
    const { sender, time } = packet;
    const hindrances = timeline.faults.filter(({ fault }) => hinders(fault, sender));
    const lasts = (...kinds: Fault["fault"][]) =>
      timeline.faults.some(
        ({ fault, began, ended }) =>
          isOn(sender, fault, kinds) && began <= time && !hadTime(ended, time, hindrances, timeline.grace),
      );
    return (
      lasts("flush-firewall") &&
      lasts("delete-routes", "foreign-route", "foreign-table", "power-off", "late-agent")
    );
  },

  // Hosts of two sites that are put into one location exchange packets like neighbours.
  "sent to a node of the same location": ({ sender, destination, time }, { faults, grace }) => {
    const target = NODES.find(({ internalIP }) => internalIP === destination);
    const wasMoved = (node: SiteNode) => {
      const hindrances = faults.filter(({ fault }) => hinders(fault, sender) || hinders(fault, node));
      return faults.some(
        ({ fault, began, ended }) =>
          isOn(node, fault, ["annotate-node"]) && began <= time && !hadTime(ended, time, hindrances, grace),
      );
    };
    return target !== undefined && wasMoved(sender) && wasMoved(target);
  },

  // Agents that lost the API server meanwhile learn of the new Node only after their backoff.
  "sent to the internal IP of a deleted Node": ({ destination, time }, { faults }) => {
    const node = NODES.find(({ internalIP }) => internalIP === destination);
    return faults.some(({ fault, began }) => node && isOn(node, fault, ["delete-node"]) && began <= time);
  },
};

/** Returns the name of the exception that covers the packet, or undefined if it is a leak. */
export function exceptionFor(packet: ClearPacket, timeline: Timeline): string | undefined {
  return Object.entries(EXCEPTIONS).find(([, covers]) => covers(packet, timeline))?.[0];
}

/** The reboot after which the sender had no agent yet. */
function bootOf({ sender, time }: ClearPacket, { faults }: Timeline): PlayedFault | undefined {
  return faults.find(
    ({ fault, began, ended }) =>
      isOn(sender, fault, ["power-off", "late-agent"]) && began <= time && time <= ended,
  );
}

/** Whether the packet is neither from the sender or its pods, nor for its pods. */
function isInTransit({ sender, source, destination }: ClearPacket): boolean {
  const isPod = (text: string) => containsAddress(prefix(sender.podCIDR), address(text));
  return source !== sender.internalIP && source !== sender.publicIP && !isPod(source) && !isPod(destination);
}

/** Whether the fault can keep the node's agent from acting. It needs its Node, and after a start the API server. */
function hinders(fault: Fault, node: SiteNode): boolean {
  if (fault.fault === "drop") return fault.from === node.name || fault.to === node.name;
  if (fault.fault === "api-away") return true;
  return isOn(node, fault, [
    "kill",
    "pause",
    "power-off",
    "late-agent",
    "cut",
    "flap",
    "isolate",
    "delete-node",
  ]);
}

function isOn({ name }: SiteNode, fault: Fault, kinds: readonly Fault["fault"][]): boolean {
  return kinds.includes(fault.fault) && "host" in fault && fault.host === name;
}

/** Whether the time between `from` and `to` has `grace` seconds in a row without a hindrance. */
function hadTime(from: number, to: number, hindrances: readonly PlayedFault[], grace: number): boolean {
  return [from, ...hindrances.map(({ ended }) => ended)].some(
    (start) =>
      from <= start &&
      start + grace <= to &&
      hindrances.every(({ began, ended }) => ended <= start || start + grace <= began),
  );
}
