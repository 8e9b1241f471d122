/** Silent packet loss between hosts, total or random, in one or both directions. Links keep their carrier. */
import type { Lab } from "../lab.ts";
import type { FaultDefinition, Heal, ParameterSchema } from "./fault.ts";
import { type Ends, type Flow, flowBetween, type Network } from "./flows.ts";
import { checkBridgeFilter, checkNumgen } from "./kernel-checks.ts";
import { addRouterRules } from "./nftables.ts";

type Protocol = "any" | "udp" | "tcp" | "icmp";

export interface DropFault {
  readonly fault: "drop";
  /** Host whose packets are dropped. */
  readonly from: string;
  /** @default all hosts */
  readonly to?: string | undefined;
  /** @default "any" */
  readonly protocol?: Protocol | undefined;
  /** Whether to drop the reverse direction too. @default true */
  readonly both?: boolean | undefined;
  /** @default "internet" */
  readonly way?: Network | undefined;
}

export interface LossFault extends Omit<DropFault, "fault"> {
  readonly fault: "loss";
  /** Applies to each direction separately. */
  readonly percent: number;
}

/** The parameters that select packets, shared by `drop`, `loss` and `delay`. */
export const PACKET_SELECTOR = {
  from: { type: "string", target: "host", description: "The source host." },
  to: { type: "string", target: "host", description: "The destination host. By default, all hosts." },
  protocol: {
    type: "string",
    description: "Match only this protocol.",
    enum: ["any", "udp", "tcp", "icmp"],
    default: "any",
  },
  both: { type: "boolean", description: "Match the reverse direction too.", default: true },
  way: {
    type: "string",
    description: "Match packets on the internet, or within the site's LAN.",
    enum: ["internet", "lan"],
    default: "internet",
  },
} as const satisfies Record<string, ParameterSchema>;

export const DROP: FaultDefinition<DropFault> = {
  description: "Silently drops a host's packets in transit. With `both: false` this is a one-way black hole.",
  lasting: true,
  parameters: PACKET_SELECTOR,
  required: ["from"],
  check: checkNetwork,
  apply: async (lab, spec) => filter(lab, spec, "drop"),
};

/** Gives the loss rate a resolution of 0.01%. */
const LOSS_RESOLUTION = 10_000;

export const LOSS: FaultDefinition<LossFault> = {
  description: "Drops a random share of a host's packets in transit.",
  lasting: true,
  parameters: {
    ...PACKET_SELECTOR,
    percent: { type: "number", description: "The loss rate in each direction.", minimum: 0, maximum: 100 },
  },
  required: ["from", "percent"],
  check: (spec) => {
    checkNetwork(spec);
    checkNumgen();
  },
  apply: async (lab, spec) =>
    filter(
      lab,
      spec,
      `numgen random mod ${LOSS_RESOLUTION} < ${Math.round((spec.percent * LOSS_RESOLUTION) / 100)} drop`,
    ),
};

/** Packets within a LAN are bridged, so filtering them needs the bridge family. */
function checkNetwork({ way }: Omit<DropFault, "fault">): void {
  if (way === "lan") checkBridgeFilter();
}

/** Adds one rule for each direction on the router that the packets cross. */
async function filter(lab: Lab, spec: Omit<DropFault, "fault">, verdict: string): Promise<Heal> {
  const flows = flowsOf(lab, spec);
  const protocol = spec.protocol ?? "any";
  const rules = flows.map((flow) =>
    [addressMatch(flow), protocol === "any" ? "" : `ip protocol ${protocol}`, verdict].join(" "),
  );
  const { router, bridged } = flows[0];
  return addRouterRules(router, bridged ? "bridge forward" : "ip forward", rules);
}

/** Returns one flow for each affected direction. They all cross the same router. */
export function flowsOf(lab: Lab, spec: Omit<DropFault, "fault">): [Flow, ...Flow[]] {
  const ends: Ends = { host: spec.from, other: spec.to, way: spec.way };
  const forward = flowBetween(lab, ends);
  return (spec.both ?? true) ? [forward, flowBetween(lab, { ...ends, reverse: true })] : [forward];
}

function addressMatch({ from, to }: Flow): string {
  return [from === undefined ? "" : `ip saddr ${from}`, to === undefined ? "" : `ip daddr ${to}`].join(" ");
}
