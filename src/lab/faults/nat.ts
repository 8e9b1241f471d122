/** NAT faults: a different behaviour, lost mappings, a new public address. */
import type { Lab } from "../lab.ts";
import { requireProgram } from "../preflight.ts";
import { NAT_KINDS, type Nat, type NatKind } from "../scenario/scenario.ts";
import { type FaultDefinition, type Heal, healOnce, NOTHING_TO_HEAL, type ParameterSchema } from "./fault.ts";

export interface NatKindFault {
  readonly fault: "nat-kind";
  readonly place: string;
  readonly kind: NatKind;
}

export interface NatForgetFault {
  readonly fault: "nat-forget";
  readonly place: string;
}

export interface NatAddressFault {
  readonly fault: "nat-address";
  readonly place: string;
  readonly address: string;
}

const SITE: ParameterSchema = {
  type: "string",
  target: "nat",
  description: "Name of a site with NAT.",
};

const checkConntrack = (): void => requireProgram("conntrack", "change a running NAT");

export const NAT_KIND: FaultDefinition<NatKindFault> = {
  description:
    "Changes the behaviour of a site's NAT and flushes its mappings, like a new router. Healing restores the old behaviour and flushes them again.",
  lasting: true,
  parameters: {
    place: SITE,
    kind: { type: "string", description: "The new behaviour.", enum: NAT_KINDS },
  },
  required: ["place", "kind"],
  check: checkConntrack,
  apply: (lab, { place, kind }) => changeNat(lab, place, { kind }),
};

export const NAT_FORGET: FaultDefinition<NatForgetFault> = {
  description: "Flushes all mappings of a site's NAT, like a router restart.",
  lasting: false,
  parameters: { place: SITE },
  required: ["place"],
  check: checkConntrack,
  apply: async (lab, { place }) => {
    await lab.underlay.setNat(place, lab.underlay.natOf(place));
    return NOTHING_TO_HEAL;
  },
};

export const NAT_ADDRESS: FaultDefinition<NatAddressFault> = {
  description:
    "Changes the public address of a site's NAT and flushes its mappings, like a home router that reconnects. Healing restores the old address.",
  lasting: true,
  parameters: {
    place: SITE,
    address: { type: "string", description: "An unused public IPv4 address, e.g. `198.51.100.99`." },
  },
  required: ["place", "address"],
  check: checkConntrack,
  apply: (lab, { place, address }) => changeNat(lab, place, { address }),
};

/** Healing reverts only this fault's field, and keeps changes made by other faults. */
async function changeNat(
  lab: Lab,
  site: string,
  change: Partial<Pick<Nat, "kind" | "address">>,
): Promise<Heal> {
  const before = lab.underlay.natOf(site);
  await lab.underlay.setNat(site, { ...before, ...change });
  return healOnce(async () => {
    const now = lab.underlay.natOf(site);
    const back = change.kind === undefined ? { address: before.address } : { kind: before.kind };
    await lab.underlay.setNat(site, { ...now, ...back });
  });
}
