/** Link faults: lost carrier, dead switch ports, flapping and deleted links. */
import { setTimeout as sleep } from "node:timers/promises";
import { LabError } from "../errors.ts";
import { runIp } from "../hosts/command.ts";
import type { Lab } from "../lab.ts";
import { INTERNET, type LinkPlan } from "../scenario/blueprint.ts";
import { type FaultDefinition, HOST, healOnce, NOTHING_TO_HEAL, type ParameterSchema } from "./fault.ts";

type LinkSelector = "all" | "internet" | "lan";

export interface CutFault {
  readonly fault: "cut";
  /** A host, or a site with NAT. */
  readonly host: string;
  /** @default "all" */
  readonly link?: LinkSelector | undefined;
}

export interface IsolateFault {
  readonly fault: "isolate";
  readonly host: string;
}

export interface FlapFault {
  readonly fault: "flap";
  /** A host, or a site with NAT. */
  readonly host: string;
  /** @default "all" */
  readonly link?: LinkSelector | undefined;
  /** Milliseconds without carrier. @default 500 */
  readonly down?: number | undefined;
  /** Milliseconds with carrier. @default 500 */
  readonly up?: number | undefined;
}

export interface DeleteLinkFault {
  readonly fault: "delete-link";
  readonly host: string;
  /** @default "kilo0" */
  readonly link?: string | undefined;
}

const HOST_OR_SITE: ParameterSchema = {
  type: "string",
  target: "host-or-nat",
  description: "Name of a host, or of a site with NAT.",
};

const LINK: ParameterSchema = {
  type: "string",
  description: "Which links: all, the uplink to the internet, or the link to the LAN.",
  enum: ["all", "internet", "lan"],
  default: "all",
};

export const CUT: FaultDefinition<CutFault> = {
  description:
    "Unplugs a host's cables. It loses carrier but keeps its addresses and routes. Healing plugs them in again.",
  lasting: true,
  parameters: { host: HOST_OR_SITE, link: LINK },
  required: ["host"],
  apply: async (lab, { host, link = "all" }) => {
    const cables = cablesOf(lab, host, link);
    await unplug(lab, cables);
    return healOnce(() => plug(lab, cables));
  },
};

export const ISOLATE: FaultDefinition<IsolateFault> = {
  description:
    "Disables a host's port on the LAN switch. The link keeps its carrier, but passes no frame, not even ARP.",
  lasting: true,
  parameters: { host: HOST },
  required: ["host"],
  apply: async (lab, { host }) => {
    const configurePort = async (settings: string): Promise<void> => {
      for (const { near } of cablesOf(lab, host, "lan"))
        await runIp(lab.underlay.namespace(near.namespace), [`link set dev ${near.link} ${settings}`]);
    };
    // Outside the bridge, the port would still answer ARP for the router's address.
    await configurePort("arp off nomaster");
    return healOnce(() => configurePort("arp on master lan"));
  },
};

/** Capped at ten minutes, which also keeps the timer from overflowing. */
const MILLISECONDS = { type: "integer", default: 500, minimum: 1, maximum: 600_000 } as const;

export const FLAP: FaultDefinition<FlapFault> = {
  description: "Repeatedly unplugs and plugs in a host's cables. Healing leaves them plugged in.",
  lasting: true,
  parameters: {
    host: HOST_OR_SITE,
    link: LINK,
    down: { ...MILLISECONDS, description: "Milliseconds without carrier." },
    up: { ...MILLISECONDS, description: "Milliseconds with carrier." },
  },
  required: ["host"],
  apply: async (lab, { host, link = "all", down = 500, up = 500 }) => {
    const cables = cablesOf(lab, host, link);
    const healed = new AbortController();
    await unplug(lab, cables);
    const flapping = flap(lab, cables, { down, up, signal: healed.signal });
    return healOnce(async () => {
      healed.abort();
      await flapping;
      await plug(lab, cables);
    });
  },
};

export const DELETE_LINK: FaultDefinition<DeleteLinkFault> = {
  description:
    "Deletes a link on a host with `ip link del`. A userspace WireGuard process may exit as a result.",
  lasting: false,
  parameters: { host: HOST, link: { type: "string", description: "Name of the link.", default: "kilo0" } },
  required: ["host"],
  apply: async (lab, { host, link = "kilo0" }) => {
    await runIp(lab.host(host).target, [`link del dev ${link}`]);
    return NOTHING_TO_HEAL;
  },
};

function cablesOf(lab: Lab, name: string, which: LinkSelector): LinkPlan[] {
  const cables = lab.underlay
    .linksOf(name)
    // A router is the near end of its hosts' links, so this selects only its uplink.
    .filter((cable) => cable.far.namespace === name)
    .filter((cable) => which === "all" || (cable.near.namespace === INTERNET) === (which === "internet"));
  if (cables.length === 0)
    throw new LabError("missing", `cannot cut ${name}: it has no such link (${which})`);
  return cables;
}

async function unplug(lab: Lab, cables: readonly LinkPlan[]): Promise<void> {
  for (const cable of cables) await lab.underlay.cut(cable);
}

async function plug(lab: Lab, cables: readonly LinkPlan[]): Promise<void> {
  for (const cable of cables) await lab.underlay.restore(cable);
}

/**
 * Starts with the cables unplugged, and ends when the lab does. Errors are ignored, because a link is missing
 * while its host reboots.
 */
async function flap(
  lab: Lab,
  cables: readonly LinkPlan[],
  { down, up, signal }: { readonly down: number; readonly up: number; readonly signal: AbortSignal },
): Promise<void> {
  const pause = (milliseconds: number): Promise<unknown> =>
    sleep(milliseconds, undefined, { signal, ref: false }).catch(() => undefined);
  const isLabAlive = (): boolean =>
    cables.every((cable) => lab.underlay.namespace(cable.near.namespace).alive);
  for (;;) {
    await pause(down);
    if (signal.aborted || !isLabAlive()) return;
    await plug(lab, cables).catch(() => undefined);
    await pause(up);
    if (signal.aborted || !isLabAlive()) return;
    await unplug(lab, cables).catch(() => undefined);
  }
}
